// SPDX-License-Identifier: BSD-2-Clause

package diagnosis

import (
	"fmt"
	"strings"
	"testing"
	"time"

	gogotypes "github.com/gogo/protobuf/types"
	"github.com/moby/swarmkit/v2/api"

	"satld/api/satl"
	"satld/cluster/objects"
	"satld/executor"
	"satld/healthcheck"
	"satld/healthcheck/probe"
	"satld/internal/model/taskstate"
	"satld/swarmspec"
)

var now = time.Unix(1_700_000_000, 0).UTC()

// ago returns the time so many seconds before now.
func ago(seconds int) time.Time { return now.Add(-time.Duration(seconds) * time.Second) }

func stamp(seconds int) *gogotypes.Timestamp {
	return &gogotypes.Timestamp{Seconds: ago(seconds).Unix()}
}

// world is a service "web" with one replica and an HTTP probe of port 8080, and the nodes n1 and n2.
type world struct{ Input }

func newWorld() *world {
	node := func(id string) *api.Node {
		return &api.Node{ID: id, Description: &api.NodeDescription{Hostname: id}, Status: api.NodeStatus{State: api.NodeStatus_READY}}
	}
	svc := &api.Service{ID: "s", Meta: api.Meta{UpdatedAt: stamp(9000)}, SpecVersion: &api.Version{}, Spec: api.ServiceSpec{
		Annotations: api.Annotations{Name: "web"},
		Mode:        &api.ServiceSpec_Replicated{Replicated: &api.ReplicatedService{Replicas: 1}},
		Task: api.TaskSpec{Runtime: &api.TaskSpec_Container{Container: &api.ContainerSpec{
			Image: "web:1", Labels: map[string]string{"satl.health.http": "/", "satl.health.http.port": "8080"},
		}}},
	}}
	return &world{Input{
		ServiceView: objects.ServiceView{Service: svc, Nodes: map[string]*api.Node{"n1": node("n1"), "n2": node("n2")}},
		Now:         now, Silent: map[string]bool{}, Evidence: map[string]healthcheck.Evidence{},
	}}
}

// task adds a task of slot 1 that was created and reached its state so many seconds ago.
func (w *world) task(state api.TaskState, created, changed int) *api.Task {
	t := &api.Task{
		ID: fmt.Sprint("t", len(w.Tasks)), ServiceID: "s", Slot: 1, NodeID: "n1", Spec: *w.Service.Spec.Task.Copy(), SpecVersion: &api.Version{},
		ServiceAnnotations: w.Service.Spec.Annotations, Annotations: api.Annotations{Labels: map[string]string{}},
		Meta: api.Meta{CreatedAt: stamp(created)}, DesiredState: api.TaskStateRunning, Status: api.TaskStatus{State: state, Timestamp: stamp(changed)},
	}
	if job := w.Service.JobStatus; job != nil {
		t.Slot, t.JobIteration, t.DesiredState = 0, &job.JobIteration, api.TaskStateCompleted
	}
	w.Tasks = append(w.Tasks, t)
	return t
}

// failed adds a task that failed 3 s ago, and its waiting successor in a slot that has been failing for an hour.
func (w *world) failed(err string, exitCode int32) (old, next *api.Task) {
	old, next = w.task(api.TaskStateFailed, 20, 3), w.task(api.TaskStateReady, 2, 2)
	old.DesiredState, old.Status.Err = api.TaskStateShutdown, err
	old.Status.RuntimeStatus = &api.TaskStatus_Container{Container: &api.ContainerStatus{ExitCode: exitCode}}
	next.DesiredState = api.TaskStateReady
	next.Annotations.Labels[taskstate.LabelFailing] = ago(3600).Format(time.RFC3339)
	next.Annotations.Labels[taskstate.LabelDue] = ago(-2).Format(time.RFC3339)
	return old, next
}

// second adds a second replica, which serves.
func (w *world) second() {
	w.Service.Spec.GetReplicated().Replicas = 2
	w.task(api.TaskStateRunning, 8000, 7000).Slot = 2
}

