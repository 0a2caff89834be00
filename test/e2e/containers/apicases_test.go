// SPDX-License-Identifier: BSD-2-Clause

package containers

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/swarm"

	"satld/test/e2e/internal/harness"
	"satld/test/testutil"
)

// TestAPICases covers the field cases about the API:
//
//	api-1  TestAPICases/versions, TestAPICases/lost updates
//	api-2  TestAPICases/health object
//	api-3  TestAPICases/failure reason. `service ps` does not show the failures
//	       of a starting task, because health stays out of the store and of
//	       task documents; `docker ps` and inspect show them.
//	api-4  TestAPICases/waiting for ... The docker CLI has no --wait-timeout, so
//	       the test interrupts it instead. Its progress bar never ends for a
//	       service whose task completed, so the test uses a job. It reports a
//	       rollback, but exits with 0.
func TestAPICases(t *testing.T) {
	harness.Parallel(t)
	shared := harness.Loaded(t)
	for name, f := range map[string]func(*testing.T, *harness.Daemon){
		"versions":                        versions,
		"lost updates":                    lostUpdates,
		"health object":                   healthObject,
		"failure reason":                  failureReason,
		"waiting for an unplaceable task": waitForUnplaceable,
		"waiting for a job":               waitForJob,
		"waiting for a slow start":        waitForSlowStart,
		"waiting for a paused update":     func(t *testing.T, d *harness.Daemon) { waitForFailedUpdate(t, d, "pause", "paused") },
		"waiting for a rollback":          func(t *testing.T, d *harness.Daemon) { waitForFailedUpdate(t, d, "rollback", "rolling back") },
	} {
		t.Run(name, func(t *testing.T) {
			harness.Parallel(t)
			f(t, shared.ForTest(t))
		})
	}
}

// versions checks that the version of a service stays valid for an update while
// tasks come and go and a rollout proceeds, and that a write can be read back
// at once.
func versions(t *testing.T, d *harness.Daemon) {
	d.Create("flap", nil, harness.Replicas(2), harness.Restarts(0), harness.Command("sleep", "0.4"), func(s *swarm.ServiceSpec) {
		// A rollback would change the spec, and so the version.
		s.UpdateConfig = &swarm.UpdateConfig{Parallelism: 1, Monitor: time.Millisecond, FailureAction: swarm.UpdateFailureActionContinue}
	})
	d.AwaitTask(20*time.Second, "flap", "running", func(x harness.Task) bool { return x.Status.State == "running" })
	start, updates := time.Now(), 0
	for ; time.Since(start) < 8*time.Second; updates++ {
		s := d.Service("flap")
		before := s.Version.Index
		time.Sleep(100 * time.Millisecond) // tasks change meanwhile
		if got := d.Service("flap").Version.Index; got != before {
			t.Errorf("the version went from %d to %d although the spec did not change", before, got)
		}
		s.Spec.Labels = map[string]string{"n": strconv.Itoa(updates)}
		if updates%4 == 0 {
			s.Spec.TaskTemplate.ForceUpdate++
		}
		status, answer := d.Call("POST", fmt.Sprintf("/services/%s/update?version=%d", s.ID, before), s.Spec)
		if status != 200 {
			t.Errorf("update %d: status %d, want 200: %s", updates, status, answer)
			continue
		}
		if now := d.Service("flap"); now.Version.Index == before || now.Spec.Labels["n"] != strconv.Itoa(updates) {
			t.Errorf("update %d: read back version %d (was %d) and labels %v, want the new ones", updates, now.Version.Index, before, now.Spec.Labels)
		}
		if status, _ := d.Call("POST", fmt.Sprintf("/services/%s/update?version=%d", s.ID, before), s.Spec); status < 400 {
			t.Errorf("update of an outdated version: status %d, want a refusal", status)
		}
	}
	if tasks := len(d.Tasks("flap")); tasks < 3 {
		t.Errorf("only %d tasks, want at least 3: this test shows nothing", tasks)
	}
	t.Logf("%d updates", updates)
	d.Remove("flap")
}

// lostUpdates checks concurrent writers: every update that was acknowledged is
// kept, and the others are refused with a conflict.
func lostUpdates(t *testing.T, d *harness.Daemon) {
	d.Create("tally", nil, harness.Replicas(0))
	var wg sync.WaitGroup
	var mu sync.Mutex
	accepted, refused := 0, 0
	for range 3 {
		wg.Go(func() {
			d := d.ForTest(t)
			for range 15 {
				err := d.Change("tally", func(s *swarm.ServiceSpec) {
					n, _ := strconv.Atoi(s.Labels["n"])
					s.Labels = map[string]string{"n": strconv.Itoa(n + 1)}
				})
				mu.Lock()
				switch {
				case err == nil:
					accepted++
				case strings.Contains(err.Error(), "out of sequence") || strings.HasPrefix(err.Error(), "409"):
					refused++
				default:
					t.Errorf("refused update: %v, want a conflict", err)
				}
				mu.Unlock()
			}
		})
	}
	wg.Wait()
	if got := d.Service("tally").Spec.Labels["n"]; got != strconv.Itoa(accepted) {
		t.Errorf("%[2]s updates are kept, want the %[1]d acknowledged ones", accepted, got)
	}
	if refused == 0 {
		t.Error("no update was refused: this test shows nothing")
	}
	t.Logf("%d updates accepted, %d refused", accepted, refused)
}

