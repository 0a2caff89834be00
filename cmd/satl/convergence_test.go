// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/docker/docker/api/types/swarm"

	"satld/api/satl"
	"satld/cmd/satl/internal/connection"
	"satld/cmd/satl/internal/daemontest"
	"satld/internal/model/crontab"
	"satld/test/terminal"
)

// scene is what a daemon says about the service web in one poll.
type scene struct {
	update  *swarm.UpdateStatus
	tasks   []swarm.Task
	problem *satl.Problem // it is down with that
	step    *satl.Step
	run     uint64 // makes it a cron job
	refusal int    // the status of the response
}

func (s scene) service() swarm.Service {
	web := swarm.Service{ID: "s1", UpdateStatus: s.update}
	web.Spec.Name, web.Spec.TaskTemplate.ContainerSpec = "web", &swarm.ContainerSpec{Image: "app"}
	web.Spec.UpdateConfig = &swarm.UpdateConfig{Monitor: time.Hour}
	if s.run == 0 {
		web.Spec.Mode.Replicated = &swarm.ReplicatedService{Replicas: new(uint64(1))}
		return web
	}
	web.Spec.Mode.ReplicatedJob, web.Spec.Labels = &swarm.ReplicatedJob{}, map[string]string{crontab.Label: "@daily"}
	web.JobStatus = &swarm.JobStatus{JobIteration: swarm.Version{Index: s.run}}
	return web
}

// play starts a daemon that shows the first scene until a write, then the next in each poll, and then stays at the last.
func play(t *testing.T, scenes ...scene) *daemontest.Daemon {
	var mu sync.Mutex
	written := false
	return daemontest.Start(t, func(w http.ResponseWriter, r *http.Request) {
		mu.Lock()
		defer mu.Unlock()
		path, reply := daemontest.Versioned.ReplaceAllString(r.URL.Path, ""), json.NewEncoder(w)
		inspects := r.Method == http.MethodGet && strings.HasPrefix(path, "/services/")
		if inspects && written && len(scenes) > 1 {
			scenes = scenes[1:]
		}
		switch now := scenes[0]; {
		case r.Method == http.MethodPost:
			written = true
			fmt.Fprint(w, `{"ID":"s1"}`)
		case now.refusal != 0:
			w.WriteHeader(now.refusal)
			fmt.Fprint(w, `{"message":"context deadline exceeded"}`)
		case inspects:
			_ = reply.Encode(now.service())
		case path == "/tasks":
			_ = reply.Encode(now.tasks)
		case path == "/satl/v1/status":
			d := satl.Diagnosis{ID: "s1", Name: "web", State: satl.Healthy, Problem: now.problem, Step: now.step, Desired: 1}
			if now.step != nil {
				d.Rollout = &satl.Rollout{State: now.update.State, Message: now.update.Message}
			}
			if now.problem != nil {
				d.State = satl.Down
			}
			if now.problem != nil && now.update == nil { // a rollout judges its tasks itself
				d.Verdict = &satl.Verdict{Outcome: satl.OutcomeFailed, BrokenAt: daemontest.Now.Add(time.Hour)}
			}
			_ = reply.Encode(daemontest.StatusOf(0, d))
		default:
			w.WriteHeader(http.StatusNotFound)
			fmt.Fprint(w, `{"message":"page not found"}`)
		}
	})
}