func (w *world) command(test ...string) {
	c := w.Service.Spec.Task.GetContainer()
	c.Labels, c.Healthcheck = nil, &api.HealthConfig{Test: test}
}

func (w *world) constrain(constraints ...string) {
	w.Service.Spec.Task.Placement = &api.Placement{Constraints: constraints}
	t := w.task(api.TaskStatePending, 50, 1)
	t.NodeID, t.Status.Err = "", "no suitable node (scheduling constraints not satisfied on 2 nodes)"
}

func (w *world) job() {
	w.Service.Spec.Mode = &api.ServiceSpec_ReplicatedJob{ReplicatedJob: &api.ReplicatedJob{TotalCompletions: 1}}
	w.Service.JobStatus = &api.JobStatus{}
}

func refused(listening ...healthcheck.Listener) healthcheck.Evidence {
	return healthcheck.Evidence{ProbeSequence: []healthcheck.Run{{Result: "refused", Count: 2}}, Listening: listening}
}

func exited(code int, output string, listening ...healthcheck.Listener) healthcheck.Evidence {
	return healthcheck.Evidence{
		ProbeSequence: []healthcheck.Run{{Result: fmt.Sprint("exit ", code), Count: 1}}, Last: &probe.Answer{ExitCode: &code, Output: output}, Listening: listening,
	}
}

const (
	unhealthy = "unhealthy: 2/2 probes failed"
	crashed   = "task: non-zero exit (3)"
)

var on80 = healthcheck.Listener{Port: 80}

