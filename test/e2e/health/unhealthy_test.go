// SPDX-License-Identifier: BSD-2-Clause

package health

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"satld/test/e2e/internal/harness"
)

// An unhealthy task leaves traffic at the first threshold, which `service ps`
// explains. After a pass the same process is back in traffic.
func TestWithdrawnTaskReturns(t *testing.T) {
	harness.Parallel(t)
	d := harness.Loaded(t)
	port := d.Port(0)
	d.Docker("service", "create", "--quiet", "-d", "--name", "web", "-p", fmt.Sprintf("%d:80", port),
		"--health-interval", "1s", "--health-timeout", "1s", "--health-retries", "2",
		"--container-label", "satl.health.http=/health", "--container-label", "satl.health.replace-after=10m", "app:1", "/app")
	var first harness.Task
	harness.Eventually(t, 30*time.Second, "the task runs", func() bool {
		r := d.Running("web")
		if len(r) == 1 {
			first = r[0]
		}
		return len(r) == 1
	})
	url := fmt.Sprintf("http://127.0.0.1:%d/", port)
	served := func() bool { _, err := harness.Fetch(url); return err == nil }
	explained := func() bool {
		return strings.Contains(d.Docker("service", "ps", "--no-trunc", "web"), "withdrawn: unhealthy: 2/2 probes failed")
	}
	harness.Eventually(t, 10*time.Second, "the published port answers", served)
	container := first.Status.ContainerStatus.ContainerID
	d.Docker("exec", container, "touch", "/tmp/bad")
	harness.Eventually(t, 20*time.Second, "the task is withdrawn", func() bool { return !served() })
	harness.Eventually(t, 20*time.Second, "service ps explains the withdrawal", explained)
	d.Docker("exec", container, "rm", "/tmp/bad")
	harness.Eventually(t, 20*time.Second, "the published port answers again", served)
	harness.Eventually(t, 20*time.Second, "service ps no longer shows the withdrawal", func() bool { return !explained() })
	if r := d.Running("web"); len(r) != 1 || r[0].ID != first.ID || r[0].Status.ContainerStatus.PID != first.Status.ContainerStatus.PID {
		t.Errorf("running tasks are %+v, want the first one with its process", r)
	}
}

// Of several unhealthy replicas only one at a time is replaced; the others can
// recover (case budget-7).
func TestUnhealthyTasksAreReplacedOneAtATime(t *testing.T) {
	harness.Parallel(t)
	d := harness.Loaded(t)
	// One file fails all tasks at once. It also keeps the first successor from passing, which would free the turn.
	shared := t.TempDir()
	bad := filepath.Join(shared, "bad")
	d.Docker("service", "create", "--quiet", "-d", "--name", "web", "--replicas", "4", "--label", "satl.health.replace-parallelism=1",
		"--mount", "type=bind,readonly,target=/tmp,source="+shared,
		"--restart-delay", "1s", "--stop-grace-period", "1s", "--health-interval", "1s", "--health-timeout", "10s", "--health-retries", "2",
		"--health-start-period", "15s",
		"--container-label", "satl.health.http=/health", "--container-label", "satl.health.http.port=80", "app:1", "/app", "-delay", "5s")
	var before []harness.Task
	harness.Eventually(t, 60*time.Second, "4 tasks run", func() bool { before = d.Running("web"); return len(before) == 4 })
	if err := os.WriteFile(bad, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	harness.Eventually(t, 30*time.Second, "all tasks are unhealthy, and one is replaced", func() bool {
		shown := d.Docker("service", "ps", "--no-trunc", "web")
		return strings.Count(shown, "unhealthy: 2/2 probes failed") >= 4 && len(d.Tasks("web")) > 4
	})
	if err := os.Remove(bad); err != nil {
		t.Fatal(err)
	}
	harness.Eventually(t, 60*time.Second, "4 tasks run again", func() bool { return len(d.Running("web")) == 4 })
	kept := 0
	for _, x := range before {
		if taskOf(d, "web", x.ID).Status.State == "running" {
			kept++
		}
	}
	if kept < 2 {
		t.Errorf("%d of the 4 tasks recovered, want at least 2", kept)
	}
}

// taskOf returns the current state of a task, or a zero task if there is none.
func taskOf(d *harness.Daemon, service, id string) harness.Task {
	d.T.Helper()
	for _, x := range d.Tasks(service) {
		if x.ID == id {
			return x
		}
	}
	return harness.Task{}
}

// A task that never passes its probe leaves a record of the reason, with its
// console output.
func TestFailedDeployRecord(t *testing.T) {
	harness.Parallel(t)
	d := harness.Loaded(t)
	d.Docker("service", "create", "--quiet", "-d", "--name", "web", "--restart-max-attempts", "1", "--health-interval", "1s",
		"--health-retries", "2", "--container-label", "satl.health.http=/nothing-there/", "--container-label", "satl.health.http.port=81", "app:1", "/app")
	var answer struct {
		Versions []struct {
			Reports []struct {
				Record struct {
					Step, Detail string
					Gate         struct {
						ProbeSequence []struct{ Result string } `json:"probe_sequence"`
						Console       struct{ Lines []string }
						Compute       struct{ State string }
					}
				}
			}
		}
	}
	harness.Eventually(t, 60*time.Second, "the version has a failure report", func() bool {
		data, err := d.Get("/satl/v1/services/web/versions")
		if err != nil {
			return false
		}
		if err := json.Unmarshal(data, &answer); err != nil {
			t.Fatal(err)
		}
		return len(answer.Versions) == 1 && len(answer.Versions[0].Reports) > 0
	})
	r := answer.Versions[0].Reports[0].Record
	if r.Step != "health_gate" || r.Gate.Compute.State != "running" || len(r.Gate.ProbeSequence) != 1 || r.Gate.ProbeSequence[0].Result != "refused" {
		t.Errorf("record is %+v, want a health gate of a running process that refused one probe", r)
	}
	if len(r.Gate.Console.Lines) != 1 || !strings.Contains(r.Gate.Console.Lines[0], "listening") {
		t.Errorf("console is %q, want the line \"listening\"", r.Gate.Console.Lines)
	}
}
