// SPDX-License-Identifier: BSD-2-Clause

package statuspage

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/charmbracelet/x/ansi"
	"github.com/docker/docker/api/types/swarm"

	"satld/api/satl"
	"satld/cmd/satl/internal/daemontest"
)

var terminal = Screen{Width: 79, Height: 23}

func TestSixCausesFitOnOneScreen(t *testing.T) {
	for _, name := range []string{"api", "a_stack_with_a_long_name_api"} {
		services := []satl.Diagnosis{daemontest.Down(name, daemontest.Crash)}
		for i := range 5 {
			services = append(services, daemontest.Down(name, satl.Problem{Cause: fmt.Sprint("nothing listens on 8080; the task listens on 8", i), Advice: strings.Repeat("試 this. ", 15)}))
		}
		p := New(terminal, daemontest.StatusOf(1000, services...), false)
		want := []string{"1000 of 1006 services healthy, 6 down; 1 of 1 node ready\n", "DOWN 35s", "  log: no DATABASE_URL\n", "try: Read its last log lines.\n", "healthy: shop_web0(2/2)"}
		for _, d := range services {
			want = append(want, d.Summary+"\n")
		}
		for _, part := range want {
			if !strings.Contains(p.String(), part) || !p.fits() {
				t.Fatalf("want %q within %d lines:\n%s", part, terminal.Height, p)
			}
		}
		for _, line := range p.Lines {
			if ansi.StringWidth(line) > terminal.Width {
				t.Errorf("too wide: %s", line)
			}
		}
	}
}

func TestNextRunIsShown(t *testing.T) {
	s := daemontest.StatusOf(0, satl.Diagnosis{Name: "backup", Job: true, State: satl.Healthy, NextRun: time.Date(2030, 1, 2, 3, 0, 0, 0, time.UTC)})
	s.At = s.Services[0].NextRun.Add(-5 * time.Hour)
	for selected, want := range map[bool]string{true: "  next run: 2030-01-02 03:00 UTC, in 5h\n", false: "healthy: backup(job, next in 5h)\n"} {
		if got := New(terminal, s, selected).String(); !strings.Contains(got, want) {
			t.Errorf("want %q in:\n%s", want, got)
		}
	}
}

func TestHeadlineWithoutALeader(t *testing.T) {
	s := daemontest.StatusOf(1)
	s.Leaderless = daemontest.Now.Add(-3 * time.Minute)
	if got := headline(s); got != "1 of 1 service healthy; 1 of 1 node ready 3m ago" {
		t.Errorf("on a manager: %s", got)
	}
	s.Local = true
	if got := headline(s); got != "on this node: 1 of 1 service healthy" {
		t.Errorf("on a worker: %s", got)
	}
}

func TestAgeOfLostNode(t *testing.T) {
	d := daemontest.Down("api", satl.Problem{Kind: satl.NodeLost})
	for now, want := range map[time.Time][2]string{d.Since: {"DOWN", "down"}, daemontest.Now: {"DOWN 35s", "down for 35s"}} {
		if got := [2]string{stateFor(d, now), StateInSentence(d, now)}; got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestStoppedRequirementIsNotCalledHealthy(t *testing.T) {
	for want, required := range map[string]satl.Required{
		"  db is stopped\n":          {Name: "db", State: satl.Healthy, Summary: "no task is desired", Stopped: true},
		"  db is down: it crashes\n": {Name: "db", State: satl.Down, Summary: "it crashes"},
	} {
		var p Page
		if p.addRequired(&required); p.String() != want {
			t.Errorf("got %q, want %q", p.String(), want)
		}
	}
}

func TestHeadlineOfADrain(t *testing.T) {
	s := daemontest.StatusOf(1)
	for tasks, want := range []string{"ready, 1 drained or paused", "ready, 1 still draining"} {
		s.Nodes[0].Availability, s.Nodes[0].Tasks = swarm.NodeAvailabilityDrain, tasks
		if got := headline(s); !strings.HasSuffix(got, want) {
			t.Errorf("with %d tasks: %s", tasks, got)
		}
	}
}

func TestOverlapIsOneReplica(t *testing.T) {
	if got := servingOf(satl.Diagnosis{Serving: 2, Desired: 1}); got != "1/1" {
		t.Errorf("got %s", got)
	}
}

func TestLogIsShortOnATerminal(t *testing.T) {
	log := []string{"starting", "", "10:09 refused *9", "GET 1", "10:10 refused *11", "10:11 refused *13", "GET 2"}
	terminal, pipe := Page{Screen: Screen{Width: 79}}, Page{}
	terminal.AddLog("log: ", log)
	pipe.AddLog("log: ", log)
	if got, want := terminal.String(), "log: starting\nlog: 10:11 refused *13 (the last of 3 such lines)\nlog: GET 2 (the last of 2 such lines)\n"; got != want {
		t.Errorf("on a terminal:\n%s", got)
	}
	if len(pipe.Lines) != len(log) {
		t.Errorf("in a pipe:\n%s", pipe)
	}
}
