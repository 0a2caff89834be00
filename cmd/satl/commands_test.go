// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/docker/docker/api/types/swarm"

	"satld/api/satl"
	"satld/cmd/satl/internal/connection"
	"satld/cmd/satl/internal/daemontest"
)

// expect runs satl and checks its exit status and output.
func expect(t *testing.T, d *daemontest.Daemon, code int, out, stderr []string, args ...string) {
	t.Helper()
	stdout, errs, got := runSatl(t, []string{connection.EnvHost + "=" + d.Socket}, args...)
	bad := got != code
	for _, part := range out {
		bad = bad || !strings.Contains(stdout, part)
	}
	for _, part := range stderr {
		bad = bad || !strings.Contains(errs, part)
	}
	if bad || stderr == nil && errs != "" {
		t.Errorf("satl %s: exit %d, want %d\nstdout: %s\nwant %q\nstderr: %s\nwant %q", strings.Join(args, " "), got, code, stdout, out, errs, stderr)
	}
}

// table returns the health of a service. Its times are far enough away that a slow test
// still prints the same minutes.
func table() satl.Health {
	now := time.Now()
	next := now.Add(3*time.Hour + 30*time.Minute + 30*time.Second)
	return satl.Health{
		ID: "svc", Name: "web", Desired: 3, Serving: 1, Probed: true,
		Budget: satl.Budget{Text: "1 of 3 attempts used in slot 2"},
		Tasks: []satl.TaskHealth{
			{ID: "task1aaaaaaaaaaaaaaaaaaaaa", Name: "web.1", Node: "vm", State: "running", Since: now.Add(-90 * time.Minute), Serving: true, Verdict: "healthy",
				UnrouteAfter: 2, ReplaceAfter: 2, NextProbe: &next, Log: []satl.Result{{End: now.Add(-150 * time.Minute)}}},
			{ID: "task2aaaaaaaaaaaaaaaaaaaaa", Name: "web.2", Node: "vm", State: "running", Since: now.Add(-time.Hour), Verdict: "unhealthy", FailingStreak: 7,
				Why: "withdrawn: unhealthy: 5/5 probes failed", UnrouteAfter: 5, ReplaceAfter: 30, Flapping: "its health changed 6 times in 10m",
				Log: []satl.Result{{End: now.Add(-150 * time.Minute), ExitCode: 1, Output: "503 Service\x1b[31m Unavailable\n"}}},
			{ID: "task3aaaaaaaaaaaaaaaaaaaaa", Name: "web.3", Node: "", State: "running", Verdict: "unknown", Why: "its node has not told", Since: now},
			{ID: "task4aaaaaaaaaaaaaaaaaaaaa", Name: "web.4", Node: "vm", State: "running", Verdict: "unhealthy", FailingStreak: 2, UnrouteAfter: 2, Why: "stopping: unhealthy", Since: now,
				Log: []satl.Result{{End: now.Add(-150 * time.Minute), ExitCode: 1}}},
		},
	}
}