func TestServiceCommandsWait(t *testing.T) {
	t.Parallel()
	now := daemontest.Now
	task := func(state swarm.TaskState, desired swarm.TaskState, at time.Duration, err string) swarm.Task {
		status := swarm.TaskStatus{State: state, Timestamp: now.Add(at), Err: err}
		return swarm.Task{Meta: swarm.Meta{CreatedAt: now.Add(at)}, Slot: 1, DesiredState: desired, Status: status, JobIteration: &swarm.Version{Index: 2}}
	}
	rollout := func(state swarm.UpdateState, message string) scene {
		update := &swarm.UpdateStatus{State: state, Message: message, StartedAt: &now}
		if strings.HasSuffix(string(state), "completed") {
			update.CompletedAt = &now
		}
		return scene{update: update, tasks: []swarm.Task{task("running", "running", 0, "")}}
	}
	updating, completed := rollout("updating", "update in progress"), rollout("completed", "update completed")
	updating.tasks[0].Status.Timestamp = now.Add(-2 * time.Hour) // longer than its monitor time
	undone, restored := rollout("rollback_completed", "update rolled back due to failure"), rollout("rollback_completed", "rollback completed")
	crash := &satl.Problem{Kind: satl.Exits, Cause: "crashes with exit code 3"}
	crashing := scene{problem: crash, tasks: []swarm.Task{task("failed", "shutdown", time.Hour, "exit 3"), task("failed", "shutdown", 2*time.Hour, "exit 3")}}
	const spent = "task: non-zero exit (3) (restart budget exhausted: 1 attempt)"
	exhausted := scene{tasks: []swarm.Task{task("failed", "shutdown", time.Hour, spent)}}
	const create, update = "create --no-resolve-image --name web", "update --no-resolve-image --force web"
	for name, c := range map[string]struct {
		line           string
		scenes         []scene
		code           int
		stdout, stderr string // all of the first, and a part of the second
	}{
		"completed":                  {line: update + " -q", scenes: []scene{{}, updating, completed}, stdout: "web\n"},
		"with progress":              {line: update, scenes: []scene{{}, completed}, stdout: "web\nweb: serving: 1/1 tasks\nverify: Service web converged\n"},
		"detached":                   {line: update + " -d", scenes: []scene{{}, undone}, stdout: "web\n"},
		"passes, and is rolled back": {line: update + " -q", scenes: []scene{{}, updating, updating, undone}, code: 1, stdout: "web\n", stderr: "service web was rolled back"},
		"paused":                     {line: update + " -q", scenes: []scene{{}, rollout("paused", "update paused due to x")}, code: 1, stdout: "web\n", stderr: "update paused due to x"},
		"held":                       {line: update + " -q", scenes: []scene{{}, rollout("paused", "canaries await promotion: ")}, stdout: "web\n", stderr: "service web: "},
		"a failed poll":              {line: update + " -q", scenes: []scene{{}, updating, {refusal: 503}, completed}, stdout: "web\n", stderr: "will retry"},
		"removed":                    {line: update + " -q", scenes: []scene{{}, {refusal: 404}}, code: 1, stdout: "web\n", stderr: "it was removed"},
		"a rollback between polls":   {line: "rollback -q web", scenes: []scene{completed, restored}, stdout: "web\n"},
		"update --rollback":          {line: "update --rollback -q web", scenes: []scene{completed, restored}, stdout: "web\n"},
		"promoted":                   {line: "promote -q web", scenes: []scene{updating, updating, completed}, stdout: "web\n"},
		"scaled":                     {line: "scale web=1", scenes: []scene{completed}, stdout: "web scaled to 1\nweb: serving: 1/1 tasks\nverify: Service web converged\n"},
		"no restart is left":         {line: create + " -q app", scenes: []scene{exhausted}, code: 1, stdout: "s1\n", stderr: "service web does not converge: " + spent},
		"down":                       {line: create + " -q app", scenes: []scene{crashing}, code: 1, stdout: "s1\n", stderr: "it is down; it stays deployed, see: satl status web\nweb: " + crash.Cause},
		"down, with time to wait":    {line: create + " -q --wait-timeout 10m app", scenes: []scene{crashing, crashing, crashing, completed}, stdout: "s1\n"},
		"a cron job is run":          {line: update + " -q", scenes: []scene{{run: 1}, {run: 2}, {run: 2, tasks: exhausted.tasks}}, code: 1, stdout: "web\n", stderr: spent},
		"a cron job is not run":      {line: update + " -q", scenes: []scene{{run: 2, tasks: exhausted.tasks}}, stdout: "web\n"},
	} {
		d := play(t, c.scenes...)
		stdout, stderr, code := runSatl(t, []string{connection.EnvHost + "=" + d.Socket}, strings.Fields("service "+c.line)...)
		if code != c.code || stdout != c.stdout || !strings.Contains(stderr, c.stderr) {
			t.Errorf("%s: exit %d\n%s%s", name, code, stdout, stderr)
		}
	}
}

func TestServiceCommandsShowTheirSteps(t *testing.T) {
	t.Parallel()
	now := daemontest.Now
	updating := scene{
		update: &swarm.UpdateStatus{State: swarm.UpdateStateUpdating, Message: "update in progress"},
		step:   &satl.Step{Kind: satl.StepWatch, Task: "web.1", Tasks: 1, Since: now.Add(-9 * time.Second), Until: now.Add(time.Hour - 9*time.Second)},
	}
	crashing := updating
	crashing.problem = &satl.Problem{Kind: satl.Exits, Cause: "crashes with exit code 3", LastWords: "no \x1b[2Jkey", Console: []string{"no \x1b[2Jkey"}}
	paused := scene{update: &swarm.UpdateStatus{State: swarm.UpdateStatePaused, Message: "update paused"}, problem: crashing.problem}
	args := strings.Fields("service update --no-resolve-image --force web")
	onTerminal := func(scenes ...scene) *terminal.Terminal {
		screen := terminal.Open(t, 80, 24)
		screen.Start(exec.Command(os.Args[0], args...), "SATL_TEST_MAIN=1", "HOME="+t.TempDir(), connection.EnvHost+"="+play(t, scenes...).Socket)
		return screen
	}
	const report = "service web is down:\n  cause: crashes with exit code 3\n  log:   no \\x1b[2Jkey\n"

	screen := onTerminal(scene{}, crashing)
	screen.Await(`^web  updating  0/1 serving, 0 new; web.1 running, watching \d+ s of 1 h\n  cause: crashes with exit code 3\n  log:   no \\x1b\[2Jkey\n`)
	screen.Interrupt()
	want := "web\nweb  updating  0/1 serving, 0 new\n" + report + "The operation continues in the background. See: satl status web\n"
	if got, code := screen.Wait(); code != 130 || got != want {
		t.Errorf("after Ctrl-C: exit %d\n%s", code, got)
	}

	want = "web\nweb  failed    update paused\n" + report + "service web: update paused\n"
	if got, code := onTerminal(scene{}, crashing, paused).Wait(); code != 1 || got != want {
		t.Errorf("after a failure: exit %d\n%s", code, got)
	}

	want = "web\nweb: update in progress; 0/1 tasks serving, 0 new\nweb: web.1 running, watching for 1 h\nweb: failed: update paused\n"
	if got, _, _ := runSatl(t, []string{connection.EnvHost + "=" + play(t, scene{}, updating, updating, paused).Socket}, args...); got != want {
		t.Errorf("in a pipe:\n%s", got)
	}
}
