// SPDX-License-Identifier: BSD-2-Clause

package health

import (
	"encoding/json"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/swarm"
	"github.com/google/go-containerregistry/pkg/name"
	"github.com/google/go-containerregistry/pkg/registry"
	"github.com/google/go-containerregistry/pkg/v1/remote"

	"satld/test/e2e/internal/harness"
)

// TestVerdicts covers the field cases about verdicts, together with other
// tests:
//
//	verdict-1  TestVerdicts/first probe
//	verdict-2  TestVerdicts/start period
//	verdict-3  TestVerdicts/start period after a slow pull
//	verdict-4  TestVerdicts/failed outcomes
//	verdict-5  TestVerdicts/successor; late results: healthcheck.TestRemove
//	verdict-6  TestVerdictsSurviveRestart
//	verdict-7  TestVerdicts/edge values
//	verdict-8  TestVerdicts/first probe, with retries 1; healthcheck.TestInvariant
func TestVerdicts(t *testing.T) {
	harness.Parallel(t)
	shared := harness.Loaded(t)
	for name, f := range map[string]func(*testing.T, *harness.Daemon){
		"first probe":                    firstProbe,
		"start period":                   startPeriod,
		"start period after a slow pull": startPeriodAfterPull,
		"failed outcomes":                failedOutcomes,
		"successor":                      successorStartsFresh,
		"edge values":                    edgeValues,
	} {
		t.Run(name, func(t *testing.T) {
			harness.Parallel(t)
			f(t, shared.ForTest(t))
		})
	}
}

// since returns the time from the start of a container's main process to at.
func since(t *testing.T, c container.InspectResponse, at time.Time) time.Duration {
	t.Helper()
	started, err := time.Parse(time.RFC3339Nano, c.State.StartedAt)
	if err != nil {
		t.Fatal(err)
	}
	return at.Sub(started)
}

// firstProbe checks that the first probe starts one wait after the container,
// never at once, and that the first pass makes it healthy. The wait is
// StartInterval if set, else min(interval, 5 s).
func firstProbe(t *testing.T, d *harness.Daemon) {
	rows := []struct {
		name  string
		hc    *container.HealthConfig
		ready time.Duration // time until the application is ready
		wait  time.Duration // until the first probe
		pass  time.Duration // until the first pass
	}{
		{"short", harness.Shell("", harness.Timing(time.Second, 0, 1)), 0, time.Second, time.Second}, // verdict-8
		{"si1", harness.Shell("", harness.Timing(30*time.Second, 0, 3), harness.Starting(0, time.Second)), 0, time.Second, time.Second},
		{"hour", harness.Shell("", harness.Timing(time.Hour, 0, 3), harness.Starting(time.Minute, time.Second)), 2 * time.Second, time.Second, 3 * time.Second},
		{"si5", harness.Shell("", harness.Timing(30*time.Second, 0, 3), harness.Starting(0, 5*time.Second)), 0, 5 * time.Second, 5 * time.Second},
		{"unset", harness.Shell("", harness.Timing(30*time.Second, 0, 3)), 0, 5 * time.Second, 5 * time.Second},
	}
	for _, r := range rows {
		r.hc.Test[1] = "[ -e /tmp/ready ]"
		d.Create(r.name, r.hc, harness.Command("sh", "-c", fmt.Sprintf("sleep %v; touch /tmp/ready; exec /app", r.ready.Seconds())))
	}
	for _, r := range rows {
		c := d.AwaitHealth(10*time.Second+2*harness.Slack(), r.name, "healthy")
		log := c.State.Health.Log
		if first := since(t, c, log[0].Start); first < r.wait || first > r.wait+harness.Slack() && len(log) < 5 {
			t.Errorf("%s: first probe after %v, want %v", r.name, first, r.wait)
		}
		pass := slices.IndexFunc(log, func(r *container.HealthcheckResult) bool { return r.ExitCode == 0 })
		if at := since(t, c, log[pass].End); at > r.pass+harness.Slack() && len(log) < 5 {
			t.Errorf("%s: first pass after %v, want %v", r.name, at, r.pass)
		}
		d.AwaitTask(5*time.Second, r.name, "running", func(x harness.Task) bool { return x.Status.State == "running" })
	}
}

