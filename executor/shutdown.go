// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/moby/swarmkit/v2/api"

	"satld/executor/internal/stop"
	"satld/internal/model/condition"
	"satld/internal/model/depends"
	"satld/internal/model/dockerlabel"
	"satld/internal/model/taskstate"
	"satld/internal/util/fault"
	"satld/internal/util/loop"
	"satld/swarmspec"
)

const (
	// assignmentPoll is the time between two looks at what the leader has decided.
	assignmentPoll = 50 * time.Millisecond
	// electionTime is how long a shutdown waits for a leader.
	electionTime = 3 * time.Second
)

var errShuttingDown = fault.Unavailable("this node is shutting down: if its machine stays up, restart satld")

// shutdown stops all containers before the machine is shut down. Package internal/model/shutdown calls its methods in turn.
type shutdown struct {
	supervisor *supervisor
	stopped    []*Container
}

// BeginShutdown keeps containers from starting, until the next daemon runs.
func (d *shutdown) BeginShutdown() { d.supervisor.backends.operator.shuttingDown.Store(true) }

func (s *supervisor) shuttingDown() bool { return s.backends.operator.shuttingDown.Load() }

// AwaitSuccessors waits until the leader has replaced each serving task, or has said that it cannot. It returns early
// if there is no leader.
func (d *shutdown) AwaitSuccessors(ctx context.Context) {
	d.awaitLeader(ctx, d.supervisor.registry.all(), func(c *Container) bool {
		rec, t := c.record(), c.assignment()
		if rec.TaskID == "" || rec.Discarded || d.supervisor.backends.condition(rec).Traffic() != condition.Serves {
			return false
		}
		return t == nil || t.DesiredState <= api.TaskStateRunning && t.Annotations.Labels[taskstate.LabelStays] == ""
	})
}

// AwaitReported waits until the leader has acted on the end of each task that StopAll has stopped. It returns early
// if there is no leader.
func (d *shutdown) AwaitReported(ctx context.Context) {
	d.awaitLeader(ctx, d.stopped, func(c *Container) bool {
		t := c.assignment()
		return t != nil && t.DesiredState <= api.TaskStateRunning && !c.record().Discarded && !c.record().Held
	})
	// A task with a stand-in may have first written at its stop, and the stand-in then lacks that data.
	ctx, cancel := context.WithTimeout(ctx, electionTime)
	defer cancel()
	for _, c := range d.stopped {
		if err := d.supervisor.volumes.reportChanged(ctx, c); err != nil {
			d.supervisor.log.with(c.record()).Warn("cannot report unnamed volumes before the shutdown", "err", err)
		}
	}
}

// awaitLeader waits while any of the containers waits, and there is a leader.
func (d *shutdown) awaitLeader(ctx context.Context, containers []*Container, waits func(*Container) bool) {
	s := d.supervisor
	const limit = permissionInterval + electionTime // the leader may be lost just before the next question
	for led := time.Now(); time.Since(led) < limit && slices.ContainsFunc(containers, waits); {
		if time.Since(led) >= permissionInterval && s.askLeader(ctx, "", false).err == nil {
			led = time.Now()
		}
		if !loop.Sleep(ctx, assignmentPoll) {
			return
		}
	}
}

// assignment returns the latest version of the container's task, or nil if this daemon has got none.
func (c *Container) assignment() *api.Task {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.task == nil {
		return nil
	}
	return c.task()
}

// StopAll stops the running containers, clients first, and shortens their stops so that all have ended by the given time.
func (d *shutdown) StopAll(ctx context.Context, by time.Time) error {
	s := d.supervisor
	var members []stop.Member
	for _, c := range s.registry.all() {
		if rec := c.record(); !rec.State.Live() && rec.State != Removing && rec.State != Dead {
			s.awaitStart(ctx, c, time.Until(by)/10)
		}
		if rec := c.record(); rec.State.Live() {
			d.stopped, members = append(d.stopped, c), append(members, d.member(rec))
		}
	}
	d.findServers(ctx, members, time.Until(by)/10)
	errs := make([]error, len(members))
	for waves := stop.Waves(members); len(waves) > 0; waves = waves[1:] {
		limit := stop.Share(members, waves, time.Until(by))
		var stopping sync.WaitGroup
		for _, i := range waves[0] {
			stopping.Go(func() { errs[i] = d.stopWithin(ctx, d.stopped[i], limit) })
		}
		stopping.Wait()
	}
	for _, c := range d.stopped {
		s.records.awaitSaved(ctx, c)
	}
	return errors.Join(errs...)
}

