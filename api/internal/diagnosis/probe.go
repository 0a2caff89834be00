// SPDX-License-Identifier: BSD-2-Clause

package diagnosis

import (
	"cmp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/moby/swarmkit/v2/api"

	"satld/api/internal/diagnosis/internal/problem"
	"satld/api/satl"
	"satld/healthcheck"
	"satld/healthcheck/probe"
	"satld/healthcheck/taskhealth"
	"satld/internal/model/condition"
	"satld/internal/model/remedy"
	"satld/orchestrator"
	"satld/orchestrator/task"
)

// ProbeOf resolves the probe of a task, which was valid when it was created.
func ProbeOf(t *api.Task) (healthcheck.Settings, bool) {
	p, err := healthcheck.Resolve(healthcheck.SpecOf(t))
	return p.Settings, err == nil && p.Probed
}

// modelTask returns as much of the service's next task as decides its probes.
func (in *Input) modelTask() *api.Task {
	return &api.Task{Spec: in.Service.Spec.Task, ServiceAnnotations: in.Service.Spec.Annotations, Endpoint: in.Service.Endpoint}
}

// probed reports whether the service has a probe. Only a task that has run knows whether it inherits one from its image.
func (in *Input) probed() bool {
	if slices.ContainsFunc(in.Tasks, func(t *api.Task) bool { return condition.Of(t).Unprobed && !in.outdated(t) }) {
		return false
	}
	_, probed := ProbeOf(in.modelTask())
	return probed
}

// settingsFor returns the settings of the task's probe that some evidence is about.
func settingsFor(t *api.Task, e healthcheck.Evidence) healthcheck.Settings {
	p, _ := healthcheck.Resolve(healthcheck.SpecOf(t)) // valid when it was created
	if e.Readiness && p.Ready != nil {
		p = *p.Ready
	}
	if p.Settings.Kind == healthcheck.HTTP {
		p.Settings.Port = cmp.Or(p.Settings.Port, condition.Of(t).RoutePort)
	}
	return p.Settings
}

// probeCommandKeys returns the keys that give the service's probe a command. Advice for another probe removes them.
func probeCommandKeys(in *Input) (keys []string) {
	spec := healthcheck.SpecOf(&api.Task{Spec: in.Service.Spec.Task})
	if hc := spec.Healthcheck; hc != nil && len(hc.Test) > 0 {
		keys = append(keys, remedy.ProbeCommand.String())
	}
	if spec.Labels[healthcheck.LabelInherit] == "true" { // satl and satld write other values
		keys = append(keys, remedy.ProbeInherit.String())
	}
	return keys
}

// probeProblem returns why the probes of a task fail.
func probeProblem(in *Input, t *api.Task) *problem.Problem {
	switch e := in.evidence(t); {
	case condition.Of(t).Overload != condition.NoOverload:
		return overload(in, t)
	case hasCrashed(e): // its probe has only noticed that
		return ended(in, &t.Spec, e)
	case e.Failing():
		return probeFailure(in, t, e)
	case e.Passes > 0:
		return ofReadiness(e, in.has(problem.PassesAgain.With(given{Count: e.Passes, Total: settingsFor(t, e).ReturnAfter})))
	}
	// Only the first failures of a version have records, and they stand for the rest of their series.
	if r := in.lastRecord(t); r != nil && r.Gate != nil && r.Gate.Failing() && failed(t) && !r.At.Before(task.FailingSince(t)) {
		if c := r.Gate.Compute; c == nil || c.ExitCode == nil {
			return probeFailure(in, t, *r.Gate)
		}
	}
	p := in.has(problem.ProbeUnknown.With(given{Text: Reword(t, t.Status.Err)}))
	if in.starved(t) { // its node is too slow to send the evidence
		p.Instead(problem.NodeStarved.With(given{Node: in.Host(t.NodeID)}))
	}
	return p
}

// ofReadiness marks a problem whose evidence is that of a readiness probe.
func ofReadiness(e healthcheck.Evidence, p *problem.Problem) *problem.Problem {
	if p.Readiness = e.Readiness; e.Readiness {
		p.Add(problem.NotReady)
	}
	return p
}

// failingProbe is a probe of a task whose last result is a failure.
type failingProbe struct {
	healthcheck.Settings
	in    *Input
	task  *api.Task
	e     healthcheck.Evidence
	last  healthcheck.Run
	phase probe.Phase
}

// probeFailure explains evidence whose last probe has failed. Its cause and advice quote neither the probe's
// arguments, which may hold a password, nor its output.
func probeFailure(in *Input, t *api.Task, e healthcheck.Evidence) *problem.Problem {
	f := failingProbe{settingsFor(t, e), in, t, e, e.ProbeSequence[len(e.ProbeSequence)-1], phaseOf(e)}
	p := firstOf(f,
		nodeCannotProbe,
		nodeIsStarved,
		timesOut,
		isRefused,
		getsNoResponse,
		getsWrongAnswer,
		commandCannotRun,
		commandFails,
		failsOtherwise,
	)
	if f.phase != probe.PhaseSetup && !in.starved(t) {
		suspectLog(in, p, e)
	}
	f.nameImageProbe(p)
	if in.hidden && p.Kind() != satl.ProbeCommand {
		p.Lead(problem.AwaitsPeers)
	}
	ofReadiness(e, p).Suspect(stallOf(&t.Spec, e.Stall)...)
	suspectResources(in, p, e)
	if why, waits := recoveries[e.Recovery]; waits {
		p.Lead(why.With(given{Limit: healthcheck.SustainedReplace(f.Settings)}))
	}
	return p
}

