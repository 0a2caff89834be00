// SPDX-License-Identifier: BSD-2-Clause

package services

import (
	"path/filepath"
	"strings"
	"testing"
	"time"

	"satld/test/e2e/internal/harness"
)

func TestPresetFlags(t *testing.T) {
	harness.Parallel(t)
	d := harness.Loaded(t)
	d.ExpectSatl(0, "", "service create -d --no-resolve-image --name old app:1")
	before := d.ContainersBySlot("old", 1)[1]
	d.ExpectSatl(1, "must be production or none", "swarm update --preset prod")

	file := filepath.Join(t.TempDir(), "compose.yaml")
	harness.WriteFile(t, file, "services: {dump: {image: 'app:1', deploy: {mode: replicated-job, labels: {satl.schedule: '@every 24h'}}}}")
	d.ExpectSatl(0, "scheduled", "stack deploy --preset production --resolve-image never --wait-timeout 2m -c "+file+" site")

	d.ExpectSatl(0, "", "swarm update --preset production")
	d.ExpectSatl(0, "", "service create -d --no-resolve-image --name new --update-parallelism 2 app:1")
	if u := d.Service("new").Spec.UpdateConfig; u.Order != "start-first" || u.FailureAction != "rollback" || u.Monitor != 15*time.Second {
		t.Errorf("beside another flag for updates: %+v", u)
	}
	d.ContainersBySlot("new", 1)
	d.ExpectSatl(0, "no probe", "status new")

	d.ExpectSatl(0, "once", "service run new echo once")

	harness.WriteFile(t, file, "services: {slow: {image: 'app:1', healthcheck: {test: 'true', interval: 10s}}}")
	d.ExpectSatl(0, "", "compose -p shop -f "+file+" up -d --resolve-image never")
	if c := d.Service("shop_slow").Spec.TaskTemplate.ContainerSpec; c.Labels["satl.health.start-limit"] != "5m" {
		t.Errorf("a service of a project has the labels %v and %+v", c.Labels, c.Healthcheck)
	}

	d.ExpectSatl(0, "", "service scale -d old=2")
	if after := d.ContainersBySlot("old", 2)[1]; after != before || d.Service("old").UpdateStatus != nil {
		t.Error("the cluster's preset replaces a task")
	}
	if tasks := d.Tasks("site_dump"); len(tasks) > 0 {
		t.Errorf("the job has run at its creation: %+v", tasks)
	}
}

func TestPresetOverlapsNoBot(t *testing.T) {
	harness.Parallel(t)
	d := harness.Loaded(t)
	d.ExpectSatl(0, "", "service create -d --no-resolve-image --preset production --stop-grace-period 1s --entrypoint sleep --name bot app:1 9999")
	awaitFinding := func() {
		harness.Eventually(t, time.Minute, "the node finds no listener", func() bool {
			out, _ := d.Satl("status", "bot")
			return strings.Contains(out, "listens on no port")
		})
	}
	awaitFinding()
	old := d.ContainersBySlot("bot", 1)[1]
	d.ExpectSatl(0, "", "service update -q --no-resolve-image --force --update-monitor 1s bot")
	timeOf := func(id, field string) time.Time {
		at, err := time.Parse(time.RFC3339Nano, strings.TrimSpace(d.Docker("inspect", "-f", "{{.State."+field+"}}", id)))
		if err != nil {
			t.Fatal(err)
		}
		return at
	}
	ended, started := timeOf(old, "FinishedAt"), timeOf(d.ContainersBySlot("bot", 1)[1], "StartedAt")
	if ended.IsZero() || started.Before(ended) {
		t.Errorf("the new task has started at %v, and the old one ended at %v", started, ended)
	}

	awaitFinding()
	d.ExpectSatl(0, "", "service update -d --no-resolve-image --update-order start-first bot")
	d.ExpectSatl(0, "updates start the new task first", "status bot")
}
