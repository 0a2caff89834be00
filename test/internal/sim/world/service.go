// SPDX-License-Identifier: BSD-2-Clause

package world

import (
	"slices"
	"time"

	"satld/test/internal/schedule"
)

// service is what the operator has asked for, and all processes that came of it.
type service struct {
	w                 *world
	id, name          string
	version           uint64 // in the store
	spec              schedule.Service
	specs             []schedule.Service // all so far
	specTimes         []time.Time        // when each was read
	scalings          []scaling          // all that were not refused
	filledForSole     bool               // the preset has added the probe setting of a single replica with data
	changed           time.Time          // by the last command or rollback
	paused            bool               // a failure had paused its update when it was last scaled
	showsPause        bool               // the store says that a failure has paused it
	unfinished        bool               // the store says that a rollout is under way, held or paused
	rollsBack         bool
	waived            bool // a rollback or an update has done without a migration
	proven            bool // an update has completed without a failure
	held              bool // spec awaits its promotion
	stopped           bool // it is global, and has the mark of schedule.ComposeStop
	removing, removed bool
	moved             time.Time // when a move or rollback of its volume last began
	processes         []*process
	clients           []*client
	visitors          map[*machine]*visitor
	rerouted          time.Time // when its route last changed
	wantedRoute       int       // by the last update
	keepsTasks        bool      // it was up to date at that change
	spikeEnds         time.Time
	lackedCalm        map[*machine]time.Time // see watchOverload
	ejectsSince       time.Time              // when an update last turned ejection on
	doomed            bool                   // the operator has tried to remove it
	outage            *outage                // nil unless its clients fail

	replica    replicaState
	suspension suspension

	placed map[string]bool // the IDs of its tasks that have got a node

	cancelled    bool   // the operator has stopped it, which ends a deploy
	askedBack    bool   // the operator waits for the answer to a rollback
	migrationRun uint64 // the last run of its migration, if it is schedule.Stacked
}

// scaling is a schedule.Scale. If its leader is lost, it can take effect just before the next command, and never be read.
type scaling struct {
	sent     time.Time
	replicas int
}

func (w *world) service(id string) *service {
	if i := slices.IndexFunc(w.services, func(s *service) bool { return s.id == id }); i >= 0 {
		return w.services[i]
	}
	s := &service{w: w, id: id, placed: map[string]bool{}, lackedCalm: map[*machine]time.Time{}, visitors: map[*machine]*visitor{}}
	w.services = append(w.services, s)
	return s
}

func (w *world) serviceNamed(name string) *service {
	if i := slices.IndexFunc(w.services, func(s *service) bool { return s.name == name && !s.removed }); i >= 0 {
		return w.services[i]
	}
	return nil
}

func (s *service) running() []*process {
	return slices.DeleteFunc(slices.Clone(s.processes), func(p *process) bool { return !p.running() })
}

// announce records a command before it can take effect. refused takes that back.
func (s *service) announce(step schedule.Step) (refused func()) {
	s.release() // the leader may have written the last deploy only after its answer
	s.changed = time.Now()
	switch held, spec := s.held, s.spec; step.Op {
	case schedule.Promote:
		s.held = false
		return func() { s.held = held && s.spec == spec }
	case schedule.Scale:
		resumes := spec.With(step.Settings...) == spec // as any update with an unchanged spec does
		s.paused = !resumes && (s.paused || s.showsPause)
		earlier := s.scalings
		s.scalings = append(earlier, scaling{time.Now(), spec.With(step.Settings...)[schedule.Replicas]})
		return func() { s.scalings = earlier }
	case schedule.Update:
		s.paused, s.wantedRoute = false, spec.With(step.Settings...)[schedule.Route]
	case schedule.Rollback:
		s.paused, s.askedBack = false, true
	case schedule.Remove:
		s.removing = true
	case schedule.MoveVolume, schedule.RollBackVolume:
		s.moved = time.Now()
	}
	return func() {}
}

// change records a new spec.
func (s *service) change(spec schedule.Service) {
	s.noteRoute(spec)
	if s.spec[schedule.Replicas] > 1 {
		s.replica.soleSince = time.Now()
	}
	if spec.Template() != s.spec.Template() {
		for _, p := range s.processes {
			p.outdated = true
		}
	}
	if spec.Revision() != s.spec.Revision() {
		known := slices.ContainsFunc(s.specs, func(old schedule.Service) bool { return old.Revision() == spec.Revision() })
		s.held = !known && slices.ContainsFunc(s.processes, func(p *process) bool { return p.routed && p.healthy() && !p.released })
	}
	if len(s.specs) > 0 && spec[schedule.Eject] > s.spec[schedule.Eject] {
		s.ejectsSince = time.Now()
	}
	s.held = s.held && spec.Has(schedule.Canaries) && !spec.Has(schedule.PromoteAfter)
	s.spec, s.specs, s.changed = spec, append(s.specs, spec), time.Now()
	s.specTimes = append(s.specTimes, s.changed)
}

