// SPDX-License-Identifier: BSD-2-Clause

// Package condition has the one value that says whether a task serves, and why not. The task's node
// derives it from the container's record, and the managers find it in the task's status (Of). Text is only for people.
//
// pick.go and giveway.go have every rule that keeps traffic from a task. Each node applies them with Pick to its own tasks and
// to those that others report.
package condition

import (
	"time"

	"github.com/moby/swarmkit/v2/api"

	"satld/internal/model/advisory"
	"satld/internal/model/liveness"
	"satld/internal/model/restart"
)

// Condition is what a node knows about a task. The zero value is that of a task that serves. Stores hold
// it as JSON, so names and numbers never change. It has no output of probes.
type Condition struct {
	Health    Verdict `json:",omitzero"` // of its first or only probe
	Readiness Verdict `json:",omitzero"` // of a readiness probe beside that
	Holds     Hold    `json:",omitzero"`
	Stop      Stage   `json:",omitzero"`
	Cause     Cause   `json:",omitzero"`

	Outage     Outage        `json:",omitzero"` // that excuses its failures
	Streak     bool          `json:",omitzero"` // it is a canary whose last probe has failed, even below the threshold
	StartLimit time.Duration `json:",omitzero"` // for its first pass, if its image allows more than its spec
	Waited     time.Duration `json:",omitzero"` // for its image, when the cause GettingImage was reported
	Restarts   restart.Tally `json:",omitzero"` // by its node, while there was no leader
	Ports      *Ports        `json:",omitzero"` // nil unless published ones are closed
	FileLimit  uint64        `json:",omitzero"` // of open files, while a process of it has no more
	App        App           `json:",omitzero"`
	Overload   Overload      `json:",omitzero"` // an ended task keeps it if it was stopped for its health
	Stalled    bool          `json:",omitzero"` // it is unhealthy, its probes time out, and none passes late
	NodeShort  bool          `json:",omitzero"` // its processes were killed because its node was short of memory, and not at its own limit
	Starved    bool          `json:",omitzero"` // its probes are slow, and other work on its node keeps it or satld from the CPUs
	Waived     bool          `json:",omitzero"` // it runs without the HEALTHCHECK of its image, which has never passed in its service

	// Suspended means that its container is or was held for the stop of its service, and has not passed its probes since.
	Suspended bool `json:",omitzero"`

	// PullError is why the last attempt to get its image has failed, while it is PREPARING and its node tries again.
	PullError string `json:",omitempty"`

	// Advisory is what the health label of its image says. It has no effect on its traffic. An ended task keeps it.
	Advisory advisory.State `json:",omitzero"`

	// PID is that of a stack's task which runs but has yet to pass its probe. Other services may wait only for its start.
	PID int `json:",omitzero"`

	// RoutePort is the port that the routes of its service lead to, or 0 if it has none or that is not known.
	RoutePort uint16 `json:",omitzero"`

	// NoListener means that a task has no socket on which clients could reach it. False may mean unknown.
	NoListener bool `json:",omitzero"`

	// These are only set on a task with taskstate.Rollout.DataOf.
	Untouched bool   `json:",omitzero"`  // it has ended, and its data is as it was before its start
	Snapshots string `json:",omitempty"` // of its volumes from before its start, as VOLUME@NAME and separated by spaces

	// Capacity is for how many tasks of its service its node has memory, by what the old ones use. It is only set while
	// a task of a wave is READY. 0 means unknown.
	Capacity int `json:",omitzero"`

	// Lasted means that a task of a service that may complete has run for longer than facts.BriefRun.
	Lasted bool `json:",omitzero"`

	// Ran is how long its process ran, or 0 if that is not reported. It is after a crash, in a rollout, and for a task that may complete.
	Ran time.Duration `json:",omitzero"`

	// These are only set with policy.Rollout.Proves, from the task's first pass until its rollout has proven it.
	Unconfirmed bool          `json:",omitzero"` // a probe has passed only once, or has failed since its last pass
	Accepts     bool          `json:",omitzero"` // it has passed a probe or listens on a published port, and Ports is known
	Confirming  time.Duration `json:",omitzero"` // from its first pass to its second, unless it has Struggled

	// Struggled means that such a task has failed a probe or a check, or has shown signs of load, between its
	// first pass and the end of its rollout.
	Struggled bool `json:",omitzero"`

	// WellSince is since when it has served without a problem, if that is long before its status, which each change renews.
	WellSince time.Time `json:",omitzero"`

	// These only give notes in the service's status.
	Redirect int  `json:",omitzero"` // the HTTP status of a redirect on which a probe passes
	OOMKill  bool `json:",omitzero"` // the kernel has killed one of its processes for memory
	Unprobed bool `json:",omitzero"` // it would inherit a HEALTHCHECK, but its image has none
	Pinned   bool `json:",omitzero"` // since its service has grown, its clients have kept their connections and opened no other
}

