// SPDX-License-Identifier: BSD-2-Clause

package services

import (
	"fmt"
	"slices"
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
	d.ExpectSatl(0, "", fmt.Sprintf("service create -d --no-resolve-image --name web -p %d:80 "+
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

func TestNameLeadsToAServerWithoutAProbeOnceItListens(t *testing.T) {
	harness.Parallel(t)
	d := harness.Loaded(t)
	d.Docker("network", "create", "-d", "overlay", "--attachable", "back")
	// Given the tasks' own addresses, the client would try the next one after a refusal.
	const create = "service create -d --no-resolve-image --dns-vip --network back --replicas 2 --name "
	d.ExpectSatl(0, "", create+"web app:1 /app -delay 4s")
	d.ExpectSatl(0, "", create+fmt.Sprintf("published -p %d:80 app:1 /app -delay 4s", d.Port(0)))
	services := []string{"web", "published"}
	awaitListeners := func(replicas int) {
		for _, name := range services {
			for _, id := range d.ContainersBySlot(name, replicas) {
				harness.Eventually(t, time.Minute, "the task listens", func() bool {
					_, _, err := d.Try("exec", id, "/app", "-probe", "http://localhost/")
					return err == nil
				})
			}
		}
	}
	awaitListeners(2)
	d.Docker("run", "-d", "--name", "client", "--network", "back", "app:1", "sh", "-c",
		"while sleep 0.2; do for name in web published; do echo $name $(/app -probe http://$name/); done; done")
	harness.Eventually(t, time.Minute, "both answer", func() bool {
		return strings.Count(d.Docker("logs", "--tail", "10", "client"), "200 OK") == 10
	})
	before := len(d.Docker("logs", "client"))

	for _, name := range services {
		d.ExpectSatl(0, "", "service update -d --no-resolve-image --image app:2 "+name)
	}
	for _, name := range services {
		d.AwaitUpdate(2*time.Minute, name, "completed")
		d.ExpectSatl(0, "", "service scale -d "+name+"=3")
	}
	awaitListeners(3)
	answers := strings.Split(strings.TrimSpace(d.Docker("logs", "client")[before:]), "\n")
	failed := slices.DeleteFunc(slices.Clone(answers), func(line string) bool { return strings.HasSuffix(line, "200 OK") })
	if t.Logf("%d requests", len(answers)); len(failed) > 0 {
		t.Errorf("%d requests have failed:\n%s", len(failed), strings.Join(failed, "\n"))
	}
}

func TestServerWithoutAProbeGetsTrafficOnceItListens(t *testing.T) {
	harness.Parallel(t)
	d := harness.Loaded(t)
	port := d.Port(0)
	d.ExpectSatl(0, "", fmt.Sprintf("service create -d --no-resolve-image --name web -p %d:80 "+
		"--update-monitor 4s app:1 /app -delay 6s", port))
	old := d.ContainersBySlot("web", 1)[1]
	d.AwaitResponders("the old task serves", port, old)

	d.ExpectSatl(0, "", "service update -d --no-resolve-image --image app:2 web")
	answersUntil(d, port, old)
	d.AwaitUpdate(time.Minute, "web", "completed")
}
