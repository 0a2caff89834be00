// SPDX-License-Identifier: BSD-2-Clause

package traffic

import (
	"net/netip"
	"time"

	"satld/internal/model/condition"
	"satld/internal/util/loop"
	"satld/traffic/redirect"
)

// lostAfter is how long a task must stay lost until its connections are reset. They survive a shorter
// interruption of the network. With the time to notice a lost machine, it is less than 5 s.
const lostAfter = 2 * time.Second

// losses has the tasks whose connections are about to be reset, by container ID.
type losses map[string]loss

type loss struct {
	*record
	due time.Time
}

// update takes the changes of backends, and returns the flows and the addresses of the tasks that are due.
func (l losses) update(changes map[string]change, now time.Time) (flows []redirect.Flow, addrs []netip.Addr) {
	for id, c := range changes {
		switch {
		case endsOutOfReach(c):
			l[id] = loss{c.old, now} // at once, because a successor may get its address
		case c.now == nil || c.now.choice.Address == condition.Ended && !c.now.choice.Lost(): // it has not come back
		case !c.now.choice.Lost():
			delete(l, id)
		case !hasProcess(c.old) && !hasProcess(c.now): // it may be waiting for the address of a task that is in use
		case c.old == nil || !c.old.choice.Lost():
			l[id] = loss{c.now, now.Add(lostAfter)}
		}
	}
	for id, task := range l {
		if now.Before(task.due) {
			continue
		}
		delete(l, id)
		flows = append(flows, endedFlows(task.Backend)...)
		for _, e := range task.Endpoints {
			addrs = e.appendAddrs(addrs)
		}
	}
	for _, a := range addrs {
		flows = append(flows, redirect.Flow{Lost: a})
	}
	return flows, addrs
}

// endsOutOfReach reports whether a task has ended that this node had kept as its last resort. Its own resets cannot arrive.
func endsOutOfReach(c change) bool {
	kept := hasProcess(c.old) && c.old.choice.Reach.Unreachable() && !c.old.choice.Lost()
	return kept && !hasProcess(c.now)
}

func hasProcess(r *record) bool { return r != nil && r.choice.Traffic != condition.NoProcess }

// next returns when the first task is due, or limit if that is earlier.
func (l losses) next(limit time.Time) time.Time {
	for _, task := range l {
		limit = loop.Earlier(limit, task.due)
	}
	return limit
}
