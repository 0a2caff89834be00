// SPDX-License-Identifier: BSD-2-Clause

package services

import (
	"fmt"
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
	d.ExpectSatl(0, "scheduled", "stack deploy --resolve-image never --wait-timeout 2m -c "+file+" site")

	d.ExpectSatl(0, "", "swarm update --preset production")
	d.ExpectSatl(0, "", "service create -d --no-resolve-image --name new --update-parallelism 2 app:1")
	if u := d.EffectiveSpec("new").UpdateConfig; u.Order != "start-first" || u.FailureAction != "rollback" || u.Monitor != 15*time.Second {
		t.Errorf("beside another flag for updates: %+v", u)
	}
	d.ContainersBySlot("new", 1)
	d.ExpectSatl(0, "no probe", "status new")

	d.ExpectSatl(0, "once", "service run new echo once")

	harness.WriteFile(t, file, "services: {slow: {image: 'app:1', healthcheck: {test: 'true', interval: 10s}}}")
	d.ExpectSatl(0, "", "compose -p shop -f "+file+" up -d --resolve-image never")
	if c := d.EffectiveSpec("shop_slow").TaskTemplate.ContainerSpec; c.Labels["satl.health.start-limit"] != "5m" {
		t.Errorf("a service of a project has the labels %v and %+v", c.Labels, c.Healthcheck)
	}
	first := d.Service("shop_slow")
	d.ExpectSatl(0, "", "compose -p shop -f "+file+" up -d --resolve-image never")
	if again := d.Service("shop_slow"); again.Version != first.Version || again.Spec.Labels["satl.preset"] != "" {
		t.Errorf("the same file has made %+v of %+v", again.Spec, first.Spec)
	}

	d.ExpectSatl(0, "", "service scale -d old=2")
	if after := d.ContainersBySlot("old", 2)[1]; after != before || d.Service("old").UpdateStatus != nil {
		t.Error("the cluster's preset replaces a task")
	}
	if tasks := d.Tasks("site_dump"); len(tasks) > 0 {
		t.Errorf("the job has run at its creation: %+v", tasks)
	}
}

// Docker's CLI sends the whole spec back, and would fill missing settings for updates with its own defaults.
func TestDockerCLIChoosesOnlyItsFlags(t *testing.T) {
	harness.Parallel(t)
	d := harness.Loaded(t)
	d.Docker("service", "create", "-d", "--no-resolve-image", "--name", "web", "--replicas", "2", "app:1")
	d.Docker("service", "update", "-d", "--no-resolve-image", "--update-delay", "1s", "web")
	d.Docker("service", "update", "-d", "--no-resolve-image", "--update-monitor", "15s", "web") // the value that satld has derived
	for _, command := range []string{"service inspect --pretty web", "health explain web"} {
		out, _ := d.Satl(strings.Fields(command)...)
		words := strings.Join(strings.FieldsFunc(out, func(r rune) bool { return strings.ContainsRune(" \t\n:()", r) }), " ")
		for _, want := range []string{"update-order start-first policy", "update-failure-action rollback policy", "update-monitor 15s spec", "update-parallelism 1 default"} {
			if !strings.Contains(words, want) {
				t.Errorf("%s lacks %q:\n%s", command, want, out)
			}
		}
	}
}

func TestPresetOverlapsNoBot(t *testing.T) {
	harness.Parallel(t)
	d := harness.Loaded(t)
	d.ExpectSatl(0, "", "service create -d --no-resolve-image --stop-grace-period 1s --entrypoint sleep --name bot app:1 9999")
	awaitFinding := func() {
		harness.Eventually(t, time.Minute, "the node finds no listener", func() bool {
			out, _ := d.Satl("status", "bot")
			return strings.Contains(out, "listens on no port")
		})
	}
	awaitFinding()
	old := d.ContainersBySlot("bot", 1)[1]
	d.ExpectSatl(0, "", "service update -q --no-resolve-image --force --update-monitor 1s bot")
	if overlapped(d, old, d.ContainersBySlot("bot", 1)[1]) {
		t.Error("two bots have run at once")
	}

	awaitFinding()
	d.ExpectSatl(0, "", "service update -d --no-resolve-image --update-order start-first bot")
	d.ExpectSatl(0, "updates start the new task first", "status bot")
}

// overlapped reports whether a container has started before an older one had ended.
func overlapped(d *harness.Daemon, old, next string) bool {
	timeOf := func(id, field string) time.Time {
		at, err := time.Parse(time.RFC3339Nano, strings.TrimSpace(d.Docker("inspect", "-f", "{{.State."+field+"}}", id)))
		if err != nil {
			d.T.Fatal(err)
		}
		return at
	}
	ended := timeOf(old, "FinishedAt")
	return ended.IsZero() || timeOf(next, "StartedAt").Before(ended)
}

// All of these listen, but the scheduler only for its metrics.
func TestSingleReplicaOverlapsOnlyForClients(t *testing.T) {
	harness.Parallel(t)
	d, file := harness.Loaded(t), t.TempDir()+"/compose.yaml"
	const project = `
x-app: &app
  image: "app:1"
  entrypoint: [httpd, -f, -p, "9100"]
  stop_signal: SIGKILL
  environment: {V: "%d"}
  deploy: {update_config: {monitor: 100ms}}
services:
  scheduler: {<<: *app, depends_on: [backend]}
  backend: {<<: *app}
  exposed: {<<: *app, expose: ["9100"]}
  chosen: {<<: *app, deploy: {update_config: {monitor: 100ms, order: start-first}}}
`
	up := func(version int, want string) {
		harness.WriteFile(t, file, fmt.Sprintf(project, version))
		d.ExpectSatl(0, want, "compose -p shop -f "+file+" up --resolve-image never")
	}
	up(1, "shop_scheduler: updates interrupt it, because it publishes no port, and no service depends on it")
	overlaps, old := map[string]bool{"shop_scheduler": false, "shop_backend": true, "shop_exposed": true, "shop_chosen": true}, map[string]string{}
	for name := range overlaps {
		old[name] = d.ContainersBySlot(name, 1)[1]
	}
	up(2, "`services: {scheduler: {deploy: {update_config: {order: start-first}}}}`")
	for name, want := range overlaps {
		if got := overlapped(d, old[name], d.ContainersBySlot(name, 1)[1]); got != want {
			t.Errorf("the tasks of %s have overlapped: %t", name, got)
		}
	}
}
