// SPDX-License-Identifier: BSD-2-Clause

package condition

import (
	"cmp"
	"slices"

	"satld/internal/model/datapath"
)

// Reason is why a task gets no new connections of its service from a node.
type Reason int8

// The reasons, in the order of the rules that give them.
const (
	Picked Reason = iota // none: it is an endpoint

	ReasonNotRunning // its process has not started, or has ended
	ReasonStopping   // it drains, or has handed its address over
	ReasonWithdrawn  // it is paused, an operator has set it or its node unready, or it is a standby canary that fails
	ReasonStarting   // it has yet to pass its probes
	ReasonStandby    // it is a canary that gets no traffic until it is promoted
	ReasonUnhealthy  // a probe has withdrawn it, and its service does not fail open, or need not
	ReasonNoAddress  // it serves on another node, where this one cannot send packets

	ReasonNodeDown   // neither the leader nor this node hears its daemon
	ReasonNodeSilent // its daemon misses polls, or its machine is or was away
	ReasonNoPath     // its node answers, but packets get lost in the overlay network

	ReasonPortClosed   // it does not listen where other tasks do
	ReasonEjected      // it fails the frequent checks, or is in its penalty time
	ReasonSucceeded    // its successor in a rollout serves
	ReasonAppUnhealthy // its application is unhealthy on its node; this affects only published ports
)

// Pick decides which tasks of one service are its endpoints on this node, and returns a choice for each task.
// Published ports, names, virtual IPs and the closing of connections all follow from the result.
//
// Only ownReason can leave a service without endpoints: the later rules compare tasks, and keep the best.
func Pick(tasks []Candidate) []Choice {
	choices := make([]Choice, len(tasks))
	for i, t := range tasks {
		choices[i] = Choice{Standing: t.Standing, Reason: t.ownReason(), Address: t.Stop}
	}
	keepBest(tasks, choices)
	preferBusy(choices)
	preferListening(tasks, choices)
	eject(tasks, choices)
	preferSuccessors(tasks, choices)
	avoidUnhealthyApps(tasks, choices)
	moveClients(choices)
	fillEmptyPools(tasks, choices)
	return choices
}

// Traffic returns which connections the condition allows. The task's node reports the result to the others.
func (c Condition) Traffic() Traffic {
	unready := c.Holds&(TaskUnready|NodeUnready) != 0
	canary := c.Holds&Canary != 0
	switch {
	case c.Stop != Live, c.Holds&Paused != 0:
		return Excluded
	case !c.Passed():
		return Starting
	case unready:
		return Excluded // an order, so its service does not fail open to it
	case canary && c.Unhealthy():
		return Excluded // nor to a version that was not promoted
	case canary:
		return Standby
	case c.Unhealthy():
		return Fallback
	}
	return Serves
}

// ownReason returns what rules a task out whatever becomes of the others, or Picked.
func (t Candidate) ownReason() Reason {
	switch {
	case t.Traffic == NoProcess:
		return ReasonNotRunning
	case t.Traffic == Excluded && t.Stop != Live:
		return ReasonStopping
	case t.Traffic == Excluded:
		return ReasonWithdrawn
	case t.Traffic == Starting:
		return ReasonStarting
	case t.Traffic == Standby:
		return ReasonStandby
	case t.Traffic == Fallback && !t.FailOpen && t.Load == Calm: // or else it may only be busy
		return ReasonUnhealthy
	case t.Traffic == Fallback && t.Reach.NoAddress:
		return ReasonUnhealthy
	case t.Reach.NoAddress:
		return ReasonNoAddress
	}
	return Picked
}

// distance orders tasks by how likely a packet is to reach them.
type distance int

const (
	near              distance = iota
	silent                     // only its daemon is gone
	doubtful                   // its machine may have restarted, or large packets get lost
	doubtfulSilent             // and its daemon does not answer
	unreachable                // its machine or the path to it is lost
	unreachableSilent          // and has been for several polls
)

func (d distance) probablyGone() bool { return d >= doubtfulSilent }

func (r Reach) distance() distance {
	withDaemon, withoutDaemon := near, silent
	switch {
	case r.Machine == MachineLost || r.Path == datapath.All:
		withDaemon, withoutDaemon = unreachable, unreachableSilent
	case r.Machine == MachineUnconfirmed || r.Path != datapath.None:
		withDaemon, withoutDaemon = doubtful, doubtfulSilent
	}
	if r.Silent() {
		return withoutDaemon
	}
	return withDaemon
}