// unpromoted reports whether a process runs the version that awaits its promotion.
func (s *service) unpromoted(p *process) bool { return s.held && p.revision == s.spec.Revision() }

// satisfies reports whether the machine meets the constraint of a spec.
func (m *machine) satisfies(spec schedule.Service) bool {
	on := spec[schedule.On]
	return on == schedule.OnAny || on == schedule.OnWorkers && m.spec.worker || on == schedule.OnLabelled && m.spec.labelled
}

// takes reports whether the machine may get new tasks of a spec.
func (m *machine) takes(spec schedule.Service) bool {
	return m.spec.active && !m.outside && m.satisfies(spec)
}

// nodesFor counts the machines that may get new tasks of a spec.
func (w *world) nodesFor(spec schedule.Service) int {
	return count(w.machines, func(m *machine) bool { return m.takes(spec) })
}

func (s *service) replicas() int {
	if s.stopped {
		return 0
	}
	if s.spec.Has(schedule.Global) {
		return s.w.nodesFor(s.spec)
	}
	return s.spec[schedule.Replicas]
}

// vacancies counts the Down nodes on which a global service had no task to keep.
func (s *service) vacancies() int {
	return count(s.w.machines, func(m *machine) bool {
		kept := func(p *process) bool { return p.m == m && p.served() && p.ordered.IsZero() }
		return s.spec.Has(schedule.Global) && m.spec.down && m.takes(s.spec) && !slices.ContainsFunc(s.processes, kept)
	})
}

// specsOf returns the specs that a process may have been made from, and the current one.
func (s *service) specsOf(p *process) []schedule.Service {
	return append(slices.DeleteFunc(slices.Clone(s.specs), func(c schedule.Service) bool { return c.Revision() != p.revision }), s.spec)
}

// release marks the processes whose stop the operator has asked for, even if no other serves. An order to
// stop is final once its node has it, so they stay marked.
func (s *service) release() {
	for _, p := range s.processes {
		if p.exit.At.IsZero() && !p.released {
			p.released = s.mayStop(p)
		}
	}
}

func (s *service) mayStop(p *process) bool {
	spec, node := s.spec, p.m.spec
	// Towards a version that is newer than the process, a rollback is an update.
	older := slices.ContainsFunc(s.specs[:p.specs], func(c schedule.Service) bool { return c.Revision() == spec.Revision() })
	if s.rollsBack && older && spec.Has(schedule.RollBackStopFirst) {
		spec[schedule.StopFirst] = 1
	}
	if s.replica.hasVolume() || spec.Has(schedule.Address) || p.revision.Has(schedule.Address) { // the order gives way
		spec[schedule.StopFirst] = 1
	}
	allAtOnce := spec.AllAtOnce(s.replicas() - s.vacancies())
	switch {
	case s.removing, s.stopped, p.m.outside, s.leavesAlone(p), !spec.Has(schedule.Global) && !spec.Has(schedule.Replicas), p.slot == 1 && within(patience, s.moved):
		return true
	case p.lacksData(), p.recalled && s.rulesOutRecall(p):
		return true
	case allAtOnce && !s.held && !s.paused && (p.outdated || p.revision != spec.Revision()):
		return true
	case slices.ContainsFunc(s.specsOf(p), func(c schedule.Service) bool { return !p.m.satisfies(c) }):
		return true
	case node.drained.IsZero():
		return false
	case p.revision.Has(schedule.HostPort) && s.othersExhausted(p):
		return true // it cannot overlap with its successor, and waiting cannot help
	}
	stuck := slices.ContainsFunc(s.specsOf(p), func(c schedule.Service) bool { return s.w.nodesFor(c) == 0 })
	return stuck || allAtOnce || spec.Has(schedule.Global) || s.hasData(spec) || !within(node.deadline-time.Second, node.drained)
}

// othersExhausted reports whether crashes have spent the restart budget of every slot but that of a process.
func (s *service) othersExhausted(p *process) bool {
	if !s.spec.Has(schedule.Attempts) || len(s.running()) > 1 {
		return false
	}
	crashes, exhausted := map[int]int{}, 0
	for _, o := range s.processes {
		if o.slot == p.slot || !o.crashed() || o.revision != s.spec.Revision() {
			continue
		}
		crashes[o.slot]++
		if crashes[o.slot] == s.spec[schedule.Attempts]+1 {
			exhausted++
		}
	}
	return exhausted >= s.replicas()-1
}
