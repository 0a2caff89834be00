// SPDX-License-Identifier: BSD-2-Clause

package problem

import (
	"satld/api/satl"
	"satld/internal/model/remedy"
)

const (
	constraintsKey = "deploy.placement.constraints"
	// StillOnLAN is said of a task that has no traffic of satld's, but an address of its own.
	StillOnLAN = "clients on the LAN still reach it"
)

// A task gets no node.
var (
	Unplaced      = Statement{reason: "unplaced", class: satl.Placement, cause: "{text}", try: "See which nodes are ready and active with `satl node ls`."}
	NoActiveNode  = Statement{reason: "no-active-node", class: satl.Placement, cause: "no node is ready and active", try: "See their states with `satl node ls`."}
	AwaitsData    = Statement{reason: "awaits-data", class: satl.Placement, cause: "{text}", try: "The task waits for its data, and starts by itself once that is available."}
	DataElsewhere = Statement{reason: "data-unavailable", class: satl.Placement, cause: "{source} is on node {node}, which {text}", try: AwaitsData.try}
	PeerElsewhere = Statement{
		reason: "peer-unavailable", class: satl.Placement, cause: "it shares the host's network with {other} on node {node}, which {text}",
		try: "It starts by itself when that node is back, or the other service has moved. A placement constraint lets it run apart.",
	}
	NoRoom = Statement{
		reason: "no-room", class: satl.Placement, key: "deploy.resources.reservations", cause: "no node has room for what it reserves", seen: "{text}",
		try: "Reserve less ({setting}, {setting}), or add a node.", settings: settings{remedy.ReservedMemory, remedy.ReservedCPU},
	}
	ReservesMemory = Statement{seen: "it reserves {bytes} of memory, and the largest node has {most bytes}"}
	ReservesCPUs   = Statement{seen: "it reserves {cpus} CPUs, and the largest node has {most cpus}"}
	HostPortInUse  = Statement{
		reason: "host-port-in-use", class: satl.Placement, key: "ports", cause: "{text}",
		try: "A node can run only one task with a port in host mode. Use fewer replicas, or publish the port in ingress mode.",
	}
	NodesFull = Statement{
		reason: "replicas-per-node", class: satl.Placement, cause: "{text}",
		try: "Use fewer replicas, add a node, or allow more on each", edit: edit{remedy.ReplicasPerNode.To("{count}")},
	}
	NetworkFull = Statement{
		reason: "network-full", class: satl.Placement, key: "networks", cause: "{text}",
		try: "Use fewer replicas, or replace the network by one with a larger subnet.",
	}
	OtherPlatform = Statement{
		reason: "other-platform", class: satl.Placement, key: "image", cause: "image {image} is for {text}, but the available nodes run {any name}",
		try: "Use an image that is built for {any name}, or add a node that can run this one.",
	}
	PlatformUnavailable = Statement{try: "Node {node} can run it, but is down, drained or paused: see `satl node ls`."}

	ConstrainedToDown = Statement{
		reason: "constraint-node-down", class: satl.Constraint, key: constraintsKey, cause: "node {node} is down, and no available node meets the constraint {names}",
		try: "Bring the node back, or change the constraint.",
	}
	ConstrainedToDrained = Statement{
		reason: "constraint-node-drained", class: satl.Constraint, key: constraintsKey, cause: "node {node} is drained or paused, and no available node meets the constraint {names}",
		try: "Run `satl node update --availability active {node arg}`.",
	}
	ConstraintsConflict = Statement{
		reason: "constraints-conflict", class: satl.Constraint, key: constraintsKey, cause: "no node meets all of the constraints {names}",
		try: "Correct the constraints, or give a node the labels that they ask for.",
	}
	ConstraintUnmet = Statement{reason: "constraint-unmet", class: satl.Constraint, key: constraintsKey, cause: "no node meets the constraint {text}", try: ConstraintsConflict.try}
	LabelNode       = Statement{try: "Correct the constraint, or label a node, as in `satl node update --label-add {text} {node arg}`."}
)

// A task runs, but gets no traffic.
var (
	NodeSilent = Statement{
		reason: satl.NodeSilent, class: satl.NodeLost, cause: "node {node} does not answer",
		try: "Check the machine and its network. Its tasks are replaced on other nodes once it counts as down.",
	}
	NodeShutsDown = Statement{
		reason: "node-shuts-down", class: satl.Placement, cause: "its task stops, because node {node} is shutting down",
		try: "It gets a new task when the node is back, or on another node that can run it.",
	}
	Withdrawn        = Statement{reason: "withdrawn", class: satl.Withdrawn, cause: "{text}", try: "See `satl health {service}`."}
	Unready          = Statement{reason: "unready", class: satl.Withdrawn, cause: "withdrawn from traffic by an operator", try: "To return it, run `satl ready {task}`."}
	NodeUnready      = Statement{try: "To return it, run `satl ready --node {node arg}`."}
	UnreadyOnLAN     = Statement{cause: "an operator has set it unready, but " + StillOnLAN}
	ContainerStopped = Statement{
		reason: "container-stopped", class: satl.Withdrawn, cause: "its container was stopped through the API, for example by a backup tool",
		try: "It stays stopped until you run `satl start {task}` on node {node}, or `satl compose up` in the project's directory.",
	}
	FilterBroken = Statement{reason: "filter-broken", class: satl.Overdue, cause: "it gets no traffic on node {node}: {text}", try: "Repair the packet filter of that node."}
)

const freeThePort = "Stop that process, or publish another port. On the node, `ss -lnp` or FreeBSD's `sockstat -l` names it."

// Clients do not reach a published port.
var (
	PortClosed = Statement{
		reason: "port-closed", class: satl.PortClosed, key: "ports", cause: "{closed port}",
		try: "Let the application listen on {port}, or remove the port. If it opens the port late, give the service a probe of that port.",
	}
	WrongAddress = Statement{reason: "port-wrong-address", class: satl.PortClosed, key: "ports", cause: "{closed port}", try: listenOnAll + ": published ports lead to its IPv4 address."}
	WrongTarget  = Statement{reason: "port-wrong-target", class: satl.PortClosed, key: "ports", cause: "{closed port}; the task listens on {ports}"}
	Retarget     = Statement{try: "Make the port that the application listens on the target of port {target}, or let it listen on {port}."}
	AlsoClosed   = Statement{seen: "{closed port}"}

	PortClaimed = Statement{
		reason: "port-claimed", class: satl.PortTaken, key: "ports", cause: "{text}",
		try: "Publish another port, or give the node another address. To take the port over, stop the jail or remove the rule.",
	}
	PortBlocked = Statement{
		reason: "port-of-process", class: satl.PortTaken, key: "ports", cause: "a process of the host has port {text} on node {names}, and gets the service's clients there",
		seen: "with the PROXY protocol, satld must listen on the port itself", try: freeThePort,
	}
	DropsPort = Statement{
		reason: "firewall-port", class: satl.FirewallDrops, cause: "{firewall} on node {node} drops the connections of other hosts to port {port}/{protocol}",
		seen: "probes pass, because the node does not have to forward them", try: "{firewall remedy}",
	}
	DropsNeighbours = Statement{
		reason: "firewall-services", class: satl.FirewallDrops, cause: "{firewall} on node {node} drops the connections of other services to it",
		seen: DropsPort.seen, try: DropsPort.try,
	}
)
