// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"context"
	"errors"
	"slices"
	"time"

	"satld/healthcheck"
	"satld/internal/reason"
	"satld/network"
	"satld/swarmspec"
	"satld/traffic"
)

// backends publishes the containers of this node to the traffic system.
type backends struct {
	traffic  traffic.Traffic
	networks Networks
	operator *operatorState
	log      logger
}

// trafficStatus is what the state of a container means for its traffic.
type trafficStatus struct {
	serving  bool   // it gets new connections
	fallback bool   // it is unhealthy, and gets new connections only if its service fails open
	excluded bool   // it gets no new connections, even if its service fails open
	fit      bool   // it is a canary without traffic, and would serve otherwise
	reason   string // why it is not serving
}

// trafficStatus decides whether a container gets traffic, and if not, why. No other code
// decides this. nodeUnready means that an operator withdrew this node: that affects its tasks,
// but not the containers of `run`.
func (r Record) trafficStatus(nodeUnready bool) trafficStatus {
	nodeUnready = nodeUnready && r.TaskID != ""
	standby := r.Canary == swarmspec.CanaryStandby
	ready := !r.Unready && !nodeUnready && !standby
	switch {
	case !r.State.Live():
		return trafficStatus{excluded: r.Phase != phaseStarting, reason: r.State.String()}
	case r.Phase.stops() && r.Reason != "":
		return trafficStatus{excluded: true, reason: "stopping: " + r.Reason}
	case r.Phase.stops(), r.Killed:
		return trafficStatus{excluded: true, reason: "stopping"}
	case r.State == Paused && !r.Frozen: // a frozen one answers soon
		return trafficStatus{excluded: r.Phase != phaseStarting, reason: reason.Withdrawn.String() + "paused"}
	case r.Phase == phaseStarting:
		return trafficStatus{reason: "starting"}
	case r.Phase == phaseUnhealthy:
		return trafficStatus{fallback: ready, excluded: !ready, reason: r.Outage.explain(reason.Withdrawn.String() + r.Reason)}
	case r.Phase == phaseReplaceable:
		return trafficStatus{fallback: ready, excluded: !ready, reason: r.Outage.explain(reason.Withdrawn.String() + r.Reason + "; waiting to be replaced")}
	case r.Unready:
		return trafficStatus{excluded: true, reason: reason.Withdrawn.String() + "not ready (task set so by an operator)"}
	case nodeUnready:
		return trafficStatus{excluded: true, reason: reason.Withdrawn.String() + "not ready (node set so by an operator)"}
	case standby:
		return trafficStatus{fit: true, reason: reason.CanaryStandby.String()}
	}
	return trafficStatus{serving: true}
}

// stage returns what becomes of connections to the addresses of a task that is ending. It
// follows from the record, so the next daemon publishes the same.
func (r Record) stage() traffic.Stage {
	switch {
	case r.TaskID == "" || !r.Phase.stops() && !r.Killed:
		return ""
	case r.HandedOver || r.Killed || r.failure() != "":
		return traffic.HandedOver
	}
	return traffic.Draining
}

func (b *backends) status(r Record) trafficStatus { return r.trafficStatus(b.operator.unready.Load()) }

// withdrawal returns why a task gets no traffic, or "". The cluster learns it while the task
// is RUNNING, which running reports: the task has passed its probe and was not told to stop.
func (b *backends) withdrawal(r Record) (text string, running bool) {
	if r.replaceable() && r.stopExpected {
		return "", false // the agent pauses after each report, which would delay that of the task's end
	}
	running = r.State.Live() && r.Phase.passed() && !r.Phase.stops() && !r.Killed
	return b.status(r).reason, running
}

// notServing returns why a container gets no traffic, or "" if it does. For a starting
// container that is the progress of its probe; without a probe h is nil.
func (b *backends) notServing(r Record, h *healthcheck.Health, s healthcheck.Settings) string {
	status := b.status(r)
	if starting := !status.serving && !status.excluded && !status.fallback && !status.fit && r.State == Running; starting && h != nil {
		return r.Outage.explain(h.Progress(s.Retries))
	}
	return status.reason
}

