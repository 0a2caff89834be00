// SPDX-License-Identifier: BSD-2-Clause

package satl

import "time"

// Step is what the start, the rollout or the job of a service waits for at the moment.
type Step struct {
	Kind  StepKind
	Task  string    // "shop_web.1": of the tasks at this step, the one that has waited longest
	Tasks int       // how many are at this step
	Since time.Time // when Task has reached it
	Until time.Time `json:",omitzero"` // when time alone ends it

	Services []string `json:",omitempty"` // those that it waits for, for the kind "dependency"
}

// StepKind classifies a Step.
type StepKind string

// The kinds of steps.
const (
	StepRestart    StepKind = "restart"    // the task waits for the end of its restart delay
	StepDependency StepKind = "dependency" // it waits for other services
	StepImage      StepKind = "image"      // its node gets its image
	StepProbe      StepKind = "probe"      // it runs, and has yet to pass its probes
	StepPort       StepKind = "port"       // it runs, and does not listen yet
	StepWatch      StepKind = "watch"      // it serves, and must do so for the monitor time
	StepConfirm    StepKind = "confirm"    // it serves, and must pass its probe once more
	StepRun        StepKind = "run"        // it runs, and is meant to end
	StepStart      StepKind = "start"      // its node prepares or starts it
	StepStop       StepKind = "stop"       // it is replaced or surplus, and has not ended
	StepRoom       StepKind = "room"       // no node has the memory or CPUs that it reserves, or its wave waits for free memory
	StepNode       StepKind = "node"       // it has no node for another reason
	StepTurn       StepKind = "turn"       // it is prepared, and the rollout holds it back
)

// ShutdownProgress is the response of GET /satl/v1/shutdown.
type ShutdownProgress struct {
	Step       ShutdownStep
	Elapsed    time.Duration // in this step
	Limit      time.Duration `json:",omitempty"` // of this step
	Containers []string      `json:",omitempty"` // the names of those that still run, in order
}

// ShutdownStep is how far the shutdown of a node has come.
type ShutdownStep string

// The steps of a shutdown, in their order.
const (
	ShutdownNone        ShutdownStep = "none"        // none has begun
	ShutdownSuccessors  ShutdownStep = "successors"  // the leadership and the tasks go to other nodes
	ShutdownNotice      ShutdownStep = "notice"      // load balancers get time to notice it
	ShutdownStopping    ShutdownStep = "stopping"    // the containers stop
	ShutdownConnections ShutdownStep = "connections" // forwarded connections end, and the leader stores the ends of tasks
	ShutdownEnded       ShutdownStep = "ended"
)
