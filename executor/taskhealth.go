// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"context"
	"slices"
	"sync"

	"satld/executor/internal/record"
	"satld/healthcheck/taskhealth"
	"satld/internal/model/policy"
	"satld/internal/util/loop"
)

// healthNode is the taskhealth.Node of one run of a container. It states facts, and passes the judge's actions
// to the goroutine of the run.
type healthNode struct {
	*sampler
	backends  *backends
	c         *Container
	inRollout bool // when the run began

	mu      sync.Mutex
	actions []taskhealth.Action // not carried out yet
}

func (s *supervisor) newHealthNode(c *Container) *healthNode {
	rec := c.record()
	return &healthNode{sampler: s.probes.newSampler(rec), backends: s.backends, c: c, inRollout: rec.InRollout}
}

// Facts implements taskhealth.Node.
func (n *healthNode) Facts() taskhealth.Facts {
	n.c.mu.Lock()
	defer n.c.mu.Unlock()
	r := &n.c.rec
	return taskhealth.Facts{
		OfService: r.TaskID != "", Rules: r.Rules(), FailOpen: r.FailOpen, Ejects: r.Eject,
		ImageProbe: r.ImageProbe || r.Guesses.Probe != policy.ProbeChosen, Route: r.Route(),
		Admitted: r.Phase.Passed(), Serves: r.Phase == record.PhaseServing, Paused: r.State == Paused,
		Replaceable: r.Replaceable(), Stops: r.Phase.Stops(),
		InRollout: n.inRollout && r.AwaitsProof(), MayBeCold: r.MayBeCold(),
		Outage: r.Outage.Service != "", Required: n.c.required,
	}
}

// Observe implements taskhealth.Node.
func (n *healthNode) Observe(_ context.Context, failed bool) (o taskhealth.Observation) {
	rec := n.c.record()
	if rec.TaskID == "" {
		return o
	}
	choice := n.backends.choice(rec)
	o.BesideCalm, o.Overloaded = choice.BesideCalm, choice.Load.Overloaded()
	o.OthersServe = failed && n.backends.othersServe(rec)
	return o
}

// Act implements taskhealth.Node. A verdict supersedes one that still waits, so a slow packet filter builds no backlog.
func (n *healthNode) Act(actions []taskhealth.Action) {
	isVerdict := func(a taskhealth.Action) bool { return a.Do.IsVerdict() }
	n.mu.Lock()
	if slices.ContainsFunc(actions, isVerdict) {
		n.actions = slices.DeleteFunc(n.actions, isVerdict)
	}
	n.actions = append(n.actions, actions...)
	n.mu.Unlock()
	loop.Nudge(n.c.wake)
}

// take returns the actions that were not carried out yet, in order.
func (n *healthNode) take() (actions []taskhealth.Action) {
	n.mu.Lock()
	defer n.mu.Unlock()
	actions, n.actions = n.actions, nil
	return actions
}
