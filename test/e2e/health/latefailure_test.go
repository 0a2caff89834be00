// SPDX-License-Identifier: BSD-2-Clause

package health

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"satld/test/e2e/internal/harness"
	"satld/test/testutil"
)

const lateProject = `
name: shop
services:
  web:
    image: app:1
    environment: {V: "%d"}
    labels: {satl.health.http: /health, satl.health.port: "80"}
    healthcheck: {interval: 200ms, timeout: 30s, retries: 1, start_period: 1m, start_interval: 100ms}
    deploy: {restart_policy: {delay: 1h}, update_config: {monitor: 100ms}, rollback_config: {monitor: 100ms}}
`

// collectMessages starts a receiver of notifications.
func collectMessages(t *testing.T) (url string, messages *testutil.Buffer) {
	messages = new(testutil.Buffer)
	receiver := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		if _, err := io.Copy(messages, r.Body); err != nil {
			t.Error(err)
		}
	}))
	t.Cleanup(receiver.Close)
	return receiver.URL, messages
}

// A release that fails after its rollout stays, so each kind of alarm says how to undo it.
func TestAlarmNamesTheDeploy(t *testing.T) {
	harness.Parallel(t)
	url, messages := collectMessages(t)
	d := harness.Loaded(t)
	d.ExpectSatl(0, "", "notify set --after 1s "+url)
	expectNamed := func(service, deploy, undo string) {
		t.Helper()
		want := "soon after the deploy of " + deploy + ". To undo that, run `satl " + undo + "`."
		for _, command := range []string{"status", "incidents"} {
			harness.Eventually(t, time.Minute, "satl "+command+" says: "+want, func() bool {
				out, _ := d.Satl(command, service)
				return strings.Contains(strings.Join(strings.Fields(out), " "), want)
			})
		}
		harness.Eventually(t, time.Minute, "the webhook gets: "+want, func() bool { return strings.Contains(messages.String(), want) })
		d.ExpectSatl(0, "", undo)
	}

	file := filepath.Join(d.Dir, "compose.yaml")
	for version := range 2 {
		harness.WriteFile(t, file, fmt.Sprintf(lateProject, version))
		d.ExpectSatl(0, "", "compose -f "+file+" up -d")
	}
	d.MakeUnhealthy(d.OnlyContainer("shop_web").ID)
	expectNamed("shop_web", "release 2 of shop", "stack rollback --to 1 shop")

	d.ExpectSatl(0, "", "service create --name api --restart-delay 1h --update-monitor 100ms --rollback-monitor 100ms app:1")
	d.ExpectSatl(0, "", "service update --env-add V=2 api")
	d.Docker("kill", d.OnlyContainer("api").ID)
	expectNamed("api", "revision 2 of api", "service rollback --to 1 api")
}

// Each task of this service passes its probe for 6 s, and from then on only while there is no lock.
const lockedProject = `
name: shop
services:
  web:
    image: app:1
    command: [sh, -c, "(sleep 6; touch /tmp/old) & exec /app"]
    ports: ["%d:80"]
    volumes: ["%s:/control:ro"]
    stop_grace_period: 1s
    healthcheck: {test: "test ! -e /control/lock || test ! -e /tmp/old", interval: 500ms, timeout: 30s, retries: 1, start_period: 1m, start_interval: 100ms}
    labels: {satl.health.replace-after: 1s}
    deploy: {restart_policy: {delay: 100ms}, update_config: {monitor: 100ms}}
`

func TestAlarmAlthoughEachNewTaskPasses(t *testing.T) {
	harness.Parallel(t)
	url, messages := collectMessages(t)
	d, control := harness.Loaded(t), harness.ControlDir(t)
	d.ExpectSatl(0, "", "notify set --after 20s "+url)
	file := filepath.Join(d.Dir, "compose.yaml")
	harness.WriteFile(t, file, fmt.Sprintf(lockedProject, d.Port(0), control))
	d.ExpectSatl(0, "", "compose -f "+file+" up")
	harness.Touch(t, control, "lock")
	harness.Eventually(t, 2*time.Minute, "it is down although a task serves", func() bool {
		out, _ := d.Satl("status", "shop_web")
		return strings.Contains(out, "1/1 serving") && strings.Contains(out, "shop_web: down")
	})
	harness.Eventually(t, 2*time.Minute, "the alarm comes", func() bool { return strings.Contains(messages.String(), "shop_web is down") })
	if err := os.Remove(filepath.Join(control, "lock")); err != nil {
		t.Fatal(err)
	}
	harness.Eventually(t, 2*time.Minute, "the outage ends", func() bool {
		out, _ := d.Satl("status", "shop_web")
		return !strings.Contains(out, "shop_web: down")
	})
}
