// SPDX-License-Identifier: BSD-2-Clause

package world

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"slices"
	"time"

	"satld/internal/util/loop"
	"satld/test/internal/operator"
	"satld/test/internal/promise"
	"satld/test/internal/schedule"
	"satld/test/internal/sim"
)

// patience is how long the operator waits for an answer.
const patience = 30 * time.Second

func (w *world) play(step schedule.Step) {
	var m *machine
	w.locked(func() { w.readSpecs(); w.step++; step.Service = w.currentName(step.Service); m = w.machineOf(step) })
	if step.Op.OnNode() {
		if m == nil {
			w.logf("%v: no such node now", step)
			return
		}
		step.Node = m.name
	}
	if step.Op != schedule.Wait {
		w.logf("%v", step)
		w.disturb()
		w.locked(func() { w.noteStep(step) })
	}
	switch {
	case step.Op == schedule.Wait:
		time.Sleep(step.For)
	case step.Op == schedule.Measure:
		w.measure(step.For)
	case step.Op == schedule.Settle:
		w.settle()
		w.locked(func() { w.atRest = true })
	case step.Op == schedule.Expect:
		w.locked(func() { w.expect(step) })
	case step.Op == schedule.Alarm, step.Op == schedule.Recovery:
		w.expectMessage(step)
	case step.Op == schedule.Try:
		w.locked(func() { w.try(m, step) })
	case step.Op == schedule.Run:
		w.locked(func() { w.runOnce(m, step) })
	case step.Op == schedule.Spike:
		w.locked(func() { w.spike(step) })
	case step.Op == schedule.BackUp:
		w.locked(func() { w.backUp(step) })
	case step.Op.Command():
		w.command(step)
	case step.Op.OnTasks():
		w.locked(func() { w.harmTasks(step) })
	default:
		w.locked(func() { w.harmMachine(m, step) })
	}
	w.locked(w.check)
	time.Sleep(time.Millisecond) // or else tasks of two steps have the same age
}

func (w *world) measure(d time.Duration) {
	var before promise.Tally
	w.locked(func() { before = w.tally })
	time.Sleep(d)
	w.locked(func() { w.measured.Add(w.tally.Since(before)) })
}

func (w *world) machineOf(step schedule.Step) *machine {
	if step.Node > 0 {
		return w.machines[step.Node-1]
	}
	if step.Node == schedule.Leader {
		return w.leader()
	}
	if tasks := w.tasksOf(step); len(tasks) > 0 {
		return tasks[0].m
	}
	return nil
}

func (w *world) leader() *machine {
	if i := slices.IndexFunc(w.machines, (*machine).leads); i >= 0 {
		return w.machines[i]
	}
	return nil
}

func (w *world) tasksOf(step schedule.Step) (tasks []*process) {
	if s := w.serviceNamed(step.Service); s != nil {
		tasks = s.running()
	}
	if step.Task <= 0 || len(tasks) == 0 {
		return tasks
	}
	slices.SortStableFunc(tasks, func(a, b *process) int { return cmp.Compare(a.slot, b.slot) })
	return tasks[(step.Task-1)%len(tasks):][:1]
}