// healthObject checks that a container has State.Health exactly if it has a
// probe, complete from the start.
func healthObject(t *testing.T, d *harness.Daemon) {
	d.Create("without", nil)
	d.Create("with", harness.Shell("echo fine; exit 3", harness.Timing(2*time.Second, 0, 1000)))
	d.AwaitTask(20*time.Second, "without", "running", func(x harness.Task) bool { return x.Status.State == "running" })
	d.AwaitContainer(20*time.Second, "with", "up", func(c container.InspectResponse) bool { return c.State.Running })
	var doc struct{ State map[string]json.RawMessage }
	d.MustCall("GET", "/containers/without/json", nil, &doc)
	if h, there := doc.State["Health"]; there {
		t.Errorf("without a probe State.Health is %s, want none", h)
	}
	if out := d.Docker("inspect", "--format", "{{json .State.Health}}", "without"); out != "null" {
		t.Errorf("without a probe {{json .State.Health}} is %s, want null", out)
	}
	doc.State = nil
	d.MustCall("GET", "/containers/with/json", nil, &doc)
	if got := string(doc.State["Health"]); got != `{"Status":"starting","FailingStreak":0,"Log":[]}` && !strings.Contains(got, `"ExitCode":3`) {
		t.Errorf("before the first probe State.Health is %s, want it starting and complete", got)
	}
	d.AwaitProbes(20*time.Second, "with", 1)
	d.MustCall("GET", "/containers/with/json", nil, &doc)
	var h struct {
		Status        string
		FailingStreak int
		Log           []map[string]any
	}
	if err := json.Unmarshal(doc.State["Health"], &h); err != nil || len(h.Log) == 0 {
		t.Fatalf("State.Health has no results (%v): %s", err, doc.State["Health"])
	}
	for _, r := range h.Log {
		for _, key := range []string{"Start", "End"} {
			if _, err := time.Parse(time.RFC3339Nano, fmt.Sprint(r[key])); err != nil {
				t.Error(err)
			}
		}
		if r["ExitCode"] != 3.0 || r["Output"] != "fine\n" || len(r) != 4 {
			t.Errorf("result is %v, want exit code 3, output \"fine\" and two times", r)
		}
	}
	if h.Status != "starting" || h.FailingStreak != len(h.Log) {
		t.Errorf("health is %+v, want it starting with each result a failure", h)
	}
}

// failureReason checks that a task killed for being unhealthy does not look
// like one that ran out of memory.
func failureReason(t *testing.T, d *harness.Daemon) {
	long := strings.Repeat("0123456789", 30)
	d.Create("sick", harness.Shell("echo cannot reach the database "+long+"; exit 9", harness.Timing(500*time.Millisecond, harness.Patient, 3)),
		harness.Command("sh", "-c", `trap "" TERM; while :; do sleep 1; done`), harness.Grace(time.Second))
	d.AwaitProbes(20*time.Second, "sick", 1)
	x := d.AwaitTask(20*time.Second, "sick", "failed", harness.Failed)
	if x.Status.ContainerStatus.ExitCode != 137 {
		t.Errorf("exit code %d, want 137 for a task that ignores its stop signal", x.Status.ContainerStatus.ExitCode)
	}
	ps := d.Docker("service", "ps", "--no-trunc", "sick")
	for _, want := range []string{"unhealthy", "3/3", "exit code 9", "cannot reach the database 0123456789"} {
		if !strings.Contains(x.Status.Err, want) {
			t.Errorf("Status.Err %q does not contain %q", x.Status.Err, want)
		}
		if !strings.Contains(ps, want) {
			t.Errorf("service ps does not contain %q:\n%s", want, ps)
		}
	}
	if strings.Contains(x.Status.Err, long) || len(x.Status.Err) > 300 {
		t.Errorf("Status.Err has more than 200 bytes of probe output: %q", x.Status.Err)
	}
	if strings.Contains(x.Status.Err, "137") {
		t.Errorf("Status.Err %q contains the exit code of the stop", x.Status.Err)
	}
}

// startDocker starts a docker command that waits for something, and returns its
// output buffer.
func startDocker(d *harness.Daemon, args ...string) (*exec.Cmd, *bytes.Buffer) {
	d.T.Helper()
	cmd := exec.Command("docker", append([]string{"-H", "unix://" + d.Sock}, args...)...)
	cmd.Env = append(os.Environ(), "DOCKER_CONFIG="+filepath.Join(d.Dir, "docker-config"))
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	out := new(bytes.Buffer)
	cmd.Stdout, cmd.Stderr = out, out
	if err := cmd.Start(); err != nil {
		d.T.Fatal(err)
	}
	return cmd, out
}

