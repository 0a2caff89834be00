// SPDX-License-Identifier: BSD-2-Clause

// Only on Linux: mounts btrfs on a loop device.

package cluster

import (
	"fmt"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"satld/test/e2e/internal/harness"
)

// A database's new version converts its files, and then crashes.
func TestConvertedDataIsNotRolledBack(t *testing.T) {
	harness.Parallel(t)
	harness.RequireTools(t)
	disk, file := btrfsDisk(t), t.TempDir()+"/compose.yaml"
	s := harness.NewSite(t, 1)
	d, worker := s.Nodes[0], s.AddNode("--state-dir", filepath.Join(disk, "state"))
	s.Join(1, "worker")
	const project = `
volumes: {data: {}}
services:
  db:
    image: "app:1"
    entrypoint: [sh, -c, %q]
    stop_signal: SIGKILL
    restart: always
    volumes: ["data:/data"]
    deploy:
      placement: {constraints: [node.role==worker]}
      restart_policy: {delay: 100ms}
      update_config: {monitor: 2s}
      rollback_config: {monitor: 100ms}
`
	up := func(script string, code int, want string) {
		t.Helper()
		harness.WriteFile(t, file, fmt.Sprintf(project, script))
		d.ExpectSatl(code, want, "compose -p shop -f "+file+" up --preset production --resolve-image never")
	}
	rows := func() string {
		return worker.Docker("run", "--rm", "-v", "shop_data:/data", "app:1", "cat", "/data/rows")
	}
	awaitNoSnapshot := func() {
		t.Helper()
		harness.Eventually(t, time.Minute, "the snapshots are gone", func() bool {
			out, code := d.Satl("volume", "snapshots", "shop_data")
			return code == 0 && !strings.Contains(out, "before-update")
		})
	}
	const old = "test -e /data/rows || echo format 1 >/data/rows; exec sleep 1000"
	up(old, 0, "")
	up("touch /data/pid; rm /data/pid; exit 1", 1, "rolled back")
	awaitNoSnapshot()

	up("echo format 2 >/data/rows; exit 1", 1, "satld has not gone back to the old version")
	if got := rows(); got != "format 2" {
		t.Fatalf("the data has %q", got)
	}
	status, _ := d.Satl("status", "shop_db")
	_, steps, _ := strings.Cut(strings.Join(strings.Fields(status), " "), "run these in turn:")
	commands := regexp.MustCompile("`satl ([^`]+)`").FindAllStringSubmatch(steps, 4)
	if len(commands) != 4 {
		t.Fatalf("the status names no way back: %s", status)
	}
	for _, command := range commands {
		d.ExpectSatl(0, "", command[1])
	}
	if got, runs := rows(), d.Service("shop_db").Spec.TaskTemplate.ContainerSpec.Command[2]; got != "format 1" || runs != old {
		t.Fatalf("%q runs on %q", runs, got)
	}

	up("echo format 3 >/data/rows; exec sleep 1000", 0, "")
	awaitNoSnapshot()
}
