// SPDX-License-Identifier: BSD-2-Clause

package promise

import "satld/test/internal/schedule"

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
	NoManager

	// The manual gives these their time.
	Stopping
	CachedName
	LongRequest
	Overload

	// Known issues. Each has steps that show it: see Steps.
	NoDaemon
	CutOff
	Stranded
	WrongPort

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
	NoDaemon:      "a node stays without satld",
	CutOff:        "a node stays without a manager",
	Stranded:      "no remaining task is in reach",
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

// KnownIssue reports whether e is a fault of satld that docs/reference/known-issues.md lists.
func (e Excuse) KnownIssue() bool { return e.Steps() != "" }

// Steps returns the file in the simulation's testdata/known that shows a known issue, or "".
func (e Excuse) Steps() string { return knownIssues[e] }

var knownIssues = [excuses]string{
	NoDaemon:  "without-satld.steps",
	CutOff:    "without-manager.steps",
	Stranded:  "stop-first-behind-broken-path.steps",
	WrongPort: "wrong-port-beside-right.steps",
}

// KnownIssues returns all known issues.
func KnownIssues() (all []Excuse) {
	for e := range excuses {
		if e.KnownIssue() {
			all = append(all, e)
		}
	}
	return all
}

// Limit returns the longest time for which a client of a service may need the excuse after one event. For NoDaemon,
// CutOff and WrongPort, that event is the end of the schedule's fault.
func (e Excuse) Limit(spec schedule.Service) Limit {
	return [excuses]Limit{
		Crash:        AtOnce,
		Failing:      Withdrawal(spec, Hangs),
		NotEjected:   Ejection(Hangs),
		LostMachine:  MachineLoss,
		BrokenLink:   LinkLoss,
		BrokenPath:   PathLoss,
		SilentNode:   LinkLoss,
		Recovering:   Return(spec),
		NewTask:      AtOnce,
		Reconnecting: Repair,
		Moving:       NewAddress.then(Repair),
		NoManager:    ManagerSwitch,
		Stopping:     Drain,
		CachedName:   NameTTL,
		LongRequest:  Grace(spec),
		Overload:     Return(spec).then(LateProbe).then(Withdrawal(spec, Hangs)),
		NoDaemon:     Withdrawal(spec, Hangs),
		CutOff:       Repair.then(ManagerSwitch),
		Stranded:     Drain,
		WrongPort:    StopNotice,
	}[e]
}