// recoveries say why a task with data keeps its time to recover.
var recoveries = map[taskhealth.Recovery]problem.Statement{
	taskhealth.UsesCPU: problem.RecoversByCPU, taskhealth.UsesDisk: problem.RecoversByDisk, taskhealth.ClosedPort: problem.RecoversClosed,
	taskhealth.Undecided: problem.MayRecover, taskhealth.Unreadable: problem.RecoveryUnwatched,
}

// phaseOf returns where the last probe failed. For evidence of an earlier release it is "" unless the result tells.
func phaseOf(e healthcheck.Evidence) probe.Phase {
	code, ran := e.ExitCode()
	switch result := e.ProbeSequence[len(e.ProbeSequence)-1].Result; {
	case e.Phase != "":
		return e.Phase
	case result == "refused":
		return probe.PhaseConnect
	case ran && code > 0:
		return probe.PhaseExit
	case e.Last != nil && strconv.Itoa(e.Last.Status) == result:
		return probe.PhaseStatus
	}
	return ""
}

// has returns a problem that begins with what the last probes got.
func (f failingProbe) has(s ...problem.Statement) *problem.Problem {
	results := problem.LastProbe
	if f.last.Count > 1 {
		results = problem.LastProbes
	}
	p := f.in.has(results.With(given{Count: f.last.Count, Text: f.last.Result}))
	if output := f.output(); output != "" {
		if f.Kind == healthcheck.Exec {
			lines := strings.FieldsFunc(output, func(r rune) bool { return r == '\n' || r == '\r' }) // as after curl's progress meter
			output = cmp.Or(complaintIn(lines[len(lines)-1:]), output)
		}
		p.Add(problem.ProbeOutput.With(given{Text: output}))
	}
	return p.Add(s...)
}

// output returns what the last probe got or printed, unless its result says the same.
func (f failingProbe) output() string {
	var text string
	switch a := f.e.Last; {
	case f.phase == probe.PhaseConnect:
	case f.e.Failure != "":
		text = f.e.Failure
	case a == nil:
	case a.ExitCode != nil:
		text = cmp.Or(a.Text, a.Output)
	case a.Outcome == f.last.Result:
		text = strings.TrimSuffix(a.Output+": "+cmp.Or(a.Text, a.Body), ": ")
	case f.phase == probe.PhaseStatus:
		text = cmp.Or(a.Text, a.Body)
	}
	text, _ = probe.PageText(text) // an earlier release sends the markup
	return text
}

// hasPassed reports whether the probe is known to have passed before.
func (f failingProbe) hasPassed() bool {
	return task.Served(f.task) || slices.ContainsFunc(f.e.ProbeSequence, func(r healthcheck.Run) bool {
		status, _ := strconv.Atoi(r.Result) // or else 0
		return f.Profile != healthcheck.Gate && f.Pass.Contains(status) || slices.Contains([]string{"exit 0", "connected", probe.Serving}, r.Result)
	})
}

// slowStart returns the advice for a task that may only be slow to start. It names the setting that the probe's profile accepts.
func (f failingProbe) slowStart() []problem.Statement {
	if f.hasPassed() || f.Action == healthcheck.None || f.Profile == healthcheck.Gate {
		return nil
	}
	within, raise, limit := problem.WithinStartLimit, problem.RaiseStartLimit, f.StartLimit
	switch {
	case f.Readiness:
		raise, limit = problem.RaiseReadyLimit, orchestrator.StartWait(f.task)
	case limit == 0:
		within, raise, limit = problem.WithinStartPeriod, problem.RaiseStartPeriod, max(f.StartPeriod, healthcheck.ReportedStart(f.task))
	}
	if used := f.in.Now.Sub(task.Entered(f.task)); f.task.Status.State == api.TaskStateStarting && used < limit/2 && overdue(f.task) == "" {
		return []problem.Statement{within.With(given{Time: max(used, 0).Round(time.Second), Limit: limit})}
	}
	if 2*limit > time.Hour {
		return nil
	}
	return []problem.Statement{raise.With(given{Limit: limit})}
}

// nameImageProbe says in a problem that the failing probe is that of the task's image, if it is.
func (f failingProbe) nameImageProbe(p *problem.Problem) {
	spec := healthcheck.SpecOf(f.task)
	if f.e.Readiness || !spec.UsesImageCommand() {
		return
	}
	p.Add(problem.ProbeOfImage)
	if spec.Guesses.Probe.Optional() && !f.hasPassed() {
		p.Instead(problem.ImageProbeUntried.With(given{Replaces: probeCommandKeys(f.in)}))
	}
}
