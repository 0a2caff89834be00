// SPDX-License-Identifier: BSD-2-Clause

package peers

import (
	"maps"
	"reflect"
	"slices"
	"sync"
	"time"

	"satld/internal/model/condition"
	"satld/internal/util/nested"
	"satld/traffic"
)

// Update is what an Observer has to say after an event.
type Update struct {
	Items Items // the change of the directory
	// Changed has the backends on other nodes that have changed: tasks with their standing, and
	// containers without a task. Gone has the container IDs of those that are gone.
	Changed []traffic.Backend
	Gone    []string
	// Unreachable is set if Observer.Unreachable or Observer.Abandoned has changed for a node.
	Unreachable bool
	// Missing has the IDs of the nodes with tasks that have become unreachable without being suspected.
	Missing []string
}

// contact is how a node is in touch with this one.
type contact int

const (
	inTouch   contact = iota
	missing           // it is silent, suspected or lost
	abandoned         // it is lost, and has nothing that could get traffic
)

// observed is another node.
type observed struct {
	id         string
	peer       *Peer // nil if the directory does not have it
	attached   bool  // the store has containers on it, whose names only it knows
	doubted    bool  // it is polled until it answers
	seen       Observation
	tasks      map[string]*observedTask // by ID
	containers map[string]traffic.Backend
	poll       poll
}

// observedTask is a task on another node.
type observedTask struct {
	Entry
	ran     bool            // it has served according to the store
	judged  traffic.Backend // the last one in an Update
	verdict Verdict
}

// verdicts holds the other nodes and their tasks, and judges those again that an event has touched.
type verdicts struct {
	settings Settings
	self     string

	nodes    map[string]*observed
	tasks    map[string]*observedTask // by ID
	suspects map[string]bool
	losses   Losses
	absent   map[string]bool // see Observer.Absent
	begun    bool            // there has been an Update

	// By container ID. If several have the same ID, the task counts.
	taskWith  map[string]*observedTask
	nodesWith groups[string, string]

	// What the next Update has to look at.
	touchedNodes map[string]*observed
	touchedIDs   set[string] // of containers

	mu       sync.Mutex
	final    map[string]Verdict // by task ID
	contacts map[string]contact // by node ID
}

func (v *verdicts) init(s Settings, self string) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.begun, v.suspects, v.losses = false, nil, nil
	v.settings, v.self = s, self
	v.nodes, v.tasks, v.taskWith = map[string]*observed{}, map[string]*observedTask{}, map[string]*observedTask{}
	v.nodesWith = groups[string, string]{}
	v.final, v.contacts = map[string]Verdict{}, map[string]contact{}
	v.untouch()
}

// untouch makes new maps, because one that was once large is slow to iterate.
func (v *verdicts) untouch() {
	v.touchedNodes, v.touchedIDs = map[string]*observed{}, set[string]{}
}

// touch returns a node, whose tasks the next update judges.
func (v *verdicts) touch(id string) *observed {
	n := v.nodes[id]
	if n == nil {
		n = &observed{id: id}
		v.nodes[id] = n
	}
	v.touchedNodes[id] = n
	return n
}

// watches reports whether a node's reports matter.
func (v *verdicts) watches(n *observed) bool {
	if n.peer != nil && n.peer.Down {
		return len(n.tasks)+len(n.peer.Containers) > 0
	}
	return n.peer != nil && (len(n.tasks) > 0 || n.attached || n.doubted)
}

func (v *verdicts) lost(n *observed) bool { return n.peer != nil && lost(v.settings, *n.peer, n.seen) }

func (v *verdicts) silent(n *observed) bool { return silent(v.settings, n.seen) }

// setSuspects replaces the suspected nodes.
func (v *verdicts) setSuspects(suspects map[string]bool) {
	for _, ids := range []map[string]bool{v.suspects, suspects} {
		for id := range ids {
			if v.suspects[id] != suspects[id] {
				if n := v.touch(id); !suspects[id] && n.poll.wanted {
					n.seen.asked, n.seen.returned = time.Time{}, true
					n.poll.back = time.Now()
				}
			}
		}
	}
	v.suspects = suspects
}

// suspected reports whether a node's machine is, or has just been, away.
func (v *verdicts) suspected(n *observed) bool { return v.suspects[n.id] || n.seen.returned }

// machine returns whether a node's machine answers. By the time that an unheard node is silent, the
// Detector has looked at it.
func (v *verdicts) machine(n *observed) condition.Machine {
	switch {
	case v.suspects[n.id]:
		return condition.MachineLost
	case n.seen.returned, n.seen.unheard && !v.silent(n):
		return condition.MachineUnconfirmed
	}
	return condition.MachinePresent
}

// apply takes a change of the directory.
func (v *verdicts) apply(change Items) {
	v.mu.Lock()
	defer v.mu.Unlock()
	for k, item := range change {
		switch {
		case k.Kind == KindNode && k.ID != v.self:
			n := v.touch(k.ID)
			if n.peer != nil && item.Node != nil && n.peer.Down != item.Node.Down {
				// The leader's word is a reason to ask at once. Until then, a node that has missed no poll keeps its traffic.
				n.seen.asked, n.seen.answers = time.Time{}, n.seen.misses == 0
			}
			n.peer, n.attached = item.Node, len(item.Attached) > 0
		case k.Kind == KindEntry:
			v.setTask(k.ID, item.Entry)
		}
	}
}

