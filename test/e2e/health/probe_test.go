// SPDX-License-Identifier: BSD-2-Clause

package health

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/swarm"

	"satld/test/e2e/internal/harness"
	"satld/test/testutil"
)

// The field cases about probes are covered here:
//
//	probe-1   TestProbes/exceeds its timeout, TestProbes/ignores SIGTERM
//	probe-2   TestProbes/leaves children
//	probe-3   TestProbeDiesWithItsHelper; ocijail's PID files: the tests of package jail
//	probe-4   TestGiantProbeOutput
//	probe-5   TestManyProbes; the slow runtime: healthcheck.TestSlowRuntime
//	          (Linux probes are not started through the runtime)
//	probe-6   TestManyProbes; the cost is measured under bench/
//	probe-7   TestHTTPProbes/redirects
//	probe-8   TestHTTPProbes/large, endless; what is read: probe.TestHTTPBodies
//	probe-9   TestProbes/as the container's user
//	probe-10  TestProbes/no shell
//	probe-11  TestProbes/calls on a probed container, TestProbes/calls while a probe hangs
//	probe-12  TestProbes/paused

func TestProbes(t *testing.T) {
	testutil.Core(t)
	harness.Parallel(t)
	shared := harness.Loaded(t)
	for name, f := range map[string]func(*testing.T, *harness.Daemon){
		"exceeds its timeout":         func(t *testing.T, d *harness.Daemon) { killedAtTimeout(t, d, "late", harness.Cmd("sleep", "3600"), "") },
		"ignores SIGTERM":             ignoresTerm,
		"leaves children":             killsChildren,
		"as the container's user":     asUser,
		"no shell":                    noShell,
		"calls on a probed container": callsOnProbed,
		"calls while a probe hangs":   callsWhileHung,
		"paused":                      paused,
		"keeps five results":          keepsFiveResults,
		"kinds without a probe":       withoutProbe,
		"image's HEALTHCHECK":         ignoresImageHealthcheck,
		"status and events":           statusAndEvents,
	} {
		t.Run(name, func(t *testing.T) {
			harness.Parallel(t)
			f(t, shared.ForTest(t))
		})
	}
}

// ignoresTerm checks that a probe that ignores SIGTERM is killed too: SIGKILL
// is the first signal.
func ignoresTerm(t *testing.T, d *harness.Daemon) {
	killedAtTimeout(t, d, "stubborn", harness.Shell(`trap "echo TERM" TERM; echo begun; while :; do sleep 3600; done`), "begun")
}

// killedAtTimeout checks that a hanging probe is killed at its timeout every
// time, that two of them never run at once, and that the output so far is kept.
func killedAtTimeout(t *testing.T, d *harness.Daemon, name string, hc *container.HealthConfig, printed string) {
	const timeout = time.Second
	harness.Timing(time.Second, timeout, 1000)(hc)
	d.Create(name, hc)
	c := d.AwaitContainer(20*time.Second, name, "running", func(c container.InspectResponse) bool { return c.State.Running })
	first, last := map[int]time.Time{}, map[int]time.Time{}
	var results []*container.HealthcheckResult
	for deadline := time.Now().Add(testutil.Stretched(40 * time.Second)); len(results) < 4; {
		if time.Now().After(deadline) {
			t.Fatalf("only %d probes ended in 40s, want 4", len(results))
		}
		now := time.Now()
		live := 0
		all := containerProcesses(c.State.Pid)
		for _, p := range all {
			// A probe's own process is the one whose parent is not in the list.
			if slices.ContainsFunc(all, func(q harness.Proc) bool { return q.Pid == p.Ppid }) || zombie(p) {
				continue
			}
			if p.Args == "" {
				continue // it has exited while the list was read, so its child may be listed as an orphan
			}
			live++
			if first[p.Pid].IsZero() {
				first[p.Pid] = now
			}
			last[p.Pid] = now
		}
		if live > 1 {
			t.Fatalf("%d probes run at a time, want at most 1: %v", live, all)
		}
		c, _ = d.FindContainer(name)
		results = c.State.Health.Log
		time.Sleep(50 * time.Millisecond)
	}
	if len(first) < 3 {
		t.Errorf("saw only %d probes, want at least 3", len(first))
	}
	for pid := range first {
		if lived := last[pid].Sub(first[pid]); lived > timeout+harness.Slack() {
			t.Errorf("probe with PID %d ran for %v, longer than its timeout", pid, lived)
		}
	}
	for _, r := range results {
		if r.ExitCode != -1 || !strings.HasPrefix(r.Output, "Health check exceeded timeout (1s)") || !strings.Contains(r.Output, printed) || strings.Contains(r.Output, "TERM") {
			t.Errorf("result is %d %q, want a timeout and the earlier output", r.ExitCode, r.Output)
		}
		if took := r.End.Sub(r.Start); took < timeout {
			t.Errorf("the probe timed out after %v, before its timeout", took)
		}
	}
}