func TestHealthCommand(t *testing.T) {
	t.Parallel()
	whole := table()
	whole.Serving = 3
	open := table()
	open.FailingOpen, open.Serving = true, 3
	late := table()
	late.Tasks[0].Late = 12 * time.Second
	d, _ := daemontest.Answering(t, map[string]any{
		"GET /satl/v1/services/late/health": late,
		"GET /satl/v1/services/web/health":  table(), "GET /satl/v1/services/whole/health": whole, "GET /satl/v1/services/open/health": open,
		"GET /satl/v1/services/none/health": satl.Health{Name: "none", Budget: satl.Budget{Text: "unlimited"}},
		"GET /satl/v1/services/down/health": 503,
	})
	expect(t, d, 1, []string{
		"web: 1 of 3 tasks serving\n", "restarts: 1 of 3 attempts used in slot 2\n",
		"TASK           NAME    NODE   STATE", "task1aaaaaaa   web.1   vm     running 1h30m", "healthy     0/2", "passed 2h30m", "3h30m", "yes",
		"unhealthy   7/5/30", "failed 2h30m", `503 Service\x1b[`, "running", "no: withdrawn: unhealthy: 5/5 probes failed",
		"web.3   -     ", "unknown ", "no: its node has not told", " no: stopping: unhealthy\n", "web.2: its health changed 6 times in 10m\n",
	}, nil, "health", "web")
	expect(t, d, 0, []string{"3 of 3 tasks serving"}, nil, "health", "whole")
	expect(t, d, 1, []string{" 12s late "}, nil, "health", "late")
	expect(t, d, 0, []string{"failing open"}, nil, "health", "open")
	expect(t, d, 0, []string{"none: 0 of 0 tasks serving", "no probe"}, nil, "health", "none")
	expect(t, d, 1, []string{"task1aaaaaaaaaaaaaaaaaaaaa\ntask2aaaaaaaaaaaaaaaaaaaaa\n"}, nil, "health", "-q", "web")
	expect(t, d, 1, []string{"task1aaaaaaaaaaaaaaaaaaaaa   web.1"}, nil, "health", "--no-trunc", "web")
	expect(t, d, 1, []string{"1/3\n"}, nil, "health", "--format", "{{.Serving}}/{{.Desired}}", "web")
	expect(t, d, 1, []string{`"FailingStreak": 7`}, nil, "health", "--format", "json", "web")
	expect(t, d, 64, nil, []string{"template parsing error"}, "health", "--format", "{{", "web")
	expect(t, d, 1, nil, []string{"Error response from daemon: no such thing"}, "health", "nope")
	expect(t, d, 1, nil, []string{"Error response from daemon: it is refused"}, "health", "down")
	expect(t, d, 1, nil, []string{"requires 1 argument"}, "health")
	stdout, _, _ := runSatl(t, []string{connection.EnvHost + "=" + d.Socket}, "health", "web")
	if strings.ContainsRune(stdout, 0x1b) {
		t.Error("a probe's output reaches the terminal as it is")
	}
	if _, stderr, code := runSatl(t, []string{connection.EnvHost + "=/nonexistent"}, "health", "web"); code != 1 || !strings.Contains(stderr, "Cannot connect to satld at unix:///nonexistent. Is it running?") {
		t.Errorf("no daemon: %d, %s", code, stderr)
	}
}

// satl health --watch ends when the service is gone.
func TestHealthWatch(t *testing.T) {
	t.Parallel()
	var mu sync.Mutex
	looks := 0
	d := daemontest.Start(t, func(w http.ResponseWriter, r *http.Request) {
		mu.Lock()
		looks++
		gone := looks > 2
		mu.Unlock()
		if gone {
			w.WriteHeader(http.StatusNotFound)
			fmt.Fprint(w, `{"message":"service web not found"}`)
			return
		}
		_ = json.NewEncoder(w).Encode(table())
	})
	stdout, stderr, code := runSatl(t, []string{connection.EnvHost + "=" + d.Socket}, "health", "--watch", "web")
	if code != 1 || !strings.Contains(stderr, "service web not found") || strings.Count(stdout, "web: 1 of 3 tasks serving") != 2 {
		t.Errorf("exit %d\n%s\n%s", code, stdout, stderr)
	}
}

func TestReadyCommands(t *testing.T) {
	t.Parallel()
	d, _ := daemontest.Answering(t, map[string]any{
		"POST /satl/v1/tasks/web.1/unready": nil, "POST /satl/v1/tasks/web.1/ready": nil,
		"POST /satl/v1/nodes/vm/unready": nil, "POST /satl/v1/nodes/web.1/ready": nil, "POST /satl/v1/tasks/bad/ready": 409,
	})
	expect(t, d, 0, []string{"web.1\n"}, nil, "unready", "web.1")
	expect(t, d, 0, []string{"web.1\nvm\n"}, nil, "unready", "web.1", "vm")
	expect(t, d, 0, []string{"web.1\n"}, nil, "ready", "--node", "web.1")
	expect(t, d, 1, []string{"web.1\n"}, []string{"no such task or node: nope"}, "ready", "nope", "web.1")
	expect(t, d, 1, nil, []string{"no such task or node: a/b"}, "ready", "a/b")
	expect(t, d, 1, nil, []string{"it is refused"}, "ready", "bad")
	expect(t, d, 1, nil, []string{"requires at least 1 argument"}, "ready")
	asked, _ := d.Requests()
	if want := "POST /satl/v1/nodes/vm/unready"; !slices.Contains(asked, want) {
		t.Errorf("asked %q", asked)
	}
}

