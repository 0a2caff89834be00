// SPDX-License-Identifier: BSD-2-Clause

package world

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"slices"
	"strconv"
	"time"

	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/internal/model/oneoff"
	"satld/internal/store/storepeek"
	"satld/test/internal/operator"
	"satld/test/internal/schedule"
	"satld/test/internal/sim"
)

// A one-off command exits after this time, with this code. If its client is to be killed, it runs until it is stopped.
const (
	oneOffTime = 15 * time.Second
	oneOffCode = 7
)

// oneOff is one call of satl service run.
type oneOff struct {
	step    schedule.Step
	m       *machine // that was asked
	begun   time.Time
	lacked  bool     // its image or a node when it began; the next step may change that before the answer
	process *process // nil until it starts
}

// runOnce plays schedule.Run; the caller holds the lock. The next steps follow at once, so that their faults meet it.
func (w *world) runOnce(m *machine, step schedule.Step) {
	if !m.awake() {
		w.logf("  not sent")
		return
	}
	id, o := strconv.Itoa(w.step), &oneOff{step: step, m: m, begun: time.Now()}
	w.oneOffs[id], o.lacked = o, o.mayLack()
	dial := func(ctx context.Context, _, _ string) (net.Conn, error) {
		return w.net.Process(m.addr).Dial(ctx, apiAddr)
	}
	client := operator.Operator{API: &http.Transport{DialContext: dial}}
	w.faults.Go(func() {
		ctx, cancel := context.WithTimeout(context.Background(), cmp.Or(step.For, convergence))
		defer cancel()
		exit, err := client.Run(ctx, step.Service, id)
		w.logf("end of %v: %+v, %v", step, exit, err)
		w.locked(func() { o.checkAnswer(exit, err) })
	})
}

func (o *oneOff) start(p *process) {
	if o.process != nil {
		p.m.w.broken(sim.OneOff, "%v repeats %v", p, o.process)
	}
	o.process = p
	if o.step.For == 0 {
		p.endAfter(oneOffTime, oneOffCode, "completes")
	}
	s := p.m.w.serviceNamed(o.step.Service)
	if s == nil || !p.revision.Has(schedule.Volume) {
		return
	}
	for _, replica := range s.running() {
		hadData := replica.slot == p.slot && replica.revision.Has(schedule.Volume) && replica.started.Before(o.begun)
		if hadData && replica.m != p.m && !replica.givenUp() {
			s.w.broken(sim.OneOff, "%v starts without the data of %v", p, replica)
		}
	}
}

func (o *oneOff) checkAnswer(exit oneoff.Exit, err error) {
	w := o.m.w
	refusal, refused := errors.AsType[*operator.Refusal](err)
	switch {
	case o.step.For > 0 && errors.Is(err, context.DeadlineExceeded):
	// The client was killed.
	case errors.Is(err, context.DeadlineExceeded):
		w.broken(sim.OneOff, "%v hangs", o.step)
	case err == nil && exit.Error == "":
		if o.process == nil || o.process.exit.Code != oneOffCode || exit.Code != oneOffCode {
			w.broken(sim.OneOff, "%v returns %d, which is not the result of %v", o.step, exit.Code, o.process)
		}
	case refused && o.process != nil:
		w.broken(sim.OneOff, "%v is refused, but %v has started", o.step, o.process)
	case refused && o.mayRefuse(refusal):
		// Nothing has run.
	case !o.disturbed():
		w.broken(sim.OneOff, "%v fails without a fault: %+v, %v", o.step, exit, err)
	}
}

// mayRefuse reports whether a refusal can be right.
func (o *oneOff) mayRefuse(r *operator.Refusal) bool {
	if r.Status >= http.StatusInternalServerError {
		return false
	}
	return r.Status == http.StatusNotFound || o.lacked || o.mayLack()
}

// mayLack reports whether the command can now lack its service, its image or a node.
func (o *oneOff) mayLack() bool {
	o.m.w.readSpecs()
	s := o.m.w.serviceNamed(o.step.Service)
	if s == nil || within(patience, s.moved) {
		return true
	}
	return slices.ContainsFunc(s.specs, func(spec schedule.Service) bool {
		return spec[schedule.App] == schedule.Missing || s.w.nodesFor(spec) < len(s.w.machines)
	})
}

// disturbed reports whether a node has had a fault or changed its role, during the command or shortly before.
func (o *oneOff) disturbed() bool {
	w, period := o.m.w, time.Since(o.begun)+reconnection
	if !o.m.manages() || within(period, w.rolesChanged) {
		return true
	}
	return slices.ContainsFunc(w.machines, func(m *machine) bool {
		away := !m.awake() || !m.leaving.IsZero()
		return away || within(period, m.disk.freed) || within(period, m.unled) || !o.m.inTouch(m, period)
	})
}

// checkOneOffs requires that no command is in the pool of a node that is up to date.
func (w *world) checkOneOffs() {
	for _, o := range w.oneOffs {
		if o.process == nil || !o.process.running() || o.disturbed() {
			continue
		}
		for port, pool := range o.process.m.pools {
			for _, endpoint := range pool {
				if slices.Contains(o.process.addrs, endpoint.Addr()) {
					w.broken(sim.OneOff, "%v gets the traffic of port %d", o.process, port)
				}
			}
		}
	}
}

// leftOfOneOffs names a container or an address that a command has left behind, or returns "".
func (w *world) leftOfOneOffs(leader *machine) (what string) {
	for _, m := range w.machines {
		for _, p := range m.processes {
			if p.oneOff != nil && !p.deleted {
				return fmt.Sprintf("%v outlives its client", p)
			}
		}
	}
	leader.daemon.node.Store().View(func(tx store.ReadTx) {
		for n := range storepeek.EachNode(tx) {
			for _, at := range n.Attachments {
				if len(at.Aliases) > 0 {
					what = fmt.Sprintf("%s keeps the address %v of a one-off command", hostname(n), at.Addresses)
				}
			}
		}
	})
	return what
}