// killsChildren checks that everything a probe started is gone after it:
// children, pipelines, processes in their own session and those that ignore
// SIGTERM. No zombie stays, although the main process never waits for one.
func killsChildren(t *testing.T, d *harness.Daemon) {
	ctl := harness.ControlDir(t)
	for i, line := range []string{
		"sleep 600 & sleep 600",
		"sleep 600 | cat",
		`(trap "" TERM; sleep 600) & setsid sleep 600 & sleep 600`,
	} {
		name := fmt.Sprintf("children%d", i)
		// After a pass the next probe is an hour away, so any process left is a leftover.
		d.Create(name, harness.Shell(`[ -e /ctl/pass ] && { sleep 600 & exit 0; }; `+line, harness.Timing(time.Hour, time.Second, 1000), harness.Starting(0, 300*time.Millisecond)), harness.BindControl(ctl))
	}
	for i := range 3 {
		d.AwaitProbes(60*time.Second, fmt.Sprintf("children%d", i), 5)
	}
	harness.Touch(t, ctl, "pass")
	for i := range 3 {
		name := fmt.Sprintf("children%d", i)
		c := d.AwaitHealth(20*time.Second, name, "healthy")
		if r := c.State.Health.Log[0]; r.ExitCode != -1 {
			t.Errorf("%s: first result is %d %q, want a timeout", name, r.ExitCode, r.Output)
		}
		for range 20 {
			if left := containerProcesses(c.State.Pid); len(left) > 0 {
				t.Fatalf("%s: probes left processes: %v", name, left)
			}
			time.Sleep(50 * time.Millisecond)
		}
	}
}

// asUser checks that a probe runs with the container's environment, working
// directory, user and groups.
func asUser(t *testing.T, d *harness.Daemon) {
	d.Create("user", harness.Shell(`pwd; id -u; id -g; echo "$FOO $V"`), func(s *swarm.ServiceSpec) {
		c := s.TaskTemplate.ContainerSpec
		c.Image, c.Dir, c.User, c.Env = "app:2", "/tmp", "1000:1000", []string{"FOO=bar"}
		c.Command = []string{"sleep", "1000"}
	})
	c := d.AwaitHealth(20*time.Second, "user", "healthy")
	if got := c.State.Health.Log[0].Output; got != "/tmp\n1000\n1000\nbar 2\n" {
		t.Errorf("directory, user, group and environment of the probe are %q", got)
	}
}

// noSuchFile begins the message for ENOENT: that of Go on Linux, and of libc in ocijail.
var noSuchFile = harness.BySystem("no such file", "No such file")

