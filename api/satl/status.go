// SPDX-License-Identifier: BSD-2-Clause

package satl

import (
	"time"

	"github.com/docker/docker/api/types/swarm"

	"satld/internal/model/remedy"
	"satld/internal/model/rolloutstate"
)

// Status is the response of GET /satl/v1/status. Each parameter "service" selects a service by name
// or ID, or else the services of a stack; without one it has all.
type Status struct {
	At       time.Time   // the daemon's clock
	Node     string      // the one that answered
	Problems []string    // of the cluster itself, such as having no leader
	Warnings []string    `json:",omitempty"` // of what will become such a problem, such as a disk that is almost full
	Faults   []NodeFault `json:",omitempty"` // those of Problems and Warnings that are about one node
	Nodes    []NodeStatus
	Services []Diagnosis   // by State, the worst first, then by name
	Stacks   []StackStatus `json:",omitempty"` // all, or the selected ones. One that is half released is also among the Problems

	// Leaderless is set while there is no leader, to when this node last heard from one. Nodes, specs and
	// rollouts are as of then.
	Leaderless time.Time `json:",omitzero"`
	// Local means that there is no store either, as on a worker. Services then count only this node's tasks.
	Local bool `json:",omitempty"`
}

// NodeStatus is the state of a node.
type NodeStatus struct {
	ID           string
	Name         string
	Role         swarm.NodeRole
	Leader       bool
	State        swarm.NodeState
	Availability swarm.NodeAvailability
	DownSince    time.Time `json:",omitzero"`
	Tasks        int       // running tasks of the selected services
	Problem      string    `json:",omitempty"` // the line of Status.Problems that is about this node alone
}

// NodeFault is a problem of one node, or a warning about it.
type NodeFault struct {
	Node    string // its hostname
	Kind    FaultKind
	Text    string // its line in Status.Problems or Status.Warnings
	Warning bool   `json:",omitempty"`
}

// FaultKind classifies a NodeFault for programs.
type FaultKind string

// The kinds of faults.
const (
	FaultDown        FaultKind = "down"
	FaultShutdown    FaultKind = "shutdown"
	FaultFilter      FaultKind = "filter"      // its packet filter ignores the rules
	FaultAddress     FaultKind = "address"     // it cannot be reached at its address
	FaultRelease     FaultKind = "release"     // the leader refuses it, because its satld is too old
	FaultClone       FaultKind = "clone"       // another machine has its identity
	FaultCertificate FaultKind = "certificate" // its certificate has expired
	FaultMemory      FaultKind = "memory"      // it was short of memory
	FaultDisk        FaultKind = "disk"        // one is full, or almost full
	FaultSnapshot    FaultKind = "snapshot"    // a scheduled one has failed
	FaultDrain       FaultKind = "drain"       // its drain waits for a member of a replicated database
	FaultDNS         FaultKind = "dns"         // one of its containers resolves no names
	FaultNetwork     FaultKind = "network"     // it cannot repair one
	FaultRenewal     FaultKind = "renewal"     // it cannot renew its certificate
	FaultSyslog      FaultKind = "syslog"      // the output of a container does not reach its server
	FaultConfig      FaultKind = "config"      // it has not applied a change of its configuration
	FaultHold        FaultKind = "hold"        // a hold of ZFS keeps it from freeing space
)

// State says how a service is doing.
type State string

// The states of a service.
const (
	Down     State = "down"     // it has a problem, and no task serves, except between its crashes
	Degraded State = "degraded" // it has a problem, and some tasks serve
	Updating State = "updating" // tasks are being started or replaced, and none has failed or is overdue
	Exited   State = "exited"   // a task of a Compose service without the key restart has exited with 0, and may be meant to
	Healthy  State = "healthy"  // all tasks serve; also a service that is scaled to 0, and a job that runs or has completed
)

// States lists the states, the worst first.
var States = []State{Down, Degraded, Updating, Exited, Healthy}

// Broken reports whether the state needs attention.
func (s State) Broken() bool { return s == Down || s == Degraded }

// Settled reports whether nothing is known to be wrong, and nothing is about to change.
func (s State) Settled() bool { return s == Healthy || s == Exited }

// Idle says why a service without a problem has no task.
type Idle string

// The reasons for that.
const (
	IdleFinished  Idle = "finished"  // its tasks have completed, as those of a job or a migration do
	IdleExited    Idle = "exited"    // all its tasks have exited; see Exited
	IdleScheduled Idle = "scheduled" // a cron job awaits its first run
	IdleStopped   Idle = "stopped"   // it was stopped, or scaled to 0
)

