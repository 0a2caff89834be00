// SPDX-License-Identifier: BSD-2-Clause

package peers

import (
	"maps"
	"time"

	"satld/internal/model/condition"
	"satld/internal/model/datapath"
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
	case r.Seq <= o.report.Seq:
		return o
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
	o.overtaken, o.asked = withEntry(maps.Clone(o.overtaken), taskID, true), time.Time{}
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
	o.ended = withEntry(maps.Clone(o.ended), taskID, true)
	return o
}

// dropRemoved drops the ended tasks that are no longer in the store.
func (o Observation) dropRemoved(stored func(taskID string) bool) Observation {
	ended := maps.Clone(o.ended)
	maps.DeleteFunc(ended, func(id string, _ bool) bool { return !stored(id) })
	o.ended = ended
	return o
}

// Verdict is what this node knows about a task on another node, in a word. It says nothing about the other
// tasks of its service, so a task may get traffic in spite of it.
type Verdict string

// The verdicts.
const (
	Passes  Verdict = "healthy"
	Unknown Verdict = "unknown"              // its node has not reported it yet
	Ungated Verdict = "unknown (gating off)" // Settings.Enabled is false

	Fails    Verdict = "unhealthy" // or starting, withdrawn or stopping
	Held     Verdict = "canary without traffic"
	Ended    Verdict = "ended" // its node no longer reports it
	Silent   Verdict = "node does not answer"
	NodeDown Verdict = "node is down"
	NoPath   Verdict = "no data path to its node" // it serves, and its node answers
)

// lost reports whether neither the leader nor this node hears a peer.
func lost(s Settings, p Peer, o Observation) bool { return p.Down && (!s.Enabled || !o.answers) }

// silent reports whether a peer has missed too many polls.
func silent(s Settings, o Observation) bool { return s.Enabled && o.misses >= s.FailureThreshold }

// daemonOf returns whether a peer's daemon answers.
func daemonOf(s Settings, p Peer, o Observation) condition.Daemon {
	switch {
	case lost(s, p, o):
		return condition.DaemonDown
	case silent(s, o):
		return condition.DaemonSilent
	}
	return condition.DaemonAnswers
}

// judge returns a task's backend with all that this node knows about it.
func judge(s Settings, o Observation, t Entry, reach condition.Reach) (traffic.Backend, Verdict) {
	standing, verdict := lastKnown(s, o, t)
	standing.Reach = reach
	b := t.Backend.With(standing)
	b.Listens = o.report.Listens[b.TaskID]
	switch {
	case reach.Daemon == condition.DaemonDown:
		return b, NodeDown
	case verdict == Ended:
		return b, Ended
	case reach.Silent(), reach.Machine != condition.MachinePresent:
		return b, Silent
	case reach.Path != datapath.None && standing.Traffic == condition.Serves:
		return b, NoPath
	}
	return b, verdict
}

// lastKnown returns a task's standing by the store and the last report of its node.
//
// The store says whether a task should serve and whether a canary is promoted, and its node whether it is healthy.
// So the view that ends an old task's traffic always has its successor in traffic.
func lastKnown(s Settings, o Observation, t Entry) (condition.Standing, Verdict) {
	id := t.Backend.TaskID
	if o.ended[id] {
		return endedTask, Ended
	}
	standing := condition.Standing{Traffic: t.Backend.Standing().Traffic, Stop: o.report.Stages[id].Stop()}
	state, reported := o.report.Tasks[id]
	stopping := standing.Stop != condition.Live
	reportMayPredateStart := o.overtaken[id] && !stopping

	verdict := Passes
	switch {
	case !s.Enabled && stopping && state != Serving:
		return standing.Withheld(), Ungated
	case !s.Enabled:
		verdict = Ungated
	case !reported, reportMayPredateStart:
		verdict = Unknown
	case state == Unhealthy && standing.Traffic == condition.Serves:
		standing.Traffic, standing.Load = condition.Fallback, o.report.Remarks[id].Load
		return standing, Fails
	case state != Serving && state != Standby:
		return standing.Withheld(), Fails // a task that should stop is no fallback, nor is a canary
	default:
		more := o.report.Remarks[id]
		standing.Checks, standing.AppUnhealthy, standing.Load = o.report.checks(id), more.AppUnhealthy, more.Load
		standing.Closed, standing.Replaces = more.Closed, more.Replaces
	}
	if standing.Traffic == condition.Standby {
		verdict = Held
	}
	return standing, verdict
}

// endedTask is the standing of a task that is gone, with its connections.
var endedTask = condition.Standing{Traffic: condition.NoProcess, Stop: condition.Ended}
