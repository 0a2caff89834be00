// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"context"
	"errors"
	"slices"
	"time"

	"satld/executor/internal/record"
	"satld/executor/internal/stop"
	"satld/healthcheck"
	"satld/internal/model/condition"
	"satld/network"
	"satld/swarmspec"
	"satld/traffic"
	"satld/traffic/redirect"
)

// backends publishes the containers of this node to the traffic system.
type backends struct {
	traffic  Traffic
	networks Networks
	operator *operatorState
	log      logger
}

// condition returns what this node knows about a container. An operator's withdrawal of this node
// affects its tasks, but not the containers of `run`.
func (b *backends) condition(r Record) condition.Condition {
	return r.Condition(b.operator.unready.Load() && r.TaskID != "")
}

// standing returns what the traffic system needs to know about a container. It follows from the record,
// so the next daemon publishes the same.
func (b *backends) standing(r Record) condition.Standing {
	c := b.condition(r)
	s := condition.Standing{Traffic: c.Traffic(), Stop: stageOf(r)}
	pausedWhileStarting := r.State == Paused && !r.Frozen && r.Phase == record.PhaseStarting
	if !r.State.Live() || pausedWhileStarting { // names may list a starting container
		s.Traffic = condition.NoProcess
	}
	if s.Traffic == condition.Serves {
		s.Checks, s.AppUnhealthy = r.Checks(), c.App.Avoided()
		s.Closed, s.Replaces = r.ClosedPools(), r.TakesOver()
	}
	if r.Rules().Probe.WeighsLoad && s.Traffic <= condition.Fallback {
		s.Load = r.Load
	}
	return s
}

// stageOf returns what becomes of connections to the addresses of a task that is ending.
func stageOf(r Record) condition.Stage {
	stage := r.Condition(false).Stop
	if r.TaskID == "" || stage > condition.HandedOver { // end decides about one that has ended
		return condition.Live
	}
	return stage
}

// choice returns what this node has decided about a container. There is no reason against one that
// is not published.
func (b *backends) choice(r Record) condition.Choice {
	if c, known := b.traffic.Choice(r.ID); known {
		return c
	}
	return condition.Choice{}
}

// othersServe reports whether another task of a task's service is known to serve.
func (b *backends) othersServe(r Record) bool {
	return b.traffic.Availability(r.ServiceName, r.ID).Serves()
}

// notServing returns why a container gets no traffic, or "" if it does. For a starting
// container that is the progress of its probe; without a probe h is nil.
func (b *backends) notServing(r Record, h *healthcheck.Health, s healthcheck.Settings) string {
	c := b.condition(r)
	switch {
	case !r.State.Live():
		return r.State.String()
	case c.Traffic() == condition.Starting && h != nil:
		return c.Explain(h.Progress(s.Retries))
	case c.Traffic() != condition.Serves:
		return c.Why(r.Reason)
	case r.Failing != "" && b.choice(r).Reason == condition.ReasonEjected:
		if r.InPenalty {
			return condition.ReasonEjected.String() + ": it passes, but waits after repeated failures: " + r.Failing
		}
		return condition.ReasonEjected.String() + ": " + r.Failing
	case c.App.Avoided() && b.choice(r).Reason == condition.ReasonAppUnhealthy:
		return condition.ReasonAppUnhealthy.String() + ": " + c.App.Unhealthy
	}
	return ""
}

// failsOpen reports whether an unhealthy container gets traffic because no task of its service
// is healthy.
func (b *backends) failsOpen(r Record) bool {
	return b.condition(r).Traffic() == condition.Fallback && b.choice(r).FailsOpen()
}

