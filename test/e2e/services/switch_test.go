// SPDX-License-Identifier: BSD-2-Clause

package services

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"satld/test/e2e/internal/harness"
	"satld/test/testutil"
)

// answersUntil requests a port again and again until the body is no longer that of a container. It
// fails the test if a request fails, and returns the other body.
func answersUntil(d *harness.Daemon, port int, leaves string) (body string) {
	d.T.Helper()
	harness.Eventually(d.T, time.Minute, "another task answers", func() bool {
		var err error
		if body, err = harness.Fetch(fmt.Sprintf("http://127.0.0.1:%d/", port)); err != nil {
			d.T.Fatal(err)
		}
		return body != leaves[:12]
	})
	return body
}

func TestTrafficSwitchesAndKeepsTheWayBack(t *testing.T) {
	testutil.Core(t)
	harness.Parallel(t)
	d := harness.Loaded(t)
	port := d.Port(0)
	d.ExpectSatl(0, "", fmt.Sprintf("service create -d --no-resolve-image --preset production --name web -p %d:80 "+
		"--health-http /health --health-timeout 30s --update-monitor 1h app:1 /app", port))
	old := d.ContainersBySlot("web", 1)[1]
	d.AwaitResponders("the old task serves", port, old)

	d.ExpectSatl(0, "", "service update -d --no-resolve-image --image app:2 web")
	next := answersUntil(d, port, old)
	for range 5 {
		if seen := harness.Responders(port); len(seen) != 1 || !seen[next] {
			t.Fatalf("after the switch, %v answer", seen)
		}
	}
	if out, _ := d.Satl("health", "web"); !strings.Contains(out, "its successor serves") {
		t.Errorf("nothing says why the old task has no traffic:\n%s", out)
	}

	d.MakeUnhealthy(next)
	d.AwaitResponders("the old task has its traffic back", port, old)
	d.AwaitUpdate(2*time.Minute, "web", "rollback_completed")
	if now := d.ContainersBySlot("web", 1)[1]; now != old {
		t.Errorf("%s serves instead of the old task %s", now, old)
	}
}

func TestServerWithoutAProbeGetsTrafficOnceItListens(t *testing.T) {
	harness.Parallel(t)
	d := harness.Loaded(t)
	port := d.Port(0)
	d.ExpectSatl(0, "", fmt.Sprintf("service create -d --no-resolve-image --preset production --name web -p %d:80 "+
		"--update-monitor 4s app:1 /app -delay 6s", port))
	old := d.ContainersBySlot("web", 1)[1]
	d.AwaitResponders("the old task serves", port, old)

	d.ExpectSatl(0, "", "service update -d --no-resolve-image --image app:2 web")
	answersUntil(d, port, old)
	d.AwaitUpdate(time.Minute, "web", "completed")
}
