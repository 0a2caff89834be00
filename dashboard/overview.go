// SPDX-License-Identifier: BSD-2-Clause

package dashboard

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/docker/docker/api/types/swarm"

	"satld/api/satl"
	"satld/dashboard/internal/timeline"
	"satld/internal/model/rolloutstate"
)

const (
	// mostCards limits the problems and the rollouts that the overview explains. Each costs requests for its mask.
	mostCards = 24
	// recentRollback is how long a completed rollback stays among the rollouts.
	recentRollback = 10 * time.Minute
)

// overview is the first page.
type overview struct {
	Node               string
	Alerts, Warnings   []string // about the cluster
	Total              int
	Active, Healthy    int // without the idle services, and the jobs that run
	RunningJobs        int
	Counts             []count[satl.State] // the worst first
	Idle               []count[satl.Idle]
	Availability       availability
	Problems, Rollouts cards
	Stacks             []stack
	Nodes              []node
	Incidents          incidents
}

func (overview) template() string { return "overview" }

// count is the number of services in a state.
type count[S satl.State | satl.Idle] struct {
	State S
	N     int
}

// countsOf returns the states that have services, in the given order.
func countsOf[S satl.State | satl.Idle](numbers map[S]int, order ...S) (counts []count[S]) {
	for _, state := range order {
		if numbers[state] > 0 {
			counts = append(counts, count[S]{state, numbers[state]})
		}
	}
	return counts
}

// cards are services that the overview explains.
type cards struct {
	Shown []card
	More  int
}

type card struct {
	diagnosis
	URL string
}

// stack has the services of a stack, the worst first. Those without a stack have one without a name.
type stack struct {
	Name            string
	Active, Healthy int // without the idle services, and the jobs that run
	Services        []row
}

// node is a row of the table of nodes.
type node struct {
	satl.NodeStatus
	Look  satl.State // the state of a service whose colour and shape it gets
	Heard *moment    // since when its state is not known; may be nil
}

func (d *dashboard) overview(ctx context.Context, window timeline.Window) (page, error) {
	status, err := d.status(ctx, "")
	if err != nil {
		return nil, err
	}
	o := overview{Node: status.Node, Alerts: status.Problems, Warnings: status.Warnings, Total: len(status.Services)}
	o.Availability.Window = window
	if !status.Local {
		o.Availability, o.Incidents = d.availability(ctx, window, "", status.At), d.incidents(ctx, window, "", status.At)
	}
	o.Stacks = stacksOf(status.Services, o.Availability, status.At)
	explain := func(to *cards, s satl.Diagnosis) {
		if len(to.Shown) == mostCards {
			to.More++
			return
		}
		build := func(q quoter) diagnosis { return q.diagnosis(s, status.At) }
		shown := build(quoter{})
		if s.Problem != nil || s.LastFailure != nil {
			shown = quoted(ctx, d, s, build)
		}
		to.Shown = append(to.Shown, card{shown, pageURL(s.Name, window)})
	}
	counts, idle := make(map[satl.State]int), make(map[satl.Idle]int)
	for _, s := range status.Services {
		switch {
		case s.Idle != "":
			idle[s.Idle]++
		case jobRuns(s):
			o.RunningJobs++
		default:
			counts[s.State]++
			o.Active++
		}
		switch r := s.Rollout.Decoded(); {
		case s.State.Broken():
			explain(&o.Problems, s)
		case jobRuns(s) && s.Problem == nil && !r.Active(): // a run is no rollout
		case s.State == satl.Updating,
			r.Phase == rolloutstate.RolledBack && status.At.Sub(r.CompletedAt) < recentRollback:
			explain(&o.Rollouts, s)
		}
	}
	o.Healthy, o.Counts = counts[satl.Healthy], countsOf(counts, satl.States...)
	o.Idle = countsOf(idle, satl.IdleFinished, satl.IdleExited, satl.IdleScheduled, satl.IdleStopped)
	for _, n := range status.Nodes {
		o.Nodes = append(o.Nodes, nodeOf(n, status))
	}
	return o, nil
}

// Worst returns the worst state of a service. A cluster with alerts is not healthy.
func (o overview) Worst() satl.State {
	switch {
	case len(o.Counts) > 0 && (len(o.Alerts) == 0 || o.Counts[0].State.Broken()):
		return o.Counts[0].State
	case len(o.Alerts) > 0:
		return satl.Degraded
	}
	return satl.Healthy
}

// Title returns the text of the browser's tab.
func (o overview) Title() string {
	parts := slices.Clone(o.Alerts[:min(len(o.Alerts), 1)])
	for _, c := range o.Counts {
		parts = append(parts, fmt.Sprint(c.N, " ", c.State))
	}
	if o.RunningJobs > 0 {
		parts = append(parts, fmt.Sprint(o.RunningJobs, " ", lookRunning))
	}
	for _, c := range o.Idle {
		parts = append(parts, fmt.Sprint(c.N, " ", c.State))
	}
	return cmp.Or(strings.Join(parts, ", "), "no services")
}

// stacksOf returns the stacks by name, and then the other services.
func stacksOf(services []satl.Diagnosis, a availability, now time.Time) (stacks []stack) {
	byName := make(map[string]stack)
	for _, s := range services {
		st := byName[s.Stack]
		st.Name, st.Services = s.Stack, append(st.Services, rowOf(s, a, now))
		if s.Idle == "" && !jobRuns(s) {
			st.Active++
		}
		if lookOfService(s) == look(satl.Healthy) {
			st.Healthy++
		}
		byName[s.Stack] = st
	}
	for _, name := range slices.Sorted(maps.Keys(byName)) {
		stacks = append(stacks, byName[name])
	}
	if len(stacks) > 0 && stacks[0].Name == "" {
		return append(stacks[1:], stacks[0])
	}
	return stacks
}

func nodeOf(n satl.NodeStatus, s satl.Status) node {
	switch {
	case n.State == swarm.NodeStateDown:
		return node{NodeStatus: n, Look: satl.Down}
	case !s.Leaderless.IsZero() && !answers(n, s): // only a leader notices that a node is gone
		n.State = swarm.NodeStateUnknown
		return node{n, satl.Degraded, &moment{s.Leaderless, s.At}}
	case n.State != swarm.NodeStateReady, n.Problem != "":
		return node{NodeStatus: n, Look: satl.Degraded}
	}
	return node{NodeStatus: n, Look: satl.Healthy}
}

// answers reports whether a node is certainly the one that has sent a status. Hostnames need not be unique.
func answers(n satl.NodeStatus, s satl.Status) bool {
	namesake := func(other satl.NodeStatus) bool { return other.Name == n.Name && other.ID != n.ID }
	return n.Name == s.Node && !slices.ContainsFunc(s.Nodes, namesake)
}
