// SPDX-License-Identifier: BSD-2-Clause

package world

import (
	"cmp"
	"slices"
	"time"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/internal/model/facts"
	"satld/internal/model/policy"
	"satld/internal/model/replica"
	"satld/internal/model/rolloutstate"
	"satld/internal/store/storepeek"
	"satld/orchestrator"
	"satld/swarmspec"
	"satld/test/internal/operator"
	"satld/test/internal/schedule"
	"satld/test/internal/sim"
)

// nodeSpec is what the operator wants of a node.
type nodeSpec struct {
	version                   uint64
	active, down              bool
	worker, labelled, unready bool
	drained                   time.Time // since when; zero unless it is
	deadline                  time.Duration
}

// readSpecs takes the specs from the managers' stores, because the outcome of a command may be unknown,
// and a rollback may be automatic.
func (w *world) readSpecs() {
	for _, m := range w.machines {
		if !m.leads() {
			continue
		}
		m.daemon.node.Store().View(func(tx store.ReadTx) {
			for n := range storepeek.EachNode(tx) {
				w.readNode(n)
			}
			for stored := range storepeek.EachService(tx) {
				if stored.JobStatus == nil {
					w.service(stored.ID).checkRelease(tx, stored)
					w.service(stored.ID).read(stored)
				} else if stored.Spec.Annotations.Name == operator.JobName {
					w.job.read(tx, stored)
				}
			}
			w.checkRouteOwners(tx)
			w.countWaiting(tx)
			for _, s := range w.services {
				s.checkPlacement(tx)
				s.observeResumption()
				s.removing = s.removing || s.renamed(tx)
				s.removed = s.removing && storepeek.Service(tx, s.id) == nil
				s.readOrders(tx)
				s.readEnds(tx)
			}
		})
	}
}

// countWaiting counts the tasks that have a node, and no container while they wait for another service or a job.
func (w *world) countWaiting(tx store.ReadTx) {
	waiting := map[string]int{}
	for _, s := range w.services {
		for t := range storepeek.EachTaskOf(tx, s.id) {
			if t.DesiredState == api.TaskStateReady && t.NodeID != "" {
				waiting[hostname(storepeek.Node(tx, t.NodeID))]++
			}
		}
	}
	for _, m := range w.machines {
		m.waiting = waiting[m.name.String()]
	}
}

func hostname(n *api.Node) string {
	if n == nil || n.Description == nil {
		return ""
	}
	return n.Description.Hostname
}

func (w *world) readNode(n *api.Node) {
	i := slices.IndexFunc(w.machines, func(m *machine) bool { return m.name.String() == hostname(n) })
	if i < 0 || n.Meta.Version.Index <= w.machines[i].spec.version {
		return
	}
	m, labels := w.machines[i], n.Spec.Annotations.Labels
	w.logf("    %v is %v, %v, %v", m.name, n.Status.State, n.Spec.Availability, n.Role)
	spec := nodeSpec{
		version: n.Meta.Version.Index, active: n.Spec.Availability == api.NodeAvailabilityActive, worker: n.Role == api.NodeRoleWorker,
		labelled: labels[operator.NodeLabel] != "", unready: labels["satl.ready"] == "false", down: n.Status.State == api.NodeStatus_DOWN,
	}
	if n.Spec.Availability == api.NodeAvailabilityDrain {
		if spec.drained = m.spec.drained; spec.drained.IsZero() {
			spec.drained = time.Now()
		}
		label := labels[orchestrator.LabelDrainDeadline]
		var err error
		if spec.deadline, err = time.ParseDuration(cmp.Or(label, schedule.DefaultDeadline.String())); err != nil {
			w.broken(sim.Runs, "deadline of %v: %v", m.name, err)
		}
	}
	m.spec = spec
}

