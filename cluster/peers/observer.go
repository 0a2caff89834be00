// SPDX-License-Identifier: BSD-2-Clause

package peers

import (
	"context"
	"log/slog"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"time"

	"satld/traffic"
)

// View lists the other nodes and their tasks. A manager has it from its store, and
// a worker from a manager's Directory.
type View struct {
	Peers []Peer
	Tasks []Task
}

// KeepReported returns v with those tasks of an earlier view that the store has ended or dropped,
// but that their nodes are still stopping. They get no new traffic, and keep their connections.
func (v View) KeepReported(earlier View, reports map[string]Report) View {
	stored, taken := make(map[string]bool, len(v.Tasks)), make(map[netip.Addr]bool, len(v.Tasks))
	for _, t := range v.Tasks {
		stored[t.Backend.TaskID] = true
		for _, e := range t.Backend.Endpoints {
			taken[e.Addr] = true
		}
	}
	v.Tasks = slices.Clip(v.Tasks)
	for _, t := range earlier.Tasks {
		if id := t.Backend.TaskID; !stored[id] && reports[t.NodeID].Stages[id] != "" &&
			!slices.ContainsFunc(t.Backend.Endpoints, func(e traffic.Endpoint) bool { return taken[e.Addr] }) {
			t.Backend.Serving, t.Backend.Fit = false, false
			v.Tasks = append(v.Tasks, t)
		}
	}
	return v
}

// Observer watches the other nodes and judges their tasks.
type Observer struct {
	Settings Settings
	// View returns the current view, and a channel that is closed when there may
	// be a new one.
	View func() (v View, changed <-chan struct{})
	// Own returns this node's backends, and a channel that is closed when they change; optional.
	Own func() ([]traffic.Backend, <-chan struct{})
	// Suspects is Detector.Suspects; optional.
	Suspects func() (map[string]bool, <-chan struct{})
	// Ask asks a peer for its report.
	Ask func(ctx context.Context, p Peer) (Report, error)
	// OnChange is called after each event, even if it changed nothing. It gets the
	// backends of all tasks on other nodes, as Judge returns them, and the last report
	// of each node.
	OnChange func(backends []traffic.Backend, reports map[string]Report)
	Log      *slog.Logger

	once        sync.Once
	received    chan receivedReport
	mu          sync.Mutex
	verdicts    map[string]Verdict // by task ID
	unreachable map[string]bool    // by node ID
}

type receivedReport struct {
	node    string
	report  Report
	applied chan struct{} // closed after the next OnChange
}

// init makes the channel that Receive and Run share, whichever is called first.
func (o *Observer) init() { o.once.Do(func() { o.received = make(chan receivedReport) }) }

// Receive passes a report that a node sent to Run, and waits until OnChange has had the result.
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

// Verdict returns the verdict on a task on another node, "" for any other task.
func (o *Observer) Verdict(taskID string) Verdict {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.verdicts[taskID]
}

// Unreachable reports whether a node is silent or suspected.
func (o *Observer) Unreachable(nodeID string) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.unreachable[nodeID]
}

// answer is the result of asking a peer.
type answer struct {
	node   string
	report Report
	err    error
}

// Run observes until ctx is done.
func (o *Observer) Run(ctx context.Context) error {
	o.init()
	known := make(map[string]Observation) // by node ID
	asking := make(map[string]bool)       // the IDs of nodes that have yet to answer
	answers := make(chan answer)
	timer := time.NewTimer(0)
	defer timer.Stop()
	var ran map[string]bool
	var applied chan struct{}
	for {
		view, changed := o.View()
		var own []traffic.Backend
		var ownChanged <-chan struct{}
		if o.Own != nil {
			own, ownChanged = o.Own()
		}
		var suspects map[string]bool
		var suspectsChanged <-chan struct{}
		if o.Suspects != nil {
			suspects, suspectsChanged = o.Suspects()
		}
		for _, p := range view.Peers {
			if k := known[p.ID].receiveForwarded(p.Forwarded); !p.Down && k.known() {
				known[p.ID] = k
			}
		}
		forgetEnded(known, view.Tasks)
		ran = noteStarts(known, view.Tasks, ran)
		o.publish(view, known, own, suspects)
		if applied != nil {
			close(applied)
			applied = nil
		}
		wait := o.ask(ctx, view, known, asking, answers)
		timer.Reset(wait)
		select {
		case <-ctx.Done():
			return nil
		case <-changed:
		case <-ownChanged:
		case <-suspectsChanged:
		case <-timer.C:
		case t := <-o.received:
			known[t.node], applied = known[t.node].Receive(t.report), t.applied
		case a := <-answers:
			delete(asking, a.node)
			k := known[a.node]
			if a.err == nil {
				k = k.answered(a.report)
			} else if k = k.Missed(); k.misses == o.Settings.FailureThreshold {
				o.Log.Warn("node does not answer: withdrawing its tasks from traffic", "node_id", a.node, "misses", k.misses, "err", a.err)
			}
			known[a.node] = k
		}
	}
}