// failsOpen reports whether an unhealthy container gets traffic because no task of its service
// is healthy.
func (b *backends) failsOpen(r Record) bool {
	table, ok := b.traffic.(interface{ FailOpen() []string })
	return ok && r.FailOpen && b.status(r).fallback && slices.Contains(table.FailOpen(), r.ServiceID)
}

// backend returns the container as the traffic system sees it.
func (b *backends) backend(r Record) traffic.Backend {
	status := b.status(r)
	out := traffic.Backend{
		ContainerID: r.ID, Name: r.Name,
		TaskID: r.TaskID, ServiceID: r.ServiceID, ServiceName: r.ServiceName, Slot: r.Slot, NodeID: r.NodeID,
		NotReadyNames: r.NotReadyNames, FailOpen: r.FailOpen,
		Serving: status.serving || status.fit, Unhealthy: status.fallback, Stage: r.stage(),
		// Names may list a starting container, but not while it is paused.
		Process: r.State.Live() && (r.State != Paused || r.Frozen || r.Phase != phaseStarting),
	}
	r.Canary.Mark(&out)
	if r.Config != nil {
		if r.TaskID != "" {
			out.Detection = r.probing().Detection()
		}
		out.App = traffic.AppOf(r.Config.Labels)
	}
	if r.HostConfig != nil {
		out.Search = r.HostConfig.DNSSearch
	}
	attachments := b.networks.Attachments(r.runtimeID())
	for _, a := range attachments {
		e, _ := r.endpoint(a.NetworkID)
		out.Endpoints = append(out.Endpoints, traffic.Endpoint{NetworkID: a.NetworkID, Addr: a.Addr.Addr(), Addr6: a.Addr6.Addr(), Aliases: r.aliasesIn(e), Nameless: e.Ingress, Priority: e.Priority})
	}
	if out.Links = r.links(); !b.onlyInternal(attachments) {
		out.Ports = slices.Clone(r.Ports)
	}
	return out
}

// onlyInternal reports whether all networks of a container are internal. As in Docker, its ports
// are not published then.
func (b *backends) onlyInternal(at []network.Attachment) bool {
	if len(at) == 0 {
		return false
	}
	first, _ := b.networks.Get(at[0].NetworkID) // internal networks come last
	return first.Internal
}

// announce publishes the networks of a container that is about to start. Its process may resolve
// names at once, before update, and must see those of its own networks only. Without ports, the
// packet filter does not change.
func (b *backends) announce(ctx context.Context, r Record) error {
	backend := b.backend(r)
	backend.Process, backend.Ports = true, nil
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
	status, log := b.status(rec), b.log.with(rec)
	now := added
	var err error
	if !status.excluded || before == unpublished {
		err = b.traffic.Put(ctx, b.backend(rec))
	}
	if status.excluded {
		b.setStage(c.id, rec.stage()) // first, so that one write of the packet filter has both
		err = errors.Join(err, b.traffic.Withdraw(ctx, c.id))
	}
	switch {
	case errors.Is(ctx.Err(), context.Canceled):
		// A newer update has replaced this one and reports the outcome.
	case err != nil:
		log.Warn("traffic change not confirmed; retrying", "serving", status.serving, "after", time.Since(begun).String(), "err", err)
	case status.excluded:
		now = withdrawn
		if before != withdrawn {
			log.Info("withdrawn from traffic", "took", time.Since(begun).String())
		}
	}
	c.mu.Lock()
	c.published, c.unconfirmed = now, err != nil
	c.mu.Unlock()
}

// filterTable is a traffic system that can wait for its packet filter and for other nodes, and
// hand the addresses of a task over to its service.
type filterTable interface {
	Flush(ctx context.Context) error
	SetStage(containerID string, stage traffic.Stage)
	Confirm(ctx context.Context) error
	Served(serviceID string) bool
}

var _ filterTable = (*traffic.Table)(nil)

