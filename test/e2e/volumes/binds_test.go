// SPDX-License-Identifier: BSD-2-Clause

package volumes

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"satld/test/e2e/internal/harness"
)

// bindProject is a Compose file. The nodes of a test share one file system, so a template gives each its own disk.
const bindProject = `
name: shop
services:
  db:
    image: app:1
    command: [sh, -c, "echo %s >>/data/rows; exec sleep 1000"]
    volumes: ["./{{.Node.ID}}/data:/data"]
    stop_signal: SIGKILL
    deploy: {update_config: {monitor: 100ms}, restart_policy: {delay: 100ms}}
  report:
    image: app:1
    command: [sleep, "1000"]
    volumes: ["./{{.Node.ID}}/data:/data:ro"]
    stop_signal: SIGKILL
    deploy: {update_config: {monitor: 100ms}}
`

func awaitTaskError(d *harness.Daemon, service, text string) {
	d.T.Helper()
	harness.Eventually(d.T, time.Minute, "a task of "+service+" says: "+text, func() bool {
		return slices.ContainsFunc(d.Tasks(service), func(x harness.Task) bool { return strings.Contains(x.Status.Err, text) })
	})
}

func awaitTaskOn(d *harness.Daemon, service, node string) {
	d.T.Helper()
	harness.Eventually(d.T, time.Minute, service+" runs on "+node, func() bool { return d.Placement(service)[node] == 1 })
}

// unmountDisk unmounts a file system. FreeBSD refuses that, even with -f, until no container has a mount of it.
func unmountDisk(t *testing.T, dir string) {
	t.Helper()
	harness.Eventually(t, 30*time.Second, dir+" can be unmounted", func() bool {
		return exec.Command("umount", harness.BySystem("-l", "-f"), dir).Run() == nil
	})
}

func TestTaskStaysWithItsDirectory(t *testing.T) {
	harness.Parallel(t)
	s := harness.NewSite(t, 2)
	s.Join(1, "worker")
	d, dir := s.Nodes[0], t.TempDir()
	file := filepath.Join(dir, "compose.yaml")
	up := func(version string) {
		t.Helper()
		harness.WriteFile(t, file, fmt.Sprintf(bindProject, version))
		d.ExpectSatl(0, "", "compose -f "+file+" up")
	}
	up("a")
	home := d.Running("shop_db")[0].NodeID
	data := filepath.Join(dir, home, "data")
	expectRows := func(want string) {
		t.Helper()
		harness.Eventually(t, time.Minute, "the rows are "+want, func() bool {
			if all, err := filepath.Glob(dir + "/*/data"); err != nil || len(all) > 1 {
				t.Fatalf("the directories are %v, %v", all, err)
			}
			rows, err := os.ReadFile(data + "/rows")
			return err == nil && strings.ReplaceAll(string(rows), "\n", "") == want
		})
		awaitTaskOn(d, "shop_db", home)
	}
	expectRows("a")
	up("b")
	expectRows("ab")

	// From now on the scheduler prefers the other node.
	d.Docker("service", "create", "-d", "--name", "ballast", "--constraint", "node.id=="+home, "--stop-signal", "KILL", "app:1", "sleep", "1000")
	d.ExpectSatl(0, "", "compose -f "+file+" down")
	up("c")
	expectRows("abc")

	d.Docker("service", "scale", "-d", "shop_db=0")
	harness.Eventually(t, time.Minute, "db has no task", func() bool { return len(d.Tasks("shop_db")) == 0 })
	if err := os.Rename(data, data+".away"); err != nil {
		t.Fatal(err)
	}
	d.Docker("service", "scale", "-d", "shop_db=1")
	awaitTaskError(d, "shop_db", "is missing on node")
	d.ExpectSatl(1, "mount its disk or restore it", "status shop_db")
	if err := os.Rename(data+".away", data); err != nil { // fails if satld has created it
		t.Fatal(err)
	}
	expectRows("abcc")

	d.Docker("node", "update", "--availability", "drain", home)
	awaitTaskError(d, "shop_db", "which is drained")
	if list, _ := d.Satl("volume", "ls"); strings.Contains(list, data) {
		t.Errorf("the directory is listed as a volume:\n%s", list)
	}
	d.Docker("node", "update", "--availability", "active", home)
	expectRows("abccc")

	d.Docker("service", "create", "-d", "--name", "nightly", "--mode", "replicated-job", "--restart-condition", "none",
		"--mount", "type=bind,dst=/data,src="+dir+"/{{.Node.ID}}/data", "app:1", "sh", "-c", "echo j >>/data/rows")
	expectRows("abcccj")
}