// command sends a step to the managers in turn. They may refuse it, but a schedule has no invalid spec.
func (w *world) command(step schedule.Step) {
	w.awaitLeader()
	var managers []*daemon
	exists, refused := false, func() {}
	w.locked(func() {
		if step.Op == schedule.MakeManager || step.Op == schedule.MakeWorker {
			if w.replacing() { // with a node missing, a role change could leave the managers without a quorum
				return
			}
			w.rolesChanged = time.Now()
		}
		w.noteVersion(step)
		s := w.serviceNamed(step.Service)
		if s != nil {
			s.doomed = s.doomed || step.Op == schedule.Remove
			if s.doomed && step.Op == schedule.Update {
				return // the update was meant for a later service of that name, but the removal of this one failed
			}
		}
		for _, m := range w.machines {
			if m.manages() && m.reachesLeader() {
				managers = append(managers, m.daemon)
			}
		}
		w.job.announce(step)
		if s != nil && managers != nil {
			exists, refused = true, s.announce(step)
		}
	})
	if managers == nil {
		w.logf("  not sent")
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	err := managers[w.step%len(managers)].operator().Do(ctx, step)
	if err != nil {
		w.logf("  %v", err)
	}
	w.locked(func() { w.answered(step) })
	if r, ok := errors.AsType[*operator.Refusal](err); ok && r.Status < http.StatusInternalServerError {
		w.locked(refused)
		if r.Status == http.StatusBadRequest && (step.Op == schedule.Create && !exists || step.Op == schedule.Update || step.Op == schedule.Rename || step.Op == schedule.DeployJob) {
			w.abort(err)
		}
	}
}

// awaitLeader waits for a while, so that commands often meet a cluster that has only just recovered.
func (w *world) awaitLeader() {
	for begun := time.Now(); within(patience/2, begun); time.Sleep(tick) {
		var leader *machine
		if w.locked(func() { leader = w.leader() }); leader != nil {
			return
		}
	}
}

func (w *world) expect(step schedule.Step) {
	want := schedule.Default.With(step.Settings...)
	for _, p := range w.tasksOf(step) {
		if p.adopted {
			w.broken(sim.KeepsName, "%v: %v has taken the place of the replica", step, p)
		}
	}
	for _, m := range w.machines {
		pool := m.pool(step.Service)
		good := count(pool, func(p *process) bool {
			return p != nil && p.answers() && p.revision[schedule.Version] == want[schedule.Version]
		})
		if m.awake() && (good != want[schedule.Replicas] || good != len(pool)) {
			w.broken(sim.Expected, "%v: %v routes to %v", step, m.name, pool)
		}
	}
}

// lasts calls end, without the lock, when a fault has lasted for its time.
func (w *world) lasts(step schedule.Step, end func()) {
	w.faults.Go(func() {
		time.Sleep(step.For)
		w.logf("end of %v", step)
		w.disturb()
		end()
		w.disturb()
	})
}

// disturb lets the limits of all excuses begin again.
func (w *world) disturb() { w.locked(func() { w.disturbed = time.Now() }) }

func (w *world) harmMachine(m *machine, step schedule.Step) {
	switch {
	case step.Op == schedule.Flush:
	case step.Op == schedule.SlowPulls:
		m.pullsStall = loop.Later(m.pullsStall, time.Now().Add(step.For))
		w.lasts(step, func() {})
	case step.Op == schedule.FullDisk:
		w.fillDisk(m, step)
	case step.Op == schedule.Readdress:
		w.readdress(m, step)
	case step.Op == schedule.Unplug:
		w.lasts(step, m.unplug())
	case step.Op == schedule.CutData:
		w.cutData(m, step)
	case step.Op == schedule.Cut:
		if peer := w.machineOf(schedule.Step{Node: step.Peer}); peer != nil {
			w.lasts(step, w.net.Cut(m.addr, peer.addr))
		}
	case !m.awake(), !m.leaving.IsZero():
		w.logf("  its daemon is away already")
	case step.Op == schedule.Freeze:
		thaw := m.daemon.freeze()
		w.lasts(step, func() { w.locked(thaw) })
	case step.Op == schedule.Reboot:
		w.reboot(m, step)
	case step.Op >= schedule.Leave:
		w.replace(m, step)
	default:
		w.restart(m, step, func() {})
	}
}

// restart ends a daemon, and starts the next one after the step's time.
func (w *world) restart(m *machine, step schedule.Step, then func()) {
	d, plug := m.daemon, func() {}
	m.daemon = nil
	if step.Op >= schedule.PowerOff {
		plug = m.unplug()
		m.losePower()
	}
	var thaw func()
	if step.Op != schedule.Stop {
		thaw = d.freeze()
	}
	ended := loop.Go(func() {
		if step.Op == schedule.Stop {
			d.stop()
			w.locked(d.detach)
		} else if err := d.kill(thaw); err != nil {
			w.abort(err)
		}
	})
	w.lasts(step, func() {
		if !loop.Wait(context.Background(), ended, 2*time.Minute) {
			w.abort(errors.New("satld does not stop on " + m.name.String()))
		}
		if step.Op == schedule.Lose {
			if err := m.loseDisk(); err != nil {
				w.abort(err)
			}
		}
		w.locked(func() { plug(); m.off = false })
		if err := m.startDaemon(); err != nil {
			w.abort(err)
			return
		}
		then()
	})
}