func TestOf(t *testing.T) {
	for name, c := range map[string]struct {
		arrange func(w *world)
		state   satl.State
		since   int
		summary string
		more    string // in the evidence, the console or the advice
	}{
		"serves":      {func(w *world) { w.task(api.TaskStateRunning, 70, 60) }, satl.Healthy, 60, "all tasks serve", ""},
		"no task yet": {func(w *world) { w.Service.Meta.UpdatedAt = stamp(1) }, satl.Updating, 1, "starting", ""},
		"scaled to 0": {func(w *world) { w.Service.Spec.GetReplicated().Replicas = 0 }, satl.Healthy, 9000, "no task is desired", ""},
		"slow start": {
			func(w *world) { w.Evidence[w.task(api.TaskStateStarting, 7, 6).ID] = refused() },
			satl.Updating, 7, "starting; nothing listens on 8080", "",
		},
		"wrong port, at the first probe": {
			func(w *world) { w.Evidence[w.task(api.TaskStateStarting, 7, 6).ID] = refused(on80) },
			satl.Down, 7, "nothing listens on 8080; the task listens on 80", "the last 2 probes: refused",
		},
		"wrong port, between attempts": {
			func(w *world) { old, _ := w.failed(unhealthy, 0); w.Evidence[old.ID] = refused(on80) },
			satl.Down, 3600, "nothing listens on 8080; the task listens on 80", "restart delay, starts in 2s",
		},
		"wrong port, from the record of a deleted task": {
			func(w *world) {
				w.failed(unhealthy, 0)
				e := refused(on80)
				w.Tasks, w.Records = w.Tasks[1:], []Record{{Version: 1, At: ago(3000), Report: executor.Report{Gate: &e}}}
			},
			satl.Down, 3600, "nothing listens on 8080; the task listens on 80", "",
		},
		"wrong port, from the record of an earlier task": {
			func(w *world) {
				old, next := w.failed(unhealthy, 0)
				e := refused(on80)
				old.Annotations, w.Records = next.Annotations, []Record{{Version: 1, At: ago(3000), Report: executor.Report{Gate: &e}}}
			},
			satl.Down, 3600, "nothing listens on 8080; the task listens on 80", "",
		},
		"only on loopback": {
			func(w *world) {
				w.Evidence[w.task(api.TaskStateStarting, 7, 6).ID] = refused(healthcheck.Listener{Port: 8080, Loopback: true})
			},
			satl.Down, 7, "the task listens on 8080 only on its loopback", "0.0.0.0",
		},
		"a node that gives no evidence": {func(w *world) { w.failed(unhealthy, 0) }, satl.Down, 3600, "its probe fails", unhealthy},
		"withdrawn for its health": {
			func(w *world) {
				w.second()
				t := w.task(api.TaskStateRunning, 500, 40)
				t.Status.Err = "withdrawn: " + unhealthy
				w.Evidence[t.ID] = healthcheck.Evidence{ProbeSequence: []healthcheck.Run{{Result: "503"}}, Last: &probe.Answer{Status: 503, Body: "no\ndatabase"}}
			},
			satl.Degraded, 40, "its probe gets HTTP 503", "probe output: no database",
		},
		"unhealthy, but keeps its traffic": {
			func(w *world) {
				w.Service.Spec.Task.GetContainer().Labels["satl.health.action"] = "none"
				e := refused()
				e.Unhealthy = true
				w.Evidence[w.task(api.TaskStateRunning, 500, 400).ID] = e
			},
			satl.Degraded, 400, "nothing listens on 8080", "",
		},
		"out of memory": {
			func(w *world) {
				w.Service.Spec.Task.Resources = &api.ResourceRequirements{Limits: &api.Resources{MemoryBytes: 16 << 20}}
				w.failed("task: non-zero exit (137): killed: out of memory", 137)
			},
			satl.Down, 3600, "out of memory: killed at its limit of 16MiB", "--limit-memory",
		},
		"crash": {
			func(w *world) {
				old, _ := w.failed(crashed, 3)
				w.Evidence[old.ID] = healthcheck.Evidence{Console: healthcheck.Tail([]string{"DATABASE_URL is not set"})}
			},
			satl.Down, 3600, "crashes with exit code 3", "DATABASE_URL is not set",
		},
		"a crash loop, while a task runs": {
			func(w *world) { old, next := w.failed(crashed, 3); old.Status.Message = "started"; run(next) },
			satl.Down, 3600, "crashes with exit code 3", "its successor runs",
		},
		"a crash loop whose task has outlived its predecessor": {
			func(w *world) {
				old, next := w.failed(crashed, 3)
				old.Status.Message, w.Now = "started", now.Add(40*time.Second)
				run(next)
			},
			satl.Degraded, 3600, "crashes with exit code 3", "its successor runs",
		},
		"a crash loop that has ended": {
			func(w *world) {
				old, next := w.failed(crashed, 3)
				old.Status.Message, w.Now = "started", now.Add(time.Hour)
				run(next)
				next.Status.Timestamp = stamp(-3599) // the daemon of its node has just restarted
			},
			satl.Healthy, -3599, "all tasks serve", "",
		},
		"recovered from a single crash": {
			func(w *world) {
				old, next := w.failed(crashed, 3)
				old.Status.Message, next.Annotations.Labels[taskstate.LabelFailing] = "started", ago(3).Format(time.RFC3339)
				run(next)
			},
			satl.Healthy, 2, "all tasks serve", "",
		},
		"passes after starts that never did": {func(w *world) { _, next := w.failed(unhealthy, 0); run(next) }, satl.Healthy, 2, "all tasks serve", ""},
		"ended with its machine, long after a failure": {
			func(w *world) {
				_, next := w.failed(crashed, 3)
				next.Status.State, next.Status.Err = api.TaskStateFailed, "the machine restarted"
			},
			satl.Updating, 2, "starting", "",
		},
		"updated after failures": {
			func(w *world) {
				_, next := w.failed(crashed, 3)
				clear(next.Annotations.Labels)
				w.Service.UpdateStatus = &api.UpdateStatus{State: api.UpdateStatus_UPDATING, StartedAt: stamp(2)}
			},
			satl.Updating, 2, "rolling out: 0 of 1 tasks updated", "",
		},
		"exits with 0": {
			func(w *world) { old, _ := w.failed("", 0); old.Status.State = api.TaskStateCompleted },
			satl.Down, 3600, "exits with code 0, and is restarted", "foreground",
		},
		"completes as intended": {
			func(w *world) {
				w.Service.Spec.Task.Restart = &api.RestartPolicy{Condition: api.RestartOnFailure}
				t := w.task(api.TaskStateCompleted, 20, 10)
				t.DesiredState, t.Annotations.Labels[taskstate.LabelEnd] = api.TaskStateShutdown, "complete"
			},
			satl.Healthy, 10, "completed", "",
		},
		"budget exhausted": {
			func(w *world) {
				old, _ := w.failed(crashed, 3)
				w.Tasks, old.Annotations.Labels[taskstate.LabelExhausted] = w.Tasks[:1], "2 attempts"
			},
			satl.Down, 20, "crashes with exit code 3", "budget is exhausted (2 attempts)",
		},
		"missing image": {
			func(w *world) {
				old, _ := w.failed("No such image: web:1", 0)
				old.Status.State, w.Records = api.TaskStateRejected, []Record{{Version: 1, Report: executor.Report{Step: executor.StepImage}}}
			},
			satl.Down, 3600, "image web:1 is not available", "No such image",
		},
		"cannot start": {func(w *world) { w.failed("start container: no such user", 0) }, satl.Down, 3600, "cannot be started: no such user", ""},
		"unmet constraint": {
			func(w *world) { w.constrain("node.hostname==n1", "node.labels.gpu==true") },
			satl.Down, 50, "no node meets the constraint node.labels.gpu==true", "`satl node update --label-add gpu=true n1`",
		},
		"constraints that exclude each other": {
			func(w *world) { w.constrain("node.hostname==n1", "node.hostname==n2") },
			satl.Down, 50, "no node meets all of the constraints node.hostname==n1, node.hostname==n2", "",
		},
		"only a drained node meets it": {
			func(w *world) {
				w.constrain("node.hostname==n2")
				w.Nodes["n2"].Spec.Availability = api.NodeAvailabilityDrain
			},
			satl.Down, 50, "node n2 is drained or paused, and no available node meets the constraint node.hostname==n2", "--availability active n2",
		},
		"a global service that fits no node": {
			func(w *world) {
				w.constrain("node.labels.gpu==true")
				w.Tasks, w.Service.Spec.Mode = nil, &api.ServiceSpec_Global{Global: &api.GlobalService{}}
			},
			satl.Down, 9000, "no node meets the constraint node.labels.gpu==true", "",
		},
		"no room": {
			func(w *world) {
				w.constrain()
				lackRoom(w.Tasks[0])
			},
			satl.Down, 50, "no node has room for what it reserves", "--reserve-memory",
		},
		"full network": {
			func(w *world) {
				w.constrain()
				w.Service.Spec.Task.Placement, w.Tasks[0].Spec.Placement = nil, nil
				w.Tasks[0].Status.State, w.Tasks[0].Status.Err = api.TaskStateNew, "no address is left in network tiny"
			},
			satl.Down, 50, "no address is left in network tiny", "larger subnet",
		},
		"waits for another service": {
			func(w *world) {
				t := w.task(api.TaskStateReady, 30, 29)
				t.DesiredState, t.Annotations.Labels[taskstate.LabelAwaits] = api.TaskStateReady, "db"
			},
			satl.Down, 30, "waits until healthy: db", "",
		},
		"silent node": {
			func(w *world) { w.second(); w.Silent[w.task(api.TaskStateRunning, 70, 60).ID] = true },
			satl.Degraded, 0, "node n1 does not answer", "",
		},
		"withdrawn by an operator": {
			func(w *world) { w.task(api.TaskStateRunning, 70, 5).Annotations.Labels[swarmspec.ReadyLabel] = "false" },
			satl.Down, 5, "withdrawn from traffic by an operator", "satl ready t0",
		},
		"rolled back": {
			func(w *world) {
				w.task(api.TaskStateRunning, 500, 400)
				w.failed(crashed, 3)
				w.Tasks = w.Tasks[:2]
				w.Service.UpdateStatus = &api.UpdateStatus{State: api.UpdateStatus_ROLLBACK_COMPLETED, Message: "update rolled back due to failure", StartedAt: stamp(2)}
			},
			satl.Healthy, 400, "the last update was rolled back: crashes with exit code 3", "",
		},
		"paused while the old task serves": {
			func(w *world) {
				w.task(api.TaskStateRunning, 500, 400)
				w.failed(crashed, 3)
				w.Tasks, w.Service.UpdateStatus = w.Tasks[:2], &api.UpdateStatus{State: api.UpdateStatus_PAUSED, StartedAt: stamp(21)}
			},
			satl.Degraded, 21, "the rollout is paused after a failure: crashes with exit code 3", "satl service rollback web",
		},
		"a job that runs":      {func(w *world) { w.job(); w.task(api.TaskStateRunning, 9, 8) }, satl.Healthy, 8, "job: 1 running, 0 completed", ""},
		"a job that completed": {func(w *world) { w.job(); w.task(api.TaskStateCompleted, 9, 8) }, satl.Healthy, 8, "completed", ""},
		"a job that is retried": {
			func(w *world) { w.job(); _, next := w.failed(crashed, 3); clear(next.Annotations.Labels) },
			satl.Down, 20, "crashes with exit code 3", "",
		},
		"a job that completed on another node": {
			func(w *world) {
				w.job()
				_, next := w.failed(crashed, 3)
				next.NodeID, next.Status.State = "n2", api.TaskStateCompleted
			},
			satl.Healthy, 2, "completed", "",
		},
		"a job that gave up": {
			func(w *world) { w.job(); w.failed(crashed, 3); w.Tasks = w.Tasks[:1] },
			satl.Down, 20, "crashes with exit code 3", "not restarted",
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld()
			c.arrange(w)
			asked := map[string]healthcheck.Evidence{} // nodes tell only what they are asked
			for _, task := range Suspects(w.Input) {
				asked[task.ID] = w.Evidence[task.ID]
			}
			w.Evidence = asked
			d := Of(w.Input)
			if d.State != c.state || !d.Since.Equal(ago(c.since)) || d.Summary != c.summary {
				t.Errorf("got  %s for %v: %s\nwant %s for %ds: %s", d.State, now.Sub(d.Since), d.Summary, c.state, c.since, c.summary)
			}
			if !d.State.Broken() {
				return
			}
			if p := d.Problem; (p.Advice == "") != (p.Reason == "cannot-start") || !strings.Contains(fmt.Sprint(p.Evidence, p.Console, p.Advice), c.more) {
				t.Errorf("the problem lacks %q or advice: %+v", c.more, p)
			}
		})
	}
}