// noShell checks an image without a shell: a CMD probe works, and a CMD-SHELL
// probe fails and names the missing shell.
func noShell(t *testing.T, d *harness.Daemon) {
	archive, err := staticImage()
	if err != nil {
		t.Fatal(err)
	}
	d.Docker("load", "-q", "-i", archive)
	d.Create("direct", harness.Cmd("/app", "-probe", "http://127.0.0.1/health"), harness.Image("static:1"))
	d.Create("shelled", harness.Shell("/app -probe http://127.0.0.1/health"), harness.Image("static:1"))
	d.AwaitHealth(20*time.Second, "direct", "healthy")
	c := d.AwaitProbes(30*time.Second, "shelled", 3)
	for _, r := range c.State.Health.Log {
		if r.ExitCode != -1 || !strings.Contains(r.Output, "/bin/sh") || !strings.Contains(r.Output, noSuchFile) {
			t.Errorf("CMD-SHELL without a shell: result is %d %q, want -1 and the missing /bin/sh", r.ExitCode, r.Output)
		}
	}
	if h := c.State.Health; h.Status != "starting" || h.FailingStreak < 3 {
		t.Errorf("CMD-SHELL without a shell: health is %s with streak %d, want starting with at least 3", h.Status, h.FailingStreak)
	}
}

// callWithin calls the API and fails the test if that takes longer than limit.
func callWithin(d *harness.Daemon, limit time.Duration, method, path string, body any) (int, []byte) {
	d.T.Helper()
	start := time.Now()
	status, answer := d.Call(method, path, body)
	if took := time.Since(start); took > testutil.Scaled(limit) {
		d.T.Errorf("%s %s took %v, want at most %v", method, path, took, limit)
	}
	return status, answer
}

// callsOnProbed repeatedly stops, inspects and removes containers that are
// being probed.
func callsOnProbed(t *testing.T, d *harness.Daemon) {
	d.Create("hello", harness.Shell("echo hello", harness.Timing(100*time.Millisecond, harness.Patient, 1)), harness.Replicas(2), harness.Restarts(0))
	for range 4 {
		var names []string
		for slot := 1; slot <= 2; slot++ {
			c := d.AwaitProbes(30*time.Second, fmt.Sprintf("hello.%d", slot), 2)
			names = append(names, c.ID)
		}
		done := make(chan struct{}, 2)
		for _, id := range names {
			go func() {
				defer func() { done <- struct{}{} }()
				// The application exits on its stop signal; the grace period is 1 s.
				if status, answer := callWithin(d, time.Second+2*time.Second+harness.Slack(), "POST", "/containers/"+id+"/stop", nil); status != http.StatusNoContent {
					t.Errorf("stop: status %d, want 204: %s", status, answer)
				}
			}()
		}
		for stopping := 2; stopping > 0; {
			for _, id := range names {
				if status, _ := callWithin(d, time.Second, "GET", "/containers/"+id+"/json", nil); status != http.StatusOK && status != http.StatusNotFound {
					t.Errorf("inspect: status %d, want 200 or 404", status)
				}
			}
			select {
			case <-done:
				stopping--
			case <-time.After(5 * time.Millisecond):
			}
		}
		if status, answer := callWithin(d, 2*time.Second+harness.Slack(), "DELETE", "/containers/"+names[0]+"?force=1", nil); status != http.StatusNoContent && status != http.StatusNotFound && status != http.StatusConflict {
			t.Errorf("rm: status %d, want 204, 404 or 409: %s", status, answer)
		}
	}
	d.Remove("hello")
}