// A disk that is not mounted leaves an empty directory, on which a database would start without its data.
func TestTaskWaitsForItsDisk(t *testing.T) {
	harness.Parallel(t)
	d, dir := harness.Loaded(t), t.TempDir()
	run := func(argv ...string) {
		t.Helper()
		if out, err := exec.Command(argv[0], argv[1:]...).CombinedOutput(); err != nil {
			t.Fatalf("%v: %v: %s", argv, err, out)
		}
	}
	awaitRow := func() {
		t.Helper()
		harness.Eventually(t, time.Minute, "db has written", func() bool { _, err := os.Stat(dir + "/rows"); return err == nil })
	}
	run("mount", "-t", "tmpfs", "disk", dir)
	d.Docker("service", "create", "-d", "--name", "db", "--restart-delay", "100ms", "--stop-signal", "KILL",
		"--mount", "type=bind,dst=/data,src="+dir, "app:1", "sh", "-c", "touch /data/rows; exec sleep 1000")
	awaitRow()
	d.Docker("service", "scale", "-d", "db=0")
	harness.Eventually(t, time.Minute, "db has no task", func() bool { return len(d.Tasks("db")) == 0 })

	unmountDisk(t, dir)
	d.Docker("service", "scale", "-d", "db=1")
	awaitTaskError(d, "db", "is missing on node")
	d.ExpectSatl(1, "is not mounted", "status db")
	if entries, err := os.ReadDir(dir); err != nil || len(entries) > 0 {
		t.Fatalf("the mount point has %v, %v", entries, err)
	}

	run("mount", "-t", "tmpfs", "disk", dir)
	defer unmountDisk(t, dir)
	defer d.Docker("service", "rm", "db")
	awaitRow()
}

func TestBindMountsOfLostNode(t *testing.T) {
	harness.Parallel(t)
	s := harness.NewSite(t, 2)
	s.Join(1, "worker")
	d, dir := s.Nodes[0], t.TempDir()
	manager, worker := harness.Node(t, d), harness.Node(t, s.Nodes[1])
	for _, name := range []string{"shared", manager, worker} {
		if err := os.Mkdir(filepath.Join(dir, name), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	harness.Touch(t, dir, "app.conf")
	d.Docker("swarm", "update", "--dispatcher-heartbeat", "1s")
	d.Docker("node", "update", "--availability", "pause", manager)
	for name, source := range map[string]string{"db": "{{.Node.ID}}", "cache": "{{.Node.ID}}", "uploads": "shared", "web": "app.conf"} {
		d.Docker("service", "create", "-d", "--name", name, "--restart-delay", "100ms", "--stop-signal", "KILL",
			"--mount", "type=bind,dst=/mounted,src="+filepath.Join(dir, source), "app:1", "sleep", "1000")
		awaitTaskOn(d, name, worker)
	}
	d.Docker("node", "update", "--availability", "active", manager)
	s.Nodes[1].Kill()
	awaitTaskOn(d, "web", manager)
	awaitTaskOn(d, "uploads", manager)
	awaitTaskError(d, "cache", "satl.bind.placement=any")
	d.Refused("must be any", "service", "update", "-d", "--label-add", "satl.bind.placement=all", "cache")
	d.Docker("service", "update", "-d", "--label-add", "satl.bind.placement=any", "cache")
	awaitTaskOn(d, "cache", manager)
	awaitTaskError(d, "db", "which is down")
	d.Refused("directories of services: "+filepath.Join(dir, worker)+" (db):", "node", "rm", worker)
	d.Docker("node", "rm", "--force", worker)
	awaitTaskOn(d, "db", manager)
}

// Both services have data and listen on a port, and neither declares a dependency.
func TestShutdownStopsDatabaseAfterItsClient(t *testing.T) {
	harness.Parallel(t)
	d := harness.NewSite(t, 1).Nodes[0]
	dir := t.TempDir()
	d.Docker("network", "create", "-d", "overlay", "back")
	create := func(name, mount, script string) {
		d.Docker("service", "create", "-d", "--name", name, "--network", "back", "--mount", mount, "app:1", "sh", "-c", script+" & wait")
		awaitTaskOn(d, name, harness.Node(t, d))
	}
	create("db", "type=bind,dst=/data,src="+dir, `trap exit TERM; nc -ll -p 5432 -e tee /data/rows`)
	create("app", "type=volume,dst=/uploads,src=uploads", `trap 'sleep 1; exit' TERM
		httpd -p 80; echo first >/uploads/out; tail -f /uploads/out | until nc db 5432; do sleep 0.1; done`)
	harness.Eventually(t, time.Minute, "app is connected", func() bool {
		rows, err := os.ReadFile(dir + "/rows")
		return err == nil && len(rows) > 0
	})
	db, app := d.OnlyContainer("db").ID, d.OnlyContainer("app").ID
	begun := time.Now()
	d.Shutdown()
	events := d.Events(begun, "")
	signalled, dbStopped := harness.EventOf(events, db, "kill")
	ended, appEnded := harness.EventOf(events, app, "die")
	if !dbStopped || !appEnded || signalled.Before(ended) {
		t.Errorf("db got its signal at %v, and app ended at %v", signalled, ended)
	}
}
