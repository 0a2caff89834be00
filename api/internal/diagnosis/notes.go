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
	"satld/internal/model/rolloutstate"
	"satld/internal/model/taskopts"
	"satld/internal/util/fault"
)

const (
	oomNote   = "the kernel has killed a process of it for memory"
	oomAdvice = "Raise its memory limit (--limit-memory) or the node's memory, or reduce what it uses."
)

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
		if c.Redirect != 0 && (redirected == nil || t.ID < redirected.ID) && !expectsRedirect(t) {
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
			"Probe a path that answers by itself. If the redirect is what should pass, name its status in --health-pass or --ready-pass.")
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
	if c == nil || x.IgnoredLabels == nil {
		return nil
	}
	return slices.Concat(x.IgnoredLabels(s.Spec.Annotations.Labels), x.IgnoredLabels(c.Labels))
}

// expectsRedirect reports whether the HTTP probes of a task name the statuses that pass.
func expectsRedirect(t *api.Task) bool {
	p, _ := healthcheck.Resolve(healthcheck.SpecOf(t)) // valid when it was created
	byDefault := func(p *healthcheck.Policy) bool { return p != nil && p.Settings.Pass.String() == "200-399" }
	return !byDefault(&p) && !byDefault(p.Ready)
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
	const none = " If it needs none, say so with --no-healthcheck."
	if e := in.Service.Endpoint; e != nil && len(e.Ports) == 1 && e.Ports[0].Protocol == api.ProtocolTCP {
		return fmt.Sprintf("Add one with --health-http, or at least %s.%s", in.update("--health-tcp", fmt.Sprint(e.Ports[0].TargetPort)), in.inFile("its probe")) + none
	}
	return "Add one with --health-http, --health-tcp or --health-cmd, or use its image's with --health-inherit." + none
}
