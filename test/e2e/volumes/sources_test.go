// SPDX-License-Identifier: BSD-2-Clause

package volumes

import (
	"fmt"
	"os"
	"os/exec"
	"strings"
	"sync"
	"testing"

	"satld/test/e2e/internal/harness"
)

func TestTaskStaysWithItsFile(t *testing.T) {
	harness.LinuxOnly(t, needsOwnDisk)
	s := newShop(t)
	const project = `services:
  db: {<<: *app, volumes: ["./app.db:/app.db"], environment: {VERSION: "%d"}}
  web: {<<: *app, command: [httpd, -f, -p, "80"], expose: ["80"], volumes: ["./web.conf:/etc/web.conf%s"]}
`
	s.write(fmt.Sprintf(project, 1, ""))
	for _, d := range s.site.Nodes {
		d.Docker("run", "--rm", "-v", s.dir+":/shop", "app:1", "touch", "/shop/app.db", "/shop/web.conf")
	}
	home, worker := harness.Node(t, s.Daemon), harness.Node(t, s.site.Nodes[1])
	s.Docker("node", "update", "--availability", "pause", worker)
	s.run("up", "Service shop_web: updates interrupt it, because "+s.dir+"/web.conf is writable (if it only reads there, :ro")
	s.Docker("node", "update", "--availability", "active", worker)

	s.exec("db", "echo rows >/app.db")
	s.write(fmt.Sprintf(project, 2, ""))
	if out, code := s.Satl(strings.Fields(s.compose + "up")...); code != 0 || strings.Contains(out, "updates interrupt") {
		t.Errorf("a deploy with the same conclusions exits with %d:\n%s", code, out)
	}
	s.expect("db", "cat /app.db", "rows")

	s.awaitStatus("db", "it stays on the node with")
	s.Docker("node", "update", "--availability", "drain", home)
	awaitTaskOn(s.Daemon, "shop_web", worker)
	awaitTaskError(s.Daemon, "shop_db", "file "+s.dir+"/app.db is on node")

	s.write(fmt.Sprintf(project, 2, ":ro"))
	s.run("up web", "Service shop_web: updates start the new task first")
}

func TestDeletedCheckoutDeploysAgain(t *testing.T) {
	harness.LinuxOnly(t, needsOwnDisk)
	s := newShop(t)
	const project = `services: {web: {<<: *app, volumes: ["./logs:/logs"], environment: {VERSION: "%d"}}}`
	s.write(fmt.Sprintf(project, 1))
	s.run("up", "")
	must(t, os.RemoveAll(s.dir))
	s.write(fmt.Sprintf(project, 2))
	s.run("up", "/logs was deleted, and is created again")
	s.expect("web", "touch /logs/new; ls /logs", "new")
}

func TestUnmountedDiskWaitsAfterDown(t *testing.T) {
	for name, source := range map[string]string{"mount-point": "./disk", "below": "./disk/data"} {
		t.Run(name, func(t *testing.T) {
			harness.Parallel(t)
			site := harness.NewSite(t, 1)
			s := &shop{Daemon: site.Nodes[0], site: site, dir: t.TempDir() + "/shop", project: "shop"}
			s.write(`services: {db: {<<: *app, deploy: *quick, volumes: ["` + source + `:/data"]}}`)
			disk := s.dir + "/disk"
			must(t, os.Mkdir(disk, 0o755))
			must(t, exec.Command("mount", "-t", "tmpfs", "disk", disk).Run())
			unmount := sync.OnceFunc(func() { unmountDisk(t, disk) })
			defer unmount()
			s.run("up", "")
			s.exec("db", writeRows)
			s.run("down", "")
			unmount()

			s.run("up -d", "")
			awaitTaskError(s.Daemon, "shop_db", "is missing on node")
			if entries, err := os.ReadDir(disk); err != nil || len(entries) > 0 {
				t.Fatalf("the mount point has %v, %v", entries, err)
			}
			must(t, os.Mkdir(disk+"/data", 0o755)) // as advised, to start without the data
			s.task("db")
		})
	}
}
