// SPDX-License-Identifier: BSD-2-Clause

package peers

import (
	"maps"
	"time"

	"satld/traffic"
)

// Settings are the settings of an Observer: the keys of [node_health] in
// satld.toml.
type Settings struct {
	Enabled     bool          // false: no node is polled, and every RUNNING task gets traffic
	Interval    time.Duration // between requests to the same node
	Timeout     time.Duration // of one request
	Concurrency int           // the most requests at a time
	// FailureThreshold is how many requests in a row must fail until a node's
	// tasks get no more traffic. A report takes effect at once.
	FailureThreshold int
}

// DefaultSettings returns the defaults.
func DefaultSettings() Settings {
	return Settings{Enabled: true, Interval: 5 * time.Second, Timeout: 2 * time.Second, Concurrency: 16, FailureThreshold: 2}
}

// Peer is another node of the cluster, according to the store.
type Peer struct {
	ID   string
	Addr string // host:port
	Down bool   // the leader does not hear it: its tasks get traffic only while it answers this node
	// Forwarded is a report that the peer sent to the manager whose Directory this
	// node reads: see Editor. Its JSON name is part of the protocol between nodes.
	Forwarded Report `json:"Said"`
	// Containers are those without a task that run on the peer, in overlay networks. In a
	// Directory it is nil, not empty, if the manager does not know them.
	Containers []traffic.Backend
}

// Task is a task on another node, according to the store.
type Task struct {
	NodeID  string
	Backend traffic.Backend // Serving if the task is RUNNING and should remain so
}

// Observation is what this node knows about a peer. The zero value is that of a
// peer that was never polled. It is a value: methods return a changed copy.
type Observation struct {
	report        Report    // the last one; without a Boot before the first
	previousBoot  string    // Boot of the reports from the peer's previous daemon
	misses        int       // requests in a row without an answer
	answers       bool      // the last request was answered
	returned      bool      // its machine was away, and may have lost its tasks since the last report
	unheard       bool      // it may have been lost while this node did not watch it
	forwardedBoot string    // Boot of the last report that came through a manager
	asked         time.Time // when the last request was sent
	// ended has the tasks that have run, and that the peer no longer reports. They
	// have ended, even if the store does not say so yet.
	ended map[string]bool
	// overtaken has the tasks that became RUNNING in the store before a report said that
	// they serve. A report that has them as Out may be from the time when they started.
	overtaken map[string]bool
}

// Missed returns the observation after a request that the peer did not answer.
func (o Observation) Missed() Observation {
	o.misses, o.answers = o.misses+1, false
	return o
}

// Receive returns the observation after a report from the peer itself.
func (o Observation) Receive(r Report) Observation {
	o.misses, o.answers, o.returned, o.unheard = 0, true, false, false
	return o.accept(r, true)
}

// receiveForwarded returns the observation after a report that came through a
// manager. Such a report does not show that this node can reach the peer, and may
// be from the peer's previous daemon.
func (o Observation) receiveForwarded(r Report) Observation {
	if r.Boot == "" || r.Boot == o.previousBoot || r.Boot == o.forwardedBoot && r.Boot != o.report.Boot {
		return o
	}
	o.forwardedBoot = r.Boot
	return o.accept(r, r.Boot == o.report.Boot)
}

// accept replaces the last report by r, unless r is an older one of the same
// daemon. If r is known to be newer, the tasks that it no longer has have ended.
func (o Observation) accept(r Report, newer bool) Observation {
	switch {
	case r.Boot != o.report.Boot:
		o.previousBoot = o.report.Boot
	case r.Seq == o.report.Seq && r.Stages != nil && len(r.Listens) >= len(o.report.Listens) && len(r.Failing) >= len(o.report.Failing):
		o.report = r // the first copy may have come through an older manager
		return o
	case r.Seq <= o.report.Seq:
		return o
	case r.Stages == nil:
		r.Stages = maps.Clone(o.report.Stages)
		maps.DeleteFunc(r.Stages, func(id string, _ traffic.Stage) bool { return r.Tasks[id] != Out })
	}
	o.overtaken = maps.Clone(o.overtaken)
	maps.DeleteFunc(o.overtaken, func(id string, _ bool) bool { return r.Tasks[id].started() })
	ended := make(map[string]bool)
	if newer {
		for id := range o.report.Tasks {
			if r.Tasks[id] == "" {
				ended[id] = true
			}
		}
		maps.Copy(ended, o.ended)
		maps.DeleteFunc(ended, func(id string, _ bool) bool { return r.Tasks[id] != "" })
	}
	o.report, o.ended = r, ended
	return o
}

