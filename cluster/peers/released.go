// SPDX-License-Identifier: BSD-2-Clause

package peers

import (
	"context"

	"satld/internal/model/condition"
	"satld/traffic"
)

// This file keeps names of earlier releases.

// Judge returns a task on another node as it stands beside tasks that serve, by the last report of its
// node and by whether that node answers. An Observer also knows of lost machines and broken data paths.
func Judge(s Settings, p Peer, o Observation, t Task) (b traffic.Backend, v Verdict) {
	b, v = judge(s, o, t, condition.Reach{Daemon: daemonOf(s, p, o)})
	choice := condition.Choice{Standing: b.Standing(), Address: b.Standing().Stop}
	switch v {
	case NodeDown:
		choice.Reason, choice.Address = condition.ReasonNodeDown, condition.Ended
	case Silent:
		choice.Reason = condition.ReasonNodeSilent
	default:
		return b, v
	}
	return b.Decided(choice), v
}

// Name is the former name of Boot.
//
// Deprecated: use Boot.
func (s *ReportSequence) Name() string { return s.Boot() }

// Report is the former name of Current.
//
// Deprecated: use Current.
func (s *ReportSequence) Report(own func() ([]traffic.Backend, <-chan struct{})) (Report, <-chan struct{}) {
	return s.Current(own)
}

// Told is the former name of Receive.
//
// Deprecated: use Receive.
func (o *Observer) Told(ctx context.Context, nodeID string, r Report) error {
	return o.Receive(ctx, nodeID, r)
}

// View lists the other nodes and their tasks, for Observer.View.
type View struct {
	Peers []Peer
	Tasks []Task
}

// View returns what the node with the ID self has to observe: the tasks on other
// nodes, and the nodes that have any.
func (p Page) View(self string) View {
	var v View
	runs := make(map[string]bool)
	for _, e := range p.Entries {
		if e.NodeID != self && e.Backend.TaskID != "" {
			v.Tasks = append(v.Tasks, Task{e.NodeID, e.Backend})
			runs[e.NodeID] = true
		}
	}
	for _, peer := range p.Nodes {
		if runs[peer.ID] {
			v.Peers = append(v.Peers, peer)
		}
	}
	return v
}

// wholeViews returns the Changes and OnUpdate that go with View and OnChange.
func (o *Observer) wholeViews(d *decider) (func(map[string]Report) (Items, <-chan struct{}), func(Update)) {
	have := make(Items)
	var view View
	changes := func(map[string]Report) (_ Items, changed <-chan struct{}) {
		view, changed = o.View()
		page := Page{Nodes: view.Peers}
		for _, t := range view.Tasks {
			page.Entries = append(page.Entries, Entry{NodeID: t.NodeID, Backend: t.Backend})
		}
		change := page.Items().Replacing(have)
		have.Apply(change)
		return change, changed
	}
	return changes, func(Update) {
		backends, reports := make([]traffic.Backend, 0, len(view.Tasks)), make(map[string]Report)
		for _, t := range view.Tasks {
			if b, judged := d.decided[t.Backend.ContainerID]; judged {
				backends = append(backends, b)
			}
		}
		for id, n := range o.verdicts.nodes {
			reports[id] = n.seen.report
		}
		o.OnChange(backends, reports)
	}
}

// Set replaces the directory.
//
// Deprecated: use Update.
func (d *Directory) Set(page Page) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.update(page.Items().Replacing(d.items))
}
