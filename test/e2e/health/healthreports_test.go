// SPDX-License-Identifier: BSD-2-Clause

package health

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/docker/docker/api/types/container"

	"satld/api/satl"
	"satld/test/e2e/internal/harness"
	"satld/test/testutil"
)

// Health, failure records and withdrawal by an operator work across nodes: a
// manager reports and controls tasks on a worker.
func TestHealthAcrossNodes(t *testing.T) {
	testutil.Core(t)
	harness.Parallel(t)
	s := harness.NewSite(t, 2)
	a, b := s.Nodes[0], s.Nodes[1]
	a.Docker("swarm", "init")
	s.Join(1, "worker")
	worker := harness.Node(t, b)
	a.CreateProbed("web", "http=/health http.port=80 replace-after=10m", "--mode", "global", "--health-retries", "2")
	there := func(h satl.Health) (out satl.TaskHealth) {
		for _, x := range h.Tasks {
			if x.NodeID == worker {
				out = x
			}
		}
		return out
	}
	await := func(what string, ok func(h satl.Health, x satl.TaskHealth) bool) {
		t.Helper()
		harness.Eventually(t, 60*time.Second, what, func() bool { h := health(a, "web"); return ok(h, there(h)) })
	}
	await("both tasks serve", func(h satl.Health, x satl.TaskHealth) bool {
		return h.Desired == 2 && h.Serving == 2 && x.Verdict == "healthy" && len(x.Log) > 0 && x.NextProbe != nil
	})
	var id string // the health may arrive before the manager knows that the task runs
	harness.Eventually(t, 10*time.Second, "the worker's task is RUNNING", func() bool {
		for _, x := range a.Running("web") {
			if x.NodeID == worker {
				id = x.Status.ContainerStatus.ContainerID
			}
		}
		return id != ""
	})
	b.MakeUnhealthy(id)
	await("health explains why the worker's task does not serve", func(h satl.Health, x satl.TaskHealth) bool {
		return h.Serving == 1 && x.Verdict == "unhealthy" && x.FailingStreak >= 2 && strings.Contains(x.Why, "unhealthy") && strings.HasPrefix(x.Log[len(x.Log)-1].Output, "HTTP 503")
	})
	if out, code := a.Satl("health", "--no-trunc", "web"); code != 1 || !strings.Contains(out, "web: 1 of 2 tasks serving") || !strings.Contains(out, "HTTP 503") || !strings.Contains(out, "no: ") {
		t.Errorf("satl health: exit %d, want 1 and the worker's HTTP 503\n%s", code, out)
	}
	if out, code := a.Satl("health", "try", "web"); code != 1 || !strings.Contains(out, "HTTP 503") || !strings.Contains(out, "web: 1 of 2 tasks passed") {
		t.Errorf("satl health try: exit %d, want 1 and the HTTP 503 of the worker's withdrawn task\n%s", code, out)
	}
	await("the diagnosis has the worker's evidence", func(h satl.Health, x satl.TaskHealth) bool {
		p := h.Diagnosis.Problem
		return h.Diagnosis.State == satl.Degraded && p.TaskID == x.ID && p.Cause == "its probe gets HTTP 503"
	})
	b.MakeHealthy(id)
	await("the worker's task serves again", func(h satl.Health, x satl.TaskHealth) bool { return h.Serving == 2 && x.FailingStreak == 0 })
	if out, code := a.Satl("unready", "--node", worker); code != 0 {
		t.Fatalf("satl unready --node: exit %d, want 0: %s", code, out)
	}
	await("the worker is withdrawn", func(h satl.Health, x satl.TaskHealth) bool {
		return h.Serving == 1 && !x.Ready && x.Verdict == "healthy"
	})
	a.Satl("ready", worker)
	await("the worker is back", func(h satl.Health, x satl.TaskHealth) bool { return h.Serving == 2 && x.Ready })

	// The record of a failure on the worker is kept in the cluster's store.
	a.CreateProbed("bad", "http=/status?code=403 http.port=80", "--mode", "global", "--health-retries", "2", "--restart-condition", "none", "--constraint", "node.id=="+worker)
	version, f := a.AwaitRecord(60*time.Second, "bad")
	if version.Reports[0].NodeID != worker || !strings.HasPrefix(f.Detail, "The application forbids the request (403)") || !strings.Contains(f.Sequence(), "403 x ") { // the first probe may come before the app listens
		t.Errorf("record is %+v from node %s, want 403 from the worker", f, version.Reports[0].NodeID)
	}
	a.Kill()
	a.Start()
	harness.Eventually(t, 60*time.Second, "the restarted manager answers", func() bool {
		status, _ := a.Call("GET", "/services/bad", nil)
		return status == 200
	})
	if again, _ := a.AwaitRecord(30*time.Second, "bad"); again.Version != version.Version || len(again.Reports) != len(version.Reports) {
		t.Errorf("record after the restart is %+v, want %+v", again, version)
	}
}