// setTask replaces or removes a task.
func (v *verdicts) setTask(id string, e *Entry) {
	ran := false
	if t := v.tasks[id]; t != nil {
		ran = t.ran
		delete(v.tasks, id)
		delete(v.touch(t.NodeID).tasks, id)
		delete(v.taskWith, t.Backend.ContainerID)
		v.touchedIDs[t.Backend.ContainerID] = true
	}
	if e == nil || e.NodeID == v.self || e.Backend.TaskID == "" {
		delete(v.final, id)
		return
	}
	t, n := &observedTask{Entry: *e, ran: ran}, v.touch(e.NodeID)
	if n.tasks == nil {
		n.tasks = make(map[string]*observedTask)
	}
	v.tasks[id], n.tasks[id], v.taskWith[t.Backend.ContainerID] = t, t, t
}

// update judges what was touched, and calls settled for each of these nodes.
func (v *verdicts) update(settled func(*observed)) (u Update) {
	if len(v.touchedNodes) == 0 {
		v.begun = true
		return u
	}
	final := make(map[string]Verdict)
	for _, n := range v.touchedNodes {
		v.settle(n)
		v.setContainers(n)
		v.judgeTasks(n, final)
		settled(n)
	}
	for id := range v.touchedIDs {
		if t := v.taskWith[id]; t != nil {
			u.Changed = append(u.Changed, t.judged)
		} else if nodes := v.nodesWith[id]; nodes != nil {
			u.Changed = append(u.Changed, v.nodes[slices.Max(slices.Collect(maps.Keys(nodes)))].containers[id])
		} else {
			u.Gone = append(u.Gone, id)
		}
	}
	v.publish(final, &u)
	v.untouch()
	v.begun = true
	return u
}

// settle brings a node's observation in line with the directory.
func (v *verdicts) settle(n *observed) {
	watched := v.watches(n)
	if watched {
		n.seen = n.seen.receiveForwarded(n.peer.Forwarded).dropRemoved(func(id string) bool { return n.tasks[id] != nil })
	} else {
		n.seen, n.doubted = Observation{}, false // what it has reported does not count when it is back
	}
	if watched && n.peer.Down && v.suspects[n.id] {
		n.seen.answers = false
	}
	if watched && !n.poll.wanted && v.settings.Enabled && n.peer.Addr != "" {
		n.seen.unheard = v.begun || v.absent[n.id] // until the answer to its first poll
	}
	for id, t := range n.tasks {
		if !t.ran && t.Backend.Standing().Traffic.Wanted() {
			if t.ran = true; watched && v.begun {
				n.seen = n.seen.started(id)
			}
		}
	}
}

// setContainers takes a node's containers without a task from the directory.
func (v *verdicts) setContainers(n *observed) {
	earlier := n.containers
	if n.containers = nil; n.peer != nil && !v.lost(n) && len(n.peer.Containers) > 0 {
		n.containers = make(map[string]traffic.Backend, len(n.peer.Containers))
		for _, b := range n.peer.Containers {
			n.containers[b.ContainerID] = b
		}
	}
	for id, b := range n.containers {
		if !reflect.DeepEqual(earlier[id], b) {
			nested.Put(v.nodesWith, id, n.id, true)
			v.touchedIDs[id] = true
		}
	}
	for id := range earlier {
		if _, stays := n.containers[id]; !stays {
			nested.Delete(v.nodesWith, id, n.id)
			v.touchedIDs[id] = true
		}
	}
}

// judgeTasks judges the tasks of a node, and adds the verdicts that have changed to a map.
func (v *verdicts) judgeTasks(n *observed, changed map[string]Verdict) {
	for id, t := range n.tasks {
		b, verdict := v.judgeTask(n, t.Entry)
		first := t.verdict == ""
		same := b.Standing() == t.judged.Standing() && slices.Equal(b.Listens, t.judged.Listens)
		if first || !same {
			t.judged, v.touchedIDs[b.ContainerID] = b, true
		}
		if verdict != t.verdict {
			t.verdict, changed[id] = verdict, verdict
		}
	}
}

func (v *verdicts) judgeTask(n *observed, t Entry) (traffic.Backend, Verdict) {
	reach := condition.Reach{Daemon: condition.DaemonDown, Machine: v.machine(n), Path: v.losses.of(t)}
	if n.peer == nil {
		// Its node has left the cluster, so it is no last resort either.
		gone := endedTask
		gone.Reach = reach
		return t.Backend.With(gone), NodeDown
	}
	reach.Daemon = daemonOf(v.settings, *n.peer, n.seen)
	return judge(v.settings, n.seen, t, reach)
}

// publish makes the results known to other goroutines, and drops the nodes that are gone. It
// notes in u how the contacts have changed.
func (v *verdicts) publish(final map[string]Verdict, u *Update) {
	v.mu.Lock()
	defer v.mu.Unlock()
	maps.Copy(v.final, final)
	for id, n := range v.touchedNodes {
		before := v.contacts[id]
		switch {
		case v.lost(n) && !v.watches(n):
			v.contacts[id] = abandoned
		case v.suspected(n) || v.silent(n) || v.lost(n):
			if v.contacts[id] = missing; before != missing && len(n.tasks) > 0 && !v.suspected(n) {
				u.Missing = append(u.Missing, id)
			}
		default:
			delete(v.contacts, id)
		}
		u.Unreachable = u.Unreachable || v.contacts[id] != before
		if n.peer == nil && len(n.tasks) == 0 {
			delete(v.nodes, id)
		}
	}
}