// startPeriod checks that the start period suspends only the consequences of
// failures: a pass counts at once, and after it failures count too.
func startPeriod(t *testing.T, d *harness.Daemon) {
	ctl := harness.ControlDir(t)
	d.Create("graced", harness.Shell("[ -e /ctl/ok ]", harness.Timing(time.Second, harness.Patient, 2), harness.Starting(300*time.Second, 500*time.Millisecond)), harness.BindControl(ctl))
	c := d.AwaitProbes(20*time.Second, "graced", 4)
	if h := c.State.Health; h.Status != "starting" || h.FailingStreak != 0 || h.Log[0].ExitCode != 1 {
		t.Errorf("in the start period health is %s with streak %d, want starting with 0; first result %+v", h.Status, h.FailingStreak, h.Log[0])
	}
	harness.Touch(t, ctl, "ok")
	passed := time.Now()
	d.AwaitTask(500*time.Millisecond+harness.Slack(), "graced", "running", func(x harness.Task) bool { return x.Status.State == "running" })
	t.Logf("RUNNING %v after the application was ready", time.Since(passed))
	removeFile(t, ctl, "ok")
	x := d.AwaitTask(2*time.Second+2*harness.Slack(), "graced", "failed", harness.Failed)
	if !strings.Contains(x.Status.Err, "2/2") {
		t.Errorf("Status.Err is %q, want 2/2 failures in it", x.Status.Err)
	}
}

// startPeriodAfterPull checks that the start period begins with the process,
// not with the creation of the task, so that a slow pull does not use it up.
func startPeriodAfterPull(t *testing.T, d *harness.Daemon) {
	// The pull takes longer than the period, and the period leaves a busy
	// machine 7 s more than the application's delay.
	const slow, period = 10 * time.Second, 9 * time.Second
	store := registry.New(registry.Logger(log.New(io.Discard, "", 0)))
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodGet && strings.Contains(r.URL.Path, "/blobs/") {
			time.Sleep(slow / 2) // the config, then the layer
		}
		store.ServeHTTP(w, r)
	}))
	t.Cleanup(server.Close)
	ref, err := name.ParseReference(strings.TrimPrefix(server.URL, "http://") + "/static:1")
	if err != nil {
		t.Fatal(err)
	}
	images, err := staticImages()
	if err != nil {
		t.Fatal(err)
	}
	if err := remote.Write(ref, images[harness.Tag("static:1")]); err != nil {
		t.Fatal(err)
	}
	start := time.Now()
	hc := harness.Probe([]string{"CMD", "/app", "-probe", "http://127.0.0.1/health"}, harness.Timing(500*time.Millisecond, harness.Patient, 1), harness.Starting(period, 0))
	d.Create("pulled", hc, harness.Image(ref.String()), harness.Command("/app", "-delay", "2s"), harness.Restarts(0))
	d.AwaitTask(slow+period+2*harness.Slack(), "pulled", "running", func(x harness.Task) bool { return x.Status.State == "running" })
	if took := time.Since(start); took < slow+2*time.Second {
		t.Fatalf("the task ran after %v: the pull was not slow, this test shows nothing", took)
	}
	if tasks := d.Tasks("pulled"); len(tasks) != 1 {
		t.Errorf("%d tasks, want the first one to survive its start: %+v", len(tasks), tasks)
	}
	c, _ := d.FindContainer("pulled")
	if log := c.State.Health.Log; log[0].ExitCode == 0 {
		t.Error("no probe failed in the start period: this test shows nothing")
	}
}