// satld warns about a flapping service before its restarts are used up: one
// whose probe alternates between failing and passing, and one that has used
// half of its restarts.
func TestFlapping(t *testing.T) {
	harness.Parallel(t)
	d := harness.Loaded(t)
	start := time.Now()
	d.CreateProbed("flapping", "http=/health http.port=80", "--health-retries", "1000")
	d.CreateProbed("fails", "http=/status?code=500 http.port=80", "--health-retries", "1", "--restart-max-attempts", "4", "--restart-delay", "500ms")
	id := d.ContainersBySlot("flapping", 1)[1]
	for range 3 {
		d.MakeUnhealthy(id)
		d.AwaitContainer(30*time.Second, id, "failing", func(c container.InspectResponse) bool { return c.State.Health.FailingStreak > 0 })
		d.MakeHealthy(id)
		d.AwaitContainer(30*time.Second, id, "passing", func(c container.InspectResponse) bool { return c.State.Health.FailingStreak == 0 })
	}
	awaitWarning := func(service, says string) {
		t.Helper()
		harness.Eventually(t, 60*time.Second, "health warns about "+service, func() bool {
			return slices.ContainsFunc(health(d, service).Tasks, func(x satl.TaskHealth) bool { return strings.Contains(x.Flapping, says) })
		})
	}
	awaitWarning("flapping", "its probe failed and passed again 3 times in 10m0s")
	if out, code := d.Satl("health", "flapping"); code != 0 || !strings.Contains(out, "flapping.1: its probe failed and passed again") {
		t.Errorf("satl health: exit %d, want 0 and the warning\n%s", code, out)
	}
	if !strings.Contains(d.FullLog(), `msg="health is flapping"`) {
		t.Error("the log does not contain \"health is flapping\"")
	}
	harness.Eventually(t, 90*time.Second, "events report a low and then an exhausted budget", func() bool {
		var actions []string
		for _, m := range d.Events(start, `{"service":["fails"]}`) {
			actions = append(actions, string(m.Action))
		}
		low, out := slices.Index(actions, "restart_budget_low"), slices.Index(actions, "restart_budget_exhausted")
		if out >= 0 && (low < 0 || low > out) {
			t.Fatalf("the budget was exhausted without an earlier warning: %v", actions)
		}
		return low >= 0 && out >= 0
	})
	if out, _ := d.Satl("health", "fails"); !strings.Contains(out, "restart budget exhausted (4/4") {
		t.Errorf("satl health does not show the exhausted budget:\n%s", out)
	}
}