// awaitStart waits for a start that began before the shutdown. One that takes longer is left to the init system.
func (s *supervisor) awaitStart(ctx context.Context, c *Container, limit time.Duration) {
	if err := withTimeout(ctx, limit, c.acquire); err != nil {
		s.log.with(c.record()).Warn("container is busy; not waiting for it", "err", err)
		return
	}
	c.release()
}

// member returns a container's part in the order of stops. Each kind of name has a prefix.
func (d *shutdown) member(r Record) stop.Member {
	s, labels := d.supervisor, r.Config.Labels
	project := "compose " + labels[dockerlabel.ComposeProject] + " "
	m := stop.Member{
		Names: []string{"container " + r.ID, "service " + strings.ToLower(r.ServiceName), project + labels[dockerlabel.ComposeService]},
		Grace: r.Grace(),
	}
	for _, ref := range r.Needs() {
		if needed, err := s.registry.find(ref); err == nil {
			m.Needs = append(m.Needs, "container "+needed.id)
		}
	}
	for _, name := range slices.Concat(r.Required(), depends.List(r.After)) {
		m.Needs = append(m.Needs, "service "+strings.ToLower(swarmspec.InStack(r.Stack, name, s.backends.traffic.HasService)))
	}
	for _, dependency := range depends.Parse(labels[depends.LabelCompose]) {
		m.Needs = append(m.Needs, project+dependency.Name)
	}
	return m
}

// findServers marks the members that have data, and notes their ports. It takes no longer than limit.
func (d *shutdown) findServers(ctx context.Context, members []stop.Member, limit time.Duration) {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	var finding sync.WaitGroup
	for i := range members {
		finding.Go(func() {
			m, rec := &members[i], d.stopped[i].record()
			if m.Data = rec.Inspect(ctx).Stores(); m.Data {
				d.notePorts(ctx, rec, m)
			}
			d.supervisor.log.with(rec).Debug("order of stops", "data", m.Data, "listens", m.Listens, "dials", m.Dials)
		})
	}
	finding.Wait()
}

// notePorts notes on which ports a container listens, and to which it is connected.
func (d *shutdown) notePorts(ctx context.Context, r Record, m *stop.Member) {
	if len(r.Endpoints) == 0 {
		return // its sockets cannot be told from others
	}
	sample, err := d.supervisor.probes.networks.Sockets(ctx, r.RuntimeID())
	if err != nil {
		d.supervisor.log.with(r).Warn("cannot read connections for the order of stops", "err", err)
		return
	}
	for _, l := range sample.Listeners {
		if !l.Addr().IsLoopback() {
			m.Listens = append(m.Listens, l.Port())
		}
	}
	for _, c := range sample.Conns {
		if !c.Inbound && c.Remote.Addr().IsPrivate() {
			m.Dials = append(m.Dials, c.Remote.Port())
		}
	}
}

// stopWithin stops a container as usual, and hurries if that would take longer than limit. Its end counts as one by
// a restart of the machine, unless it was being stopped anyway.
func (d *shutdown) stopWithin(ctx context.Context, c *Container, limit time.Duration) error {
	s, t := d.supervisor, c.assignment()
	replaced := t != nil && t.JobIteration == nil && t.DesiredState > api.TaskStateRunning
	c.change(func(r *Record) {
		if r.State.Live() && !r.Phase.Stops() && !replaced {
			r.Error = condition.TextMachineRestarted
		}
	})
	rec := c.record()
	o := plannedStop(rec)
	o.Announce = replaced && s.backends.condition(rec).Traffic() == condition.Serves
	hurry, after := stop.Fit(o, limit)
	end := time.Now().Add(limit)
	err := withTimeout(ctx, after, func(ctx context.Context) error { return s.stop(ctx, c, o) })
	if errors.Is(err, context.DeadlineExceeded) {
		err = withTimeout(ctx, time.Until(end), func(ctx context.Context) error { return s.stop(ctx, c, hurry) })
	}
	if err != nil {
		return fmt.Errorf("stop container %s: %w", rec.Name, err)
	}
	return nil
}

// OutOfService returns why load balancers should send this node no clients, or "".
func (d *shutdown) OutOfService() string {
	switch o := d.supervisor.backends.operator; {
	case o.shuttingDown.Load():
		return "the node is shutting down"
	case o.drained.Load():
		return "the node is drained"
	case o.unready.Load():
		return "the node is not ready (set so by an operator)"
	}
	return ""
}