func run(t *api.Task) { t.DesiredState, t.Status.State = api.TaskStateRunning, api.TaskStateRunning }

func TestProbeCommands(t *testing.T) {
	const noCurl, failing = "the probe needs curl, which is not in the image", "its probe fails with exit code 1"
	for _, c := range []struct {
		command  string
		evidence healthcheck.Evidence
		want     string
	}{
		{"curl -f localhost", exited(127, "sh: 1: curl: not found"), noCurl},
		{"curl -f localhost || exit 1", exited(1, "/bin/sh: line 1: curl: command not found"), noCurl},
		{"curl", exited(-1, `exec: "curl": executable file not found in $PATH`), noCurl},
		{"curl", exited(1, `'curl' not found in $PATH`), noCurl},
		{"/check.sh", exited(127, "/check.sh: line 2: curl: not found"), noCurl},
		{"true", exited(-1, `exec: "/bin/sh": stat /bin/sh: no such file or directory`), "the probe needs /bin/sh, which is not in the image"},
		{"/check.sh", exited(1, "table users: not found"), failing},
		{"/check.sh", exited(126, ""), "the probe's command cannot be executed"},
		{"curl -f http://localhost:8080/", exited(7, "", on80), "nothing listens on 8080; the task listens on 80"},
		{"wget -q http://127.0.0.1/", exited(1, "", healthcheck.Listener{Port: 3000}), "nothing listens on 80; the task listens on 3000"},
		{"curl -f localhost:80", exited(1, "", healthcheck.Listener{Port: 80, Loopback: true}), failing},
		{"curl -f http://localhost:$PORT/", exited(1, "", healthcheck.Listener{Port: 3000}), failing},
		{"curl --unix-socket /s http://localhost/", exited(1, "", healthcheck.Listener{Port: 3000}), failing},
		{"redis-cli -h localhost -a hunter2 ping", exited(1, "", on80), failing},
	} {
		w := newWorld()
		w.command("CMD-SHELL", c.command)
		w.Evidence[w.task(api.TaskStateStarting, 7, 6).ID] = c.evidence
		if p := Of(w.Input).Problem; p.Cause != c.want || strings.Contains(fmt.Sprint(p), "hunter2") {
			t.Errorf("%s, %q: got %+v, want %q", c.command, c.evidence.Last.Output, p, c.want)
		}
	}
}

