// SPDX-License-Identifier: BSD-2-Clause

package services

import (
	"cmp"
	"fmt"
	"net/http"
	"strconv"
	"time"

	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/swarm"
	"github.com/moby/swarmkit/v2/api"

	"satld/api/internal/admit"
	"satld/api/internal/httpx"
	"satld/api/satl"
	"satld/executor"
	"satld/healthcheck"
	"satld/internal/model/policy"
	"satld/internal/model/restart"
	"satld/swarmspec"
)

// healthExplain returns the effective probe and the detection times of a service spec,
// before the service is created. It checks the spec as create does, and stores nothing.
func (h *Handler) healthExplain(w http.ResponseWriter, r *http.Request, spec swarm.ServiceSpec) error {
	spec.Name = cmp.Or(spec.Name, "unnamed")
	admitted, err := h.Admit.Complete(r.Context(), &spec, nil)
	if err != nil {
		return err
	}
	e, err := h.explain(&spec, admitted, nil)
	return httpx.Result(w, &e, err)
}

// explain computes the detection times of an admitted spec's probe. service has that spec, or is nil.
func (h *Handler) explain(spec *swarm.ServiceSpec, admitted admit.Result, service *api.Service) (e satl.Explanation, err error) {
	e = satl.Explanation{Warnings: append([]string{}, admitted.Warnings.Lines()...), Table: []satl.Row{}}
	e.Settings = h.Admit.Settings(spec, admitted.Probe, service)
	if err := explainLabels(&e, spec); err != nil {
		return e, err
	}
	probe := admitted.Probe
	if !probe.Probed {
		return e, nil
	}
	if admitted.Assumed {
		e.Warnings = append(e.Warnings, "this node does not have the image: the times are those of a HEALTHCHECK without options")
	}
	grace := admit.StopGrace(spec)
	e.Probe = shownProbe(probe, grace)
	if e.StopCommand != nil && grace != admit.Never {
		grace += executor.StopCommandOverrun
	}
	if ready := probe.Ready; ready != nil {
		bounds := boundsOf(ready.Settings, grace)
		bounds.FirstPass = ready.FirstProbe
		e.Readiness, e.ReadinessBounds = shownProbe(*ready, e.Probe.StopGrace), &bounds
	}
	bounds := boundsOf(probe.Settings, grace)
	if bounds.FirstPass = probe.FirstProbe; probe.Ready != nil {
		bounds.FirstPass = max(bounds.FirstPass, probe.Ready.FirstProbe)
	}
	fixedStart := probe.Settings.FixedStart() || probe.Ready != nil && probe.Ready.Settings.FixedStart()
	seesSockets := !h.Admit.OnHost(spec) // in the host's network, satld cannot tell when a task listens
	bounds.Early = policy.Of(spec.Labels).Probe.Early && !fixedStart && seesSockets
	var fixed bool
	if bounds.DrainBound, fixed, err = healthcheck.Drain(spec.Labels); err != nil {
		return e, err
	}
	if fixed {
		bounds.Drain = bounds.DrainBound
	}
	e.Bounds = &bounds
	e.Table = tradeOffs(probe.Settings, grace)
	return e, nil
}

// explainLabels adds the settings that do not belong to a probe.
func explainLabels(e *satl.Explanation, spec *swarm.ServiceSpec) error {
	labels := spec.TaskTemplate.ContainerSpec.Labels
	e.Requires = swarmspec.Required(spec.Labels, labels)
	if backoff := restart.BackoffOf(spec.Labels); backoff.Max > 0 {
		e.Backoff = &satl.Backoff{Delay: admit.RestartDelay(spec), Max: backoff.Max, ResetAfter: backoff.ResetAfter}
	}
	canaries, canariesErr := swarmspec.CanariesOf(spec.Labels)
	if canaries.Count > 0 {
		e.Canaries = &satl.CanaryPolicy{Standby: canaries.Traffic == swarmspec.CanaryStandby, PromoteAfter: canaries.PromoteAfter}
		if canaries.Count != swarmspec.AllSlots {
			e.Canaries.Count = canaries.Count
		}
	}
	var err error
	e.StopCommand, err = executor.StopCommand(&container.Config{Labels: labels})
	return cmp.Or(canariesErr, err)
}