// waitForUnplaceable checks that the CLI waits for a service that no node can
// run until it is interrupted, and that the service remains. The CLI says that
// the service continues in the background only if the signal does not hit it
// inside a request, so that is not checked.
func waitForUnplaceable(t *testing.T, d *harness.Daemon) {
	cmd, out := startDocker(d, "service", "create", "--name", "nowhere", "--constraint", "node.labels.nosuch==1", "app:1")
	defer cmd.Process.Kill()
	ended := make(chan error, 1)
	go func() { ended <- cmd.Wait() }()
	harness.Eventually(t, 20*time.Second, "the service exists", func() bool { status, _ := d.Call("GET", "/services/nowhere", nil); return status == 200 })
	d.AwaitTask(20*time.Second, "nowhere", "pending", func(x harness.Task) bool { return x.Status.State == "pending" && x.Status.Err != "" })
	select {
	case err := <-ended:
		t.Fatalf("the CLI returned although no task runs: %v\n%s", err, out)
	case <-time.After(2 * time.Second):
	}
	_ = cmd.Process.Signal(syscall.SIGINT)
	select {
	case <-ended:
	case <-time.After(testutil.Stretched(10 * time.Second)):
		t.Fatal("the CLI still runs 10s after SIGINT")
	}
	if ps := d.Docker("service", "ps", "--no-trunc", "nowhere"); !strings.Contains(ps, "no suitable node") {
		t.Errorf("service ps does not contain \"no suitable node\":\n%s", ps)
	}
	d.Remove("nowhere")
}

// waitForJob checks that the CLI returns when a job has completed.
func waitForJob(t *testing.T, d *harness.Daemon) {
	start := time.Now()
	d.Docker("service", "create", "-q", "--name", "once", "--mode", "replicated-job", "--restart-condition", "on-failure", "app:1", "sh", "-c", "sleep 1; echo done")
	t.Logf("the CLI returned after %v", time.Since(start))
	if tasks := d.Tasks("once"); len(tasks) != 1 || tasks[0].Status.State != "complete" {
		t.Errorf("tasks are %+v, want a single one, complete", tasks)
	}
	if out := d.Docker("service", "ls", "--filter", "name=once"); !strings.Contains(out, "1/1 completed") {
		t.Errorf("service ls does not show 1/1 completed:\n%s", out)
	}
}

// waitForSlowStart checks that the CLI returns only after every task has passed
// its probe and stayed healthy for the monitor time.
func waitForSlowStart(t *testing.T, d *harness.Daemon) {
	const warm = 3 * time.Second
	start := time.Now()
	d.Docker("service", "create", "-q", "--name", "slow", "--replicas", "2", "--update-monitor", "1s",
		"--health-cmd", "/app -probe http://127.0.0.1/health", "--health-interval", "500ms", "--health-start-period", "1m", "app:1", "/app", "-delay", warm.String())
	if took := time.Since(start); took < warm+time.Second {
		t.Errorf("the CLI returned after %v, before the tasks could be stable", took)
	}
	if n := len(d.Running("slow")); n != 2 {
		t.Errorf("the CLI returned with %d tasks running, want 2", n)
	}
}

// waitForFailedUpdate checks that an update whose tasks never pass ends the
// CLI's wait with a message about the consequence.
func waitForFailedUpdate(t *testing.T, d *harness.Daemon, action, says string) {
	name := "bad-" + action
	ctl := harness.ControlDir(t)
	harness.Touch(t, ctl, "ok")
	d.Docker("service", "create", "-q", "--name", name, "--mount", "type=bind,src="+ctl+",dst=/ctl", "--update-failure-action", action, "--update-monitor", "1s", "--rollback-monitor", "1s", "--restart-delay", "1s",
		"--health-cmd", "[ -e /ctl/ok ]", "--health-interval", "500ms", "--health-retries", "1", "app:1")
	was := d.Running(name)[0]
	out, stderr, err := d.Try("service", "update", "--health-cmd", "exit 4", name)
	if !strings.Contains(out+stderr, says) {
		t.Errorf("update to a failing probe: %v, output lacks the consequence\n%s%s", err, out, stderr)
	}
	s := d.Service(name)
	want := map[string]swarm.UpdateState{"pause": swarm.UpdateStatePaused, "rollback": swarm.UpdateStateRollbackCompleted}[action]
	if s.UpdateStatus == nil || s.UpdateStatus.State != want {
		t.Errorf("update status is %+v, want %s", s.UpdateStatus, want)
	}
	var exit *exec.ExitError
	switch action {
	case "pause":
		if !errors.As(err, &exit) || exit.ExitCode() != 1 {
			t.Errorf("the CLI ended with %v for a paused update, want exit status 1", err)
		}
	case "rollback":
		harness.Eventually(t, 20*time.Second, "the old version runs", func() bool { return len(d.Running(name)) == 1 })
		if now := d.Running(name)[0]; now.ID == was.ID {
			t.Error("the old task still runs after a stop-first update")
		}
		if hc := s.Spec.TaskTemplate.ContainerSpec.Healthcheck; hc.Test[1] != "[ -e /ctl/ok ]" {
			t.Errorf("the probe after the rollback is %q, want the old one", hc.Test)
		}
	}
	d.Remove(name)
}