func TestVersionsCommand(t *testing.T) {
	t.Parallel()
	d, _ := daemontest.Answering(t, map[string]any{"GET /satl/v1/services/web/versions": satl.Versions{ID: "svc", Name: "web", Versions: []satl.Version{
		{Version: 12, Image: "app:2", State: "current", Failed: true, Running: 1, Update: &swarm.UpdateStatus{State: "paused", Message: "update paused due to failure"},
			Reports: []satl.Report{{TaskID: "t9", Slot: 2, Node: "vm", At: time.Now().Add(-time.Minute),
				Record: json.RawMessage(`{"state":"failed","step":"health_gate","detail":"No route at the health path.","gate":{"ended_early":true}}`)}}},
		{Version: 1, Image: "app:1", State: "previous", Running: 2},
	}}})
	expect(t, d, 0, []string{
		"version 12, web.2 (task t9 on vm), About a minute ago: failed health_gate\n  No route at the health path.\n",
	}, nil, "service", "versions", "web")
	expect(t, d, 0, []string{"12\n1\n"}, nil, "service", "versions", "-q", "web")
	expect(t, d, 0, []string{`"ended_early": true`}, nil, "service", "versions", "--reports", "web")
	expect(t, d, 0, []string{"app:2 app:1 \n"}, nil, "service", "versions", "--format", "{{range .Versions}}{{.Image}} {{end}}", "web")
	expect(t, d, 1, nil, []string{"no such thing"}, "service", "versions", "nope")
}

func TestRevisionsAndRollbackToOne(t *testing.T) {
	t.Parallel()
	d, body := daemontest.Answering(t, map[string]any{
		"GET /satl/v1/services/web/versions": satl.Versions{Name: "web",
			Versions: []satl.Version{
				{Version: 40, Revision: 2, Reports: []satl.Report{{TaskID: "t9", Slot: 1, At: time.Now().Add(-time.Minute), Record: json.RawMessage(`{}`)}}},
			},
			Revisions: []satl.Revision{
				{Number: 1, Outcome: satl.OutcomeCompleted, Stable: true, Running: 3, Image: "app:1"},
				{Number: 2, CreatedAt: time.Now().Add(-3 * time.Hour), Current: true, Outcome: satl.OutcomeFailed, Reason: "it\x1b crashed", Image: "app:2", Changes: []string{"command", "labels +a\x1b"}},
			}},
		"GET /services/web":                   swarm.Service{ID: "svc"},
		"POST /satl/v1/services/svc/rollback": swarm.ServiceUpdateResponse{Warnings: []string{"a warning"}},
	})
	expect(t, d, 0, []string{`REVISION   CREATED       STATE     OUTCOME     RUNNING   IMAGE   CHANGES
2          3 hours ago   current   failed      0         app:2   command, labels +a\x1b
1          -             stable    completed   3         app:1   -

revision 2: it\x1b crashed

revision 2, web.1 (task t9`}, nil, "service", "versions", "web")
	expect(t, d, 0, []string{"web\n"}, []string{"a warning"}, "service", "rollback", "-d", "--to", "1", "web")
	if got := body("POST /satl/v1/services/svc/rollback"); got != `{"Revision":1}` {
		t.Errorf("sent %s", got)
	}
}