// noteStarts tells the observations which tasks serve for the first time according to the store.
// It returns the tasks that ever did; ran is its last result.
func noteStarts(known map[string]Observation, tasks []Task, ran map[string]bool) map[string]bool {
	next := make(map[string]bool, len(tasks))
	for _, t := range tasks {
		id := t.Backend.TaskID
		if next[id] = ran[id] || t.Backend.Serving || t.Backend.Fit; ran != nil && next[id] && !ran[id] {
			known[t.NodeID] = known[t.NodeID].started(id)
		}
	}
	return next
}

// forgetEnded drops the ended tasks that are no longer in the store from all
// observations. It costs nothing in the usual case, that there are none.
func forgetEnded(known map[string]Observation, tasks []Task) {
	var there map[string]bool
	for id, k := range known {
		if len(k.ended) == 0 {
			continue
		}
		if there == nil {
			there = make(map[string]bool, len(tasks))
			for _, t := range tasks {
				there[t.Backend.TaskID] = true
			}
		}
		known[id] = k.dropRemoved(there)
	}
}

// ask sends a request to each peer that is due for one. It returns the time until
// the next one is due.
func (o *Observer) ask(ctx context.Context, view View, known map[string]Observation, asking map[string]bool, answers chan<- answer) time.Duration {
	wait := o.Settings.Interval
	listed := make(map[string]bool, len(view.Peers))
	now := time.Now()
	for _, p := range view.Peers {
		listed[p.ID] = true
		if p.Down {
			// What it reported before no longer counts when it is back.
			delete(known, p.ID)
			continue
		}
		if !o.Settings.Enabled || asking[p.ID] || p.Addr == "" {
			continue
		}
		if due := known[p.ID].asked.Add(o.Settings.Interval); due.After(now) {
			wait = min(wait, due.Sub(now))
			continue
		}
		if len(asking) >= o.Settings.Concurrency {
			continue // Run calls ask again after the next answer
		}
		k := known[p.ID]
		k.asked = now
		known[p.ID] = k
		asking[p.ID] = true
		go func() {
			bounded, cancel := context.WithTimeout(ctx, o.Settings.Timeout)
			defer cancel()
			r, err := o.Ask(bounded, p)
			select {
			case answers <- answer{p.ID, r, err}:
			case <-ctx.Done():
			}
		}()
	}
	maps.DeleteFunc(known, func(id string, _ Observation) bool { return !listed[id] })
	return wait
}

// publish judges every task and calls OnChange.
func (o *Observer) publish(view View, known map[string]Observation, own []traffic.Backend, suspects map[string]bool) {
	nodes := make(map[string]Peer, len(view.Peers))
	for _, p := range view.Peers {
		nodes[p.ID] = p
	}
	verdicts, suspected := make(map[string]Verdict, len(view.Tasks)), make(map[string]bool)
	backends := make([]traffic.Backend, 0, len(view.Tasks))
	for _, t := range view.Tasks {
		p, there := nodes[t.NodeID]
		if !there {
			p.Down = true
		}
		b, v := Judge(o.Settings, p, known[t.NodeID], t)
		if verdicts[b.TaskID] = v; suspects[t.NodeID] {
			suspected[b.TaskID] = true
		}
		backends = append(backends, b)
	}
	divert(backends, verdicts, suspected, own)
	reports, unreachable := make(map[string]Report, len(known)), make(map[string]bool)
	for id, k := range known {
		reports[id], unreachable[id] = k.report, o.Settings.Enabled && k.misses >= o.Settings.FailureThreshold
	}
	maps.Copy(unreachable, suspects)
	o.mu.Lock()
	o.verdicts, o.unreachable = verdicts, unreachable
	o.mu.Unlock()
	o.OnChange(backends, reports)
}
