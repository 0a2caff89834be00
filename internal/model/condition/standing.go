// SPDX-License-Identifier: BSD-2-Clause

package condition

import (
	"net/netip"
	"time"

	"satld/internal/model/datapath"
)

// Candidate is a task as Pick sees it.
type Candidate struct {
	Standing
	ID       string // orders tasks that are equal otherwise, so that all nodes pick the same
	FailOpen bool   // its service prefers unhealthy tasks to none
	Member   Member
}

// Member lists the pools that a task belongs in. Pick asks only if it has to compare tasks.
type Member interface{ Pools() []Pool }

// Pool is a network or a published port, through which clients reach a service.
type Pool struct {
	NetworkID string
	Proto     string
	Port      netip.AddrPort
}

// Standing is what one node knows about a task, without regard to the other tasks of its service. The zero value
// is that of a task that serves. Of a task on another node, all but Reach is the last that this node has heard.
type Standing struct {
	Traffic Traffic
	Stop    Stage // a task may still serve while it announces its stop
	Checks  Checks
	Load    Load // always Calm without policy.Probe.WeighsLoad
	// AppUnhealthy is set if its service follows the health of its application, and that is unhealthy on its node.
	AppUnhealthy bool
	Reach        Reach
	Closed       Closed // always empty without policy.Traffic.WatchesSockets
	// Replaces is the Candidate.ID of the task whose traffic it takes over in a rollout, or "".
	Replaces string
}

// spotless reports whether a task serves, and nothing is known against it.
func (s Standing) spotless() bool { return s == Standing{Replaces: s.Replaces} }

// Traffic is which connections a task's own condition allows.
type Traffic int8

// The kinds of traffic.
const (
	Serves    Traffic = iota // new connections
	Fallback                 // new connections if its service fails open
	Standby                  // only those to the canaries' own name
	Starting                 // none, but names may list it
	Excluded                 // none
	NoProcess                // none, and it has no name
)

// Passed reports whether the task runs, and is past its start.
func (t Traffic) Passed() bool { return t != Starting && t != NoProcess }

// Wanted reports whether the task serves, or would if it were promoted.
func (t Traffic) Wanted() bool { return t == Serves || t == Standby }

// Withheld returns the standing of a task that must not serve, whatever its probes say.
func (s Standing) Withheld() Standing {
	if s.Traffic.Passed() {
		s.Traffic, s.Checks, s.Load = Excluded, ChecksPass, Calm
		s.Closed, s.Replaces = Closed{}, ""
	}
	return s
}

// Checks is the result of the frequent checks that can eject a task before its verdict. Larger values are worse.
type Checks int8

// The results of the checks.
const (
	ChecksPass Checks = iota // or it has none
	InPenalty                // they pass again, but it has failed too often to return at once
	ChecksFail
)

// Load is how far load explains the failures of a task's probes. Nodes exchange the numbers.
type Load int8

// The loads.
const (
	Calm     Load = iota // it passes, or fails for another reason
	Stalled              // probes time out or cannot run, and none passes
	Shedding             // it answers its liveness probe only with 429 or 503
	Busy                 // it passes late, or now and then
)

// Patience is how long a late probe waits, how long a pass is evidence of success, and how long a task is kept
// without any. Servers such as gunicorn allow a request that long.
const Patience = 30 * time.Second

// Overloaded reports whether the task still answers, but does not keep up.
func (l Load) Overloaded() bool { return l == Shedding || l == Busy }

// Reach is how well a node reaches a task. The zero value is that of its own tasks.
type Reach struct {
	Daemon    Daemon
	Machine   Machine
	Path      datapath.Loss // the worst in the task's networks
	NoAddress bool          // it is on another node, and in no overlay network
}

// Daemon is whether satld answers on a task's node. Containers outlive their daemon.
type Daemon int8

// The states of a daemon.
const (
	DaemonAnswers Daemon = iota
	DaemonSilent         // it has missed several polls
	DaemonDown           // the leader does not hear it either
)

// Machine is whether a task's machine answers packets.
type Machine int8

// The states of a machine.
const (
	MachinePresent     Machine = iota
	MachineUnconfirmed         // it was away or unwatched, and may have lost its tasks since its last report
	MachineLost
)

// Silent reports whether what is known of the task may be old.
func (r Reach) Silent() bool { return r.Daemon != DaemonAnswers }
