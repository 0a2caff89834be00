// SPDX-License-Identifier: BSD-2-Clause

package peers

import (
	"cmp"
	"net/netip"
	"slices"

	"satld/internal/util/nested"
	"satld/traffic"
)

// Editor makes a manager's directory from the items of its store and the reports of the nodes.
//
// It forwards a report only if it says something new about a task in the directory, because each
// change goes to every worker. It forwards the whole report, which may also reach them directly.
//
// It keeps the tasks that the store has ended or dropped, but that their nodes are still stopping.
// They get no new traffic, and keep their connections, unless their address is given away.
type Editor struct {
	nodes map[string]*editedNode
	tasks map[string]*editedTask // by ID
	at    groups[netip.Addr, *editedTask]
}

type editedNode struct {
	stored    Value  // zero if the store does not have it
	report    Report // the last one
	forwarded Report
	tasks     set[*editedTask]
}

type editedTask struct {
	entry *Entry
	kept  bool // the store does not have it
}

// Edit turns a change of the store into one of the directory, in place. reported has the reports
// that arrived since the last call, by node ID. The result may have items that have not changed.
func (e *Editor) Edit(change Items, reported map[string]Report) {
	if e.nodes == nil {
		e.nodes, e.tasks, e.at = make(map[string]*editedNode), make(map[string]*editedTask), make(groups[netip.Addr, *editedTask])
	}
	touched := make(map[string]*editedNode)
	touch := func(id string) *editedNode {
		if e.nodes[id] == nil {
			e.nodes[id] = &editedNode{tasks: make(set[*editedTask])}
		}
		touched[id] = e.nodes[id]
		return e.nodes[id]
	}
	for k, v := range change {
		switch old := e.tasks[k.ID]; {
		case k.Kind == KindNode:
			touch(k.ID).stored = v
		case k.Kind != KindEntry:
		case v.Entry != nil && v.Entry.Backend.TaskID != "":
			if old != nil {
				e.drop(touch(old.entry.NodeID), old)
			}
			t := &editedTask{entry: v.Entry}
			e.tasks[k.ID], touch(v.Entry.NodeID).tasks[t] = t, true
			for _, p := range v.Entry.Backend.Endpoints {
				for other := range e.at[p.Addr] {
					touch(other.entry.NodeID)
				}
				nested.Put(e.at, p.Addr, t, true)
			}
		case old != nil:
			touch(old.entry.NodeID)
			stopping := *old.entry
			stopping.Backend = stopping.Backend.Withheld()
			old.entry, old.kept, change[k] = &stopping, true, Value{Entry: &stopping}
		}
	}
	for id, r := range reported {
		if n := touch(id); r.Boot != n.report.Boot || r.Seq >= n.report.Seq {
			n.report = r
		}
	}
	for id, n := range touched {
		absent := n.stored.Node == nil || n.stored.Node.Down // it may never report the end of a stop
		for t := range n.tasks {
			if t.kept && (absent || n.report.Stages[t.entry.Backend.TaskID] == "" || slices.ContainsFunc(t.entry.Backend.Endpoints, e.taken)) {
				e.drop(n, t)
				change[t.entry.Key()] = Value{}
			}
		}
		if n.stored.Node != nil {
			change[Key{KindNode, id}] = n.item()
		} else if len(n.tasks) == 0 {
			delete(e.nodes, id)
		}
	}
}

func (e *Editor) drop(n *editedNode, t *editedTask) {
	delete(e.tasks, t.entry.Backend.TaskID)
	delete(n.tasks, t)
	for _, p := range t.entry.Backend.Endpoints {
		nested.Delete(e.at, p.Addr, t)
	}
}

// taken reports whether a task in the store has the address of an endpoint.
func (e *Editor) taken(p traffic.Endpoint) bool {
	for t := range e.at[p.Addr] {
		if !t.kept {
			return true
		}
	}
	return false
}

// item returns the node with what it has reported.
func (n *editedNode) item() Value {
	if len(n.tasks) == 0 {
		n.forwarded = Report{}
	} else if n.hasNews() {
		n.forwarded = n.report
		n.forwarded.Containers = nil
	}
	p := *n.stored.Node
	p.Forwarded, p.Containers = n.forwarded, n.report.Attached(n.stored.Attached)
	if len(n.stored.Attached) == 0 {
		p.Containers = []traffic.Backend{} // known without a report
	}
	return Value{Node: &p, Attached: n.stored.Attached}
}

// hasNews reports whether the last report differs from the forwarded one in a way that matters to others.
func (n *editedNode) hasNews() bool {
	for t := range n.tasks {
		if id := t.entry.Backend.TaskID; n.report.Tasks[id] != n.forwarded.Tasks[id] || n.report.Stages[id] != n.forwarded.Stages[id] {
			return true
		}
	}
	return n.report.Boot != n.forwarded.Boot || cmp.Or(n.report.Urgent, n.report.Seq) > n.forwarded.Seq
}

type set[T comparable] map[T]bool

// groups are sets by a key. None is empty.
type groups[K, T comparable] map[K]set[T]
