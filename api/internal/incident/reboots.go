// SPDX-License-Identifier: BSD-2-Clause

package incident

import (
	"time"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/api/satl"
	"satld/cluster/objects"
	"satld/internal/condition"
	"satld/internal/loop"
	"satld/internal/storepeek"
	"satld/orchestrator"
)

// rebootLag is how long after a boot the leader hears of the tasks that it has ended.
const rebootLag = time.Minute

// reboot is the end of a service's tasks with their machine. The status only says that their successors are starting.
type reboot struct {
	node  string
	at    time.Time // when the last one was found to have ended
	tasks uint64
}

// recentReboots returns them by the IDs of services.
func (j *journal) recentReboots(tx store.ReadTx) map[string]reboot {
	all := map[string]reboot{}
	for t := range storepeek.EachTaskInState(tx, api.TaskStateFailed) {
		at := orchestrator.Since(t)
		if at.After(j.now) || j.now.Sub(at) > rebootLag || condition.Of(t).Cause != condition.MachineRestarted {
			continue
		}
		if n := storepeek.Node(tx, t.NodeID); n != nil {
			r := all[t.ServiceID]
			all[t.ServiceID] = reboot{objects.HostName(n), loop.Later(r.at, at), r.tasks + 1}
		}
	}
	return all
}

// recordReboot begins an outage of a service, unless other tasks had taken over before, or it is recorded already.
func (j *journal) recordReboot(d satl.Diagnosis, r reboot) {
	missed := d.Serving < d.Desired || d.State == satl.Healthy && d.Since.After(r.at)
	if r.tasks == 0 || d.Job || !missed {
		return
	}
	k := key{Service(d.Name), topicHealth}
	if last := j.last(k); last != nil && (last.open() || last.End.After(r.at)) {
		return
	}
	f := satl.Finding{Kind: satl.FindingDegraded, Since: r.at, Problem: satl.NodeLost, Cause: "the machine of node " + r.node + " was off, or has restarted"}
	if gap := j.last(leaderKey); gap != nil && gap.Times == 1 && gap.Start.Before(r.at) && r.at.Sub(gap.End) < rebootLag {
		f.Since = gap.Start // as in a power cut
	}
	e := j.ongoing(k, f)
	if d.Serving == 0 || r.tasks >= d.Desired {
		f.Kind = satl.FindingDown
		e.Down.start(e.Active.Since)
	}
	e.note(f)
	e.Stack = d.Stack
}
