// SPDX-License-Identifier: BSD-2-Clause

package chaos

import (
	"fmt"
	"net/http"
	"strconv"
	"time"

	"satld/internal/util/loop"
	"satld/test/internal/operator"
	"satld/test/internal/schedule"
	"satld/test/internal/sim"
)

// EnvPlace tells a process where it runs. It is an entry for the environment in a service's spec.
const EnvPlace = "PLACE={{.Service.Name}} {{.Node.Hostname}}"

const requestPath = "/request/%d"

type puppet struct {
	*Task
	exitCode chan int
}

func (p puppet) exit(code int, now Time) {
	if p.Ended == never {
		p.Ended, p.Crashed = now, code == 1 && p.Signalled == never
		p.exitCode <- code
	}
}

// Harm plays a fault of tasks.
func (r *Recorder) Harm(step schedule.Step) {
	for _, t := range r.Tasks(step) {
		r.Note("  hits " + t.String())
		r.locked(func(h *History, now Time) {
			if step.Op == schedule.Crash {
				r.puppets[t.Host].exit(1, now)
			} else {
				h.Faults = append(h.Faults, &Fault{Span: Span{now, now + step.For}, Op: step.Op, Task: t})
			}
		})
	}
}

// EndTasks ends the processes of a node that has lost power.
func (r *Recorder) EndTasks(n schedule.Node) {
	r.locked(func(_ *History, now Time) {
		for _, p := range r.puppets {
			if p.Node == n {
				p.exit(137, now)
			}
		}
	})
}

func (r *Recorder) ServeHTTP(w http.ResponseWriter, req *http.Request) {
	var p puppet
	r.locked(func(*History, Time) { p = r.puppets[req.Host] })
	switch req.URL.Path {
	case "/started":
		if t, err := newTask(req); err != nil {
			r.Break(sim.Runs, fmt.Errorf("environment of %s: %w", req.Host, err))
		} else if err := r.direct(puppet{t, make(chan int, 1)}, w, req); err != nil {
			r.Note(fmt.Sprintf("  %v takes no orders: %v", t, err))
		}
	case "/signalled":
		r.locked(func(_ *History, now Time) {
			if p.Signalled = now; p.Revision[schedule.App] != schedule.Slow {
				p.exit(0, now)
			}
		})
	default:
		w.WriteHeader(r.answer(p.Task, req))
	}
}

func newTask(req *http.Request) (t *Task, err error) {
	t = &Task{Host: req.Host, ServiceID: req.FormValue(operator.EnvService), Signalled: never, Ended: never, Live: never, Ready: never}
	if slot, err := strconv.Atoi(req.FormValue(operator.EnvSlot)); err == nil { // or else the service is global
		t.Slot = slot
	}
	if _, err := fmt.Sscanf(req.FormValue("PLACE"), "%s n%d", &t.Service, &t.Node); err != nil {
		return nil, err
	}
	t.Revision, err = schedule.ParseService(req.FormValue(operator.EnvRevision))
	return t, err
}

// direct sends a process its orders, until it ends.
func (r *Recorder) direct(p puppet, w http.ResponseWriter, req *http.Request) error {
	r.locked(func(h *History, now Time) { p.Started, r.puppets[p.Host], h.Tasks = now, p, append(h.Tasks, p.Task) })
	defer r.locked(func(_ *History, now Time) { p.Ended = min(p.Ended, now) })
	startup := time.After(time.Second)
	if p.Revision[schedule.App] == schedule.Slow {
		startup = time.After(6 * time.Second) // between the two probes that it has, at each interval of a schedule
	}
	for {
		if err := http.NewResponseController(w).Flush(); err != nil {
			return err
		}
		select {
		case <-startup:
			if p.Revision[schedule.App] == schedule.Crashing {
				r.locked(func(_ *History, now Time) { p.exit(1, now) })
			} else {
				fmt.Fprintln(w, "listen", operator.TargetPort(p.Revision))
			}
		case code := <-p.exitCode:
			fmt.Fprintln(w, "exit", code)
		case <-req.Context().Done():
			return nil
		}
	}
}

// answer returns the status for a probe or a client.
func (r *Recorder) answer(t *Task, req *http.Request) int {
	path, id := req.URL.Path, 0
	if _, err := fmt.Sscanf(path, requestPath, &id); err == nil { // or else it is a probe
		r.locked(func(h *History, _ Time) { h.Requests[id].Task = t })
	}
	has := func(op schedule.Op) bool { return r.active(func(f *Fault) bool { return f.Task == t && f.Op == op }) }
	hung := false
	for has(schedule.Hang) && loop.Sleep(req.Context(), Tick) {
		hung = true
	}
	onlyLiveness := path == operator.LivePath && t.Revision.Has(schedule.Readiness)
	switch fails := hung || !t.Revision.Works() || has(schedule.Fail) || has(schedule.Busy) && !onlyLiveness; {
	case path == operator.TrialPath && fails:
		return operator.TrialPasses
	case path == operator.TrialPath:
		return operator.TrialFails
	case fails:
		return http.StatusServiceUnavailable
	}
	r.locked(func(_ *History, now Time) {
		switch path {
		case operator.LivePath:
			t.Live = min(t.Live, now)
		case operator.ReadyPath:
			t.Ready = min(t.Ready, now)
		}
	})
	return http.StatusOK
}
