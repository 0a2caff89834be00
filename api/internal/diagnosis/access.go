// SPDX-License-Identifier: BSD-2-Clause

package diagnosis

import (
	"maps"
	"slices"

	"github.com/moby/swarmkit/v2/api"

	"satld/api/satl"
	"satld/healthcheck"
	"satld/internal/model/condition"
	"satld/internal/model/remedy"
	"satld/swarmspec"
)

// accessNotes says how to reach an application that listens, but gets no traffic because all its tasks fail their probes.
// It may be in a maintenance mode that only its own admin page can end.
func (in Input) accessNotes(d satl.Diagnosis) []satl.Note {
	p := d.Problem
	if d.Serving > 0 || p == nil || p.Kind != satl.ProbeFails && p.Kind != satl.NotReady {
		return nil
	}
	t := in.listeningInVain(p.TaskID)
	if t == nil || swarmspec.OnLAN(t) {
		return nil
	}
	how := in.admitClients(t, in.evidence(t))
	if how == "" {
		return nil
	}
	return []satl.Note{{
		Kind: satl.NoAccess, Text: "it gets no traffic while its probe fails, not even for an admin page",
		Advice: "To reach it anyway, " + how + " That admits all clients, so undo it afterwards.",
	}}
}

// listeningInVain returns a task that accepts clients, but fails its probe, or nil. Between two tasks, it is the one that has failed.
func (in Input) listeningInVain(failedID string) (found *api.Task) {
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

// admitClients returns the end of a sentence with the mildest change that brings traffic to a failing task or to
// its successor. It returns "" if the task has traffic.
func (in Input) admitClients(t *api.Task, e healthcheck.Evidence) string {
	running := t.Status.State == api.TaskStateRunning && condition.Of(t).Stop == condition.Live
	failsOpen := in.Service.Spec.Annotations.Labels[healthcheck.LabelFailOpen] == "true"
	if running && (failsOpen || ignoresVerdict(t) && !e.Readiness) {
		return ""
	}
	if running && (e.Readiness || settingsFor(t, e).Action == healthcheck.Unroute) {
		// It stays as it is. A task that has never passed would not get traffic this way.
		return "let failing tasks have traffic" + in.how(remedy.FailOpen.On())
	}
	if !e.Readiness && in.canIgnoreProbe() {
		return "let its probe only report" + in.how(remedy.ProbeAction.To(healthcheck.None.String()))
	}
	off := remedy.NoProbe.On()
	off.Replaces = []string{remedy.ProbeCommand.String(), "label " + healthcheck.LabelPrefix + "*", "label " + healthcheck.ReadyPrefix + "*"}
	return "turn its probes off" + in.how(off)
}

// canIgnoreProbe reports whether the service has one probe, whose other settings allow the action none.
func (in Input) canIgnoreProbe() bool {
	spec := healthcheck.SpecOf(&api.Task{Spec: in.Service.Spec.Task, Endpoint: in.Service.Endpoint})
	labels := map[string]string{}
	maps.Copy(labels, spec.Labels)
	labels[healthcheck.LabelPrefix+"action"] = healthcheck.None.String()
	spec.Labels = labels
	p, err := healthcheck.Resolve(spec)
	return err == nil && p.Ready == nil
}
