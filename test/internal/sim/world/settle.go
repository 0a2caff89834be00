// SPDX-License-Identifier: BSD-2-Clause

package world

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/api/satl"
	"satld/test/internal/operator"
	"satld/test/internal/schedule"
	"satld/test/internal/sim"
)

const (
	// convergence is how long a cluster may take after its last fault. It covers a drain's deadline, and
	// a rollout in which each slot waits a minute for a node.
	convergence = 6 * time.Minute
	// steadiness is how long it must then stay so: longer than a restart delay and two probes.
	steadiness = 16 * time.Second
)

// settle waits until the faults have ended, and each service is as desired or has a true reason.
func (w *world) settle() {
	w.faults.Wait()
	for begun, unsettled := time.Now(), time.Now(); within(steadiness, unsettled); time.Sleep(4 * time.Second) {
		if why := w.unsettled(); why != "" {
			if unsettled = time.Now(); !within(convergence, begun) {
				w.locked(func() { w.broken(sim.Converges, "%s", why) })
				return
			}
		}
	}
}

func (w *world) unsettled() (why string) {
	var leader *machine
	if w.locked(func() { leader = w.leader() }); leader == nil {
		return "there is no leader"
	}
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	status, err := leader.daemon.operator().Status(ctx)
	if err != nil {
		return err.Error()
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.move != nil {
		return w.move.m.name.String() + " is moving"
	}
	if what := w.leftOfOneOffs(leader); what != "" {
		return what
	}
	for _, s := range w.services {
		leader.daemon.node.Store().View(func(tx store.ReadTx) { why = s.halfDeployed(tx) })
		if why != "" {
			return why
		}
		if s.removed && len(s.running()) > 0 {
			return fmt.Sprintf("%v outlive their service", s.running())
		}
		if s.stopped && len(s.running()) > 0 {
			return fmt.Sprintf("%v outlive the stop of their service", s.running())
		}
	}
	for _, d := range status.Services {
		if d.State == satl.Updating && (d.Job || !d.Rollout.Active() || !d.Rollout.Held) {
			return fmt.Sprintf("%s is still updating: %s", d.Name, d.Summary)
		}
		if d.Name == operator.JobName && w.job.late() && !d.State.Broken() {
			return "the job is due, and does not run"
		}
		if d.Job {
			continue
		}
		s := w.service(d.ID)
		switch why := s.deviation(d); {
		case why != "" && !s.explains(d):
			return fmt.Sprintf("%s: %s; its diagnosis is %s: %s", s.name, why, d.State, d.Summary)
		case why == "" && d.State.Broken() && slices.Contains([]satl.ProblemKind{satl.Overdue, satl.Pulling, satl.PortClosed}, d.Problem.Kind) && !s.explains(d):
			return fmt.Sprintf("%s is as desired; its diagnosis is %s: %s", s.name, d.State, d.Summary)
		}
		for _, m := range w.machines {
			pool := m.pool(s.name)
			for _, p := range s.processes {
				if slices.Contains(pool, p) != (p.routed && p.running()) {
					return fmt.Sprintf("%v and %v disagree about %v", m.name, p.m.name, p)
				}
			}
		}
	}
	return ""
}

// deviation says how the service differs from its spec, or returns "".
func (s *service) deviation(d satl.Diagnosis) string {
	holds := s.spec.Has(schedule.Canaries) && (!s.spec.Has(schedule.PromoteAfter) || s.replicas() == 0) && (s.held || d.Canaries != nil)
	paused := d.Rollout.Paused()
	running, serving, kept := s.running(), 0, 0
	for _, p := range running {
		switch current := p.revision == s.spec.Revision(); {
		case !p.m.spec.drained.IsZero():
			return fmt.Sprintf("%v runs on a drained node", p)
		case p.routed && p.unready():
			return fmt.Sprintf("%v serves although it is unready", p)
		case p.routed && p.refuses():
			return fmt.Sprintf("%v refuses its clients", p)
		case s.spec.Has(schedule.Global) && !p.m.spec.active: // a paused node keeps what it has
			kept++
		case !current && !holds && !paused:
			return fmt.Sprintf("%v is outdated", p)
		case p.answers() && (p.routed || p.unready()) && !s.unpromoted(p):
			serving++
		case p.answers() && s.unpromoted(p) && s.takesOnlyCanary(p.m):
			serving++
		}
	}
	least, most := s.replicas(), s.replicas()
	if s.spec.Has(schedule.Global) { // a node that only an earlier spec allows may keep its task
		most = len(s.w.machines)
	}
	if holds || paused { // a slot can have a task of each version
		most *= 2
	}
	if serving < least || len(running)-kept > most {
		return fmt.Sprintf("%d of %d replicas serve, and %v run", serving, least, running)
	}
	if least > 0 && s.replica.abandoned(running) {
		return fmt.Sprintf("%v lack the data of %v", running, s.replica.last)
	}
	if d.Rollout.Active() && !holds {
		return "its rollout does not end"
	}
	return ""
}

// takesOnlyCanary reports whether the constraint of a global service's old version rules a machine out.
func (s *service) takesOnlyCanary(m *machine) bool {
	for _, spec := range slices.Backward(s.specs) {
		runs := func(p *process) bool { return p.revision == spec.Revision() && !s.unpromoted(p) }
		if slices.ContainsFunc(s.running(), runs) {
			return spec.Has(schedule.Global) && !m.satisfies(spec)
		}
	}
	return false
}

// explains reports whether the diagnosis is broken by a problem, and the service really has one.
func (s *service) explains(d satl.Diagnosis) bool {
	if !d.State.Broken() {
		return false
	}
	keptByPause := func(p *process) bool { return p.refuses() && p.revision != s.spec.Revision() }
	if d.Problem.Kind == satl.RolloutPaused && slices.ContainsFunc(s.running(), keptByPause) {
		return true // the rollout would replace it
	}
	if d.Problem.Job != "" && s.w.nodesFor(schedule.Default) == 0 {
		return true // no node takes its migration
	}
	if d.Problem.Job != "" && d.Problem.Kind == satl.Waiting && s.migrationWasRefused() {
		return true
	}
	staysBroken := func(p *process) bool { return p.needsRestart() && p.revision.Has(schedule.Unroute) }
	if slices.ContainsFunc(s.running(), staysBroken) {
		return true // the operator wants no restart
	}
	specs := []schedule.Service{s.spec}
	if d.Rollout.Paused() || d.Rollout.Active() || slices.ContainsFunc(s.running(), (*process).unready) { // some slots keep earlier specs
		specs = s.specs
	}
	return slices.ContainsFunc(specs, func(spec schedule.Service) bool {
		if spec[schedule.Migration] == schedule.BadMigration {
			return true
		}
		switch d.Problem.Kind {
		case satl.Constraint, satl.Placement:
			return s.lacksRoom(spec)
		case satl.Waiting, satl.RequiredDown:
			db := s.w.serviceNamed("db")
			dbDown := db == nil || !slices.ContainsFunc(db.processes, func(p *process) bool { return p.routed })
			return dbDown && d.Problem.Job == "" // its absence explains no failed migration
		case satl.Withdrawn:
			return slices.ContainsFunc(s.running(), (*process).unready)
		case satl.PortClosed:
			return slices.ContainsFunc(s.running(), (*process).refuses)
		case satl.NodeLost, satl.RolloutPaused:
			if s.lacksRoom(spec) {
				return true
			}
		}
		failures := s.w.refusals() + count(s.processes, func(p *process) bool { return p.crashed() || !p.recovers().IsZero() })
		return !spec.Works() || spec.FailsLater() || spec.Has(schedule.Attempts) && failures > spec[schedule.Attempts]
	})
}

// lacksRoom reports whether a task of a spec can be without a node.
func (s *service) lacksRoom(spec schedule.Service) bool {
	open := count(s.w.machines, func(m *machine) bool {
		there := slices.DeleteFunc(slices.Collect(maps.Values(m.processes)), func(p *process) bool {
			// A successor holds the room during its restart delay. Only volumes and crash loops make a service compete with itself.
			return !p.exit.At.IsZero() && (!within(patience, p.exit.At) || p.service == s && !s.hasData(spec) && spec.Works())
		})
		return m.takes(spec) && spec.Fits(count(there, func(p *process) bool { return p.service == s }), len(there)+m.waiting)
	})
	bound := s.hasData(spec) || spec.Has(schedule.Global)
	return open == 0 || !spec.FitsAll(s.replicas(), s.w.nodesFor(spec)) || bound && open < len(s.w.machines)
}