// callsWhileHung checks that everything else works while a probe hangs, and
// that `rm -f` ends the probe too.
func callsWhileHung(t *testing.T, d *harness.Daemon) {
	hc := harness.Shell("sleep 3599", harness.Timing(100*time.Millisecond, 600*time.Second, 1))
	for _, name := range []string{"hung", "hung2"} {
		d.Create(name, hc)
	}
	for _, name := range []string{"hung", "hung2"} {
		var c container.InspectResponse
		harness.Eventually(t, 20*time.Second, "a probe of "+name+" runs", func() bool {
			var ok bool
			c, ok = d.FindContainer(name)
			return ok && c.State.Running && len(containerProcesses(c.State.Pid)) > 0
		})
		pid := hostPid(t, c.State.Pid, func(p harness.Proc) bool { return p.Args == "sleep 3599" })
		for range 10 {
			callWithin(d, time.Second, "GET", "/containers/"+name+"/json", nil)
		}
		if out := d.Docker("exec", c.ID, "echo", "fine"); out != "fine" {
			t.Errorf("exec printed %q, want \"fine\"", out)
		}
		callWithin(d, time.Second, "GET", "/containers/json", nil)
		if name == "hung" {
			callWithin(d, time.Second+2*time.Second+harness.Slack(), "POST", "/containers/"+c.ID+"/stop", nil)
		} else if status, answer := callWithin(d, 2*time.Second+harness.Slack(), "DELETE", "/containers/"+c.ID+"?force=1", nil); status != http.StatusNoContent {
			t.Errorf("rm -f: status %d, want 204: %s", status, answer)
		}
		if harness.ProcessAlive(pid) || harness.ProcessAlive(c.State.Pid) {
			t.Errorf("%s: its probe or main process still runs after its end", name)
		}
	}
}

// paused checks that a paused container is not probed: the running probe is
// abandoned, health does not change, and the next probe starts within an
// interval of unpause.
func paused(t *testing.T, d *harness.Daemon) {
	ctl := harness.ControlDir(t)
	d.Create("frozen", harness.Shell("[ ! -e /ctl/hang ] || sleep 3601", harness.Timing(time.Second, 5*time.Second, 1)), harness.BindControl(ctl))
	c := d.AwaitHealth(20*time.Second, "frozen", "healthy")
	harness.Touch(t, ctl, "hang")
	harness.Eventually(t, 10*time.Second, "a probe runs", func() bool { return len(containerProcesses(c.State.Pid)) > 0 })
	before, _ := d.FindContainer("frozen")
	d.MustCall("POST", "/containers/frozen/pause", nil, nil)
	removeFile(t, ctl, "hang")
	for range 60 { // longer than the probe's timeout
		if p := containerProcesses(c.State.Pid); len(p) > 0 {
			t.Fatalf("processes of a probe in a paused container: %v", p)
		}
		time.Sleep(100 * time.Millisecond)
	}
	now, _ := d.FindContainer("frozen")
	if !now.State.Paused || now.State.Health.Status != "healthy" || now.State.Health.FailingStreak != 0 || len(now.State.Health.Log) != len(before.State.Health.Log) {
		t.Errorf("health of the paused container is %+v, want %+v", now.State.Health, before.State.Health)
	}
	resumed := time.Now()
	d.MustCall("POST", "/containers/frozen/unpause", nil, nil)
	now = d.AwaitContainer(time.Second+2*harness.Slack(), "frozen", "probed again", func(c container.InspectResponse) bool {
		return c.State.Health.Log[len(c.State.Health.Log)-1].Start.After(resumed)
	})
	if r := now.State.Health.Log[len(now.State.Health.Log)-1]; r.Start.Sub(resumed) > time.Second+harness.Slack() || r.ExitCode != 0 {
		t.Errorf("first probe started %v after unpause with result %d %q, want a pass within an interval", r.Start.Sub(resumed), r.ExitCode, r.Output)
	}
	if slices.ContainsFunc(now.State.Health.Log, func(r *container.HealthcheckResult) bool { return r.ExitCode != 0 }) {
		t.Errorf("the abandoned probe was counted: %+v", now.State.Health.Log)
	}
}

