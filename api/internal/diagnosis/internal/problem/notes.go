// SPDX-License-Identifier: BSD-2-Clause

package problem

import (
	"satld/api/satl"
	"satld/healthcheck"
	"satld/internal/model/remedy"
)

const (
	reachAnyway = "To reach it anyway, "
	undoAccess  = "That admits all clients, so undo it afterwards."
)

// Notes about probes.
var (
	NoProbe      = Statement{note: satl.NoProbe, cause: "no probe: a task counts as healthy as long as it runs"}
	ProbeItsPort = Statement{
		try: "Add one with {setting}, or at least probe its port", edit: edit{remedy.ProbeTCP.To("{port}")},
		then: "If it needs none, say so with {setting}.", settings: settings{remedy.ProbeHTTP, remedy.NoProbe},
	}
	AddAnyProbe = Statement{
		try: "Add one with {setting}, {setting} or {setting}, or use its image's with {setting}. If it needs none, say so", edit: edit{remedy.NoProbe.On()},
		settings: settings{remedy.ProbeCommand, remedy.ProbeHTTP, remedy.ProbeTCP, remedy.ProbeInherit},
	}
	Waived = Statement{
		note: satl.NoProbe, cause: "no probe: the HEALTHCHECK of its image has never passed in this service, so tasks run without it",
		try: "See why with " + tryProbe + ". If it is meant for another program, give the service its own probe, or none", edit: edit{remedy.NoProbe.On()},
	}
	Redirect = Statement{
		note: satl.Redirect, cause: "its probe passes on a redirect (HTTP {status}), and does not check the page behind it",
		try: "Probe a path that answers by itself. If the redirect is what should pass, name its status",
	}

	NoAccess      = Statement{note: satl.NoAccess, cause: "it gets no traffic while its probe fails, not even for an admin page"}
	FailOpen      = Statement{try: reachAnyway + "let failing tasks have traffic", edit: edit{remedy.FailOpen.On()}, then: undoAccess}
	OnlyReport    = Statement{try: reachAnyway + "let its probe only report", edit: edit{remedy.ProbeAction.To(healthcheck.None.String())}, then: undoAccess}
	TurnProbesOff = Statement{try: reachAnyway + "turn its probes off", edit: edit{remedy.NoProbe.On()}, then: undoAccess}

	NodesAvoided = Statement{note: satl.NodeAvoided, cause: "traffic prefers other nodes to {names}, where the application is unhealthy: {text}", try: "Run `satl apps` on {node}."}
	AllAvoided   = Statement{
		note: satl.NodeAvoided, cause: "the application is unhealthy on every node with a serving task, so all of these get traffic: {text}",
		try: NodesAvoided.try,
	}
)

// Notes about ports and clients.
var (
	PortUnused            = Statement{note: satl.PortUnused, cause: "{closed port}", try: "Unless the application opens it on demand, remove the port."}
	PortUnusedBehindProxy = Statement{
		note: satl.BehindProxy, cause: "{closed port}; other services reach the task on {ports}",
		try: "If that port is for a feature that is off, remove it. If clients are meant to use it, correct its target.",
	}
	PortShared     = Statement{note: satl.PortShared, cause: "{text}"}
	PortOfProcess  = Statement{note: satl.PortShared, cause: "a process of the host has port {text} on node {names}, and answers there whenever no task serves", try: freeThePort}
	AddressMissing = Statement{
		note: satl.AddressMissing, cause: "no node has the address {source}, so its ports there do not answer",
		try: "Add it with {text}, and to the node's configuration for the next boot.",
	}
	ClientsPinned = Statement{
		note: satl.ClientsPinned, cause: "clients keep their connections to the older tasks, so the new tasks get none of their requests",
		try: "Limit the age of connections in the client's pool or in the server: keepalive_time in nginx, MaxConnectionAge in gRPC.",
	}
	RunsApart = Statement{
		note: satl.RunsApart, cause: "it runs on node {node}, so it does not reach {other} on localhost, which runs on node {text}",
		try: "{restart} moves it there, if it fits.",
	}
	PinnedApart = Statement{note: satl.RunsApart, cause: RunsApart.cause, try: "Move the data of one of them to the other's node. `satl volume ls` lists the volumes."}
)

// Other notes.
var (
	OtherCause    = Statement{note: satl.OtherCause, cause: "task {task} has another problem: {cause}"}
	AwaitsMembers = Statement{
		note: satl.AwaitsMembers, cause: "to keep a majority of the members serving, its rollout waits for {text}",
		try: "It continues by itself when they serve.",
	}
	SurvivedKill     = Statement{note: satl.OOMKill, cause: "the kernel has killed a process of task {task} for memory, and the task runs on"}
	SurvivedShortage = Statement{
		note: satl.OOMKill, cause: "the kernel has killed a process of task {task} because its node was short of memory, and the task runs on",
		try: ShortageAdvice,
	}
	LimitsIgnored = Statement{
		note: satl.LimitsIgnored, cause: "its resource limits are not enforced on {names}",
		try: "Put kern.racct.enable=1 into /boot/loader.conf there, and reboot.",
	}
	IgnoredLabel = Statement{note: satl.IgnoredLabel, cause: "{text}", try: "Correct or remove the label."}
	IgnoredKeys  = Statement{
		note: satl.IgnoredKeys, cause: "keys of its Compose file that have no effect: {names}",
		try: "Check that the service works without them.",
	}
)