// Verdict is what a probe says about a task's traffic.
type Verdict int

// The verdicts.
const (
	Passing     Verdict = iota // or there is no such probe
	Pending                    // it has yet to pass
	Failing                    // until it passes again
	Replaceable                // until it passes again, or is stopped for its health
)

// Hold is a set of reasons to keep traffic from a task, whatever its probes say.
type Hold int

// The holds.
const (
	Canary      Hold = 1 << iota // until it is promoted
	TaskUnready                  // set by an operator
	NodeUnready                  // likewise
	Paused
	Stopped // a client has stopped its container, or is doing so; always with Paused, which earlier releases know
)

// Stage is how far the stop of a task has come.
type Stage int

// The stages.
const (
	Live       Stage = iota // it was not told to stop
	Draining                // it is in no pool, but its own address still leads to it
	HandedOver              // its address leads to the other tasks of its service
	Ended
	Restarting // it has ended, and its node starts it again unless a leader returns first
)

// Cause is why a task has ended, or what else is wrong with it.
type Cause int

// The causes.
const (
	NoCause          Cause = iota
	Exited                 // its process has failed
	OutOfMemory            // the kernel has killed it
	Unhealthy              // it was stopped for its health
	MachineRestarted       // which is not its failure
	Evicted                // by the constraint enforcer of an earlier release
	GettingImage           // it is PREPARING, and still receives its image
	LimitsRefused          // it runs, and keeps its old limits
)

// Overload is how a task's probe has failed lately, although it has also passed, late or now and then.
type Overload int

// The overloads.
const (
	NoOverload Overload = iota
	ProbeTimesOut
	ProbeCannotRun
)

// App is what the health of a task's application on its node means for the task. The texts name rules, and
// quote nothing that the application has written.
type App struct {
	FileProblem string `json:",omitempty"` // what is wrong with the application's status file, if this task keeps it
	Unhealthy   string `json:",omitempty"` // why the application is, if the task's service follows its health
}

// Avoided reports whether tasks on other nodes should get the task's traffic.
func (a App) Avoided() bool { return a.Unhealthy != "" }

// Outage is a required service that excuses the failures of a task.
type Outage struct {
	Service string // "" if there is none
	Over    bool   `json:",omitempty"` // it has served again for less than healthcheck.RequiredGrace
}

// Passed reports whether the task has passed all its probes once, so that it could get traffic.
func (c Condition) Passed() bool { return c.Health != Pending && c.Readiness != Pending }

// Unhealthy reports whether a probe has withdrawn the task.
func (c Condition) Unhealthy() bool { return c.Health >= Failing || c.Readiness >= Failing }

// Excused reports whether the task fails, or has failed, while a service that it requires is down.
func (c Condition) Excused() bool { return c.Outage.Service != "" }

// DockerState returns the state in which Docker's clients see a task of this condition. Proxies such as
// Traefik route to every running task, so one that gets no traffic is not running. But if its service has
// no task that serves, an unhealthy or silent one is: a proxy would learn of its return only with its next poll.
func (c Condition) DockerState(t *api.Task, served bool) api.TaskState {
	switch traffic := c.Traffic(); {
	case t.Status.State != api.TaskStateRunning:
		return t.Status.State
	case c.Holds&Canary != 0:
		return api.TaskStateReady
	case t.DesiredState > api.TaskStateRunning, traffic == Serves && !liveness.Absent(t), traffic <= Fallback && !served:
		return api.TaskStateRunning
	}
	return api.TaskStateStarting
}
