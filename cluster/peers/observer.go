// SPDX-License-Identifier: BSD-2-Clause

package peers

import (
	"context"
	"log/slog"
	"sync"
)

// Observer watches the other nodes and judges their tasks. An event costs as much as the tasks of
// the nodes that it is about. It polls the nodes that have tasks or containers in the directory,
// and those that are in doubt.
type Observer struct {
	Settings Settings
	Self     string // this node's ID, whose items it ignores
	// Changes returns how the directory has changed since the last call, and a channel that is
	// closed when it may have changed again. reported has the reports that nodes have sent or
	// answered since then, by their IDs.
	Changes func(reported map[string]Report) (change Items, changed <-chan struct{})
	// Suspects is Detector.Suspects; optional.
	Suspects func() (map[string]bool, <-chan struct{})
	// Losses returns the broken data paths, and a channel that is closed when they change; optional.
	Losses func() (Losses, <-chan struct{})
	// Absent has the IDs of the nodes that the last daemon could not reach. Traffic avoids them until they answer.
	Absent map[string]bool
	// Ask asks a peer for its report. p.Forwarded is its last answer, which it need not send again.
	Ask func(ctx context.Context, p Peer) (Report, error)
	// OnJudged is called after each event, even if it changed nothing. Its backends are meant for a
	// traffic.Table, which picks the endpoints.
	OnJudged func(Update)
	Log      *slog.Logger

	once     sync.Once
	received chan receivedReport
	doubts   chan []string
	verdicts verdicts
}

type receivedReport struct {
	node    string
	report  Report
	applied chan struct{} // closed after the next update
}

// init makes the channels that Run shares with other methods, whichever is called first.
func (o *Observer) init() {
	o.once.Do(func() { o.received, o.doubts = make(chan receivedReport), make(chan []string) })
}

// Receive passes a report that a node sent to Run, and waits until it has passed on the result.
func (o *Observer) Receive(ctx context.Context, node string, r Report) error {
	o.init()
	applied := make(chan struct{})
	select {
	case o.received <- receivedReport{node, r, applied}:
	case <-ctx.Done():
		return ctx.Err()
	}
	select {
	case <-applied:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// Doubt makes Run poll some nodes until they answer, even if they have no tasks. So those that hang
// become Unreachable.
func (o *Observer) Doubt(ctx context.Context, nodes []string) {
	o.init()
	select {
	case o.doubts <- nodes:
	case <-ctx.Done():
	}
}

// Verdict returns the verdict on a task on another node, "" for any other task.
func (o *Observer) Verdict(taskID string) Verdict {
	o.verdicts.mu.Lock()
	defer o.verdicts.mu.Unlock()
	return o.verdicts.final[taskID]
}

// Unreachable reports whether a node is silent or suspected, or down and not known to answer.
func (o *Observer) Unreachable(nodeID string) bool { return o.contact(nodeID) != inTouch }

// Abandoned reports whether a node is down, and has no task or container that could get traffic.
func (o *Observer) Abandoned(nodeID string) bool { return o.contact(nodeID) == abandoned }

func (o *Observer) contact(nodeID string) contact {
	o.verdicts.mu.Lock()
	defer o.verdicts.mu.Unlock()
	return o.verdicts.contacts[nodeID]
}

// Run observes until ctx is done.
func (o *Observer) Run(ctx context.Context) error {
	o.init()
	v := &o.verdicts
	v.init(o.Settings, o.Self)
	v.absent = o.Absent
	p := &polls{settings: o.Settings, ask: o.Ask, due: make(chan *observed), answers: make(chan answer)}
	defer func() {
		for _, n := range v.nodes {
			n.poll.stop()
		}
	}()
	var suspectsChanged, lossesChanged <-chan struct{} // nil until they are read
	reported := make(map[string]Report)
	var applied chan struct{}
	for {
		change, changed := o.Changes(reported)
		clear(reported)
		v.apply(change)
		if suspectsChanged == nil && o.Suspects != nil {
			var suspects map[string]bool
			suspects, suspectsChanged = o.Suspects()
			v.setSuspects(suspects)
		}
		if lossesChanged == nil && o.Losses != nil {
			var losses Losses
			losses, lossesChanged = o.Losses()
			v.setLosses(losses)
		}
		u := v.update(func(n *observed) { p.schedule(ctx, n, v.watches(n)) })
		u.Items = change
		o.OnJudged(u)
		if applied != nil {
			close(applied)
			applied = nil
		}
		p.send(ctx)
		select {
		case <-ctx.Done():
			return nil
		case <-changed:
		case <-suspectsChanged:
			suspectsChanged = nil
		case <-lossesChanged:
			lossesChanged = nil
		case n := <-p.due:
			p.enqueue(n)
		case nodes := <-o.doubts:
			for _, id := range nodes {
				v.touch(id).doubted = true
			}
		case r := <-o.received:
			n := v.touch(r.node)
			n.seen, reported[r.node], applied = n.seen.Receive(r.report), r.report, r.applied
		case a := <-p.answers:
			p.done(a)
			if a.node.poll.wanted {
				o.take(a, reported)
				p.schedule(ctx, a.node, true)
			}
		}
	}
}

// take records the result of a poll. The usual one touches nothing.
func (o *Observer) take(a answer, reported map[string]Report) {
	n, before := a.node, a.node.seen
	wasSilent, wasDoubted := o.verdicts.silent(n), n.doubted
	if n.doubted = a.err != nil; n.doubted {
		if n.seen = before.Missed(); n.seen.misses == o.Settings.FailureThreshold {
			o.Log.Warn("node does not answer: moving its traffic to other tasks", "node_id", n.id, "misses", n.seen.misses, "err", a.err)
		}
	} else {
		if n.seen = before.answered(a.report); !a.report.is(n.poll.last) || !n.seen.report.is(before.report) {
			reported[n.id], n.poll.last = a.report, a.report
		}
		// A task that ran before the poll was sent is in the answer, unless it has ended.
		for id, t := range n.tasks {
			if t.ran && !before.asked.IsZero() && n.seen.report.Tasks[id] == "" && !n.seen.ended[id] {
				n.seen = n.seen.withEnded(id)
				o.verdicts.touch(n.id)
			}
		}
	}
	if _, news := reported[n.id]; news || o.verdicts.silent(n) != wasSilent || n.doubted != wasDoubted ||
		len(before.overtaken) > 0 || n.seen.answers != before.answers || before.returned || before.unheard {
		o.verdicts.touch(n.id)
	}
}
