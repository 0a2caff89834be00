// SPDX-License-Identifier: BSD-2-Clause

package chaos

import (
	"fmt"
	"slices"
	"time"

	"satld/api/satl"
	"satld/test/internal/schedule"
)

const (
	// Tick is the time between the requests for one service to one node.
	Tick = 200 * time.Millisecond
	// Window is the time in which these reach each task of a pool.
	Window = 3 * time.Second
)

// pool returns the tasks that have answered at a node within the last Window, and a request's error if one failed.
func (h *History) pool(service string, n schedule.Node, now Time) (tasks []*Task, err error) {
	for _, r := range h.Requests {
		switch {
		case r.Node != n || r.Service != service || r.From < now-Window:
		case r.Err != nil:
			err = r.Err
		case r.Task != nil && !slices.Contains(tasks, r.Task):
			tasks = append(tasks, r.Task)
		}
	}
	return tasks, err
}

// expect checks a step of the kind schedule.Expect against the last Window.
func (h *History) expect(step schedule.Step, now Time) error {
	want := schedule.Default.With(step.Settings...)
	for n := schedule.Node(1); int(n) <= len(h.intent().Nodes); n++ {
		pool, err := h.pool(step.Service, n, now)
		switch {
		case h.during(now-Window, now, func(f *Fault) bool { return f.silences(n) }):
		case err != nil && want.Has(schedule.Replicas):
			return fmt.Errorf("%v: at %v: %w", step, n, err)
		case len(pool) != want[schedule.Replicas],
			slices.ContainsFunc(pool, func(t *Task) bool { return t.Revision[schedule.Version] != want[schedule.Version] }):
			return fmt.Errorf("%v: %v routes to %v", step, n, pool)
		}
	}
	return nil
}

// settled returns an error unless each service is as desired, or its diagnosis has a true reason.
func (h *History) settled(status satl.Status, now Time) error {
	running := filter(h.Tasks, func(t *Task) bool { return t.Ended == never })
	for _, t := range running {
		if _, ok := h.intent().Services[t.ServiceID]; !ok {
			return fmt.Errorf("%v outlives its service", t)
		}
	}
	for _, d := range status.Services {
		own := filter(running, func(t *Task) bool { return t.ServiceID == d.ID })
		if err := h.asDesired(d, own, now); err != nil && !h.explains(d, own, now) {
			return fmt.Errorf("%s: %w; its diagnosis is %s: %s", d.Name, err, d.State, d.Summary)
		}
	}
	return nil
}

func (h *History) asDesired(d satl.Diagnosis, running []*Task, now Time) error {
	in := h.intent()
	spec := in.Services[d.ID].Spec
	holds := spec.Has(schedule.Canaries) && (!spec.Has(schedule.PromoteAfter) || in.replicas(spec) == 0) && d.Canaries != nil
	mixed := holds || in.Services[d.ID].Held || d.Rollout.Paused()
	least, most := in.replicas(spec), in.replicas(spec)
	if spec.Has(schedule.Global) { // a paused node keeps its task
		most = len(in.Nodes)
	}
	if mixed { // a slot can have a task of each version
		most *= 2
	} else if d.Rollout.Active() {
		return fmt.Errorf("its rollout is still %s", d.Rollout.State)
	}
	for _, t := range running {
		switch node := in.nodeOf(t); {
		case node.Paused && spec.Has(schedule.Global): // it keeps what it has
		case node.Drained, t.Revision != spec.Revision() && !mixed:
			return fmt.Errorf("%v still runs", t)
		case node.Unready:
			least--
		}
	}
	for n := schedule.Node(1); int(n) <= len(in.Nodes); n++ {
		pool, err := h.pool(d.Name, n, now)
		if err != nil && least > 0 {
			return fmt.Errorf("at %v: %w", n, err)
		}
		if len(pool) < least || len(running) > most || slices.ContainsFunc(pool, func(t *Task) bool { return in.nodeOf(t).Unready }) {
			return fmt.Errorf("%v routes to %v, and %v run", n, pool, running)
		}
	}
	return nil
}

// explains reports whether a diagnosis names a problem, and the service really has one.
func (h *History) explains(d satl.Diagnosis, running []*Task, now Time) bool {
	in := h.intent()
	specs := []schedule.Service{in.Services[d.ID].Spec}
	if d.Rollout.Paused() || d.Rollout.Active() { // some slots keep earlier specs
		specs = h.specs(d.ID, now)
	}
	failures := filter(h.Tasks, func(t *Task) bool {
		return t.ServiceID == d.ID && (t.Crashed || h.during(t.Started, t.Ended, func(f *Fault) bool {
			return f.Task == t || f.Op == schedule.PowerOff && f.Node == t.Node // satld sees no new boot ID
		}))
	})
	return d.Problem != nil && slices.ContainsFunc(specs, func(spec schedule.Service) bool {
		fails := !spec.Works() || spec.Has(schedule.Attempts) && len(failures) > spec[schedule.Attempts]
		switch d.Problem.Kind {
		case satl.Constraint, satl.Placement:
			// Tasks that keep crashing count toward their node's limit also between their runs.
			return in.lacksRoom(spec, running) || !spec.Works() && spec.Has(schedule.PerNode)
		case satl.Waiting, satl.RequiredDown:
			db, err := h.pool("db", 1, now)
			return err != nil || len(db) == 0
		case satl.Withdrawn:
			return slices.ContainsFunc(running, func(t *Task) bool { return in.nodeOf(t).Unready })
		case satl.NodeLost, satl.RolloutPaused:
			return fails || in.lacksRoom(spec, running)
		}
		return fails
	})
}

// lacksRoom reports whether a task of a spec can be without a node.
func (in *Intent) lacksRoom(spec schedule.Service, running []*Task) bool {
	open := 0
	for name, n := range in.Nodes {
		tasks := filter(running, func(t *Task) bool { return t.Node.String() == name })
		if n.takes(spec) && spec.Fits(len(tasks), len(tasks)) {
			open++
		}
	}
	return open == 0 || !spec.FitsAll(in.replicas(spec), in.nodesFor(spec)) || open < len(in.Nodes) && (spec.Has(schedule.Volume) || spec.Has(schedule.Global))
}