func (s *service) read(stored *api.Service) {
	if stored.Meta.Version.Index <= s.version {
		return
	}
	s.name, s.version = stored.Spec.Annotations.Name, stored.Meta.Version.Index
	s.replica.id = cmp.Or(s.replica.id, replica.In(stored.Spec.Annotations.Labels))
	var replicas uint64
	if mode := stored.Spec.GetReplicated(); mode != nil {
		replicas = mode.Replicas
	}
	spec, err := operator.Settings(stored.Spec.Annotations.Labels, replicas)
	if err != nil {
		s.w.broken(sim.Runs, "spec of %s: %v", s.name, err)
	}
	if spec.Has(schedule.Derived) {
		s.replica.id = cmp.Or(s.replica.id, replica.Derived(stored.ID))
	}
	s.readSuspension(stored, spec)
	s.stopped = stored.Spec.GetGlobal() != nil && facts.Stopped(&stored.Spec)
	s.cancelled = s.cancelled || s.stopped || replicas == 0 && !spec.Has(schedule.Global)
	u := stored.UpdateStatus
	s.showsPause = u != nil && u.State == api.UpdateStatus_PAUSED && rolloutstate.Of(u).Phase != rolloutstate.AwaitingPromotion
	s.unfinished = u != nil && u.State != api.UpdateStatus_COMPLETED && u.State != api.UpdateStatus_ROLLBACK_COMPLETED
	s.rollsBack = u != nil && u.State >= api.UpdateStatus_ROLLBACK_STARTED
	s.waived = s.waived || s.rollsBack || s.spec.Has(schedule.Migration) && !spec.Has(schedule.Migration)
	if u != nil {
		s.w.logf("    %s v%d is %v: %s", s.name, spec[schedule.Version], u.State, u.Message)
	}
	s.readFilled(stored)
	s.checkDowngrade(rolloutstate.Of(u), spec)
	if spec != s.spec {
		s.change(spec)
	}
	s.held = s.held && !s.rollsBack // a rollback may name a revision that was never promoted, even the present one
	s.checkTarget(stored)
}

// readFilled notes a rollback to a revision that the preset has filled in for another number of replicas. That
// changes the spec of the tasks, even if the operator's settings are the same.
func (s *service) readFilled(stored *api.Service) {
	filled := policy.Of(stored.Spec.Annotations.Labels).Derived.Has(policy.ReplaceAfter)
	if filled != s.filledForSole && s.askedBack {
		for _, p := range s.processes {
			p.outdated = true
		}
	}
	s.filledForSole = filled
}

// checkTarget judges the spec to which a failed update has returned, or would.
func (s *service) checkTarget(stored *api.Service) {
	u, target := stored.UpdateStatus, &stored.Spec
	switch {
	case u == nil:
		return
	case u.State == api.UpdateStatus_COMPLETED:
		s.proven = s.proven || u.Message == "update completed" && s.spec.Works() && s.replicas() > 0
		return
	case s.showsPause && stored.PreviousSpec != nil:
		target = stored.PreviousSpec
	case rolloutstate.Of(u).Trigger != rolloutstate.Automatic:
		return
	}
	spec, err := operator.Settings(target.Annotations.Labels, 0)
	if err != nil || s.proven && !spec.Works() {
		s.w.broken(sim.Target, "%s returns to %v: %v", s.name, spec, err)
	}
}

// readOrders reads the tasks of the service, and judges the new orders to stop.
func (s *service) readOrders(tx store.ReadTx) {
	for _, p := range s.running() {
		p.readRecall(tx)
	}
	live := slices.DeleteFunc(slices.Clone(s.processes), func(p *process) bool { return !p.ordered.IsZero() })
	for _, p := range live {
		p.read(tx)
	}
	for _, p := range live {
		if !p.ordered.IsZero() && p.running() {
			p.wronglyChosen = s.hadAlternative(p)
			s.checkQuorum(p)
			s.checkRemovedSlot(p)
		}
	}
}

func (p *process) read(tx store.ReadTx) {
	if t := storepeek.Task(tx, p.taskID); t != nil {
		p.planned, p.adopted = swarmspec.Time(t.Meta.CreatedAt), replica.Of(t).NamesHost() && string(replica.Of(t)) != p.hostname
		if p.demands == "" {
			spec := orchestrator.SpecOf(t)
			p.demands = spec.Resources.String() + spec.Placement.String()
		}
		if p.heldBack = !swarmspec.Ready(t.Annotations); t.DesiredState > api.TaskStateRunning {
			p.ordered, p.surplus = time.Now(), t.DesiredState == api.TaskStateRemove
		}
	}
}

// logTasks adds the leader's view to the trace.
func (w *world) logTasks() {
	m := w.leader()
	if m == nil {
		return
	}
	m.daemon.node.Store().View(func(tx store.ReadTx) {
		for _, s := range w.services {
			for t := range storepeek.EachTaskOf(tx, s.id) {
				w.logf("  store: %s.%d %.4s %s on %q is %v, desired %v %q %v", s.name, t.Slot, t.ID, t.Spec.GetContainer().Image,
					hostname(storepeek.Node(tx, t.NodeID)), t.Status.State, t.DesiredState, t.Status.Err, t.Annotations.Labels)
			}
		}
	})
}
