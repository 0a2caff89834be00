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
	Total, Healthy     int
	Counts             []count // the worst first
	Problems, Rollouts cards
	Stacks             []stack
	Nodes              []node
	Incidents          incidents
}

func (overview) template() string { return "overview" }

// count is the number of services in a state.
type count struct {
	State satl.State
	N     int
}

// cards are services that the overview explains.
type cards struct {
	Shown []diagnosis
	More  int
}

// stack has the services of a stack, the worst first. Those without a stack have one without a name.
type stack struct {
	Name     string
	Healthy  int
	Services []satl.Diagnosis
}

// node is a row of the table of nodes.
type node struct {
	satl.NodeStatus
	Look satl.State // the state of a service whose colour and shape it gets
}

func (d *dashboard) overview(ctx context.Context) (page, error) {
	status, err := d.status(ctx, "")
	if err != nil {
		return nil, err
	}
	o := overview{Node: status.Node, Alerts: status.Problems, Warnings: status.Warnings, Total: len(status.Services), Stacks: stacksOf(status.Services)}
	explain := func(to *cards, s satl.Diagnosis) {
		if len(to.Shown) == mostCards {
			to.More++
			return
		}
		var q quoter
		if s.Problem != nil || s.LastFailure != nil {
			q = d.quoterOf(ctx, s)
		}
		to.Shown = append(to.Shown, q.diagnosis(s, status.At))
	}
	counts := make(map[satl.State]int)
	for _, s := range status.Services {
		counts[s.State]++
		switch r := s.Rollout; {
		case s.State.Broken():
			explain(&o.Problems, s)
		case s.State == satl.Updating,
			r != nil && r.State == swarm.UpdateStateRollbackCompleted && status.At.Sub(r.Completed) < recentRollback:
			explain(&o.Rollouts, s)
		}
	}
	o.Healthy = counts[satl.Healthy]
	for _, state := range satl.States {
		if counts[state] > 0 {
			o.Counts = append(o.Counts, count{state, counts[state]})
		}
	}
	for _, n := range status.Nodes {
		o.Nodes = append(o.Nodes, node{n, lookOf(n)})
	}
	if !status.Local {
		o.Incidents = d.incidents(ctx)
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
	return cmp.Or(strings.Join(parts, ", "), "no services")
}

// stacksOf returns the stacks by name, and then the other services.
func stacksOf(services []satl.Diagnosis) (stacks []stack) {
	byName := make(map[string]stack)
	for _, s := range services {
		st := byName[s.Stack]
		st.Name, st.Services = s.Stack, append(st.Services, s)
		if s.State == satl.Healthy {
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

func lookOf(n satl.NodeStatus) satl.State {
	switch n.State {
	case swarm.NodeStateReady:
		return satl.Healthy
	case swarm.NodeStateDown:
		return satl.Down
	}
	return satl.Degraded
}