func TestLastWords(t *testing.T) {
	for log, want := range map[string]string{
		"booting\nbye\n": "bye",
		"FATAL: DATABASE_URL is not set\nbooting":                      "FATAL: DATABASE_URL is not set",
		"panic: nil map\n\ngoroutine 1 [running]:\n\t/src/errors.go:9": "panic: nil map",
		"Traceback:\n  raise KeyError(key)\nKeyError: 'PORT'":          "KeyError: 'PORT'",
		"2026/12/27 00:38:14 [emerg] 1#1: bad":                         "[emerg] 1#1: bad",
		"":                                                             "",
	} {
		if got := lastWords(strings.Split(log, "\n")); got != want {
			t.Errorf("%q: got %q, want %q", log, got, want)
		}
	}
}

// A healthy service costs no request to its node, unless the caller asks for it and so gets its last failure.
func TestLastFailure(t *testing.T) {
	w := newWorld()
	_, next := w.failed(crashed, 3)
	run(next)
	if d := Of(w.Input); d.LastFailure != nil || len(Suspects(w.Input)) > 0 {
		t.Errorf("in the list of all: %+v, suspects %v", d.LastFailure, Suspects(w.Input))
	}
	w.Selected = true
	if d := Of(w.Input); d.State != satl.Healthy || d.Problem != nil || d.LastFailure.Cause != "crashes with exit code 3" || len(Suspects(w.Input)) != 1 {
		t.Errorf("selected: %+v, last failure %+v", d, d.LastFailure)
	}
}

