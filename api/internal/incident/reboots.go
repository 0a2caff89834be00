// SPDX-License-Identifier: BSD-2-Clause

package incident

import (
	"slices"
	"time"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/api/satl"
	"satld/cluster/objects"
	"satld/internal/model/condition"
	"satld/internal/store/storepeek"
	"satld/internal/util/loop"
	"satld/orchestrator/task"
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
	all, after := map[string]reboot{}, j.now.Add(-rebootLag)
	if gap := j.last(leaderKey); gap != nil && gap.Machine != "" && gap.End.After(after) { // no pass may have seen the last stops before it
		after = gap.Start.Add(-rebootLag)
	}
	for t := range storepeek.EachTaskInState(tx, api.TaskStateFailed) {
		at := task.Since(t)
		if at.After(j.now) || at.Before(after) || condition.Of(t).Cause != condition.MachineRestarted {
			continue
		}
		if n := storepeek.Node(tx, t.NodeID); n != nil {
			r := all[t.ServiceID]
			if r.tasks++; at.After(r.at) {
				r.node, r.at = objects.HostName(n), at
			}
			all[t.ServiceID] = r
		}
	}
	return all
}

// recordReboot begins an outage of a service, unless other tasks had taken over before, or it is recorded already.
func (j *journal) recordReboot(d satl.Diagnosis, r reboot) {
	missed := d.Serving < d.Desired || d.State.Settled() && d.Since.After(r.at)
	if r.tasks == 0 || d.Job || !missed {
		return
	}
	k := key{Service(d.Name), topicHealth}
	if last := j.last(k); last != nil && (last.open() || last.End.After(r.at)) {
		return
	}
	f := satl.Finding{Kind: satl.FindingDegraded, Since: r.at, Problem: satl.NodeLost, Cause: rebootCause(r.node)}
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

func rebootCause(node string) string {
	return "the machine of node " + node + " was off, or has restarted"
}

// recordBoot notes that a node was down for a reboot at about a time. If no pass has seen it down, its incident begins then.
func (j *journal) recordBoot(node string, at time.Time) {
	k := key{Node(node), topicDown}
	f := satl.Finding{Kind: satl.FindingDown, Since: at, Cause: rebootCause(node)}
	last := j.last(k)
	if seen := last != nil && (last.open() || at.Sub(last.End) <= rebootLag); !seen {
		j.ongoing(k, f).note(f)
	}
	e := j.edit(j.latest[k])
	if e.Reboot, e.Kind = true, satl.FindingDown; e.open() {
		e.Down.start(loop.Later(at, e.Active.Since))
	}
}

// linkReboots names the machine in the incidents of the services that have lost tasks with it.
func (j *journal) linkReboots(o observation) {
	for _, d := range o.Services {
		r, k := o.reboots[d.ID], key{Service(d.Name), topicHealth}
		if r.tasks == 0 {
			continue
		}
		j.recordBoot(r.node, r.at)
		if last := j.last(k); last != nil && (last.open() || last.End.After(r.at)) {
			j.edit(j.latest[k]).Machine = r.node
		}
	}
}

// rebootProblems are the problems that a service has merely because its node shuts down or boots.
var rebootProblems = []satl.ProblemKind{"", satl.NodeLost, satl.Placement, satl.Constraint, satl.Waiting, satl.RequiredDown, satl.Overdue}

// hasOwnCause reports whether an incident has had a problem that neither a reboot nor a slow start explains.
func (e *entry) hasOwnCause() bool {
	own := func(c satl.Cause) bool { return !slices.Contains(rebootProblems, c.Problem) }
	return !e.SlowStart && slices.ContainsFunc(e.Causes, own)
}

// weigh keeps hasOwnCause true to a finding that is about to be noted. The first real failure gets a place among the
// causes, even if symptoms have filled them.
func (e *entry) weigh(f satl.Finding, tentative bool) {
	if slices.Contains(rebootProblems, f.Problem) || e.hasOwnCause() {
		return
	}
	e.SlowStart = tentative
	if !tentative && !e.hasCause(f) {
		e.Causes = e.Causes[:min(len(e.Causes), maxCauses-1)]
	}
}

// rebootRecovery is how long after its node's return a service may need to start, in the order of its dependencies.
const rebootRecovery = 5 * time.Minute

// explains reports whether a node's reboot explains all of another incident. Both must have ended.
func (e *entry) explains(part *entry) bool {
	if !e.Reboot || e.Name != part.Machine || e.open() || part.open() {
		return false
	}
	if part.Crashes > 0 || part.hasOwnCause() {
		return false
	}
	return e.Start.Sub(part.Start) <= rebootLag && part.End.Sub(e.End) <= rebootRecovery
}

// rebootsOf returns the reboots that explain other incidents, by the numbers of those.
func (j *journal) rebootsOf() map[uint64]*entry {
	reboots := slices.DeleteFunc(slices.Clone(j.entries), func(e *entry) bool { return !e.Reboot })
	all := map[uint64]*entry{}
	for _, part := range j.entries {
		for _, e := range reboots {
			if e.explains(part) { // the latest one wins
				all[part.Number] = e
			}
		}
	}
	return all
}

// shownWith is shown for an incident that a reboot may explain. The causes that the status gave are then only symptoms.
func (e *entry) shownWith(reboot *entry, now time.Time) satl.Incident {
	in := e.shown(now)
	if reboot != nil {
		in.PartOf = reboot.id()
	}
	if reboot != nil && e.Type == satl.SubjectService {
		in.Causes = []satl.Cause{{Problem: satl.NodeLost, Text: rebootCause(reboot.Name)}}
	}
	return in
}
