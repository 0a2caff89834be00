// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"bufio"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/docker/docker/api/types/swarm"
	"github.com/mattn/go-runewidth"

	"satld/api/satl"
)

// daemonNow is far from the client's clock.
var daemonNow = time.Date(2001, 1, 1, 0, 0, 0, 0, time.UTC)

var terminal = screen{width: 79, height: 23}

func down(name string, p satl.Problem) satl.Diagnosis {
	return satl.Diagnosis{ID: name, Name: name, State: satl.Down, Since: daemonNow.Add(-35 * time.Second), Desired: 1, Summary: p.Cause, Problem: &p}
}

// statusOf returns the status of one node with the given services and some healthy ones.
func statusOf(healthy int, services ...satl.Diagnosis) satl.Status {
	for i := range healthy {
		services = append(services, satl.Diagnosis{Name: fmt.Sprint("shop_web", i), State: satl.Healthy, Serving: 2, Desired: 2})
	}
	return satl.Status{At: daemonNow, Services: services, Nodes: []satl.NodeStatus{{State: swarm.NodeStateReady, Availability: swarm.NodeAvailabilityActive}}}
}

var crash = satl.Problem{
	Kind: satl.Exits, Cause: "crashes with exit code 3", Evidence: []string{"restarts in 4s"}, Console: []string{"booting", "no DATABASE_URL", ""}, LastWords: "no DATABASE_URL",
	Advice: "Read its last log lines.", Task: "api.1", TaskID: "t1", Node: "vm", At: daemonNow.Add(-3 * time.Minute),
}

func TestSixCausesFitOnOneScreen(t *testing.T) {
	for _, name := range []string{"api", "a_stack_with_a_long_name_api"} {
		services := []satl.Diagnosis{down(name, crash)}
		for i := range 5 {
			services = append(services, down(name, satl.Problem{Cause: fmt.Sprint("nothing listens on 8080; the task listens on 8", i), Advice: strings.Repeat("試 this. ", 15)}))
		}
		p := statusPage(terminal, statusOf(1000, services...), false)
		want := []string{"1000 of 1006 services healthy, 6 down; 1 of 1 node ready\n", "DOWN 35s", "  log: no DATABASE_URL\n", "try: Read its last log lines.\n", "healthy: shop_web0(2/2)"}
		for _, d := range services {
			want = append(want, d.Summary+"\n")
		}
		for _, part := range want {
			if !strings.Contains(p.String(), part) || !p.fits() {
				t.Fatalf("want %q within %d lines:\n%s", part, terminal.height, p)
			}
		}
		for _, line := range p.lines {
			if runewidth.StringWidth(line) > terminal.width {
				t.Errorf("too wide: %s", line)
			}
		}
	}
}

func TestPage(t *testing.T) {
	p := page{screen: screen{width: 20, height: 4}}
	p.add("a: ", "one two three four "+strings.Repeat("x", 20))
	p.addAtMost(1, "", strings.Repeat("y", 30))
	if want := "a: one two three\n   four\n   xxxxxxxxxxxxxxxxx\n   xxx\nyyyyyyyyyyyyyyyyy...\n"; p.String() != want {
		t.Errorf("got\n%swant\n%s", p, want)
	}
	if cut := p.cut(); len(cut.lines) != 4 || cut.lines[3] != "... and 2 more lines" {
		t.Errorf("cut:\n%s", cut)
	}
}

func TestStatusCommand(t *testing.T) {
	t.Parallel()
	leaderless, recovered := statusOf(1), statusOf(1)
	leaderless.Problems = []string{"no leader"}
	recovered.Services[0].LastFailure = &crash
	answers := map[string]satl.Status{
		"": statusOf(1, down("api", crash)), "api": statusOf(0, down("api", crash)), "leaderless": leaderless, "recovered": recovered,
		"new": statusOf(0, satl.Diagnosis{Name: "new", State: satl.Updating, Summary: "starting"}),
	}
	d := startDaemon(t, func(w http.ResponseWriter, r *http.Request) {
		if s, ok := answers[r.FormValue("service")]; ok {
			_ = json.NewEncoder(w).Encode(s)
			return
		}
		http.Error(w, `{"message":"service not found"}`, http.StatusNotFound)
	})
	expect(t, d, 1, []string{"1 of 2 services healthy, 1 down", "api  DOWN 35s  0/1  crashes with exit code 3\n"}, nil, "status")
	expect(t, d, 1, []string{"api: down for 35s, 0/1 serving", "api.1 on vm", "restarts in 4s", "booting", "Read its"}, nil, "status", "api")
	expect(t, d, 1, []string{"PROBLEM  no leader"}, nil, "status", "leaderless")
	expect(t, d, 0, []string{"last failure: 3m ago, api.1 on vm\n  cause: crashes"}, nil, "status", "recovered")
	expect(t, d, 0, []string{"1 updating", "starting"}, nil, "status", "new")
	expect(t, d, 1, []string{`"Kind": "exit"`}, nil, "status", "--format", "json")
	expect(t, d, 2, nil, []string{"service not found"}, "status", "nope")
	expect(t, d, 2, nil, []string{"can't evaluate field"}, "status", "--format", "{{.Nope}}")
	expect(t, &daemon{socket: "/nonexistent"}, 2, nil, []string{"Cannot connect"}, "status")
	expect(t, &daemon{socket: "no socket"}, 2, nil, []string{"no socket"}, "status")
}

