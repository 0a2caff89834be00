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

// typoProject has one typo in most services. The first is only slow, and the last two wait for broken ones.
const typoProject = `name: shop
x-app: &app {image: "app:1", restart: always, stop_grace_period: 1s}
x-quick: &quick {interval: 1s, retries: 2, timeout: 30s}
services:
  slow:
    <<: *app
    command: [/app, -delay, 12s]
    healthcheck: {test: [CMD, /app, -probe, "http://127.0.0.1/health"], start_period: 5m, start_interval: 500ms}
    deploy: {update_config: {monitor: 100ms}}
  command: {<<: *app, command: [/ap]}
  variable: {<<: *app, command: [sh, -uc, "echo $$DATABASE_URL; exec /app"]}
  volume: {<<: *app, command: [sh, -c, "touch /data/db && exec /app"], volumes: ["%s:/data:ro"]}
  probeport: {<<: *app, labels: {satl.health.http: /health, satl.health.port: "81", satl.health.start-limit: 5s}, healthcheck: *quick}
  probepath: {<<: *app, command: [/app, -root, /etc], labels: {satl.health.http: /helth, satl.health.port: "80", satl.health.start-limit: 5s}, healthcheck: *quick}
  migrate: {<<: *app, restart: on-failure, command: [test, -e, /data/schema], volumes: ["%[1]s:/data:ro"]}
  waiting: {<<: *app, depends_on: {probepath: {condition: service_healthy}}}
  held: {<<: *app, depends_on: {migrate: {condition: service_completed_successfully}}}
`

func TestFirstDeployWithTyposEnds(t *testing.T) {
	harness.Parallel(t)
	d, control := harness.Loaded(t), harness.ControlDir(t)
	file := filepath.Join(d.Dir, "compose.yaml")
	harness.WriteFile(t, file, fmt.Sprintf(typoProject, control))
	out, code := d.Satl("compose", "-f", file, "up", "--resolve-image", "never")
	if code != 1 {
		t.Errorf("exit %d, want 1\n%s", code, out)
	}
	words := strings.Join(strings.Fields(out), " ")
	for _, want := range []string{
		"shop_slow serving", "shop_held pending", "shop_waiting failed", "shop_migrate failed it is down: crashes",
		"shop_command failed it is down: cannot be started",
		"shop_variable failed it is down: crashes", "shop_volume failed it is down: crashes",
		"shop_probeport failed it is down: nothing listens on 81", "shop_probepath failed it is down: its probe gets HTTP 404",
	} {
		if !strings.Contains(words, want) {
			t.Fatalf("the summary lacks %q\n%s", want, out)
		}
	}
	d.ExpectSatl(0, "shop_variable", "service ls")
	harness.Touch(t, control, "schema")
	harness.Eventually(t, 2*time.Minute, "the deploy goes on after the migration", func() bool {
		return strings.Contains(d.Docker("service", "ls"), "shop_held")
	})
}

func TestCreateOfABrokenServiceEnds(t *testing.T) {
	harness.Parallel(t)
	d := harness.Loaded(t)
	for name, c := range map[string]struct{ flags, cause string }{
		"replicated": {"app:1 false", "crashes with exit code 1"},
		"global":     {"--mode global app:1 false", "crashes with exit code 1"},
		"job":        {"--mode replicated-job app:1 false", "crashes with exit code 1"},
		"port":       {"-p 8080:81 app:1", "the task listens on 80"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			out, code := d.Satl(strings.Fields("service create --no-resolve-image --name " + name + " " + c.flags)...)
			if code != 1 || !strings.Contains(out, "it is down; it stays deployed") || !strings.Contains(out, c.cause) {
				t.Errorf("exit %d, want 1 and %q\n%s", code, c.cause, out)
			}
		})
	}
}

// The new task runs for longer than the monitor time before its second probe fails.
func TestUpdateThatPassesOnceFails(t *testing.T) {
	harness.Parallel(t)
	d := harness.Loaded(t)
	out, code := d.Satl("service", "create", "-d", "--no-resolve-image", "--name", "web", "--preset", "production", "--stop-grace-period", "1s", "--env", "V=1",
		"--health-cmd", "test $V = 1 || mkdir /tmp/passed", "--health-interval", "3s", "--health-retries", "1", "app:1")
	if code != 0 {
		t.Fatalf("create: exit %d\n%s", code, out)
	}
	d.ExpectSatl(0, "converged", "service update --no-resolve-image --update-monitor 1s --rollback-monitor 1s web")
	d.ExpectSatl(1, "service web was rolled back", "service update --no-resolve-image --env-add V=2 web")
	d.ExpectSatl(0, "converged", "service update --no-resolve-image --env-add W=2 web")
	d.ExpectSatl(0, "converged", "service rollback web")
	d.ExpectSatl(0, "converged", "service scale web=0")
	if running := d.Docker("ps", "-q"); strings.TrimSpace(running) != "" {
		t.Errorf("after the scale-down, these still run: %s", running)
	}
}

// An operator may stop a service after a failed update, and then copy its volume.
func TestScaleToZeroInAPausedUpdate(t *testing.T) {
	harness.Parallel(t)
	d := harness.Loaded(t)
	d.ExpectSatl(0, "", "service create --name web --replicas 2 --stop-grace-period 2s --update-monitor 1s app:1 /app")
	d.ExpectSatl(1, "paused", "service update --update-failure-action pause --args /missing web")
	d.ExpectSatl(0, "converged", "service scale web=0")
	if running := d.Docker("ps", "-q"); running != "" {
		t.Errorf("containers still run: %s", running)
	}
}