// failedOutcomes checks that every outcome except a pass counts as a failure.
// Killing the last probe at its timeout does not disturb the stop that follows
// from it (case budget-9).
func failedOutcomes(t *testing.T, d *harness.Daemon) {
	once := harness.Timing(time.Second, 20*time.Second, 1)
	rows := []struct {
		name string
		hc   *container.HealthConfig
		err  []string
	}{
		{"timeout", harness.Shell("echo slow; sleep 4", harness.Timing(time.Second, time.Second, 3)), []string{"unhealthy", "3/3", "last exit code -1", "Health check exceeded timeout (1s)", "slow"}},
		{"missing", harness.Probe([]string{"CMD", "/nosuch"}, once), []string{"1/1", "last exit code -1", "/nosuch", noSuchFile}},
		{"directory", harness.Probe([]string{"CMD", "/tmp"}, once), []string{"1/1", "last exit code -1", "/tmp"}},
		{"code", harness.Shell("echo no; exit 7", once), []string{"1/1", "last exit code 7", "no"}},
		{"killed", harness.Shell("kill -9 $$", once), []string{"1/1", "last exit code 137"}},
		{"refused", harness.Probe([]string{"CMD", "/app", "-probe", "http://127.0.0.1:9/"}, once), []string{"1/1", "last exit code 1", "connection refused"}},
	}
	for _, r := range rows {
		d.Create(r.name, r.hc)
	}
	for _, r := range rows {
		x := d.AwaitTask(20*time.Second+harness.Slack(), r.name, "failed", harness.Failed)
		for _, want := range r.err {
			if !strings.Contains(x.Status.Err, want) {
				t.Errorf("%s: Status.Err %q does not contain %q", r.name, x.Status.Err, want)
			}
		}
		c, ok := d.FindContainer(x.Status.ContainerStatus.ContainerID)
		if !ok {
			continue
		}
		if h := c.State.Health; h == nil || h.Status != "unhealthy" || h.FailingStreak != len(h.Log) {
			t.Errorf("%s: health after the failure is %+v, want unhealthy with only failures", r.name, h)
		} else if r.name == "timeout" {
			if len(h.Log) != 3 {
				t.Errorf("unhealthy after %d timeouts, want 3", len(h.Log))
			}
		}
	}
}

// successorStartsFresh checks that a task does not inherit the health of the
// one it replaces.
func successorStartsFresh(t *testing.T, d *harness.Daemon) {
	ctl := harness.ControlDir(t)
	// The probe fails in the first task. In the next one it has no result until /ctl/ok exists.
	const line = `[ -e /ctl/first ] || hostname >/ctl/first; [ $(hostname) != $(cat /ctl/first) ] && until [ -e /ctl/ok ]; do sleep 0.1; done`
	d.Create("heir", harness.Shell(line, harness.Timing(time.Second, time.Hour, 2)), harness.BindControl(ctl), harness.Restarts(0))
	first := d.AwaitTask(20*time.Second, "heir", "failed", harness.Failed).Status.ContainerStatus.ContainerID
	second := d.AwaitContainer(20*time.Second, "heir.1", "replaced", func(c container.InspectResponse) bool { return c.State.Running && c.ID != first })
	if h := second.State.Health; h == nil || h.Status != "starting" || h.FailingStreak != 0 || h.Log == nil || len(h.Log) != 0 {
		t.Errorf("the new task's health is %+v, want starting without results", h)
	}
	harness.Touch(t, ctl, "ok")
	if c := d.AwaitHealth(10*time.Second, "heir.1", "healthy"); c.ID != second.ID {
		t.Error("the new task was replaced too")
	}
	d.Remove("heir")
}

