// SPDX-License-Identifier: BSD-2-Clause

package promise

// Excuse is why a request was allowed to fail. docs/internals/simulation.md has the conditions of each.
type Excuse int

// The excuses, in the order of the table.
const (
	None Excuse = iota // the failure breaks a rule

	// satld cannot know of the fault yet.
	Crash
	Failing
	NotEjected
	LostMachine
	BrokenLink
	BrokenPath
	SilentNode

	// It cannot know of the healthy task yet.
	Recovering
	NewTask
	Reconnecting
	Moving

	// The manual lists these as limits.
	NoDaemon
	NoManager
	Stopping
	CachedName
	WrongPort
	LongRequest
	Overload

	// No healthy task is reachable. These must stay last.
	NoHealthyTask
	NodeOff

	excuses
)

var excuseNames = [excuses]string{
	None:          "NO EXCUSE",
	Crash:         "task crashed",
	Failing:       "task fails, no verdict yet",
	NotEjected:    "task fails, not ejected yet",
	LostMachine:   "machine lost",
	BrokenLink:    "link broken",
	BrokenPath:    "data path broken",
	SilentNode:    "task on a node without satld",
	Recovering:    "recovered task awaits its probe",
	NewTask:       "task has just begun to serve",
	Reconnecting:  "nodes reconnect",
	Moving:        "a node changes its address",
	NoDaemon:      "client on a node without satld",
	NoManager:     "new task unknown without a manager",
	Stopping:      "healthy task was told to stop",
	CachedName:    "cached address is not redirected",
	WrongPort:     "wrong target port",
	LongRequest:   "request outlasts a stop",
	Overload:      "task overloaded",
	NoHealthyTask: "no healthy task",
	NodeOff:       "client's node is off",
}

func (e Excuse) String() string { return excuseNames[e] }

// Avoidable reports whether a healthy task was reachable.
func (e Excuse) Avoidable() bool { return e < NoHealthyTask }