// A waiting client prints a cause only once, so it must not get the record before the task's error.
func TestRecordBeforeStatus(t *testing.T) {
	w := newWorld()
	w.Selected, w.Records = true, []Record{{TaskID: w.task(api.TaskStatePreparing, 2, 1).ID, Version: 1, Report: executor.Report{Step: executor.StepImage}}}
	if p := Of(w.Input).LastFailure; p != nil {
		t.Errorf("while the task is being prepared: %+v", p)
	}
	w.Tasks = nil
	if p := Of(w.Input).LastFailure; p == nil || p.Kind != satl.ImageMissing {
		t.Errorf("after the task is deleted: %+v", p)
	}
}

func TestSecondCause(t *testing.T) {
	for code, want := range map[int32]string{3: "", 4: "task web.2 has another problem: crashes with exit code 4"} {
		w := newWorld()
		w.Service.Spec.GetReplicated().Replicas = 2
		w.failed(crashed, 3)
		old, next := w.failed(crashed, code)
		old.Slot, next.Slot, next.Annotations.Labels[taskstate.LabelFailing] = 2, 2, ago(30).Format(time.RFC3339)
		var got string
		if d := Of(w.Input); d.Also != nil {
			got = d.Notes[0].Text
		}
		if got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestReservationBesideTheLargestNode(t *testing.T) {
	w := newWorld()
	w.Nodes["n1"].Description.Resources = &api.Resources{NanoCPUs: 2e9, MemoryBytes: 1 << 30}
	w.Service.Spec.Task.Resources = &api.ResourceRequirements{Reservations: &api.Resources{NanoCPUs: 4e9}}
	w.constrain()
	lackRoom(w.Tasks[0])
	if got := Of(w.Input).Problem.Evidence; len(got) != 2 || got[1] != "it reserves 4 CPUs, and the largest node has 2" {
		t.Errorf("got %q", got)
	}
}
