// SPDX-License-Identifier: BSD-2-Clause

package satl

import "time"

// DrainNode is the body of POST /nodes/NAME/drain.
type DrainNode struct {
	// Deadline, if set, replaces the node's label satl.drain.deadline.
	Deadline *time.Duration `json:",omitempty"`
}

// DrainState is the state of a node's drain.
type DrainState string

// The states of a drain.
const (
	DrainNone     DrainState = "none"     // the node is active or paused
	DrainRunning  DrainState = "draining" // tasks have yet to end
	DrainComplete DrainState = "drained"  // all tasks have ended
	DrainUnknown  DrainState = "unknown"  // the node is down, and has not reported the end of its tasks
)

// DrainStep is how far a task has come in leaving its node: "waiting" for its turn, "moving", "staying" until
// the others have left, "finishing" its job, "stopping", or "vacant" if it has ended without a running successor.
type DrainStep string

// NodeDrain is the response of GET and POST /nodes/NAME/drain.
type NodeDrain struct {
	NodeID string
	Node   string // its host name
	State  DrainState
	// Left is the time until the last of Tasks is told to stop at the latest.
	Left   time.Duration
	Tasks  []DrainTask // those that have not ended
	Vacant []DrainTask // those that have ended, and whose successors do not run
	// KeepsQuorum is true if the cluster has no majority of managers without this node.
	KeepsQuorum bool
}

// DrainTask is a task of a drained node.
type DrainTask struct {
	ID     string
	Name   string // "web.1"
	Step   DrainStep
	Detail string `json:",omitempty"`
}