// Diagnosis says whether a service is broken, since when and why.
type Diagnosis struct {
	ID      string
	Name    string
	Stack   string `json:",omitempty"`
	Image   string
	Version uint64 // as Version.Index of `service inspect`
	Job     bool   `json:",omitempty"` // it runs to completion; Serving, Stable and Desired are 0

	// Probed means that it has a probe, so a task that runs is ready.
	Probed bool `json:",omitempty"`
	// Ports are the published ones, such as "*:8080->80/tcp". Consecutive ones are joined into a range.
	Ports []string `json:",omitempty"`
	// Routes are URLs, such as "https://shop.example.com".
	Routes []string `json:",omitempty"`

	State   State
	Since   time.Time // when it entered State
	Serving uint64    // tasks that get traffic on their own merit, so not by failing open
	Stable  uint64    // those of them that are not part of a crash loop
	Desired uint64
	Summary string // one line: the cause of Problem, or else the progress
	// Idle is set if it is healthy without a task.
	Idle Idle `json:",omitempty"`
	// OutageSince is set while a service that has served has no serving task, unless the user has stopped it. A minute later it is down.
	// Tasks that fail soon after their start do not end it. Once two in a row have failed their probes, it stays set while the next is young.
	OutageSince time.Time `json:",omitzero"`
	// NextRun is when the schedule of a cron job starts it next. It is in the past while that run waits for the previous one.
	NextRun time.Time `json:",omitzero"`
	// Description says in one line how updates treat the service and where its data keeps it, and why. A manager sets it only for selected services.
	Description string `json:",omitempty"`

	// Problem is why tasks do not serve. A broken service has one. So has one that is updating while the
	// probes of a new task fail, which may still be a slow start.
	Problem *Problem `json:",omitempty"`
	// Also is the problem of another task that fails for another cause. It is among the Notes too.
	Also *Problem `json:",omitempty"`
	// LastFailure is why the last task failed, however long ago. It is set only for selected services,
	// and after a rollback.
	LastFailure *Problem `json:",omitempty"`
	Rollout     *Rollout `json:",omitempty"` // the last update, if there was one
	// Verdict is that on its current revision. A manager sets it only for selected services.
	Verdict *Verdict `json:",omitempty"`
	// Step is what its start, its rollout or its job waits for. It is set only for selected services.
	Step *Step `json:",omitempty"`
	// Canaries is set while an update waits for them. They count as Serving only up to Desired.
	Canaries *Canaries `json:",omitempty"`
	Notes    []Note    `json:",omitempty"` // a healthy service can have them too

	Restarts uint64 // tasks that were replaced after a failure since the spec changed
	// RestartsLeft is the smallest budget that any slot has left. It is nil without a limit.
	RestartsLeft *uint64 `json:",omitempty"`
	Exhausted    bool    `json:",omitempty"` // a slot gets no more tasks, because its budget is spent

	Needs []string `json:",omitempty"` // the services that it requires or starts after
}

// Serves reports whether a task gets traffic, and is not known to be about to fail too.
func (d Diagnosis) Serves() bool { return d.Serving > 0 && d.OutageSince.IsZero() }

// Has reports whether its problem is of a kind.
func (d Diagnosis) Has(kind ProblemKind) bool { return d.Problem != nil && d.Problem.Kind == kind }

// ServingReplicas returns Serving, but at most Desired. During an update, a replica can have two tasks that serve.
func (d Diagnosis) ServingReplicas() uint64 { return min(d.Serving, d.Desired) }

// ProblemKind classifies a Problem for programs.
type ProblemKind string

// The kinds of problems.
const (
	ProbeFails    ProblemKind = "probe"         // for a reason other than the next two
	ProbePort     ProblemKind = "probe-port"    // the task listens elsewhere
	ProbeCommand  ProblemKind = "probe-command" // the image lacks it, or it cannot be executed
	NotReady      ProblemKind = "readiness"     // a readiness probe fails
	RequiredDown  ProblemKind = "required"      // tasks fail during an outage of a service that they require
	OutOfMemory   ProblemKind = "out-of-memory"
	Exits         ProblemKind = "exit"
	ImageMissing  ProblemKind = "image"
	StartFails    ProblemKind = "start"
	Constraint    ProblemKind = "constraint"
	Placement     ProblemKind = "placement" // no node can take the task, for another reason
	Waiting       ProblemKind = "waiting"   // for another service
	NodeLost      ProblemKind = "node"
	Withdrawn     ProblemKind = "withdrawn" // by an operator
	RolloutPaused ProblemKind = "rollout-paused"
	PortClosed    ProblemKind = "published-port" // the task does not listen where a published port or a route leads
	PortTaken     ProblemKind = "port-taken"     // a process of a host, or another jail, gets the clients of a published port
	FirewallDrops ProblemKind = "firewall"       // another firewall of a node drops the connections to its tasks
	RouteFails    ProblemKind = "route"          // a gateway does not serve a route, or its host lacks a certificate
	OpenFiles     ProblemKind = "open-files"     // a process of the task has used up its limit
	AppUnhealthy  ProblemKind = "application"    // the status file that the task keeps for its application is not healthy
	ImageHealth   ProblemKind = "image-health"   // the task fails the health label of its image, and keeps its traffic
	Overloaded    ProblemKind = "overloaded"     // the task's probe times out or cannot run, but passes late
	Pulling       ProblemKind = "pull"           // the task still gets its image
	NeverDue      ProblemKind = "schedule"       // the schedule of a cron job never starts it
	Overdue       ProblemKind = "overdue"        // another wait has passed its deadline
)

