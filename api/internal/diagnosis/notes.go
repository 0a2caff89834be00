// SPDX-License-Identifier: BSD-2-Clause

package diagnosis

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/moby/swarmkit/v2/api"

	"satld/api/satl"
	"satld/healthcheck"
	"satld/internal/model/advisory"
	"satld/internal/model/condition"
	"satld/internal/model/remedy"
	"satld/internal/model/rolloutstate"
	"satld/internal/model/taskopts"
	"satld/internal/util/fault"
)

const oomNote = "the kernel has killed a process of it for memory"

// notes returns the remarks about a service whose diagnosis is otherwise complete. They cost no request to a node.
func (in Input) notes(d satl.Diagnosis) (notes []satl.Note) {
	add := func(kind satl.NoteKind, text, advice string) {
		if d.Problem == nil || d.Problem.Cause != text {
			notes = append(notes, satl.Note{Kind: kind, Text: text, Advice: advice})
		}
	}
	if p := d.Also; p != nil {
		add(satl.OtherCause, fmt.Sprintf("task %s has another problem: %s", p.Task, p.Cause), p.Advice)
	}
	if members := rolloutstate.Of(in.Service.UpdateStatus).AwaitedMembers; members != "" {
		add(satl.AwaitsMembers, fault.Line("to keep a majority of the members serving, its rollout waits for "+members),
			"It continues by itself when they serve.")
	}
	if in.apart != nil {
		notes = append(notes, *in.apart)
	}
	var killed, redirected *api.Task
	var unprobed, pinned bool
	for _, t := range in.Tasks {
		if t.Status.State != api.TaskStateRunning {
			continue
		}
		c := condition.Of(t)
		unprobed, pinned = unprobed || c.Unprobed && c.Advisory.Finding == advisory.Unwatched, pinned || c.Pinned
		if c.OOMKill && (killed == nil || t.ID < killed.ID) {
			killed = t
		}
		if c.Redirect != 0 && (redirected == nil || t.ID < redirected.ID) && expectRedirect(t) != nil {
			redirected = t
		}
	}
	if killed != nil {
		add(in.survivedKill(killed))
	}
	if pinned {
		add(satl.ClientsPinned, "clients keep their connections to the older tasks, so the new tasks get none of their requests",
			"Limit the age of connections in the client's pool or in the server: keepalive_time in nginx, MaxConnectionAge in gRPC.")
	}
	for _, warning := range in.IgnoredLabels {
		add(satl.IgnoredLabel, fault.Line(warning), "Correct or remove the label.")
	}
	if keys := taskopts.Ignored(in.Service.Spec.Annotations.Labels); len(keys) > 0 {
		add(satl.IgnoredKeys, fault.Line("keys of its Compose file that have no effect: "+strings.Join(keys, ", ")),
			"Check that the service works without them. Each deploy says why.")
	}
	for _, name := range slices.Sorted(maps.Keys(in.Required)) {
		if in.Required[name] == "" {
			text, advice := in.missingRequired(name)
			add(satl.RequiredMissing, text, advice)
		}
	}
	if redirected != nil {
		add(satl.Redirect, fmt.Sprintf("its probe passes on a redirect (HTTP %d), and does not check the page behind it", condition.Of(redirected).Redirect),
			"Probe a path that answers by itself. If the redirect is what should pass, name its status"+in.how(expectRedirect(redirected)...))
	}
	unprobed = unprobed || lacksProbe(healthcheck.SpecOf(&api.Task{Spec: in.Service.Spec.Task, Endpoint: in.Service.Endpoint}))
	if !d.Job && d.Desired > 0 && unprobed {
		add(satl.NoProbe, "no probe: a task counts as healthy as long as it runs", in.addProbe())
	}
	if slices.ContainsFunc(in.Tasks, runsWaived) {
		add(satl.NoProbe, waivedNote, in.waivedAdvice())
	}
	return notes
}

// ignoredLabels returns the warnings about the labels of a service and of its containers.
func (x Examiner) ignoredLabels(s *api.Service) []string {
	c := s.Spec.Task.GetContainer()
	if c == nil {
		return nil
	}
	return slices.Concat(x.IgnoredLabels(s.Spec.Annotations.Labels), x.IgnoredLabels(c.Labels))
}

// expectRedirect returns the changes by which the HTTP probes of a task name its redirect among the statuses that pass.
// There are none if they name their statuses already.
func expectRedirect(t *api.Task) (changes []remedy.Change) {
	p, _ := healthcheck.Resolve(healthcheck.SpecOf(t)) // valid when it was created
	byDefault := func(p *healthcheck.Policy) bool { return p != nil && p.Settings.Pass.String() == "200-399" }
	statuses := fmt.Sprint("200-299,", condition.Of(t).Redirect)
	if byDefault(&p) {
		changes = append(changes, remedy.ProbePass.To(statuses))
	}
	if byDefault(p.Ready) {
		changes = append(changes, remedy.ReadyPass.To(statuses))
	}
	return changes
}

// lacksProbe reports whether a spec has no probe, and does not say that it wants none.
func lacksProbe(spec healthcheck.Spec) bool {
	if hc := spec.Healthcheck; hc != nil && slices.Equal(hc.Test, []string{"NONE"}) || spec.Labels[healthcheck.LabelPrefix+"profile"] == healthcheck.Off.String() {
		return false
	}
	p, err := healthcheck.Resolve(spec)
	return err == nil && !p.Probed
}

// addProbe returns the advice for a service without a probe.
func (in Input) addProbe() string {
	name := in.words().Name
	if e := in.Service.Endpoint; e != nil && len(e.Ports) == 1 && e.Ports[0].Protocol == api.ProtocolTCP {
		return fmt.Sprintf("Add one with %s, or at least probe its port%s If it needs none, say so with %s.",
			name(remedy.ProbeHTTP), in.how(remedy.ProbeTCP.To(fmt.Sprint(e.Ports[0].TargetPort))), name(remedy.NoProbe))
	}
	return fmt.Sprintf("Add one with %s, %s or %s, or use its image's with %s. If it needs none, say so%s",
		name(remedy.ProbeCommand), name(remedy.ProbeHTTP), name(remedy.ProbeTCP), name(remedy.ProbeInherit), in.withoutProbe())
}
