// SPDX-License-Identifier: BSD-2-Clause

package diagnosis

import (
	"maps"
	"slices"

	"github.com/moby/swarmkit/v2/api"

	"satld/api/internal/diagnosis/internal/problem"
	"satld/api/satl"
	"satld/healthcheck"
	"satld/internal/model/condition"
	"satld/internal/model/remedy"
	"satld/swarmspec"
)

// noAccess says how to reach an application that listens, but gets no traffic because all its tasks fail their probes.
// It may be in a maintenance mode that only its own admin page can end. The advice is the mildest change that brings
// traffic to the task or to its successor.
func noAccess(x *exam) remarks {
	p := x.problem
	if x.d.Serving > 0 && !x.d.Job || p == nil || p.Kind() != satl.ProbeFails && p.Kind() != satl.NotReady {
		return nil
	}
	t := listeningInVain(x.Input, p.TaskID)
	if t == nil || swarmspec.OnLAN(t) {
		return nil
	}
	e := x.evidence(t)
	running := t.Status.State == api.TaskStateRunning && condition.Of(t).Stop == condition.Live
	failsOpen := x.labels()[healthcheck.LabelFailOpen] == "true"
	switch {
	case running && (failsOpen || ignoresVerdict(t) && !e.Readiness): // it has traffic
		return nil
	case running && (e.Readiness || settingsFor(t, e).Action == healthcheck.Unroute):
		// It stays as it is. A task that has never passed would not get traffic this way.
		return remarks{x.has(problem.NoAccess, problem.FailOpen)}
	case !e.Readiness && canIgnoreProbe(x.Input):
		return remarks{x.has(problem.NoAccess, problem.OnlyReport)}
	}
	probes := []string{remedy.ProbeCommand.String(), "label " + healthcheck.LabelPrefix + "*", "label " + healthcheck.ReadyPrefix + "*"}
	return remarks{x.has(problem.NoAccess, problem.TurnProbesOff.With(given{Replaces: probes}))}
}

// listeningInVain returns a task that accepts clients, but fails its probe, or nil. Between two tasks, it is the one that has failed.
func listeningInVain(in *Input, failedID string) (found *api.Task) {
	for _, t := range in.Tasks {
		e := in.evidence(t)
		answers := e.Last != nil && e.Last.Status != 0
		listens := slices.ContainsFunc(e.Listening, func(l healthcheck.Listener) bool { return !l.Loopback && !l.IPv6Only })
		switch {
		case !e.Failing() || !answers && !listens:
		case t.Status.State <= api.TaskStateRunning:
			return t
		case t.ID == failedID:
			found = t
		}
	}
	return found
}

// canIgnoreProbe reports whether the service has one probe, whose other settings allow the action none.
func canIgnoreProbe(in *Input) bool {
	spec := healthcheck.SpecOf(in.modelTask())
	labels := map[string]string{}
	maps.Copy(labels, spec.Labels)
	labels[healthcheck.LabelPrefix+"action"] = healthcheck.None.String()
	spec.Labels = labels
	p, err := healthcheck.Resolve(spec)
	return err == nil && p.Ready == nil
}