// `satl health explain` describes a healthcheck before the service is deployed,
// for each kind of probe, with a table of trade-offs (docs/reference/health/healthchecks.md).
func TestExplainBeforeDeploy(t *testing.T) {
	harness.Parallel(t)
	d := harness.Loaded(t)
	for _, c := range []struct {
		args []string
		says []string
	}{
		{[]string{"-p", "8080:80", "--health-cmd", "true"}, []string{"3 x (5 + 3) + 10 + 5 = 39 s", "5 x (5 + 3) + 10 + 5 = 55 s", "SUSTAINED FAILURE NEEDED"}},
		{[]string{"--health-cmd", "true", "--health-interval", "30s", "--health-timeout", "30s", "--health-retries", "3"}, []string{"4 x (30 + 30) + 10 + 5 = 255 s"}},
		{[]string{"-p", "8080:80", "--health-http", "/health", "--health-profile", "automatic"}, []string{"after 5 failures in a row: out of traffic until it passes; after 30: replaced", "given up after 10m"}},
		{[]string{"-p", "8080:80", "--health-http", "/health", "--health-profile", "gate"}, []string{"gate", "200 passes", "given up after 3m1s at most"}},
		{[]string{"--health-tcp", "5432", "--health-action", "none"}, []string{"reported, without consequences"}},
		{[]string{"--health-file", "/run/health"}, []string{"/run/health"}},
		{nil, []string{"No probe: a task gets traffic as soon as its process runs"}},
	} {
		out, code := d.Satl(append(append([]string{"health", "explain"}, c.args...), "--name", "web", "app:1")...)
		for _, want := range c.says {
			if code != 0 || !strings.Contains(out, want) {
				t.Errorf("explain %v: exit %d, want 0 and %q in\n%s", c.args, code, want, out)
			}
		}
	}
	if out, code := d.Satl("health", "explain", "--health-http", "health", "--health-port", "80", "--name", "web", "app:1"); code == 0 || !strings.Contains(out, "must start with /") {
		t.Errorf("explain of an invalid path: exit %d, want a refusal: %s", code, out)
	}
	if out := d.Docker("service", "ls", "-q"); out != "" {
		t.Errorf("explain created a service: %s", out)
	}
}

// Every example in the pages about healthchecks is accepted as it stands, except for its
// image and ports. The examples that fit the test server also serve.
func TestDocumentedExamples(t *testing.T) {
	harness.Parallel(t)
	var blocks []string
	for _, page := range []string{"../../../docs/reference/health/healthchecks.md", "../../../docs/reference/health/profiles.md", "../../../docs/reference/health/applications.md"} {
		text, err := os.ReadFile(filepath.Clean(page))
		if err != nil {
			t.Fatal(err)
		}
		blocks = append(blocks, harness.Examples(string(text))...)
	}
	d := &harness.Apps{Daemon: harness.Loaded(t)}
	var names []string
	for i, block := range blocks {
		for _, image := range []string{"nginx:1", "web:1", "web:2", "model:1", "worker:1", "batch:1"} {
			block = strings.ReplaceAll(block, "registry.example.com/"+image, "app:1")
		}
		for _, port := range []string{"8080:", "9000:"} {
			block = strings.ReplaceAll(block, port, fmt.Sprintf("%d:", d.Port(i)))
		}
		name := fmt.Sprintf("example%d", i)
		switch {
		case strings.HasPrefix(block, "services:"):
			d.Deploy(name, block)
			names = append(names, name)
		case strings.HasPrefix(block, "docker service create"):
			argv := words(strings.ReplaceAll(block, "\\\n", " "))
			d.Docker(append([]string{argv[1], argv[2], "-d", "--no-resolve-image"}, argv[3:]...)...)
			names = append(names, argv[slices.Index(argv, "--name")+1])
		}
	}
	if len(names) < 6 {
		t.Fatalf("found only %d examples, want at least 6: %q", len(names), names)
	}
	// The first probe may take ten seconds, depending on the profile.
	serves := 0
	for _, name := range names {
		for _, service := range []string{name, name + "_web"} {
			if status, _ := d.Call("GET", "/services/"+service, nil); status != 200 || service == "model" {
				continue
			}
			serves++
			harness.Eventually(t, 60*time.Second, service+" serves", func() bool { h := health(d.Daemon, service); return h.Desired > 0 && h.Serving == h.Desired })
		}
	}
	if serves < 4 {
		t.Errorf("only %d examples serve, want at least 4", serves)
	}
}

// words splits a command line like a shell that knows only single quotes.
func words(line string) (argv []string) {
	for i, part := range strings.Split(line, "'") {
		if i%2 == 1 {
			argv = append(argv, part)
		} else {
			argv = append(argv, strings.Fields(part)...)
		}
	}
	return argv
}