// edgeValues checks that invalid healthcheck values are refused with the
// field's name, and that zeros select defaults.
func edgeValues(t *testing.T, d *harness.Daemon) {
	for _, r := range []struct {
		hc   string
		want []string
	}{
		{`"Interval":500000`, []string{"Interval", "0 or >= 1ms"}},
		{`"Timeout":-1`, []string{"Timeout", "0 or >= 1ms"}},
		{`"Retries":-1`, []string{"Retries", "0 or >= 1"}},
		{`"StartPeriod":1`, []string{"StartPeriod", "0 or >= 1ms"}},
		{`"StartInterval":1`, []string{"StartInterval", "0 or >= 1ms"}},
		{`"Test":["CMD-SHELL",""]`, []string{"Test", "empty command"}},
		{`"Test":["CMD"]`, []string{"Test"}},
		{`"Interval":"10s"`, []string{"Interval"}},
	} {
		text := `"Test":["CMD","true"],` + r.hc
		if strings.HasPrefix(r.hc, `"Test"`) {
			text = r.hc
		}
		status, answer := d.Call("POST", "/services/create", json.RawMessage(`{"Name":"edge","TaskTemplate":{"ContainerSpec":{"Image":"app:1","Healthcheck":{`+text+`}}}}`))
		if status != http.StatusBadRequest {
			t.Errorf("%s: status %d, want 400: %s", r.hc, status, answer)
		}
		for _, want := range r.want {
			if !strings.Contains(string(answer), want) {
				t.Errorf("%s: the refusal does not contain %q: %s", r.hc, want, answer)
			}
		}
	}
	if status, _ := d.Call("GET", "/services/edge", nil); status != http.StatusNotFound {
		t.Errorf("the refused service exists: status %d", status)
	}
	if warnings := d.Create("zeros", &container.HealthConfig{Test: []string{"CMD", "true"}}); len(warnings) != 0 {
		t.Errorf("zeros cause warnings: %q", warnings)
	}
	if hc := d.Service("zeros").Spec.TaskTemplate.ContainerSpec.Healthcheck; hc == nil || hc.Interval != 0 || hc.Retries != 0 {
		t.Errorf("stored healthcheck is %+v, want zeros kept", hc)
	}
	if warnings := d.Create("foo", harness.Probe([]string{"FOO", "x"})); len(warnings) != 1 {
		t.Errorf("an unknown probe type causes warnings %q, want one", warnings)
	}
	d.AwaitHealth(5*time.Second+2*harness.Slack(), "zeros", "healthy")
	x := harness.ServiceSpec("edge2", harness.Probe([]string{"CMD", "true"}))
	x.TaskTemplate.ContainerSpec.Healthcheck.Interval = 500000
	if err := d.Change("zeros", func(s *swarm.ServiceSpec) { s.TaskTemplate = x.TaskTemplate }); err == nil || !strings.Contains(err.Error(), "400") {
		t.Errorf("update with an invalid interval: got %v, want status 400", err)
	}
}