// keepsFiveResults checks that the health log keeps five results with up to
// 4096 bytes of valid UTF-8 from both output streams.
func keepsFiveResults(t *testing.T, d *harness.Daemon) {
	ctl := harness.ControlDir(t)
	d.Create("wordy", harness.Shell(`n=$(cat /ctl/n 2>/dev/null || echo 0); n=$((n+1)); echo $n > /ctl/n; echo run $n; echo oops >&2; printf '\377\n'; yes 0123456789 | head -c 10000; [ $n -lt 8 ]`,
		harness.Timing(200*time.Millisecond, 5*time.Second, 1000)), harness.BindControl(ctl))
	c := d.AwaitContainer(30*time.Second, "wordy", "probed 8 times", func(c container.InspectResponse) bool {
		return c.State.Health != nil && c.State.Health.FailingStreak >= 1
	})
	log := c.State.Health.Log
	if len(log) != 5 {
		t.Fatalf("the health log has %d results, want 5", len(log))
	}
	for i, r := range log {
		if i > 0 && !r.Start.After(log[i-1].Start) {
			t.Errorf("results are not in order: %v after %v", r.Start, log[i-1].Start)
		}
		if len(r.Output) > 4096 || len(r.Output) < 4090 || !strings.HasPrefix(r.Output, "run ") || !strings.Contains(r.Output, "oops\n\uFFFD\n0123456789\n") {
			t.Errorf("unexpected output of %d bytes: %.40q", len(r.Output), r.Output)
		}
	}
	if last, want := log[4], fmt.Sprintln("run", 7+c.State.Health.FailingStreak); !strings.HasPrefix(last.Output, want) {
		t.Errorf("last result is %d %.20q, want %q", last.ExitCode, last.Output, want)
	}
}

// withoutProbe checks that NONE, Docker's marker for inheritance and unknown
// probe types run no probe. The task is RUNNING at once and has no health.
func withoutProbe(t *testing.T, d *harness.Daemon) {
	for _, c := range []struct {
		name    string
		test    []string
		warning string
	}{
		{"none", []string{"NONE"}, ""},
		{"inherit", []string{""}, "no probe is run"},
		{"unknown", []string{"FOO", "exit 1"}, `unknown healthcheck type "FOO"`},
	} {
		warnings := strings.Join(d.Create(c.name, harness.Probe(c.test)), "; ")
		if c.warning == "" && warnings != "" || !strings.Contains(warnings, c.warning) {
			t.Errorf("%s: warnings are %q", c.name, warnings)
		}
		d.AwaitTask(20*time.Second, c.name, "running", func(x harness.Task) bool { return x.Status.State == "running" })
		if found, _ := d.FindContainer(c.name); found.State.Health != nil {
			t.Errorf("%s: health is %+v, want none", c.name, found.State.Health)
		}
	}
}

// ignoresImageHealthcheck checks that the image's HEALTHCHECK, which would
// fail, does not run.
func ignoresImageHealthcheck(t *testing.T, d *harness.Daemon) {
	archive, err := staticImage()
	if err != nil {
		t.Fatal(err)
	}
	d.Docker("load", "-q", "-i", archive)
	d.Create("plain", nil, harness.Image("checked:1"))
	d.AwaitTask(20*time.Second, "plain", "running", func(x harness.Task) bool { return x.Status.State == "running" })
	if c, _ := d.FindContainer("plain"); c.State.Health != nil {
		t.Errorf("health is %+v, want none", c.State.Health)
	}
}