// A watch says when the daemon does not answer, and continues when it does again.
func TestStatusWatch(t *testing.T) {
	t.Parallel()
	for args, want := range map[string][]string{
		"status -w":               {"1 of 1 service", "STALE for ", "1 of 1 service", "3 of 3 services"},
		"status -w --format json": {`{"At":"2001`, "satl: the request to satld failed", `"shop_web2"`},
	} {
		t.Run(args, func(t *testing.T) {
			t.Parallel()
			var looks atomic.Int32
			d := startDaemon(t, func(w http.ResponseWriter, _ *http.Request) {
				w.Header().Set("Connection", "close") // or the client repeats the request that fails
				n := int(looks.Add(1))
				if n == 2 {
					panic(http.ErrAbortHandler)
				}
				_ = json.NewEncoder(w).Encode(statusOf(min(n, 3)))
			})
			cmd := exec.CommandContext(t.Context(), os.Args[0], strings.Fields(args)...)
			cmd.Env = []string{"SATL_TEST_MAIN=1", "HOME=" + t.TempDir(), envHost + "=" + d.socket}
			out, err := cmd.StdoutPipe()
			if err != nil {
				t.Fatal(err)
			}
			cmd.Stderr = cmd.Stdout
			if err := cmd.Start(); err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { _ = cmd.Wait() })
			for lines := bufio.NewScanner(out); len(want) > 0 && lines.Scan() && looks.Load() < 30; {
				if strings.Contains(lines.Text(), want[0]) {
					want = want[1:]
				}
			}
			if len(want) > 0 {
				t.Errorf("no line with %q", want[0])
			}
		})
	}
}

func TestHealthShowsDiagnosis(t *testing.T) {
	failing := down("api", crash)
	failing.LastFailure = &crash
	for want, d := range map[string]satl.Diagnosis{
		"SERVING\n": {}, // from an older daemon
		"last failure: 3m ago, api.1 on vm, with the same cause\n": failing,
		"try:   Read its last log lines.\n":                        {State: satl.Healthy, LastFailure: &crash},
	} {
		var out strings.Builder
		err := printHealth(&out, screen{}, satl.Health{Diagnosis: d}, false, daemonNow)
		if text := out.String(); err != nil || !strings.HasSuffix(text, want) || strings.Contains(text, crash.Cause) != (d.State != "") {
			t.Errorf("%v; want the cause, and %q at the end of\n%s", err, want, text)
		}
	}
}

func TestNotesAreShown(t *testing.T) {
	s := statusOf(5)
	for i := range s.Services {
		s.Services[i].Notes = []satl.Note{{Kind: satl.NoProbe, Text: "it has no probe", Advice: "Add one."}}
	}
	var health strings.Builder
	if err := printHealth(&health, screen{}, satl.Health{Diagnosis: s.Services[0]}, false, daemonNow); err != nil {
		t.Fatal(err)
	}
	const whole = "note: it has no probe\n  try:   Add one.\n"
	for got, want := range map[string]string{
		statusPage(terminal, s, false).String(): "note: shop_web0, shop_web1, shop_web2 and 2 more: it has no probe\n",
		statusPage(terminal, s, true).String():  whole,
		health.String():                         whole,
	} {
		if !strings.Contains(got, want) {
			t.Errorf("want %q in\n%s", want, got)
		}
	}
}

func TestHeadlineWithoutALeader(t *testing.T) {
	s := statusOf(1)
	s.Leaderless = daemonNow.Add(-3 * time.Minute)
	if got := headline(s); got != "1 of 1 service healthy; 1 of 1 node ready 3m ago" {
		t.Errorf("on a manager: %s", got)
	}
	s.Local = true
	if got := headline(s); got != "on this node: 1 of 1 service healthy" {
		t.Errorf("on a worker: %s", got)
	}
}

func TestAgeOfLostNode(t *testing.T) {
	d := down("api", satl.Problem{Kind: satl.NodeLost})
	for now, want := range map[time.Time][2]string{d.Since: {"DOWN", "down"}, daemonNow: {"DOWN 35s", "down for 35s"}} {
		if got := [2]string{stateFor(d, now), stateInSentence(d, now)}; got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
