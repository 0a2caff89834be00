// SPDX-License-Identifier: BSD-2-Clause

package world

import (
	"fmt"
	"net/netip"
	"slices"
	"time"

	"satld/jail"
	"satld/test/internal/promise"
	"satld/test/internal/schedule"
)

// process is the application in a container.
type process struct {
	m        *machine
	service  *service
	taskID   string
	migrates string           // the name of a service, if it is the task of a migration
	ofJob    bool             // see job
	oneOff   *oneOff          // nil if it belongs to a task
	slot     int              // 0 in a global service
	revision schedule.Service // see schedule.Service.Revision
	demands  string           // the resources and placement of its task, which are not part of revision
	addrs    []netip.Addr
	data     string // the source of its mount at operator.DataPath
	hostname string
	backup   *backup   // nil unless a client has stopped it
	planned  time.Time // when its task was created
	adopted  bool      // its task has got the replica's ID after the host name

	started, signalled time.Time
	exit               jail.Exit
	done               chan struct{}
	deleted            bool
	refusedRestart     bool                   // a full disk has kept its container from starting again
	accepted           uint64                 // how many requests
	requests           []request              // see inFlight
	workers            [workers]time.Time     // until when each is busy
	alone              time.Time              // when its own machine last had no other task in its pool
	clients            map[*machine]time.Time // that keep a connection to it, and since when that should have ended

	crowded        time.Time // when it last got requests of a spike
	harmedInStrain bool      // it was strained when it was last harmed

	failing, hanging, busy  time.Time // until then
	failingSlowly           time.Time // the same
	harmed                  time.Time // when it last stopped answering
	passedLive, passedReady bool
	trials                  []bool // whether each trial of a probe has passed

	routed      bool                   // it is in the pool of its own machine
	entered     time.Time              // when it first was
	returned    time.Time              // when it last entered that
	withdrawn   time.Time              // when it last left that
	toldUnready bool                   // as far as its node knows
	learnedBy   map[*machine]time.Time // when it first was in their pools, since their boots or reconnections
	knownTo     map[*machine]time.Time // when it was last in their pools
	ordered     time.Time              // when a leader told it to stop
	endKnown    time.Time              // when a leader learned that it has ended
	missedOrder bool                   // its node is down, and it has been told to stop
	recalled    bool                   // that order was taken back
	trusted     time.Time              // until when the leader may count it as serving
	troubled    time.Time              // when a fault last affected it
	heldBack    bool                   // by satl unready for the task
	lastUnready time.Time              // when the operator last wanted it out of traffic
	wasUnready  time.Time              // when its node could last take it for unready
	specs       int                    // the length of service.specs when it was created
	outdated    bool                   // the service's task spec has changed since its creation
	released    bool                   // see service.release

	surplus       bool // its order to stop has also removed it, as a scale-down does
	wronglyChosen bool // see service.hadAlternative
}

func (p *process) String() string {
	return fmt.Sprintf("%s.%d(%.4s v%d on %v)", p.service.name, p.slot, p.taskID, p.revision[schedule.Version], p.m.name)
}

func (p *process) running() bool { return !p.started.IsZero() && p.exit.At.IsZero() }

// givenUp reports whether its machine has left the cluster, with its data and perhaps its result.
func (p *process) givenUp() bool { return p.m.outside || p.m.left.After(p.started) }

// unready reports whether the operator has withdrawn the task or its node.
func (p *process) unready() bool { return p.heldBack || p.m.spec.unready }

func (p *process) passed() bool {
	return p.passedLive && (p.passedReady || !p.revision.Has(schedule.Readiness))
}

// served reports whether the process has had traffic. One that passes just after its order to stop
// does not count: it is only in its own node's pool, until that follows the order.
func (p *process) served() bool {
	if !p.ordered.IsZero() && p.ordered.Before(p.entered.Add(tick)) {
		return false
	}
	return len(p.knownTo) > 1 || !p.entered.IsZero() && p.knownTo[p.m].Sub(p.entered) > orderDelay
}

// listening reports whether the application has started, and is not shutting down.
func (p *process) listening() bool {
	startup := time.Second
	if p.revision[schedule.App] == schedule.Slow {
		startup = 8 * time.Second
	}
	return p.running() && p.signalled.IsZero() && p.revision.Works() && !within(startup, p.started)
}

// recovers returns when the last fault of the process ends.
func (p *process) recovers() time.Time {
	return slices.MaxFunc([]time.Time{p.failing, p.failingSlowly, p.hanging, p.busy}, time.Time.Compare)
}

// answers reports whether a request succeeds now, at the port on which the process listens.
func (p *process) answers() bool { return p.listening() && !within(0, p.recovers()) }

// refuses reports whether its published port leads elsewhere. That moves no traffic, so only the rules about the status ask.
func (p *process) refuses() bool { return p.revision[schedule.App] == schedule.WrongPort }

// recovering reports whether a fault of the process has ended too recently for its daemon to know.
func (p *process) recovering() bool {
	if p.recovers().IsZero() {
		return false
	}
	return pending(promise.Return(p.revision), p.recovers(), p.m.asleep)
}

// healthy reports whether the process answers, and its daemon has had the time to find that out.
func (p *process) healthy() bool { return p.answers() && p.passed() && !p.recovering() }

// symptom returns how the process has failed since it was last harmed.
func (p *process) symptom() promise.Symptom {
	if p.timesOutUntil().After(p.harmed) {
		return promise.Hangs
	}
	return promise.Errors
}

func (p *process) start() {
	p.started = time.Now()
	p.m.w.logf("  %v starts at %v", p, p.addrs)
	p.checkHolders()
	if p.migrates != "" {
		p.migrate()
		return
	}
	if p.ofJob {
		p.m.w.job.start(p)
		return
	}
	if p.oneOff != nil {
		p.oneOff.start(p)
		return
	}
	p.checkMigrated()
	p.service.checkStart(p)
	if p.revision[schedule.App] == schedule.Crashing {
		p.endAfter(time.Second, 1, "crashes")
	}
	if p.revision[schedule.App] == schedule.ShortLived {
		p.harmAfter(shortLife, schedule.Crash)
	}
}

func (p *process) signal(kill bool) {
	if p.ofJob && p.running() {
		p.m.w.job.checkStop(p)
	}
	if p.migrates != "" || p.ofJob || p.oneOff != nil {
		p.end(143, "is stopped")
	}
	if p.running() && p.signalled.IsZero() {
		p.m.w.logf("  %v gets its stop signal", p)
		p.service.checkStop(p)
		p.checkDrained()
		p.checkJustBusy()
		p.observe()
		p.signalled = time.Now()
		if !kill && p.revision[schedule.Unnamed] == schedule.WrittenAtStop {
			p.writeUnnamed()
		}
	}
	if kill {
		p.checkKill()
		p.end(137, "is killed")
		return
	}
	if left := p.closeListener(); p.revision[schedule.App] != schedule.Slow {
		p.endAfter(left+100*time.Millisecond, 0, "exits")
	}
}

func (p *process) endAfter(d time.Duration, code int, how string) {
	time.AfterFunc(d, func() { p.m.w.locked(func() { p.end(code, how) }) })
}

func (p *process) end(code int, how string) {
	if p.running() && code != 0 {
		p.m.w.logf("  %v %s", p, how)
	}
	if p.exit.At.IsZero() {
		p.exit = jail.Exit{Code: code, At: time.Now()}
		close(p.done)
	}
}

func (p *process) crashed() bool { return p.exit.Code == 1 && p.signalled.IsZero() }