// statusAndEvents checks the status in `docker ps`, the container's names, its
// events and the log lines of its task.
func statusAndEvents(t *testing.T, d *harness.Daemon) {
	ctl, start := harness.ControlDir(t), time.Now()
	d.Create("web", harness.Shell("[ -e /ctl/ok ]", harness.Timing(time.Second, harness.Patient, 2), harness.Starting(time.Hour, 0)), harness.BindControl(ctl))
	c := d.AwaitContainer(20*time.Second, "web", "up", func(c container.InspectResponse) bool { return c.State.Running })
	x := d.AwaitTask(10*time.Second, "web", "starting", func(x harness.Task) bool { return x.Status.State == "starting" })
	if out := d.Docker("ps", "--filter", "name=web.1", "--format", "{{.Status}}"); !strings.HasPrefix(out, "Up ") || !strings.HasSuffix(out, " (health: starting)") {
		t.Errorf("ps shows %q", out)
	}
	for _, name := range []string{"web", "web.1", "web.1." + x.ID, c.ID, c.ID[:12]} {
		if got, ok := d.FindContainer(name); !ok || got.ID != c.ID || got.Name != "/web.1."+x.ID {
			t.Errorf("inspect %s: found %v, name %q", name, ok, got.Name)
		}
	}
	harness.Touch(t, ctl, "ok")
	d.AwaitHealth(10*time.Second, "web", "healthy")
	if out := d.Docker("ps", "--filter", "name=web.1", "--format", "{{.Status}}"); !strings.HasSuffix(out, " (healthy)") {
		t.Errorf("ps shows %q", out)
	}
	removeFile(t, ctl, "ok")
	d.AwaitTask(20*time.Second, "web", "failed", harness.Failed)
	var actions []string
	for _, m := range d.Events(start, `{"container":["`+c.ID+`"]}`) {
		actions = append(actions, string(m.Action))
		if m.Actor.Attributes["name"] != "web.1."+x.ID || m.Actor.Attributes["com.docker.swarm.task.id"] != x.ID {
			t.Errorf("event %s has attributes %v, want the task's name and ID", m.Action, m.Actor.Attributes)
		}
	}
	if got := strings.Join(actions, ", "); !strings.HasPrefix(got, "create, start, health_status: healthy, health_status: unhealthy, kill, die") {
		t.Errorf("events are %s", got)
	}
	for line := range strings.Lines(d.FullLog()) {
		about := strings.Contains(line, x.ID) || strings.Contains(line, c.ID[:12])
		request := strings.Contains(line, "/containers/") || strings.Contains(line, "/tasks")
		if about && !request && !strings.Contains(line, "task_id="+x.ID) {
			t.Errorf("log line about a task has no task_id: %s", line)
		}
	}
}

// The command of a probe ends when its helper or the daemon is killed.
func TestProbeDiesWithItsHelper(t *testing.T) {
	harness.Parallel(t)
	d := harness.Loaded(t)
	d.Create("web", harness.Shell("sleep 3602 & sleep 3602", harness.Timing(time.Second, time.Minute, 1000)))
	c := d.AwaitContainer(20*time.Second, "web", "up", func(c container.InspectResponse) bool { return c.State.Running })
	sleeps := func() bool {
		n := 0
		for _, p := range containerProcesses(c.State.Pid) {
			if p.Args == "sleep 3602" {
				n++
			}
		}
		return n == 2
	}
	harness.Eventually(t, 20*time.Second, "a probe runs", sleeps)
	all := probeHelpers(d.Cmd.Process.Pid)
	if len(all) != 1 {
		t.Fatalf("probe helpers are %v, want one", all)
	}
	harness.Signal(t, all[0].Pid, syscall.SIGKILL)
	c = d.AwaitProbes(time.Second+harness.Slack(), "web", 1)
	if r := c.State.Health.Log[0]; r.ExitCode == 0 {
		t.Errorf("result of a killed probe is %d %q, want a failure", r.ExitCode, r.Output)
	}
	// Their parent was killed, so they may remain as zombies.
	alive := func() []harness.Proc { return slices.DeleteFunc(containerProcesses(c.State.Pid), zombie) }
	if left := alive(); len(left) > 0 {
		t.Errorf("processes of the killed probe still run: %v", left)
	}
	harness.Eventually(t, 20*time.Second, "the next probe runs", sleeps)
	d.Kill()
	if !harness.OnLinux(t, "in a jail, the children of a probe outlive a killed daemon (see the known issues)") {
		return
	}
	harness.Eventually(t, time.Second+harness.Slack(), "the killed daemon's probe has ended", func() bool { return len(alive()) == 0 })
	if !harness.ProcessAlive(c.State.Pid) {
		t.Error("the task ended with the daemon")
	}
	d.Start()
	harness.Eventually(t, 20*time.Second, "the new daemon runs a probe", sleeps)
}