func shownProbe(probe healthcheck.Policy, grace time.Duration) *satl.Probe {
	s := probe.Settings
	p := &satl.Probe{
		Kind: s.Kind.String(), Text: probe.Text, Profile: s.Profile.String(), Action: s.Action.String(),
		Interval: s.Interval, Timeout: s.Timeout, StartPeriod: s.StartPeriod, StartInterval: s.StartInterval,
		First: probe.FirstProbe, StartLimit: s.StartLimit,
		UnrouteAfter: probe.UnrouteAfter, ReplaceAfter: probe.ReplaceAfter, StopGrace: grace,
		ReturnAfter: s.ReturnAfter, Readiness: s.Readiness,
	}
	if s.Profile == healthcheck.Gate {
		p.StartLimit = healthcheck.GateBound
	}
	return p
}

func boundsOf(s healthcheck.Settings, grace time.Duration) satl.Bounds {
	b := satl.Bounds{
		Sustained: healthcheck.Sustained(s), OutOfPool: healthcheck.WorstCase(s, grace),
		StartFailed: healthcheck.WorstStart(s),
	}
	if s.Action == healthcheck.None {
		b.Sustained = 0
	}
	b.OutOfPoolText = formula(s, s.Retries, graceInPool(s, grace), healthcheck.PoolRepair, b.OutOfPool)
	b.Replaced = healthcheck.WorstReplace(s, grace)
	b.ReplacedText = formula(s, max(s.Retries, s.ReplaceAfter), grace, 0, b.Replaced)
	for _, d := range []*time.Duration{&b.OutOfPool, &b.Replaced, &b.StartFailed} {
		if *d == admit.Never {
			*d = 0
		}
	}
	return b
}

// graceInPool returns the stop grace period if a dead task can be in the pool until its
// end, and 0 if it leaves traffic before it is stopped.
func graceInPool(s healthcheck.Settings, grace time.Duration) time.Duration {
	if s.Action == healthcheck.Unroute || s.ReplaceAfter > s.Retries {
		return 0
	}
	return grace
}

// formula returns the computation of a bound as text: "3 x (5 + 3) + 10 + 5 = 39 s".
func formula(s healthcheck.Settings, failures int, grace, repair, total time.Duration) string {
	if total == admit.Never {
		return "never"
	}
	cycle := fmt.Sprintf("(%s + %s)", seconds(s.Interval), seconds(s.Timeout))
	if s.FixedRate {
		cycle = seconds(max(s.Interval, s.Timeout))
	}
	text := fmt.Sprintf("%d x %s", failures+1, cycle)
	for _, more := range []time.Duration{grace, repair} {
		if more > 0 {
			text += " + " + seconds(more)
		}
	}
	return text + " = " + seconds(total) + " s"
}

func seconds(d time.Duration) string { return strconv.FormatFloat(d.Seconds(), 'f', -1, 64) }

// tradeOffs compares a probe's settings with alternatives that detect failures
// earlier or tolerate more of them.
func tradeOffs(s healthcheck.Settings, grace time.Duration) []satl.Row {
	rows := []satl.Row{row("as it is", s, grace)}
	if s.Action == healthcheck.None { // the task never leaves traffic
		return rows
	}
	add := func(setting string, change func(*healthcheck.Settings)) {
		other := s
		if change(&other); other.Interval == s.Interval && other.Timeout == s.Timeout && other.Retries == s.Retries {
			return
		}
		rows = append(rows, row(setting, other, grace))
	}
	if s.FixedRate { // here the interval follows from the timeout
		for _, timeout := range []time.Duration{10 * time.Second, 15 * time.Second, 30 * time.Second, time.Minute} {
			add(fmt.Sprintf("timeout %v", timeout), func(o *healthcheck.Settings) {
				o.Timeout, o.Interval = timeout, max(healthcheck.AutomaticInterval, timeout)
			})
		}
		return rows
	}
	add(fmt.Sprintf("retries %d", 2*s.Retries), func(o *healthcheck.Settings) { o.Retries = 2 * s.Retries })
	add(fmt.Sprintf("interval %v", 2*s.Interval), func(o *healthcheck.Settings) { o.Interval = 2 * s.Interval })
	add("defaults of a published service", func(o *healthcheck.Settings) {
		o.Interval, o.Timeout, o.Retries = healthcheck.PublishedInterval, healthcheck.PublishedTimeout, healthcheck.PublishedRetries
	})
	add("Docker's defaults", func(o *healthcheck.Settings) {
		o.Interval, o.Timeout, o.Retries = healthcheck.DefaultInterval, healthcheck.DefaultTimeout, healthcheck.DefaultRetries
	})
	return rows
}

func row(setting string, s healthcheck.Settings, grace time.Duration) satl.Row {
	b := boundsOf(s, grace)
	return satl.Row{
		Setting: setting, Interval: s.Interval, Timeout: s.Timeout, Retries: s.Retries,
		Sustained: b.Sustained, OutOfPool: b.OutOfPool, Text: b.OutOfPoolText,
	}
}