// backend returns the container as the traffic system sees it.
func (b *backends) backend(r Record) traffic.Backend {
	out := traffic.Backend{
		ContainerID: r.ID, Name: r.Name, Replica: string(r.Replica), Hostname: r.TaskHostname, ComposeName: r.Compose().Name(),
		TaskID: r.TaskID, ServiceID: r.ServiceID, ServiceName: r.ServiceName, Slot: r.Slot, NodeID: r.NodeID,
		NotReadyNames: r.NotReadyNames, FailOpen: r.FailOpen, KeepConnections: r.KeepConnections,
		Canary: r.Canary != swarmspec.NoCanary, Standby: r.Canary == swarmspec.CanaryStandby, RoutePort: r.RoutePort(),
	}.With(b.standing(r))
	if r.Config != nil {
		if r.TaskID != "" {
			out.Detection = r.Probing().Detection()
		}
		out.App = traffic.AppOf(r.Config.Labels)
	}
	if r.OneOff {
		out.App = r.Stack // it lacks the label, but resolves names as its service does
	}
	if r.HostConfig != nil {
		out.Search = r.HostConfig.DNSSearch
	}
	attachments := b.networks.Attachments(r.RuntimeID())
	for _, a := range attachments {
		e, _ := r.Endpoint(a.NetworkID)
		out.Endpoints = append(out.Endpoints, traffic.Endpoint{NetworkID: a.NetworkID, Addr: a.Addr.Addr(), Addr6: a.Addr6.Addr(), Aliases: r.AliasesIn(e), Nameless: e.Ingress, Priority: e.Priority})
	}
	if out.Links = r.Links(); b.canPublish(attachments) {
		out.Ports = redirect.SortedPorts(r.Ports)
	}
	return out
}

// canPublish reports whether the answers of a container return through this node. As in Docker, its ports are
// not published if all its networks are internal, or if its default route leads to a LAN.
func (b *backends) canPublish(at []network.Attachment) bool {
	if len(at) == 0 {
		return true
	}
	first, _ := b.networks.Get(at[0].NetworkID) // it has the default route, and internal networks come last
	return !first.Internal && !first.OnLAN()
}

// announce publishes the networks of a container that is about to start. Its process may resolve
// names at once, before update, and must see those of its own networks only. Without ports, the
// packet filter does not change.
func (b *backends) announce(ctx context.Context, r Record) error {
	backend := b.backend(r).With(condition.Standing{Traffic: condition.Starting})
	backend.Ports = nil
	return b.traffic.Put(ctx, backend)
}

// published is what the traffic system knows of a run of a container.
type published int

const (
	unpublished published = iota // nothing yet
	added                        // its backend, serving or not
	withdrawn                    // its backend, confirmed to get no new connections
	removed                      // the run has ended; nothing more is published
)

// update publishes the container's record. If the container starts to serve or is excluded,
// update waits for a limited time until the packet filter confirms it. A newer update ends the
// wait of an older one.
func (b *backends) update(ctx context.Context, c *Container) {
	ctx, cancel := context.WithTimeout(ctx, withdrawTimeout)
	defer cancel()
	rec, before := c.beginPublishing(cancel)
	defer c.publishing.Unlock()
	if before == removed {
		return
	}
	begun := time.Now()
	gets, log := b.condition(rec).Traffic(), b.log.with(rec)
	excluded := gets == condition.Excluded && (rec.Phase != record.PhaseStarting || rec.Killed) // or else only its names change
	now := added
	var err error
	if !excluded || before == unpublished {
		err = b.traffic.Put(ctx, b.backend(rec))
	}
	if excluded {
		b.setStage(rec) // first, so that one write of the packet filter has both
		err = errors.Join(err, b.traffic.Withdraw(ctx, c.id))
	}
	switch {
	case errors.Is(ctx.Err(), context.Canceled):
		// A newer update has replaced this one and reports the outcome.
	case err != nil:
		log.Warn("traffic change not confirmed; retrying", "serving", gets == condition.Serves, "after", time.Since(begun).String(), "err", err)
	case excluded:
		now = withdrawn
		if before != withdrawn {
			log.Info("withdrawn from traffic", "took", time.Since(begun).String())
		}
	}
	c.mu.Lock()
	c.published, c.unconfirmed = now, err != nil
	c.mu.Unlock()
}

// updateStanding publishes a change of a task's load, ports or checks for ejection. Nothing depends on its
// confirmation, and most such changes move no traffic. So it neither waits, nor ends the wait of an update.
func (b *backends) updateStanding(ctx context.Context, c *Container) {
	c.publishing.Lock()
	defer c.publishing.Unlock()
	c.mu.Lock()
	rec, state := c.rec, c.published
	c.mu.Unlock()
	if state != added || b.condition(rec).Traffic() > condition.Fallback {
		return // the update that gives it traffic has its standing
	}
	noWait, cancel := context.WithCancel(ctx)
	cancel()
	if err := b.traffic.Put(noWait, b.backend(rec)); err != nil && !errors.Is(err, context.Canceled) {
		b.log.with(rec).Warn("cannot publish standing of task", "err", err)
	}
}

