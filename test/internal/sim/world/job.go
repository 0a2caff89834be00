// SPDX-License-Identifier: BSD-2-Clause

package world

import (
	"slices"
	"time"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/internal/model/facts"
	"satld/internal/store/storepeek"
	"satld/swarmspec"
	"satld/test/internal/operator"
	"satld/test/internal/schedule"
	"satld/test/internal/sim"
)

const (
	// jobTime is how long a task of the job takes: longer than a silent node needs to count as down.
	jobTime = 20 * time.Second
	// jobHistory is the limit of a slot's tasks, and some that are about to be deleted.
	jobHistory = 5 + 3
)

// place says which part of which run a task is an attempt at.
type place struct {
	run, slot uint64
	node      string // in a global job
}

// job judges the job of schedule.DeployJob by its processes. The store only says which run they belong to.
type job struct {
	w       *world
	spec    schedule.Service
	stopped bool // by schedule.ComposeStop
	version uint64
	run     uint64
	runs    map[uint64]time.Time // when each was started
	counted time.Time            // since when the schedule counts; schedule.ComposeStart moves that
	places  map[string]place     // by task ID

	asked      uint64 // runs that the operator has asked for, and that have not been seen
	forced     int    // the highest value of Force so far
	rolledBack bool
	drained    []*machine

	processes []*process // that have started
	judged    int        // how many of them check has seen
}

// announce notes what a command allows, before it is sent.
func (j *job) announce(step schedule.Step) {
	switch step.Op {
	case schedule.Drain:
		j.drained = append(j.drained, j.w.machineOf(step))
	case schedule.RollBackJob:
		j.rolledBack = true
	case schedule.DeployJob:
		next := j.spec.With(step.Settings...)
		j.forced = max(j.forced, next[schedule.Force])
		if j.version > 0 && j.asksForRun(next) {
			j.asked++
		}
	}
}

func (j *job) asksForRun(next schedule.Service) bool {
	switch {
	case next[schedule.Force] > j.spec[schedule.Force]:
		return true
	case next.Has(schedule.Every):
		return false
	case next != j.spec, j.rolledBack, next.Has(schedule.Timeout):
		return true
	case j.w.refusals() > 0 && slices.ContainsFunc(j.w.machines, j.wasFullInRun):
		return true // a full disk has failed an attempt before it had a process
	}
	return slices.ContainsFunc(j.processes, func(p *process) bool { return p.exit.Code != 0 || p.givenUp() })
}

func (j *job) wasFullInRun(m *machine) bool { return m.disk.freed.After(j.runs[j.run]) }

func (j *job) interval() time.Duration { return time.Duration(j.spec[schedule.Every]) * time.Minute }

// late reports whether a scheduled run should have begun.
func (j *job) late() bool {
	return !j.stopped && j.interval() > 0 && !within(j.interval(), j.counted)
}

func (j *job) read(tx store.ReadTx, stored *api.Service) {
	kept := map[place]int{}
	for t := range storepeek.EachTaskOf(tx, stored.ID) {
		at := place{slot: t.Slot}
		if stored.Spec.GetGlobalJob() != nil {
			at.node = t.NodeID
		}
		if t.DesiredState < api.TaskStateRemove {
			kept[at]++
		}
		if kept[at] > jobHistory {
			j.w.broken(sim.JobOnce, "a slot of the job has over %d tasks", jobHistory)
		}
		at.run = t.JobIteration.Index
		j.places[t.ID] = at
	}
	if stored.Meta.Version.Index <= j.version {
		return
	}
	var err error
	if j.spec, err = operator.JobSettings(stored.Spec.Task.GetContainer().Env); err != nil {
		j.w.broken(sim.Runs, "spec of the job: %v", err)
	}
	run, began := stored.JobStatus.JobIteration.Index, swarmspec.Time(stored.JobStatus.LastExecution)
	wasStopped := j.stopped
	j.stopped = facts.Stopped(&stored.Spec)
	scheduled := j.interval() > 0 && (!wasStopped || !j.stopped)
	added := run - j.run
	if due := scheduled && began.Sub(j.counted) > j.interval()-time.Second; due {
		added -= min(added, 1)
	}
	if added > j.asked {
		j.w.broken(sim.JobDue, "run %d is neither due nor asked for", run)
	}
	j.asked -= added
	j.version, j.run, j.counted = stored.Meta.Version.Index, run, began
	if j.runs[run].IsZero() {
		j.runs[run] = began
	}
}

// start runs a process of the job.
func (j *job) start(p *process) {
	j.processes = append(j.processes, p)
	if p.revision[schedule.App] == schedule.Crashing {
		p.endAfter(jobTime/4, 1, "fails")
	} else {
		p.endAfter(jobTime, 0, "completes")
	}
	j.w.readSpecs()
	served := func(s *service) bool { return s.name == "web" && slices.ContainsFunc(s.processes, (*process).passed) }
	if p.revision.Has(schedule.AfterWeb) && !slices.ContainsFunc(j.w.services, served) {
		j.w.broken(sim.JobWaits, "%v starts before web has served", p)
	}
	if p.revision.Has(schedule.Migration) && j.w.versionsOf(operator.JobName).migrated < p.revision[schedule.Version] {
		j.w.broken(sim.JobWaits, "%v starts before its migration has completed", p)
	}
}

// check compares each new process with those before it, as soon as a leader has told its place.
func (j *job) check() {
	for ; j.judged < len(j.processes); j.judged++ {
		p := j.processes[j.judged]
		if _, known := j.places[p.taskID]; !known {
			return
		}
		j.checkAttempt(p, j.processes[:j.judged])
	}
}

func (j *job) checkAttempt(p *process, earlier []*process) {
	at, failures := j.places[p.taskID], 0
	for _, o := range earlier {
		other := j.places[o.taskID]
		overlaps := o.running() || o.exit.At.After(p.started)
		competes := other == at || other.run != at.run && other.node == at.node
		if overlaps && competes && !j.mayStop(o) && !j.mayStop(p) {
			j.w.broken(sim.JobFinishes, "%v starts while %v runs", p, o)
		}
		if other != at {
			continue
		}
		if !p.revision.Has(schedule.Attempts) || o.exit.Code == 0 && !j.mayStop(o) {
			j.w.broken(sim.JobOnce, "%v repeats %v", p, o)
		}
		if o.crashed() && !j.mayStop(o) {
			failures++
		}
	}
	if failures > p.revision[schedule.Attempts] {
		j.w.broken(sim.JobOnce, "%v follows %d failures", p, failures)
	}
}

// mayStop reports whether the operator, a drain or the timeout may have ended the run of a process.
func (j *job) mayStop(p *process) bool {
	timeout := time.Duration(p.revision[schedule.Timeout]) * time.Second
	if timeout > 0 && !within(timeout, j.runs[j.places[p.taskID].run]) {
		return true
	}
	return j.forced > p.revision[schedule.Force] || p.givenUp() || slices.Contains(j.drained, p.m)
}

func (j *job) checkStop(p *process) {
	if p.m.leaving.IsZero() && !j.mayStop(p) {
		j.w.broken(sim.JobFinishes, "%v is stopped", p)
	}
}