// Command lines in the output are satl's: docker's would talk to another daemon. A
// token alone is printed unchanged.
func TestHints(t *testing.T) {
	t.Parallel()
	d, _ := daemontest.Answering(t, map[string]any{
		"GET /swarm": swarm.Swarm{JoinTokens: swarm.JoinTokens{Worker: "SWMTKN-1-x", Manager: "SWMTKN-1-y"}}, "POST /swarm/init": "n1",
		"GET /info":     map[string]any{"Swarm": swarm.Info{NodeID: "n1"}},
		"GET /nodes/n1": swarm.Node{ID: "n1", ManagerStatus: &swarm.ManagerStatus{Addr: "192.0.2.1:2377"}},
	})
	expect(t, d, 0, []string{"\n    satl swarm join --token SWMTKN-1-x 192.0.2.1:2377\n\n"}, nil, "swarm", "join-token", "worker")
	expect(t, d, 0, []string{"SWMTKN-1-y\n"}, nil, "swarm", "join-token", "-q", "manager")
	expect(t, d, 0, []string{"\n    satl swarm join --token SWMTKN-1-x 192.0.2.1:2377\n\n", "run 'satl swarm join-token manager' and"}, nil, "swarm", "init")
}

func TestAppsCommand(t *testing.T) {
	t.Parallel()
	up := satl.App{Name: "shop", Healthy: true, Gated: true, Rule: "every probed container is healthy", Checked: time.Now().Add(-2*time.Hour - 10*time.Minute)}
	down := satl.App{Name: "blog", Gated: true, Rule: "no containers"}
	d, _ := daemontest.Answering(t, map[string]any{
		"GET /satl/v1/apps": []satl.App{up, down}, "GET /satl/v1/apps/shop": up, "GET /satl/v1/apps/blog": down,
	})
	expect(t, d, 0, []string{"NAME   HEALTHY   GATED   CHECKED  ", " WHY\n", "shop   yes       yes     2", "blog   no        yes     not yet  ", " no containers\n"}, nil, "apps")
	expect(t, d, 0, []string{"shop\nblog\n"}, nil, "apps", "-q")
	expect(t, d, 0, []string{"shop: healthy (every probed container is healthy), checked 2"}, nil, "apps", "shop")
	expect(t, d, 1, []string{"blog: not healthy (no containers), checked not yet"}, nil, "apps", "blog")
	expect(t, d, 1, []string{"false\n"}, nil, "apps", "--format", "{{.Healthy}}", "blog")
	expect(t, d, 1, nil, []string{"no such thing"}, "apps", "nope")
}

func explanation() satl.Explanation {
	return satl.Explanation{
		Probe: &satl.Probe{Kind: "exec", Text: "exit code 0 of: x", Profile: "docker", Action: "replace", Interval: 5 * time.Second, Timeout: 3 * time.Second,
			First: 5 * time.Second, StartInterval: 5 * time.Second, UnrouteAfter: 2, ReplaceAfter: 2},
		Bounds: &satl.Bounds{Sustained: 10 * time.Second, OutOfPoolText: "3 x (5 + 3) + 10 + 5 = 39 s", ReplacedText: "3 x (5 + 3) + 10 = 34 s", FirstPass: 5 * time.Second, StartFailed: 16 * time.Second, Drain: 5 * time.Second},
		Table: []satl.Row{
			{Setting: "as it is", Interval: 5 * time.Second, Timeout: 3 * time.Second, Retries: 2, Sustained: 10 * time.Second, Text: "3 x (5 + 3) + 10 + 5 = 39 s"},
			{Setting: "retries 4", Interval: 5 * time.Second, Timeout: 3 * time.Second, Retries: 4, Sustained: 20 * time.Second, Text: "5 x (5 + 3) + 10 + 5 = 55 s"},
		},
		Warnings: []string{"service web: mind the gap"},
	}
}

