// SPDX-License-Identifier: BSD-2-Clause

// Package taskhealth has what a task's node and the judge of its health tell each other. The node states facts,
// and acts on the conclusions. The rules are in package healthcheck/internal/judge.
package taskhealth

import (
	"context"

	"satld/internal/model/condition"
)

// Role is what a probe is for.
type Role int

// The roles.
const (
	Live   Role = iota // the task's first or only probe
	Ready              // a readiness probe beside that
	Checks             // the checks for ejection; their probe looks at the task's ports
)

// Node is the node's side of one run of a task. Probes with equal Nodes are judged together. Only the methods with a context may block.
type Node interface {
	// Recorded returns the last conclusions, which may be those of an earlier daemon.
	Recorded() (Standing, Ejection)
	Facts() Facts
	// Observe is called after a probe that has failed, and after each check.
	Observe(ctx context.Context, failed bool) Observation
	// Vitals returns what the task runs now.
	Vitals(ctx context.Context) Vitals
	// Ports returns where the task listens now. It is cheap enough to be called many times a second.
	Ports(ctx context.Context) Ports

	// Report is called when the standing has changed.
	Report(Standing)
	// Eject is called after each check of a failing task, and when it no longer fails.
	Eject(Ejection)
}

// Facts are what the node's record says about a task.
type Facts struct {
	OfService   bool // it is no container of `run`
	Preset      bool
	FailOpen    bool
	Admitted    bool // it has been in traffic
	Paused      bool
	Replaceable bool // it waits for its replacement
	Outage      bool // a service that it requires is down, or has just been
}

// Observation is what the node sees at the end of a probe.
type Observation struct {
	OthersServe bool // another task of its service does; known only after a failure
	BesideCalm  bool // such a task passes in its usual time
	Overloaded  bool // its traffic is that of an overloaded task
}

// Vitals are what a task runs at a moment. They are unknown if there are no processes.
type Vitals struct {
	Listens   bool  // on a TCP port, even if only on its loopback
	Processes []int // their IDs
}

// Ports are the TCP ports of a task.
type Ports struct {
	Listening []uint16 // on which others can reach it, so not those of its loopback; none if that is unknown
	Published []uint16 // the targets of its published ports
}

// Standing is what a task's results say beside its verdicts.
type Standing struct {
	Load     condition.Load
	Overload condition.Overload
	NoQueue  bool // its clients would wait in vain
	Spared   Spared
}

// Spared is why a task keeps running even if a verdict asks for its replacement. Its successor need not wait.
type Spared int

// The reasons.
const (
	NotSpared Spared = iota
	InDoubt          // it may yet turn out to be busy
	Excused          // a required service is down, so its next probe lifts the verdict
)

// Ejection is what the checks of a task have shown. condition.Pick decides which failing tasks are ejected.
type Ejection struct {
	Failing   string // why it should be ejected, or ""
	InPenalty bool   // it passes again, and stays Failing only for its earlier ejections
	Lasting   bool   // the failure is more than a hiccup
}