// Unreachable reports whether no packet reaches the task.
func (r Reach) Unreachable() bool { return r.distance() >= unreachable }

// reason returns why a task that is not near is avoided.
func (r Reach) reason() Reason {
	switch {
	case r.Daemon == DaemonDown:
		return ReasonNodeDown
	case r.Silent() || r.Machine != MachinePresent:
		return ReasonNodeSilent
	}
	return ReasonNoPath
}

// compare orders the better task first. A healthy one is better than a near one, except that a task that is
// probably gone is worse than any other.
func compare(a, b Standing) int {
	da, db := a.Reach.distance(), b.Reach.distance()
	aGone, bGone := da.probablyGone(), db.probablyGone()
	switch {
	case aGone && !bGone:
		return 1
	case bGone && !aGone:
		return -1
	case a.Traffic == Fallback && b.Traffic == Serves:
		return 1
	case b.Traffic == Fallback && a.Traffic == Serves:
		return -1
	}
	return cmp.Compare(da, db)
}

// keepBest leaves out the tasks that are worse than others. So a service fails open only if it has no healthy
// task, and a task on a silent node is its last resort.
func keepBest(tasks []Candidate, choices []Choice) {
	left := picked(choices)
	if len(left) == 0 {
		return
	}
	order := func(i, j int) int { return compare(tasks[i].Standing, tasks[j].Standing) }
	slices.SortFunc(left, order)
	if order(left[0], left[len(left)-1]) == 0 {
		return // all are equal, as usual
	}
	best := tasks[left[0]]
	keeper := make(map[Pool]int) // the best task that stays in each pool
	for _, i := range left {
		t := tasks[i]
		pools := t.Member.Pools()
		var covered []Pool
		for _, p := range pools {
			if k, kept := keeper[p]; kept && order(k, i) < 0 {
				covered = append(covered, p)
			}
		}
		if reason := t.reasonBeside(best, len(covered), len(pools)); reason != Picked {
			choices[i].Reason = reason
			continue
		}
		choices[i].Yields = sortPools(covered)
		for _, p := range pools {
			if _, kept := keeper[p]; !kept {
				keeper[p] = i
			}
		}
	}
}

// reasonBeside returns why a task gives way to the best one of its service, or Picked. covered is
// how many of its pools have a better task.
func (t Candidate) reasonBeside(best Candidate, covered, pools int) Reason {
	switch {
	case compare(t.Standing, best.Standing) == 0:
		return Picked
	case t.Traffic == Fallback && best.Traffic == Serves:
		return ReasonUnhealthy
	case covered > 0 && t.Reach.distance().probablyGone():
		return t.Reach.reason() // its clients must move, and it would answer none in its other pools
	case covered < pools:
		return Picked // neither silence nor doubt empties a pool
	}
	return t.Reach.reason()
}

// preferBusy leaves out the unhealthy tasks that answer their probes with errors, if another one passes late.
func preferBusy(choices []Choice) {
	if !slices.ContainsFunc(choices, func(c Choice) bool { return c.FailsOpen() && c.Load == Busy && c.Reach.distance() == near }) {
		return
	}
	for i, c := range choices {
		answersErrors := c.Load == Shedding || c.Load == Calm
		if c.FailsOpen() && answersErrors {
			choices[i].Reason = ReasonUnhealthy
		}
	}
}

// eject leaves out the tasks that fail their checks, and then those in their penalty time. It keeps at least
// half of the tasks, and all if all fail alike, because the rest would only get more load.
func eject(tasks []Candidate, choices []Choice) {
	checked := slices.DeleteFunc(picked(choices), func(i int) bool { return !choices[i].Available() || choices[i].Yields != nil })
	left, least := len(checked), (len(checked)+1)/2
	hasCalm := slices.ContainsFunc(checked, func(i int) bool { return tasks[i].Checks == ChecksPass && tasks[i].Load == Calm })
	for i, t := range tasks {
		choices[i].BesideCalm = hasCalm && t.Load != Calm
	}
	// Without a calm task, the service needs all that work. Envoy calls that its panic threshold.
	worse := slices.DeleteFunc(checked, func(i int) bool { return tasks[i].Checks == ChecksPass || !hasCalm && tasks[i].works() })
	if len(worse) == left {
		// A spike may have just begun. Those that it explains best stay.
		most := 0
		for _, i := range worse {
			most = max(most, tasks[i].doubt())
		}
		worse = slices.DeleteFunc(worse, func(i int) bool { return tasks[i].doubt() == most })
	}
	slices.SortFunc(worse, func(i, j int) int {
		return cmp.Or(cmp.Compare(tasks[j].Checks, tasks[i].Checks), cmp.Compare(tasks[i].doubt(), tasks[j].doubt()), cmp.Compare(tasks[i].ID, tasks[j].ID))
	})
	replicas := countReplicas(tasks)
	for _, i := range worse {
		left--
		if left < least {
			return
		}
		if tasks[i].Checks == InPenalty && 2*left < replicas {
			return // it passes, and is needed in the place of those that are out for other reasons
		}
		choices[i].Reason = ReasonEjected
	}
}

