// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"context"
	"sync"
	"time"

	"satld/internal/model/condition"
	"satld/internal/model/taskhealth"
	"satld/internal/util/loop"
)

// vitalsTimeout limits a reading, which delays a probe's result.
const vitalsTimeout = time.Second

// healthNode is the taskhealth.Node of one run of a container. It states facts, and keeps the judge's conclusions.
type healthNode struct {
	*supervisor
	c *Container

	mu       sync.Mutex
	standing taskhealth.Standing
	ejection taskhealth.Ejection
	checked  chan struct{} // signals a call of Eject
}

func (s *supervisor) newHealthNode(c *Container) *healthNode {
	rec := c.record()
	return &healthNode{
		supervisor: s, c: c, checked: make(chan struct{}, 1),
		standing: taskhealth.Standing{Load: rec.Load, Overload: rec.Overload},
	}
}

// Recorded implements taskhealth.Node.
func (n *healthNode) Recorded() (taskhealth.Standing, taskhealth.Ejection) {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.standing, n.ejection
}

// Facts implements taskhealth.Node.
func (n *healthNode) Facts() taskhealth.Facts {
	n.c.mu.Lock()
	defer n.c.mu.Unlock()
	r := &n.c.rec
	return taskhealth.Facts{
		OfService: r.TaskID != "", Preset: r.Preset, FailOpen: r.FailOpen, Admitted: r.Phase.Passed(),
		Paused: r.State == Paused, Replaceable: r.Replaceable(), Outage: r.Outage.Service != "",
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

// Vitals implements taskhealth.Node. What cannot be read stays unknown, and then counts in the task's favour.
func (n *healthNode) Vitals(ctx context.Context) (v taskhealth.Vitals) {
	rec := n.c.record()
	if rec.Host { // its sockets cannot be told from the host's
		return v
	}
	err := withTimeout(ctx, vitalsTimeout, func(ctx context.Context) error {
		servers, err := n.probes.servers(ctx, rec, false)
		if err != nil {
			return err
		}
		v.Listens = len(servers) > 0
		v.Processes, err = n.probes.runtime.Pids(ctx, rec.RuntimeID())
		return err
	})
	if err != nil {
		n.log.with(rec).Debug("cannot list ports and processes of task", "err", err) // it may have just ended
		return taskhealth.Vitals{}
	}
	return v
}

// Ports implements taskhealth.Node.
func (n *healthNode) Ports(context.Context) taskhealth.Ports {
	rec := n.c.record()
	if rec.Host { // its sockets cannot be told from the host's
		return taskhealth.Ports{}
	}
	listening, err := n.probes.listening(rec)
	if err != nil {
		n.log.with(rec).Debug("cannot list ports of task", "err", err) // it may have just ended
	}
	return taskhealth.Ports{Listening: listening, Published: publishedTCP(rec)}
}

// Report implements taskhealth.Node.
func (n *healthNode) Report(s taskhealth.Standing) {
	n.mu.Lock()
	n.standing = s
	n.mu.Unlock()
	loop.Nudge(n.c.wake)
	rec := n.c.record()
	unchanged := s.Load == rec.Load && s.Overload == rec.Overload
	if unchanged || rec.Phase.Stops() || !rec.State.Live() {
		return
	}
	n.records.updateAsync(n.c, func(r *Record) { r.Load, r.Overload = s.Load, s.Overload })
	if rec.Preset && s.Load != rec.Load {
		n.bg.Go(func() { n.backends.updateStanding(n.bg.ctx, n.c) })
	}
	if rec.Overload == condition.NoOverload && s.Overload != condition.NoOverload {
		n.log.with(rec).Warn("task overloaded: it passes its probe only late, or now and then")
	}
}

// Eject implements taskhealth.Node.
func (n *healthNode) Eject(e taskhealth.Ejection) {
	n.mu.Lock()
	n.ejection = e
	n.mu.Unlock()
	loop.Nudge(n.checked)
}