// started returns the observation after a task became RUNNING in the store. If no report has
// said so yet, the peer is due for a poll.
func (o Observation) started(taskID string) Observation {
	if o.report.Tasks[taskID].started() {
		return o
	}
	overtaken := map[string]bool{taskID: true}
	maps.Copy(overtaken, o.overtaken)
	o.overtaken, o.asked = overtaken, time.Time{}
	return o
}

// answered returns the observation after the answer to a poll.
func (o Observation) answered(r Report) Observation {
	if !o.asked.IsZero() { // else a task started after the poll was sent
		o.overtaken = nil
	}
	return o.Receive(r)
}

// withEnded returns the observation with one more task that has ended.
func (o Observation) withEnded(taskID string) Observation {
	ended := map[string]bool{taskID: true}
	maps.Copy(ended, o.ended)
	o.ended = ended
	return o
}

// dropRemoved drops the ended tasks that are no longer in the store.
func (o Observation) dropRemoved(stored func(taskID string) bool) Observation {
	ended := maps.Clone(o.ended)
	maps.DeleteFunc(ended, func(id string, _ bool) bool { return !stored(id) })
	o.ended = ended
	return o
}

// Verdict is why a task on another node gets traffic from this one, or why not.
type Verdict string

// The verdicts. A task gets traffic with the first three, if it is RUNNING and
// should remain so. With the last two it does if its service has no other task that can.
const (
	Passes  Verdict = "healthy"
	Unknown Verdict = "unknown"              // its node has not reported it yet
	Ungated Verdict = "unknown (gating off)" // Settings.Enabled is false

	Fails    Verdict = "unhealthy" // or starting, withdrawn or stopping
	Held     Verdict = "canary without traffic"
	Ended    Verdict = "ended" // its node no longer reports it
	Silent   Verdict = "node does not answer"
	NodeDown Verdict = "node is down"
)

// unanswered reports whether the verdict is only about the silence of the task's node.
func (v Verdict) unanswered() bool { return v == Silent || v == NodeDown }

// Judge decides whether a task on another node gets traffic from this one, by the
// last report of its node and by whether that node answers. It returns the task's
// backend as package traffic should treat it.
//
// The store says whether a canary is promoted, and its node whether it is healthy. So the view that
// ends an old task's traffic always has its successor in traffic.
func Judge(s Settings, p Peer, o Observation, t Task) (b traffic.Backend, v Verdict) {
	if !t.Backend.Standby {
		return judge(s, p, o, t)
	}
	t.Backend.Serving = t.Backend.Fit
	if b, v = judge(s, p, o, t); b.Serving {
		v = Held
	}
	b.Fit, b.Serving, b.Unhealthy = b.Serving, false, false
	return b, v
}

// lost reports whether neither the leader nor this node hears a peer.
func lost(s Settings, p Peer, o Observation) bool { return p.Down && (!s.Enabled || !o.answers) }

// lastKnown returns a task's backend by the last report of its node, as if that still answered.
func lastKnown(s Settings, o Observation, t Task) traffic.Backend {
	o.misses = 0
	b, _ := Judge(s, Peer{}, o, t)
	return b
}

func judge(s Settings, p Peer, o Observation, t Task) (b traffic.Backend, v Verdict) {
	b = t.Backend
	b.Unhealthy, b.Stage, b.Listens = false, o.report.Stages[b.TaskID], o.report.Listens[b.TaskID]
	state, reported := o.report.Tasks[b.TaskID]
	switch {
	case lost(s, p, o):
		b.Serving, b.Process, b.Stage = false, false, traffic.Ended
		return b, NodeDown
	case o.ended[b.TaskID]:
		b.Serving, b.Process, b.Stage = false, false, traffic.Ended
		return b, Ended
	case !s.Enabled:
		b.Serving = b.Serving && (b.Stage == "" || state == Serving)
		return b, Ungated
	case o.misses >= s.FailureThreshold:
		b.Serving = false
		return b, Silent
	case !reported, o.overtaken[b.TaskID] && b.Stage == "":
		return b, Unknown
	}
	switch state {
	case Serving, Standby:
		b.Failing = o.report.Failing[b.TaskID]
		return b, Passes
	case Unhealthy:
		b.Serving, b.Unhealthy = false, b.Serving // a task that should stop is no fallback
	default:
		b.Serving = false
	}
	return b, Fails
}