// awaitConfirmed waits for the packet filter if the last update has given up on it: at most for
// limit, and until the run is done. It returns an error only if ctx ends.
func (b *backends) awaitConfirmed(ctx context.Context, c *Container, done <-chan struct{}, limit time.Duration) error {
	c.mu.Lock()
	rec, unconfirmed := c.rec, c.unconfirmed
	c.mu.Unlock()
	table, ok := b.traffic.(filterTable)
	if !ok || !unconfirmed {
		return nil
	}
	b.await(ctx, rec, done, limit, table.Flush)
	return ctx.Err()
}

// await calls confirm, and ends it after limit or when the run is done.
func (b *backends) await(ctx context.Context, rec Record, done <-chan struct{}, limit time.Duration, confirm func(context.Context) error) {
	ctx, cancel := endsWith(ctx, done)
	defer cancel()
	if err := withTimeout(ctx, limit, confirm); err != nil && !errors.Is(ctx.Err(), context.Canceled) {
		b.log.with(rec).Error("traffic change still not confirmed; continuing", "err", err)
	}
}

func (b *backends) setStage(id string, stage traffic.Stage) {
	if table, ok := b.traffic.(filterTable); ok && stage != "" {
		table.SetStage(id, stage)
	}
}

// confirm waits until all nodes have acted on the stage of a task: at most for limit, and until
// the run is done.
func (b *backends) confirm(ctx context.Context, c *Container, done <-chan struct{}, limit time.Duration) {
	if table, ok := b.traffic.(filterTable); ok && limit > 0 {
		b.await(ctx, c.record(), done, limit, table.Confirm)
	}
}

// takeoverWait is how long a failed task waits for other nodes to take its address over. It is short,
// because its replacement waits too.
const takeoverWait = time.Second

// awaitTakeover waits until other nodes no longer send new connections to a task that is handed over
// without a drain. Packets that they sent after the removal of its interface would get no answer.
// Unlike in confirm, running out of time is no error, and the end of the run does not end the wait.
func (b *backends) awaitTakeover(ctx context.Context, rec Record) {
	table, ok := b.traffic.(filterTable)
	if !ok || rec.TaskID == "" || !rec.Phase.passed() || !b.inOverlay(rec) {
		return
	}
	if err := withTimeout(ctx, takeoverWait, table.Confirm); err != nil && ctx.Err() == nil {
		b.log.with(rec).Info("hand-over not confirmed by all nodes; continuing", "err", err)
	}
}

func (b *backends) inOverlay(rec Record) bool {
	return slices.ContainsFunc(b.networks.Attachments(rec.runtimeID()), func(a network.Attachment) bool {
		n, _ := b.networks.Get(a.NetworkID)
		return n.VNI != 0
	})
}

// handOver sends new connections to a task's addresses to the serving tasks of its service.
func (b *backends) handOver(c *Container) {
	c.publishing.Lock() // an update in progress may have the earlier stage
	defer c.publishing.Unlock()
	b.setStage(c.id, traffic.HandedOver)
}

// served reports whether a task of a service serves, on any node.
func (b *backends) served(serviceID string) bool {
	table, ok := b.traffic.(filterTable)
	return ok && table.Served(serviceID)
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
		ended := b.backend(rec)
		ended.Serving, ended.Unhealthy, ended.Process, ended.Stage = false, false, false, traffic.HandedOver
		err = b.traffic.Put(ctx, ended) // traffic does not wait for the answer of sending
		if !rec.HandedOver {
			b.awaitTakeover(ctx, rec)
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

// successorWait is how long a task that is told to stop keeps serving while a node may not know
// its successor yet.
const successorWait = 15 * time.Second

// stopAnnouncer is a traffic system that spans several nodes.
type stopAnnouncer interface {
	AnnounceStop(ctx context.Context, containerID string) error
}

var _ stopAnnouncer = (*traffic.Table)(nil)

// awaitSuccessor delays the withdrawal of a serving task that the cluster stops. The order to stop
// can arrive before the news of the task's successor, here and on other nodes.
func (b *backends) awaitSuccessor(ctx context.Context, c *Container) {
	table, ok := b.traffic.(stopAnnouncer)
	rec := c.record()
	if !ok || !b.status(rec).serving {
		return
	}
	_, done := c.run()
	b.await(ctx, rec, done, successorWait, func(ctx context.Context) error { return table.AnnounceStop(ctx, c.id) })
}