// Reason names the cause of a Problem more exactly than its Kind does, such as "memory-limit". Later releases add more.
type Reason string

// NodeSilent is the reason of a problem whose node does not answer now. The kind NodeLost also has those that it has left behind.
const NodeSilent = "node-silent"

// Facts tell problems with one Reason apart. Each reason has only a few of them, and none has the output of a task.
type Facts struct {
	Node     string `json:",omitempty"` // hostname
	Service  string `json:",omitempty"` // another one
	Image    string `json:",omitempty"`
	Path     string `json:",omitempty"` // in the task
	Port     uint16 `json:",omitempty"`
	ExitCode int    `json:",omitempty"`
	Status   int    `json:",omitempty"` // of HTTP
}

// Problem says why a task does not serve, or has failed. All its texts may quote users and tasks.
type Problem struct {
	Kind   ProblemKind
	Reason Reason `json:",omitempty"` // an earlier release has none
	Facts  Facts  `json:",omitzero"`
	// Key is the key of the service's Compose file that the problem is about, such as "ports", if that is known.
	Key string `json:",omitempty"`

	Cause    string        // one line: "nothing listens on 8080; the task listens on 80"
	Advice   string        // what to try, in sentences
	Steps    remedy.Advice `json:",omitempty"` // Advice as data
	Evidence []string      // observations, one line each; they quote the probe's output
	Console  []string      `json:",omitempty"` // the last lines of the task's log
	// LastWords is the line of the log that most likely says why the task has exited, or why its probe fails.
	LastWords string    `json:",omitempty"`
	Required  *Required `json:",omitempty"` // for the kind "required"
	// Job is the job that holds the service back. Console and LastWords are then those of its failed task.
	Job string `json:",omitempty"`
	// OtherPorts are the first few ports on which the task listens instead, for the kind "published-port".
	OtherPorts []uint16 `json:",omitempty"`
	// Deploy names the deploy that has brought the task a short time ago, and the command that undoes it. Advice begins with it.
	Deploy string `json:",omitempty"`
	// Tentative means that it may be no more than a slow start. The service can still be down, after a minute without a serving task.
	// A LastFailure is tentative if it has not counted, because another service was not up.
	Tentative bool `json:",omitempty"`

	TaskID string    `json:",omitempty"`
	Task   string    `json:",omitempty"` // "web.1"
	Node   string    `json:",omitempty"` // hostname
	At     time.Time // when the task failed, or entered its state
}

// Try returns its advice. That of an earlier release has no steps.
func (p *Problem) Try() remedy.Advice { return stepsOr(p.Steps, p.Advice) }

func stepsOr(steps remedy.Advice, text string) remedy.Advice {
	if steps == nil {
		return remedy.Say(text)
	}
	return steps
}

// Required is a service that another one requires. A LastFailure has only its name.
type Required struct {
	Name    string
	State   State  `json:",omitempty"` // "" if it does not exist
	Summary string `json:",omitempty"` // of its own diagnosis
	Stopped bool   `json:",omitempty"` // it is meant to have no task, so its state says nothing
}

// Canaries is the state of the canaries of an update.
type Canaries struct {
	Standby      bool // they get no traffic until they are promoted
	Wanted       int
	Healthy      int
	HealthySince time.Time `json:",omitzero"` // since when all have passed every probe
	PromoteAt    time.Time `json:",omitzero"` // when they are promoted automatically if they stay healthy
}

// Rollout is the state of an update.
type Rollout struct {
	State     swarm.UpdateState
	Message   string
	Started   time.Time
	Completed time.Time `json:",omitzero"`
	Updated   uint64    // tasks of the current spec that serve
	Held      bool      `json:",omitempty"` // State is paused only because canaries await their promotion
	// Failure is what has paused it, or has made it roll back, if that is known. No failure of another version takes its place.
	Failure *Problem `json:",omitempty"`
}

// Decoded returns the typed state of a rollout, which may be nil.
func (r *Rollout) Decoded() rolloutstate.State {
	if r == nil {
		return rolloutstate.State{}
	}
	return rolloutstate.FromAPI(&swarm.UpdateStatus{State: r.State, Message: r.Message, StartedAt: &r.Started, CompletedAt: &r.Completed})
}

// Active reports whether tasks are being replaced, or canaries are watched.
func (r *Rollout) Active() bool { return r.Decoded().Active() }

// Paused reports whether the rollout waits for an operator after a failure.
func (r *Rollout) Paused() bool { return r.Decoded().Paused() }