// satl health explain takes a service, or the flags of create, and creates nothing.
func TestExplainCommand(t *testing.T) {
	t.Parallel()
	patient := explanation()
	patient.Bounds.StartFailed, patient.Warnings = 0, nil
	d, body := daemontest.Answering(t, map[string]any{
		"POST /satl/v1/health/explain": explanation(), "GET /satl/v1/services/web": satl.Service{Name: "web", Explain: explanation()},
		"GET /satl/v1/services/bare":    satl.Service{Name: "bare"},
		"GET /satl/v1/services/patient": satl.Service{Name: "patient", Explain: patient},
	})
	says := []string{
		"exit code 0 of: x\n", "every 5s, timeout 3s", "after 2 failures in a row: out of traffic and replaced", "5s after the start",
		"given up after 16s at most", "Worst case out of the pool   3 x (5 + 3) + 10 + 5 = 39 s\n", "retries 4", "55 s\n", "Drain",
	}
	expect(t, d, 0, says, []string{"WARNING: service web: mind the gap\n"}, "health", "explain", "web")
	if got := body("POST /satl/v1/health/explain"); got != "" {
		t.Errorf("a service that is there was sent: %s", got)
	}
	expect(t, d, 0, []string{"No probe"}, nil, "health", "explain", "bare")
	expect(t, d, 1, nil, []string{"no such thing\nTo try out a healthcheck"}, "health", "explain", "nope")
	expect(t, d, 1, nil, []string{"not found: registry.example.com/app:1 (names do not contain /)\nTo try out a healthcheck"}, "health", "explain", "registry.example.com/app:1")
	expect(t, d, 0, []string{"never given up\n"}, nil, "health", "explain", "patient")
	expect(t, d, 0, says, []string{"mind the gap"}, "health", "explain", "--name", "web", "-p", "8080:80", "--health-cmd", "x", "--health-interval", "5s", "--drain", "5s", "app:1", "serve", "--fast")
	var spec swarm.ServiceSpec
	if err := json.Unmarshal([]byte(body("POST /satl/v1/health/explain")), &spec); err != nil {
		t.Fatal(err)
	}
	c := spec.TaskTemplate.ContainerSpec
	if spec.Name != "web" || c.Image != "app:1" || strings.Join(c.Args, " ") != "serve --fast" || c.Healthcheck.Test[1] != "x" || c.Healthcheck.Interval != 5*time.Second ||
		spec.EndpointSpec.Ports[0].PublishedPort != 8080 || spec.Labels["satl.traffic.drain"] != "5s" {
		t.Errorf("spec %+v with container %+v", spec, c)
	}
	expect(t, d, 0, []string{"39 s\n"}, nil, "health", "explain", "--format", "{{.Bounds.OutOfPoolText}}", "web")
	expect(t, d, 125, nil, []string{"unknown flag: --nosuch"}, "health", "explain", "--nosuch", "x")
	asked, _ := d.Requests()
	if slices.Contains(asked, "POST /services/create") {
		t.Error("a service was created")
	}
}

func TestPrettyInspect(t *testing.T) {
	t.Parallel()
	d, _ := daemontest.Answering(t, map[string]any{
		"GET /services/web": swarm.Service{ID: "svc", Spec: swarm.ServiceSpec{Annotations: swarm.Annotations{Name: "web"},
			TaskTemplate: swarm.TaskSpec{ContainerSpec: &swarm.ContainerSpec{Image: "app:1"}}}},
		"GET /satl/v1/services/web": satl.Service{Name: "web", Explain: explanation(), Budget: satl.Budget{MaxAttempts: 3, Text: "restart budget exhausted (3/3) in slot 1", Exhausted: true,
			Slots: []satl.SlotBudget{{Slot: 1, Used: 3, Exhausted: true}, {Slot: 2}}}},
	})
	expect(t, d, 0, []string{"Name:\t\tweb\n", "Health:\n", " Worst case out of the pool: 3 x (5 + 3) + 10 + 5 = 39 s\n",
		"Restart Budget:\n State:\t\trestart budget exhausted (3/3) in slot 1\n Slot 1:\t3 of 3 attempts used, exhausted\n"}, nil, "service", "inspect", "--pretty", "web")
	stdout, _, _ := runSatl(t, []string{connection.EnvHost + "=" + d.Socket}, "service", "inspect", "web")
	var plain []map[string]any
	if err := json.Unmarshal([]byte(stdout), &plain); err != nil || len(plain) != 1 {
		t.Errorf("not docker's own without --pretty: %v\n%s", err, stdout)
	}
}
