// SPDX-License-Identifier: BSD-2-Clause

// Package taskhealth has what a task's node and the judge of its health tell each other. The node states facts,
// and carries out actions. The rules are in package healthcheck/internal/judge.
package taskhealth

import (
	"context"
	"time"

	"satld/internal/model/advisory"
	"satld/internal/model/policy"
	"satld/traffic/redirect"
)

// Role is what a series of attempts is for.
type Role int

// The roles. Only the first two lead to a verdict, and show in the health that Docker's clients see.
const (
	Live    Role = iota // the task's first or only probe
	Ready               // a readiness probe beside that
	Checks              // the checks for ejection
	Label               // the health label of the task's image: see package advisory
	Sockets             // the looks that find out whether clients can reach the task

	Roles // their number
)

// Probes is the number of roles that lead to a verdict.
const Probes = Ready + 1

// Node is the node's side of one run of a task. Only the methods with a context may block.
type Node interface {
	Facts() Facts
	// Observe is called after a probe that has failed, and after each check.
	Observe(ctx context.Context, failed bool) Observation
	// Look samples the task's sockets.
	Look(ctx context.Context, l Look) Sight
	// Act takes the actions of one step, in order.
	Act([]Action)
}

// Setup is what stays the same during a run of a task.
type Setup struct {
	Gated       bool // its traffic waits for a probe
	StopsAtOnce bool // its replacement needs no permission, so a later pass cannot prevent that

	Ports        []redirect.Port // the published ones
	ProbedPorts  []uint16        // the TCP ports that are open while its probes pass
	UnprobedPort bool            // a published port is not among those
	DualStack    bool            // a probe may pass over IPv6 alone

	Label      advisory.Check // zero if its image has none, or another probe makes it needless
	OwnCommand bool           // it does not run the command of its image
}

// Route is how the gateway reaches a task. The zero value is that of a task without routes.
type Route struct {
	Exists   bool
	Port     uint16 // 0 while that is not known
	Unprobed bool   // the port may be closed although the task's probes pass
}

// Facts are what the node's record says about a task now.
type Facts struct {
	OfService  bool // it is no container of `run`
	Rules      policy.Rules
	FailOpen   bool
	Ejects     bool // its service wants the checks for ejection
	ImageProbe bool // its first probe is the image's
	Route      Route

	Admitted    bool // it has been in traffic
	Serves      bool // no verdict keeps it out
	Paused      bool
	Replaceable bool // it waits for its replacement
	Stops       bool

	InRollout bool // a rollout wants passes as proof
	MayBeCold bool // a rollout that proves its release has just brought it

	Outage   bool         // a service that it requires is down, or has just been
	Required Requirements // for its first probe
}

// Requirements are what a node knows about the services that a task requires. The zero value is that of a task
// that requires none.
type Requirements struct {
	// ExcusedUntil is a grace period after the last moment at which one of them had no serving task.
	ExcusedUntil time.Time
	// Patience is how long the task must have failed before it is replaced, because one of them may hang
	// unnoticed until then.
	Patience time.Duration
}

// Patient reports whether it is too early to replace a task that has been failing since the given time.
func (q Requirements) Patient(since, now time.Time) bool {
	return q.Patience > 0 && now.Sub(since) < q.Patience
}

// Observation is what the node knows of the task's service at the end of a probe.
type Observation struct {
	OthersServe bool // another task of its service does; known only after a failure
	BesideCalm  bool // such a task passes in its usual time
	Overloaded  bool // its traffic is that of an overloaded task
}
