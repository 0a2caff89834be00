// SPDX-License-Identifier: BSD-2-Clause

package volumes

import (
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/docker/docker/api/types/swarm"

	"satld/internal/model/facts"
	"satld/test/e2e/internal/harness"
)

const externalProject = `name: shop
x-app: &app {image: "app:1", pull_policy: never, entrypoint: [/app], stop_grace_period: 1s}
x-quick: &quick {update_config: {monitor: 100ms}}
services:
  db: {<<: *app, volumes: ["rows:/data"], deploy: {<<: *quick}}
  agent: {<<: *app, volumes: ["state:/state"], deploy: {<<: *quick, mode: global}}
volumes:
  rows: {external: true, name: "rows-{{.Task.Slot}}"}
  state: {external: true}
`

// No task creates an external volume: not after a scale-up, on a node that joins, or after the volume's removal.
func TestExternalVolumeIsNeverCreated(t *testing.T) {
	harness.Parallel(t)
	s := harness.NewSite(t, 2)
	manager, worker := s.Nodes[0], s.Nodes[1]
	file := filepath.Join(t.TempDir(), "compose.yaml")
	harness.WriteFile(t, file, externalProject)
	runs := func(service string, tasks int) {
		t.Helper()
		harness.Eventually(t, time.Minute, "the tasks of "+service+" run", func() bool { return len(manager.Running(service)) == tasks })
	}
	waits := func(service, volume string) {
		t.Helper()
		reason := "external volume " + volume + " is not on node "
		harness.Eventually(t, time.Minute, "service ps and status say: "+reason, func() bool {
			status, _ := manager.Satl("status", service) // its exit code says that a task is missing
			return strings.Contains(status, reason) && strings.Contains(manager.Docker("service", "ps", "--no-trunc", service), reason)
		})
		if got := worker.Docker("volume", "ls", "-q", "-f", "name="+volume); got != "" {
			t.Fatalf("the worker has the volume %s", got)
		}
	}
	manager.Docker("volume", "create", "rows-1")
	manager.Docker("volume", "create", "state")
	manager.ExpectSatl(0, "", "compose -f "+file+" up")

	// An earlier release has not recorded the external volumes.
	containers := manager.Docker("ps", "-q")
	for _, service := range []string{"shop_db", "shop_agent"} {
		if err := manager.Change(service, func(spec *swarm.ServiceSpec) {
			record := facts.OfRequest(spec)
			record.External = ""
			record.Settle(spec, nil, false)
		}); err != nil {
			t.Fatal(err)
		}
	}
	if out, code := manager.Satl("compose", "-f", file, "up"); code != 0 || strings.Count(out, "no changes") != 2 {
		t.Errorf("the unchanged project exits with %d:\n%s", code, out)
	}
	if now := manager.Docker("ps", "-q"); now != containers {
		t.Errorf("the containers %q have become %q", containers, now)
	}

	s.Join(1, "worker")
	waits("shop_agent", "state")
	// Nodes report a volume in memory like one on a file server.
	worker.Docker("volume", "create", "-o", "type=tmpfs", "-o", "device=tmpfs", "state")
	runs("shop_agent", 2)

	manager.Docker("service", "scale", "-d", "shop_db=2")
	waits("shop_db", "rows-2")
	worker.Docker("volume", "create", "rows-2")
	runs("shop_db", 2)

	manager.Docker("service", "scale", "-d", "shop_db=1")
	harness.Eventually(t, time.Minute, "the volume can be removed", func() bool {
		_, _, err := worker.Try("volume", "rm", "rows-2")
		return err == nil
	})
	manager.Docker("service", "scale", "-d", "shop_db=2")
	waits("shop_db", "rows-2")
	if got := manager.Docker("volume", "ls", "-q", "-f", "name=rows"); got != "rows-1" {
		t.Errorf("the manager has the volumes %q", got)
	}
	manager.Docker("volume", "create", "rows-2")
	runs("shop_db", 2)

	// An update stops no task for a successor that lacks its volume.
	containers = manager.Docker("ps", "-q")
	if err := manager.Change("shop_db", func(spec *swarm.ServiceSpec) {
		spec.TaskTemplate.ContainerSpec.Mounts[0].Source = "other-{{.Task.Slot}}"
		facts.MarkExternal(spec, "other-{{.Task.Slot}}")
	}); err != nil {
		t.Fatal(err)
	}
	harness.Eventually(t, time.Minute, "the successor waits", func() bool {
		return strings.Contains(manager.Docker("service", "ps", "--no-trunc", "shop_db"), "external volume other-")
	})
	manager.Docker("service", "rollback", "-d", "shop_db")
	manager.AwaitUpdate(time.Minute, "shop_db", "rollback_completed")
	if now := manager.Docker("ps", "-q"); now != containers {
		t.Errorf("after the rollback, the containers %q have become %q", containers, now)
	}
	manager.Docker("service", "scale", "-d", "shop_db=3")
	waits("shop_db", "rows-3")
}
