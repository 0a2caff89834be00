// SPDX-License-Identifier: BSD-2-Clause

package condition

import (
	"cmp"
	"slices"
)

// Choice is what Pick has decided about a task.
type Choice struct {
	Standing
	Reason Reason // why it gets no new connections of its service; Picked if it does
	// Address is what becomes of connections to the task's own addresses. It is ahead of Stop if the
	// task is out of reach.
	Address Stage
	// Replaced is set if the task is left out, and a task within reach serves in its place.
	Replaced bool
	// BesideCalm is set if the task shows signs of load, and an endpoint that passes shows none.
	BesideCalm bool
	// Yields has the sorted pools in which an endpoint gives way to better tasks. It is usually nil, because tasks
	// differ in their pools only if they have different versions or closed ports.
	Yields []Pool
	// Keeps has the sorted pools in which a task stays although it is left out, because they have no other.
	Keeps []Pool
}

// Equal reports whether two choices are the same.
func (c Choice) Equal(o Choice) bool {
	sameClients := c.Address == o.Address && c.Replaced == o.Replaced && c.BesideCalm == o.BesideCalm
	samePools := c.Reason == o.Reason && slices.Equal(c.Yields, o.Yields) && slices.Equal(c.Keeps, o.Keeps)
	return c.Standing == o.Standing && samePools && sameClients
}

// In reports whether one of the task's pools leads to it.
func (c Choice) In(p Pool) bool {
	if hasPool(c.Yields, p) {
		return false
	}
	if hasPool(c.Keeps, p) {
		return true
	}
	if p.NetworkID != "" {
		return c.Named()
	}
	return c.Picked()
}

// sortPools sorts pools in place, for hasPool. A task with a range of ports has thousands.
func sortPools(pools []Pool) []Pool {
	slices.SortFunc(pools, Pool.compare)
	return pools
}

func hasPool(sorted []Pool, p Pool) bool {
	_, found := slices.BinarySearchFunc(sorted, p, Pool.compare)
	return found
}

func (p Pool) compare(o Pool) int {
	return cmp.Or(cmp.Compare(p.NetworkID, o.NetworkID), cmp.Compare(p.Proto, o.Proto), p.Port.Compare(o.Port))
}

// Picked reports whether the task is an endpoint of its service, also behind the published ports that it does not yield.
func (c Choice) Picked() bool { return c.Reason == Picked }

// Named reports whether the names and virtual IPs of its service lead to the task.
func (c Choice) Named() bool { return c.Picked() || c.Reason == ReasonAppUnhealthy }

// Serves reports whether the task is named, and passes its probes.
func (c Choice) Serves() bool { return c.Named() && c.Traffic == Serves }

// FailsOpen reports whether the task is an endpoint although it is unhealthy.
func (c Choice) FailsOpen() bool { return c.Picked() && c.Traffic == Fallback }

// LastResort reports whether the task is an endpoint although its node does not answer.
func (c Choice) LastResort() bool { return c.Picked() && c.Reach.Silent() }

// Available reports whether the task is known to serve, for this node or for others.
func (c Choice) Available() bool {
	if c.Reach.Silent() {
		return false
	}
	return c.Serves() || c.Reason == ReasonNoAddress
}

// Alive reports whether the task's own names resolve.
func (c Choice) Alive() bool { return c.Traffic != NoProcess && c.Reason != ReasonNodeDown }

// Broken reports whether the task runs but fails, so that its clients are better off with another one.
func (c Choice) Broken() bool {
	if c.FailsOpen() {
		return !c.Load.Overloaded()
	}
	return c.Reason == ReasonUnhealthy || c.Reason == ReasonEjected
}

// Lost reports whether the open connections to the task are to be reset: no packet reaches it, and
// this node has given it up. If only its daemon is gone, they still work.
func (c Choice) Lost() bool {
	if c.Named() || !c.Reach.Unreachable() {
		return false
	}
	return c.Address == HandedOver || c.Reach.Daemon == DaemonDown
}

var reasonTexts = [...]string{
	Picked:             "picked",
	ReasonNotRunning:   "not running",
	ReasonStopping:     "stopping",
	ReasonWithdrawn:    "withdrawn",
	ReasonStarting:     "starting",
	ReasonStandby:      "canary without traffic",
	ReasonUnhealthy:    "unhealthy",
	ReasonNoAddress:    "in no overlay network",
	ReasonNodeDown:     "node is down",
	ReasonNodeSilent:   "node does not answer",
	ReasonNoPath:       "no data path to its node",
	ReasonPortClosed:   "its port is closed",
	ReasonEjected:      "ejected",
	ReasonSucceeded:    "its successor serves",
	ReasonAppUnhealthy: "application is unhealthy on its node",
}

func (r Reason) String() string { return reasonTexts[r] }

// OutOfReach reports whether the reason is about the way to a task, which its own node cannot know.
func (r Reason) OutOfReach() bool {
	return r == ReasonNodeDown || r == ReasonNodeSilent || r == ReasonNoPath
}