// doubt orders failing tasks: those whose failures no load can explain come first, and then those that only turn probes away.
func (s Standing) doubt() int {
	switch s.Load {
	case Calm:
		return 0
	case Shedding:
		return 1
	default:
		return 2
	}
}

// works reports whether a task passes, even if late or in its penalty time.
func (s Standing) works() bool { return s.Load == Busy || s.Checks == InPenalty }

// countReplicas returns how many tasks would share this node's traffic if all were well.
func countReplicas(tasks []Candidate) (n int) {
	for _, t := range tasks {
		if t.Traffic != NoProcess && t.Traffic != Standby && !t.Reach.NoAddress {
			n++
		}
	}
	return n
}

// avoidUnhealthyApps takes the tasks whose application is unhealthy on their node out of the published ports, if
// each of these has a task against which nothing is known. Names stay, because the application may need them to recover.
func avoidUnhealthyApps(tasks []Candidate, choices []Choice) {
	if !slices.ContainsFunc(tasks, func(t Candidate) bool { return t.AppUnhealthy }) {
		return
	}
	left := picked(choices)
	covered := make(map[Pool]bool)
	for _, i := range left {
		if !tasks[i].spotless() {
			continue
		}
		for _, p := range tasks[i].Member.Pools() {
			covered[p] = true
		}
	}
	for _, i := range left {
		ports := slices.DeleteFunc(slices.Clone(tasks[i].Member.Pools()), func(p Pool) bool { return p.NetworkID != "" })
		needed := len(ports) == 0 || slices.ContainsFunc(ports, func(p Pool) bool { return !covered[p] })
		if tasks[i].AppUnhealthy && !needed {
			choices[i].Reason = ReasonAppUnhealthy
		}
	}
}

// moveClients decides what becomes of the addresses and open connections of the tasks that are left out.
func moveClients(choices []Choice) {
	served, replaced, nearest := false, false, unreachableSilent
	for _, c := range choices {
		if c.Picked() {
			served, nearest = true, min(nearest, c.Reach.distance())
		}
		if c.Serves() && c.Reach.distance() == near {
			replaced = true
		}
	}
	for i := range choices {
		c := &choices[i]
		if c.Named() {
			continue
		}
		c.Replaced = replaced
		avoided := c.Reach.Silent() || c.Reach.distance() > nearest
		if !avoided {
			continue
		}
		c.Reason = c.Reach.reason() // what else is known of it may be old
		switch {
		case c.Reach.Daemon == DaemonDown:
			c.Address = Ended
		case served && c.Address != Ended:
			c.Address = HandedOver
		}
	}
}

// fillEmptyPools keeps a task that may only be busy, or is in its penalty time, in the pools that have no endpoint.
// That happens while an update changes the service's networks or ports.
func fillEmptyPools(tasks []Candidate, choices []Choice) {
	if !slices.ContainsFunc(choices, Choice.resting) {
		return
	}
	served := make(map[Pool]bool)
	for i, t := range tasks {
		for _, p := range t.Member.Pools() {
			served[p] = served[p] || choices[i].In(p)
		}
	}
	for i, t := range tasks {
		if choices[i].resting() {
			choices[i].Keeps = sortPools(slices.DeleteFunc(slices.Clone(t.Member.Pools()), func(p Pool) bool { return served[p] }))
		}
	}
}

// resting reports whether a task is left out for its health, although it may work.
func (c Choice) resting() bool {
	forHealth := c.Reason == ReasonEjected || c.Reason == ReasonUnhealthy
	mayWork := c.works() || c.Load == Stalled
	return forHealth && mayWork && !c.Reach.NoAddress
}

// picked returns the indexes of the tasks that no rule has left out so far.
func picked(choices []Choice) []int {
	indexes := make([]int, 0, len(choices))
	for i, c := range choices {
		if c.Picked() {
			indexes = append(indexes, i)
		}
	}
	return indexes
}