// When the daemon is killed and restarted, healthy tasks and those without a
// probe serve without a gap, an unhealthy task never serves again, and a
// starting task keeps the rest of its start period.
func TestVerdictsSurviveRestart(t *testing.T) {
	harness.Parallel(t)
	d := harness.Loaded(t)
	ctl := harness.ControlDir(t)
	const period = 12 * time.Second
	good, plain := fmt.Sprintf("http://127.0.0.1:%d/", d.Port(0)), fmt.Sprintf("http://127.0.0.1:%d/", d.Port(1))
	second := harness.Timing(time.Second, harness.Patient, 2)
	d.Create("a", harness.Shell("[ ! -e /ctl/a ]", second), harness.BindControl(ctl), harness.Publish(d.Port(0)))
	d.Create("b", harness.Shell("[ ! -e /ctl/b ]", second), harness.BindControl(ctl), harness.Grace(15*time.Second), harness.Command("sh", "-c", `trap "" TERM; while :; do sleep 1; done`))
	d.Create("dd", nil, harness.Publish(d.Port(1)))
	for _, name := range []string{"a", "b", "dd"} {
		d.AwaitTask(20*time.Second, name, "running", func(x harness.Task) bool { return x.Status.State == "running" })
	}
	d.Create("c", harness.Shell("exit 1", harness.Timing(time.Second, harness.Patient, 1), harness.Starting(period, 0)))
	harness.Touch(t, ctl, "b")
	d.AwaitHealth(10*time.Second, "b", "unhealthy")
	was := map[string]container.InspectResponse{}
	for _, name := range []string{"a", "b", "dd"} {
		was[name], _ = d.FindContainer(name)
	}
	was["c"] = d.AwaitProbes(20*time.Second, "c", 1)
	pid := was["b"].State.Pid

	// Watch the published ports, and DNS while it answers: the daemon is the
	// resolver, so it is away during the restart.
	stop, gaps := make(chan struct{}), make(chan string, 10000)
	watch := func(what string, ask func() string) {
		go func() {
			for {
				select {
				case <-stop:
					gaps <- ""
					return
				default:
				}
				if gap := ask(); gap != "" {
					gaps <- what + ": " + gap
				}
				time.Sleep(10 * time.Millisecond)
			}
		}()
	}
	host := was["b"].Config.Hostname
	for what, url := range map[string]string{"a": good, "dd": plain} {
		watch("port of "+what, func() string {
			if body, err := harness.Fetch(url); err != nil {
				return err.Error()
			} else if body == host {
				return "answered by b"
			}
			return ""
		})
	}
	for _, name := range []string{"a", "dd"} {
		watch("name "+name, func() string {
			if addrs, _, err := d.LookupHost(name); err == nil && len(addrs) != 1 || err != nil && strings.Contains(err.Error(), "NXDOMAIN") {
				return fmt.Sprint("answered ", addrs, err)
			}
			return ""
		})
	}
	watch("name b", func() string {
		if addrs, _, err := d.LookupHost("b"); err == nil && len(addrs) != 0 {
			return fmt.Sprint("answered ", addrs)
		}
		return ""
	})
	time.Sleep(200 * time.Millisecond)
	d.Kill()
	time.Sleep(time.Second)
	d.Start()
	up := time.Now()
	for _, name := range []string{"a", "c"} {
		c := d.AwaitProbes(time.Second+2*harness.Slack(), name, 1)
		if first := c.State.Health.Log[0].Start.Sub(up); first > time.Second+harness.Slack() {
			t.Errorf("%s was first probed %v after the restart, want 1s", name, first)
		}
		if c.ID != was[name].ID || c.State.Pid != was[name].State.Pid {
			t.Errorf("%s is another container or process after the restart", name)
		}
	}
	if _, ok := d.FindContainer("dd"); !ok {
		t.Error("the container of dd is gone")
	}

	// c has the rest of its start period. Without it c would fail at once.
	x := d.AwaitTask(period+2*harness.Slack(), "c", "failed", harness.Failed)
	c, ok := d.FindContainer(x.Status.ContainerStatus.ContainerID)
	if !ok {
		t.Fatal("the container of c is gone")
	}
	last := c.State.Health.Log[len(c.State.Health.Log)-1]
	if at := since(t, was["c"], last.Start); at < period || at > period+time.Second+harness.Slack() {
		t.Errorf("c turned unhealthy by a probe %v after its start, want after its start period of %v", at, period)
	}

	// The second daemon completes the stop of b, and keeps the first one's reason.
	x = d.AwaitTask(20*time.Second+harness.Slack(), "b", "failed", harness.Failed)
	if !strings.Contains(x.Status.Err, "unhealthy") || !strings.Contains(x.Status.Err, "2/2") {
		t.Errorf("Status.Err of b is %q, want 2/2 failures in it", x.Status.Err)
	}
	if harness.ProcessAlive(pid) {
		t.Error("the main process of b still runs")
	}
	close(stop)
	for watchers := 5; watchers > 0; {
		if gap := <-gaps; gap == "" {
			watchers--
		} else {
			t.Error(gap)
		}
	}

	// After the restart a again needs two failures.
	harness.Touch(t, ctl, "a")
	x = d.AwaitTask(3*time.Second+2*harness.Slack(), "a", "failed", harness.Failed)
	if !strings.Contains(x.Status.Err, "2/2") {
		t.Errorf("Status.Err of a is %q, want 2/2 failures in it", x.Status.Err)
	}
	c, ok = d.FindContainer(x.Status.ContainerStatus.ContainerID)
	if ok {
		bad := 0 // failures in a row at the end
		for _, r := range c.State.Health.Log {
			if bad++; r.ExitCode == 0 {
				bad = 0
			}
		}
		if bad < 2 { // there may be one more if the withdrawal took an interval
			t.Errorf("a turned unhealthy after %d failures in a row, want 2", bad)
		}
	}
}
