// SPDX-License-Identifier: BSD-2-Clause

package world

import (
	"context"
	"slices"
	"time"

	dto "github.com/prometheus/client_model/go"

	"satld/api/satl"
	"satld/internal/util/loop"
	"satld/orchestrator/task"
	"satld/test/internal/schedule"
	"satld/test/internal/sim"
)

const (
	// lookEvery is how often the operator reads the status and the metrics while clients fail.
	lookEvery = 15 * time.Second
	// slowestAlert is the longest time for which an alert's condition must hold.
	slowestAlert = 5 * time.Minute
	// stranding is how long a node may take to say that it has no leader.
	stranding = 30 * time.Second
)

// outage is what the operator was told while clients of a service have failed without a break, since the last step.
type outage struct {
	step    int
	begun   time.Time
	green   time.Duration        // for so long, a status has had nothing against the service
	pending map[string]time.Time // since when the conditions of alerts have held
	alerted time.Time            // when one last fired, or else when the outage began
}

// observeClients begins and ends the outage of a service.
func (s *service) observeClients() {
	wanted := !s.removing && (s.spec.Has(schedule.Global) || s.replicas() > 0)
	fails := wanted && slices.ContainsFunc(s.w.machines, func(m *machine) bool {
		pool := m.pool(s.name)
		return !m.off && !m.outside && (len(pool) == 0 || slices.ContainsFunc(pool, func(p *process) bool { return p == nil || !p.answers() || p.refuses() || !m.carries(p.m) }))
	})
	switch {
	case !fails:
		s.outage = nil
	case s.outage == nil || s.outage.step != s.w.step:
		s.outage = &outage{step: s.w.step, begun: time.Now(), pending: map[string]time.Time{}, alerted: time.Now()}
	}
}

// allowance returns how long the service's own limits let its clients fail: for a stop, a pull and a start.
func (s *service) allowance() time.Duration {
	var own int
	for _, spec := range s.specs {
		own = max(own, spec[schedule.Grace]+spec[schedule.DrainTime]+4*spec[schedule.Interval])
	}
	limit := 3*time.Minute + time.Duration(own)*time.Second
	if slices.ContainsFunc(s.w.machines, func(m *machine) bool { return within(task.PrepareLimit, m.pullsStall) }) {
		limit += task.PrepareLimit
	}
	return limit
}

// look is what one node has answered.
type look struct {
	m       *machine
	status  satl.Status
	err     error
	metrics []*dto.MetricFamily
}

// watchStatus applies the rules about what the operator is told.
func (w *world) watchStatus() {
	for range time.Tick(lookEvery) {
		var daemons []*daemon
		asked := time.Now()
		w.locked(func() {
			failing := slices.ContainsFunc(w.services, func(s *service) bool { return s.outage != nil && !within(lookEvery, s.outage.begun) })
			full := slices.ContainsFunc(w.machines, (*machine).knownFull)
			for _, m := range w.machines {
				if m.stranded() || full && m.leads() || failing && m.manages() {
					daemons = append(daemons, m.daemon)
				}
			}
		})
		var looks []look
		for _, d := range daemons {
			looks = append(looks, d.look())
		}
		w.locked(func() {
			for _, l := range looks {
				l.m.observe() // the answer may have waited for an election, which no tick has seen yet
				w.checkDisksTold(l)
				tooRecent := within(stranding/2, l.status.Leaderless)
				if l.m.stranded() && (l.err != nil || len(l.status.Problems) == 0 || tooRecent || l.status.Leaderless.IsZero()) {
					w.broken(sim.Told, "%v has no leader, and its status says %q, %v", l.m.name, l.status.Problems, l.err)
				}
			}
			for _, s := range w.services {
				if s.outage != nil && asked.Sub(s.outage.begun) >= lookEvery {
					s.checkTold(looks)
				}
			}
		})
	}
}

// stranded reports whether the machine's daemon has had the time to notice that it has no leader.
func (m *machine) stranded() bool {
	return m.awake() && m.leaving.IsZero() && !within(stranding, m.led) && !within(stranding, m.asleep)
}

func (d *daemon) look() look {
	ctx, cancel := context.WithTimeout(context.Background(), lookEvery)
	defer cancel()
	l := look{m: d.m}
	l.status, l.err = d.operator().Status(ctx)
	var metrics []*dto.MetricFamily
	var err error
	if loop.Wait(ctx, loop.Go(func() { d.sockets.Enter(); metrics, err = d.metrics.Gather() }), -1) && err == nil { // it may be frozen
		l.metrics = metrics
	}
	return l
}

// checkTold judges what the operator learns about a service whose clients fail.
func (s *service) checkTold(looks []look) {
	o, now := s.outage, time.Now()
	var scrapes []sim.Scrape
	var green *satl.Diagnosis
	for _, l := range looks {
		if l.err != nil || !l.status.Leaderless.IsZero() {
			continue
		}
		scrapes = append(scrapes, scrapeOf(l.metrics, s.name))
		if i := slices.IndexFunc(l.status.Services, func(d satl.Diagnosis) bool { return d.ID == s.id && !d.State.Broken() }); i >= 0 && len(l.status.Problems) == 0 {
			green = &l.status.Services[i]
		}
	}
	if green != nil {
		if o.green += lookEvery; o.green > s.allowance() {
			s.w.broken(sim.Told, "clients of %s have failed for %v, and it is %s: %s", s.name, o.green, green.State, green.Summary)
		}
	}
	for _, a := range sim.Alerts {
		switch since, pending := o.pending[a.Name]; {
		case !slices.ContainsFunc(scrapes, a.Holds):
			delete(o.pending, a.Name)
		case !pending:
			o.pending[a.Name] = now
		case !within(a.For, since):
			o.alerted = now
		}
	}
	if scrapes == nil { // SatlNoLeader or SatldDown
		o.alerted = now
	}
	if !within(s.allowance()+slowestAlert, o.alerted) {
		s.w.broken(sim.Told, "clients of %s have failed for %v without an alert; its metrics are %+v", s.name, time.Since(o.alerted).Round(time.Second), scrapes)
	}
}

// scrapeOf returns what some metrics say about a service.
func scrapeOf(families []*dto.MetricFamily, service string) (s sim.Scrape) {
	for _, f := range families {
		for _, m := range f.Metric {
			labels, value := map[string]string{}, m.GetGauge().GetValue()
			for _, l := range m.Label {
				labels[l.GetName()] = l.GetValue()
			}
			switch name := f.GetName(); {
			case name == "satl_cluster_problems":
				s.ClusterProblems = value
			case labels["service"] != service:
			case name == "satl_service_state" && value == 1:
				s.Broken = satl.State(labels["state"]).Broken()
			case name == "satl_service_tasks_desired":
				s.Desired = value
			case name == "satl_service_tasks_stable":
				s.Stable = value
			case name == "satl_service_problem":
				s.Problem = labels["kind"]
			case name == "satl_service_rollout_state":
				s.Rollout = labels["state"]
			}
		}
	}
	return s
}
