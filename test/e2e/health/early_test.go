// SPDX-License-Identifier: BSD-2-Clause

package health

import (
	"fmt"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/docker/docker/api/types/container"

	"satld/healthcheck"
	"satld/test/e2e/internal/harness"
	"satld/test/testutil"
)

// createWithPreset creates a service with a command as its probe. more ends with its image and its command.
func createWithPreset(d *harness.Daemon, name, probe string, more ...string) {
	d.T.Helper()
	flags := []string{"service", "create", "-d", "--no-resolve-image", "--name", name, "--preset", "production",
		"--stop-grace-period", "1s", "--health-cmd", probe, "--health-interval", "1h"}
	if out, code := d.Satl(slices.Concat(flags, more)...); code != 0 {
		d.T.Fatalf("create %s: %s", name, out)
	}
}

// firstPass waits until a service runs. It returns how long after the task's start the first pass began, and the failures that are logged before it.
func firstPass(d *harness.Daemon, service string) (after time.Duration, failures int) {
	d.T.Helper()
	task := d.AwaitTask(2*time.Minute, service, "running", func(t harness.Task) bool { return !harness.NotRunning(t) })
	c := d.AwaitHealth(time.Minute, task.Status.ContainerStatus.ContainerID, container.Healthy)
	started, err := time.Parse(time.RFC3339Nano, c.State.StartedAt)
	if err != nil {
		d.T.Fatal(err)
	}
	log := c.State.Health.Log
	failures = slices.IndexFunc(log, func(r *container.HealthcheckResult) bool { return r.ExitCode == 0 })
	after = log[failures].Start.Sub(started)
	d.T.Logf("%s has passed %v after its start", service, after)
	return after, failures
}

func TestOnlyAReachableServerIsProbedEarly(t *testing.T) {
	testutil.Core(t)
	harness.Parallel(t)
	d := harness.Loaded(t)
	const failures = 3
	createWithPreset(d, "reachable", fmt.Sprintf(`n=$(cat /tmp/n); echo $((n+1)) >/tmp/n; [ "$n" = %d ]`, failures), "app:1", "/app")
	createWithPreset(d, "socket", "/app -socket /tmp/sock -probe http://app/", "app:1", "/app", "-socket", "/tmp/sock")
	createWithPreset(d, "loopback", "/app -probe http://127.0.0.1/", "app:1", "/app", "-addr", "127.0.0.1:80")

	if _, logged := firstPass(d, "reachable"); logged >= failures {
		t.Errorf("all %d failures were those of regular probes", logged)
	}
	for _, service := range []string{"socket", "loopback"} {
		if after, _ := firstPass(d, service); after < healthcheck.MaxStartInterval {
			t.Errorf("%s was believed before its first regular probe", service)
		}
	}
}

// impatientProject has a web server that tries its database once, as soon as it has started up.
const impatientProject = `name: shop
services:
  db:
    image: app:%[1]d
    healthcheck: {test: [CMD, /app, -probe, "http://127.0.0.1/health"], interval: 5s}
    volumes: [%[2]s]
  web:
    image: app:%[1]d
    command: [sh, -c, "sleep 2; /app -timeout 1s -probe http://db/ && exec /app"]
    depends_on: [db]
volumes: {data: {}}
`

func TestImpatientClientSurvivesAnUpgrade(t *testing.T) {
	for name, volume := range map[string]string{"without a volume": "", "with a volume": `"data:/data"`} {
		t.Run(name, func(t *testing.T) {
			harness.Parallel(t)
			d := harness.Loaded(t)
			d.ExpectSatl(0, "", "swarm update --preset production")
			file := filepath.Join(d.Dir, "compose.yaml")
			for version := 1; version <= 2; version++ {
				harness.WriteFile(t, file, fmt.Sprintf(impatientProject, version, volume))
				out, code := d.Satl("compose", "-f", file, "up")
				if code != 0 || slices.ContainsFunc(d.Tasks("shop_web"), harness.Failed) {
					t.Fatalf("version %d: exit code %d\n%s\n%s", version, code, out, d.Docker("service", "ps", "--no-trunc", "shop_db", "shop_web"))
				}
			}
			d.AwaitUpdate(time.Minute, "shop_db", "completed")
			d.AwaitUpdate(time.Minute, "shop_web", "completed")
		})
	}
}
