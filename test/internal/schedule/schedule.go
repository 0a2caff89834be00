// SPDX-License-Identifier: BSD-2-Clause

// Package schedule describes what happens to a cluster in a test: the operator's commands, and faults.
// It generates schedules from seeds and shortens failing ones, and does not know who plays them.
//
// The text of a schedule has one step in a line:
//
//	cluster managers=1 workers=2 seed=0
//	create web replicas=2 on=workers
//	settle
//	unplug n1 20s   # the next step follows at once
//	wait 5s
//	crash web.1
package schedule

import (
	"slices"
	"time"
)

// Schedule is a cluster and what happens to it. It ends with an implicit Settle.
type Schedule struct {
	Managers, Workers int
	Seed              uint64 // for the player's own choices, such as latencies
	Steps             []Step
}

// Node is the number of a node, from 1. The managers come first.
type Node int

// Leader stands for the node that leads when the step is played.
const Leader Node = -1

// Services are the names that services can have. Seeds use the first two, and the next two for a SharedVolume.
var Services = []string{"web", "db", "c1", "c2", "c3", "c4", "c5", "c6", "c7", "c8", "c9", "c10", Cache, FirstName, SecondName, Members, Fixed}

// Seeds give Cache an Unnamed volume. FirstName and SecondName have one stack and the same data: see Rename.
const (
	Cache      = "cache"
	FirstName  = "pg"
	SecondName = "postgres"
)

// Members is the service to which seeds give the Preset, three or more replicas, and data in each slot.
const Members = "etcd"

// Fixed is the service to which seeds give an Address.
const Fixed = "dns"

// DefaultDeadline is that of a drain in the manual. A Drain for this time names none.
const DefaultDeadline = 5 * time.Minute

// OtherName returns what Rename makes of a name, or "".
func OtherName(name string) string {
	return map[string]string{FirstName: SecondName, SecondName: FirstName}[name]
}

// Original returns the name of a service before any Rename, which its stack and its data keep.
func Original(name string) string {
	if name == SecondName {
		return FirstName
	}
	return name
}

// Step is one command or fault. A step whose target does not exist has no effect.
type Step struct {
	Op      Op
	Service string
	// Task selects a running task of Service, from 1 in the order of slots, and wraps around. In a step
	// for a node, it selects that task's node.
	Task       int
	Node, Peer Node
	For        time.Duration // how long a fault lasts; without it, that of a task lasts until its process ends
	Settings   []Setting
}

// Op is the kind of a step.
type Op int