// awaitConfirmed waits for the packet filter if the last update has given up on it, until the run is done. It returns an
// error only if ctx ends.
//
// It goes on after entryTimeout only while another task of the service serves. The filter still leads to that one,
// which a rollout would stop as soon as this task is reported as RUNNING.
func (b *backends) awaitConfirmed(ctx context.Context, c *Container) error {
	c.mu.Lock()
	rec, done, unconfirmed := c.rec, c.done, c.unconfirmed
	c.mu.Unlock()
	if !unconfirmed {
		return nil
	}
	run, cancel := endsWith(ctx, done)
	defer cancel()
	flush := func(ctx context.Context) error {
		if err := b.traffic.Flush(ctx); err != nil {
			return err
		}
		return b.traffic.FlushPorts(ctx, c.id)
	}
	err := withTimeout(run, entryTimeout, flush)
	for errors.Is(err, context.DeadlineExceeded) && run.Err() == nil && b.othersServe(rec) {
		b.log.with(rec).Error("traffic change still not confirmed; the task stays starting", "err", err)
		err = withTimeout(run, entryTimeout, flush)
	}
	if err != nil && run.Err() == nil {
		b.log.with(rec).Error("traffic change still not confirmed; continuing", "err", err)
	}
	return ctx.Err()
}

func (b *backends) setStage(r Record) {
	if stage := stageOf(r); stage != condition.Live {
		b.traffic.SetStage(r.ID, traffic.StageOf(stage))
	}
}

// publishStage publishes the stage of a task that is being stopped.
func (b *backends) publishStage(c *Container) {
	c.publishing.Lock() // an update in progress may have the earlier stage
	defer c.publishing.Unlock()
	b.setStage(c.record())
}

// knownToPeers reports whether other nodes may send packets to a container's own address.
func (b *backends) knownToPeers(rec Record) bool {
	return rec.TaskID != "" && rec.Phase.Passed() && slices.ContainsFunc(b.networks.Attachments(rec.RuntimeID()), func(a network.Attachment) bool {
		n, _ := b.networks.Get(a.NetworkID)
		return n.VNI != 0
	})
}

// end removes an ended container from pools and DNS, once for each run. With handOver, its addresses
// first go to its service. If sending then reports true, end keeps its connections, and the caller
// must call remove later.
func (b *backends) end(ctx context.Context, c *Container, handOver bool, sending func(context.Context) bool) (kept bool) {
	ctx, cancel := context.WithTimeout(ctx, withdrawTimeout)
	defer cancel()
	rec, before := c.beginPublishing(cancel)
	defer c.publishing.Unlock()
	if before == removed {
		return false
	}
	c.mu.Lock()
	c.published = removed
	c.mu.Unlock()
	var err error
	if handOver {
		ended := b.backend(rec).With(condition.Standing{Traffic: condition.NoProcess, Stop: condition.HandedOver})
		err = b.traffic.Put(ctx, ended) // traffic does not wait for the answer of sending
		if !rec.HandedOver && b.knownToPeers(rec) {
			if err := withTimeout(ctx, stop.TakeoverLimit, b.traffic.Confirm); err != nil {
				b.log.with(rec).Info("hand-over not confirmed by all nodes; continuing", "err", err)
			}
		}
		kept = err == nil && sending(context.WithoutCancel(ctx))
	}
	if kept {
		err = b.traffic.Withdraw(ctx, c.id) // waits for the packet filter
	} else {
		err = errors.Join(err, b.traffic.Remove(ctx, c.id))
	}
	if err != nil {
		b.log.with(rec).Warn("removal from traffic not confirmed; retrying", "err", err)
	}
	return kept
}

// remove cuts the connections that end has kept.
func (b *backends) remove(ctx context.Context, c *Container) {
	err := withTimeout(ctx, withdrawTimeout, func(ctx context.Context) error { return b.traffic.Remove(ctx, c.id) })
	if err != nil && ctx.Err() == nil {
		b.log.with(c.record()).Warn("removal from traffic not confirmed; retrying", "err", err)
	}
}

// beginPublishing ends the wait of the previous update and locks publishing, which the caller
// unlocks. It returns the current record and what was published last. cancel ends the caller's
// own wait.
func (c *Container) beginPublishing(cancel context.CancelFunc) (Record, published) {
	c.mu.Lock()
	if c.supersede != nil {
		c.supersede()
	}
	c.supersede = cancel
	c.mu.Unlock()
	c.publishing.Lock()
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.rec, c.published
}