// The steps of the player itself, on services, on nodes, and faults.
const (
	Wait   Op = iota
	Settle    // waits until all faults have ended and all services have converged
	Expect    // requires that exactly Replicas tasks of Version get the service's traffic, and that a replica has its host name
	// Alarm and Recovery wait for the webhook's next message, which must be of that kind and begin with
	// Service, Node or the leader. A script with these steps may get no other message. Only the simulation plays them.
	Alarm
	Recovery

	Create
	Update // deploys the whole spec again, with Settings changed
	Scale
	Rollback // with Task, by so many revisions
	Promote
	Remove
	Withdraw       // satl unready for the slot Task
	Readmit        // satl ready
	DropHistory    // sets the cluster's limit for ended tasks to 0, and removes unused secrets, configs and networks
	RollBackVolume // that of the first slot, to a new snapshot
	MoveVolume     // that of the first slot, to Node

	Drain // For is the deadline
	Pause
	Activate
	Label // makes the node fit services that are OnLabelled
	Unlabel
	Unready
	Ready
	MakeManager
	MakeWorker

	Crash     // the task exits; without Task, all do
	Fail      // it answers 503 to clients and probes
	Hang      // it answers nothing
	Busy      // like Fail, but beside a readiness probe, the liveness probe passes
	SlowPulls // pulls on the node do not finish
	Unplug    // cuts the node from all others
	Cut       // cuts Node from Peer
	CutData   // cuts only their overlay networks; without Peer, those between Node and all others
	Freeze    // SIGSTOP for the daemon
	Stop      // SIGTERM
	Kill      // SIGKILL
	PowerOff
	Reboot // satld shutdown, SIGTERM, and then PowerOff for the step's time
	Leave  // a worker leaves the cluster. After For, the operator removes the node and joins it again
	Lose   // the same for a machine that is lost with its disk, unless the managers would lose their majority
	Flush  // nft flush ruleset. No seed has it, and the simulation has no rules: see chaos.WithFlushes

	// Only the simulation plays these two.
	FullDisk  // the node has no space for images and new containers
	Readdress // the machine has no address for the step's time, and then a new one

	Try // satl health try for Service, on Node, with a probe that contradicts the tasks' own
	Run // satl service run for Service, sent to Node. With For, the client is killed after that time

	// DeployJob deploys the stack of the one job, with Settings changed. Replicas are its completions, and
	// without Attempts it is not retried. Only the simulation plays these two.
	DeployJob
	RollBackJob

	// Spike gives Service so many more clients that probes time out in its tasks' queues. Only the simulation plays it.
	Spike

	// ComposeStop writes what `satl compose stop` does, for Service or else for the job, and does not wait. ComposeStart
	// undoes it, with Replicas. Only the simulation plays these two.
	ComposeStop
	ComposeStart

	// Rename deploys a Stacked service under its OtherName, with Settings changed, and removes it in the same write. In all
	// steps, either name stands for the service that exists. Only the simulation plays it.
	Rename

	// FailSlowly is like Fail, but clients and probes get 500 after 5 s, which is longer than a probe's timeout. Measure
	// is a Wait whose requests are also counted by themselves. Only the simulation plays these two.
	FailSlowly
	Measure

	// BackUp stops the container of a task through its node's API, and starts it after For. Without Task, it does so for all. It
	// needs a service with Compose, or the replica with an Unnamed volume. Only the simulation plays it.
	BackUp
)

var opNames = []string{
	Wait: "wait", Settle: "settle", Expect: "expect", Alarm: "alarm", Recovery: "recovery",
	Create: "create", Update: "update", Scale: "scale", Rollback: "rollback", Promote: "promote", Remove: "remove", MoveVolume: "move-volume",
	Withdraw: "withdraw", Readmit: "readmit", DropHistory: "drop-history", RollBackVolume: "roll-back-volume",
	Drain: "drain", Pause: "pause", Activate: "activate", Label: "label", Unlabel: "unlabel", Unready: "unready", Ready: "ready",
	MakeManager: "make-manager", MakeWorker: "make-worker",
	Crash: "crash", Fail: "fail", Hang: "hang", Busy: "busy", SlowPulls: "slow-pulls",
	Unplug: "unplug", Cut: "cut", CutData: "cut-data", Freeze: "freeze", Stop: "stop", Kill: "kill", PowerOff: "power-off", Reboot: "reboot", Leave: "leave", Lose: "lose",
	Flush: "flush", FullDisk: "full-disk", Readdress: "readdress", Try: "try", Run: "run", DeployJob: "deploy-job", RollBackJob: "roll-back-job", Spike: "spike",
	ComposeStop: "compose-stop", ComposeStart: "compose-start", Rename: "rename", FailSlowly: "fail-slowly", Measure: "measure", BackUp: "back-up",
}

func (o Op) String() string { return opNames[o] }

// Command reports whether an operator performs the step, through the API.
func (o Op) Command() bool {
	return Create <= o && o < Crash || slices.Contains([]Op{DeployJob, RollBackJob, ComposeStop, ComposeStart, Rename}, o)
}

// OnTasks reports whether the step is a fault of tasks.
func (o Op) OnTasks() bool { return Crash <= o && o <= Busy || o == FailSlowly }

// OnNode reports whether the step needs a node.
func (o Op) OnNode() bool { return MoveVolume <= o && o <= Run && !o.OnTasks() }
