// SPDX-License-Identifier: BSD-2-Clause

package diagnosis

import (
	"fmt"
	"slices"
	"strings"
	"syscall"

	"github.com/docker/docker/api/types/swarm"
	"github.com/docker/go-units"
	"github.com/moby/swarmkit/v2/api"

	"satld/api/satl"
	"satld/cluster/objects"
	"satld/executor"
	"satld/healthcheck"
	"satld/healthcheck/probe"
	"satld/internal/host/program"
	"satld/internal/model/condition"
	"satld/internal/model/reason"
	"satld/internal/model/remedy"
	"satld/internal/util/fault"
	"satld/orchestrator"
	"satld/orchestrator/task"
)

// about completes a problem with the task that has it.
func (in Input) about(t *api.Task, p *satl.Problem) *satl.Problem {
	in.resolveRequired(p)
	p.TaskID, p.Task, p.Node, p.At = t.ID, in.taskName(t.Slot, t.NodeID), in.Host(t.NodeID), task.Since(t)
	return withConsole(p, in.evidence(t))
}

func withConsole(p *satl.Problem, e healthcheck.Evidence) *satl.Problem {
	if c := e.Console; c != nil && p.Job == "" && p.Kind != satl.ProbePort && p.Kind != satl.ProbeCommand { // these are no faults of the application
		switch probed := p.Kind == satl.ProbeFails || p.Kind == satl.NotReady; {
		case p.Kind == satl.Exits, probed && e.Phase == probe.PhaseConnect: // without a port, its last line may say what it waits for
			p.LastWords = lastWords(stderrLast(c))
		case probed && e.Failing():
			p.LastWords = complaintIn(stderrLast(c))
		}
		p.Console = excerpt(c.Lines, p.LastWords)
	}
	if p.Evidence == nil {
		p.Evidence = []string{}
	}
	return p
}

func (in Input) taskName(slot uint64, nodeID string) string {
	return in.Service.Spec.Annotations.Name + "." + in.slotKey(slot, nodeID)
}

// evidence returns what a task's node has told, or else what its record has. A node forgets the probes of
// ended tasks when its daemon restarts.
func (in Input) evidence(t *api.Task) healthcheck.Evidence {
	e := in.Evidence[t.ID]
	if i := slices.IndexFunc(in.Records, func(r Record) bool { return r.TaskID == t.ID }); i >= 0 && len(e.ProbeSequence) == 0 && in.Records[i].Gate != nil {
		return *in.Records[i].Gate
	}
	return e
}

// lastRecord returns the last record of the spec that a task was made from, or nil.
func (in Input) lastRecord(t *api.Task) *Record {
	for i, r := range slices.Backward(in.Records) {
		if r.Version == objects.ClientVersion(orchestrator.SpecVersion(t)) {
			return &in.Records[i]
		}
	}
	return nil
}

// slotFailure returns why the tasks of a slot fail, and what follows.
func (in Input) slotFailure(s slot) *satl.Problem {
	var p *satl.Problem
	switch r := in.lastRecord(s.task); {
	case s.failed != nil && rejected(s.failed) && s.task.Status.State == api.TaskStateStarting && in.Evidence[s.task.ID].Failing():
		p = in.about(s.task, in.probeProblem(s.task))
	case s.failed != nil:
		p = in.failure(s.failed)
	case r != nil && !r.At.Before(s.failingSince):
		p = in.recorded(*r, &s.task.Spec)
	default:
		p = in.about(s.task, &satl.Problem{
			Kind: satl.Exits, Cause: "the last task has failed",
			Advice: "The cluster has deleted it. To see why tasks fail, run `satl swarm update --task-history-limit 5`.",
		})
	}
	spent, exhausted := orchestrator.Exhausted(s.task)
	switch delay := orchestrator.DelayText(s.task, in.Now); {
	case exhausted:
		p.Evidence = append(p.Evidence, "not restarted: its restart budget is exhausted ("+spent+")")
	case s.task.DesiredState > api.TaskStateCompleted:
		p.Evidence = append(p.Evidence, "not restarted: its restart policy does not allow it")
	case delay != "":
		p.Evidence = append(p.Evidence, delay)
	case s.task.Status.State == api.TaskStateRunning:
		p.Evidence = append(p.Evidence, fmt.Sprintf("its successor runs, and counts as stable after %v", task.StableAfter))
	}
	if s.task.DesiredState > api.TaskStateCompleted {
		p.Advice += " Then run " + in.words().Restart() + ", unless you change the service anyway."
	}
	return p
}

// lastFailure returns why the last task failed, or nil if none is known to have.
func (in Input) lastFailure() *satl.Problem {
	var last Record
	if len(in.Records) > 0 {
		last = slices.MaxFunc(in.Records, func(a, b Record) int { return a.At.Compare(b.At) })
	}
	// If its task has not ended, the status follows in a moment, and has the error that the record lacks.
	early := slices.ContainsFunc(in.Tasks, func(t *api.Task) bool { return t.ID == last.TaskID && t.Status.State <= api.TaskStateRunning })
	switch t := in.lastFailed(); {
	case t != nil && (early || t.ID == last.TaskID || !last.At.After(failedAt(t))):
		return in.lastFailureOf(t)
	case early || len(in.Records) == 0:
		return nil
	case last.Version == objects.ServiceVersion(in.Service):
		return in.recorded(last, &in.Service.Spec.Task)
	}
	return in.recorded(last, &api.TaskSpec{})
}

// missedDeadline returns why a task did not serve in time. Its record is from that moment: it may have passed since.
func (in Input) missedDeadline(t *api.Task) *satl.Problem {
	why := fault.Line(overdue(t))
	p := &satl.Problem{Kind: satl.StartFails, Cause: why, Advice: in.adviceOnDeadline(t)}
	e := in.Evidence[t.ID]
	if i := slices.IndexFunc(in.Records, func(r Record) bool { return r.TaskID == t.ID }); i >= 0 && in.Records[i].Gate != nil {
		e = *in.Records[i].Gate
	}
	if e.Failing() {
		p = in.probeFailure(t, e)
		p.Evidence = append(p.Evidence, why)
	} else if state := condition.Of(t).Advisory; state.Lacks() && strings.HasSuffix(why, state.Text()) {
		p = in.advisoryProblem(state)
		p.Cause = why
	}
	return withConsole(in.about(t, p), e)
}

// adviceOnDeadline returns what to try for a task that did not serve in time, by how far it has come.
func (in Input) adviceOnDeadline(t *api.Task) string {
	switch ports := condition.Of(t).Ports; {
	case t.NodeID == "":
		return in.placementProblem(t).Advice
	case t.Status.GetContainer() == nil || t.Status.GetContainer().ContainerID == "":
		return fmt.Sprintf("Check that node %s can get the image and mount the volumes. The log of satld there says what it has waited for.", in.Host(t.NodeID))
	case ports != nil && len(ports.Closed) > 0 && len(ports.Instead) > 0:
		return in.closedPort(t, ports).Advice
	case ports != nil && len(ports.Closed) > 0:
		return fmt.Sprintf("Make it listen on port %d of all addresses, or publish the port on which it listens.", ports.Closed[0].Target)
	}
	return fmt.Sprintf("See what its probes get with %s, and what it logs with %s.", command("health", in.name()), command("service", "logs", in.name()))
}

// failure returns why a task has failed.
func (in Input) failure(t *api.Task) *satl.Problem {
	e, status := in.evidence(t), fault.Line(orchestrator.ErrorOf(t))
	var code int
	if c := t.Status.GetContainer(); c != nil {
		code = int(c.ExitCode)
	}
	switch c, record := condition.Of(t), in.lastRecord(t); {
	case interrupted(t):
		return in.about(t, in.interruption(t))
	case overdue(t) != "":
		return in.missedDeadline(t)
	case e.Defect != nil:
		return in.about(t, in.defective(*e.Defect, status))
	case c.Cause == condition.OutOfMemory && !survivedOOM(code, e), c.Cause != condition.OutOfMemory && e.Compute != nil && e.Compute.OOMKilled:
		return in.about(t, in.killedForMemory(&t.Spec, c.NodeShort))
	case c.Cause == condition.Unhealthy:
		return in.about(t, excuse(c, in.probeProblem(t)))
	case t.Status.State == api.TaskStateCompleted, c.Cause == condition.Exited, c.Cause == condition.OutOfMemory:
		return in.about(t, excuse(c, in.exits(code, e)))
	case rejected(t) && record != nil && record.Step == executor.StepImage:
		p := failedPull(&t.Spec, status)
		p.Evidence = []string{status}
		return in.about(t, p)
	}
	p := &satl.Problem{
		Kind: satl.StartFails, Cause: "cannot be started: " + strings.TrimPrefix(status, "start container: "), // one cause, whichever step has met it
		Advice: fmt.Sprintf("Check its command, user, mounts and devices with %s, and that node %s has them.",
			command("service", "inspect", "--pretty", in.name()), in.Host(t.NodeID)),
	}
	in.blameImage(p, status)
	if m, found := in.createdSource(matching([]string{status}, notAFile)); found {
		p.Advice = checkSource(m)
	}
	if reason.HiddenFile.In(status) {
		p.Advice = "If the service needs that data, mount a named volume only at the data's own directory. " +
			"Otherwise give each task a new volume, with start-first" + in.how(remedy.UpdateOrder.To(swarm.UpdateOrderStartFirst)) +
			" If the update was rolled back, repeat it afterwards."
	}
	return in.about(t, p)
}

// recorded returns why a task failed of which only the record is left. spec is empty if it is not known.
func (in Input) recorded(r Record, spec *api.TaskSpec) *satl.Problem {
	var e healthcheck.Evidence
	if r.Gate != nil {
		e = *r.Gate
	}
	var p *satl.Problem
	switch c := e.Compute; {
	case r.Step == executor.StepImage:
		p = imageMissing(r.Image, r.Detail)
	case e.Defect != nil:
		p = in.defective(*e.Defect)
	case c != nil && c.ExitCode != nil:
		p = in.ended(spec, *c.ExitCode, e)
	case c != nil && c.OOMKilled:
		p = in.killedForMemory(spec, c.NodeShort)
	case e.Failing():
		p = in.probeFailure(&api.Task{Spec: *spec, Endpoint: in.Service.Endpoint, Status: api.TaskStatus{State: api.TaskStateFailed}}, e)
	default:
		p = &satl.Problem{Kind: satl.StartFails, Cause: "cannot be started", Advice: "The log of satld on its node has the error."}
	}
	p.TaskID, p.Task, p.Node, p.At = r.TaskID, in.taskName(r.Slot, r.NodeID), in.Host(r.NodeID), r.At
	return withConsole(p, e)
}

func (in Input) outOfMemory(spec *api.TaskSpec) *satl.Problem {
	p := &satl.Problem{
		Kind: satl.OutOfMemory, Cause: "out of memory", Evidence: []string{"the kernel killed it"},
		Advice: "Reduce what the tasks of its node use, or give the node more memory.",
	}
	if r := spec.Resources; r != nil && r.Limits != nil && r.Limits.MemoryBytes > 0 {
		p.Cause += ": killed at its limit of " + units.BytesSize(float64(r.Limits.MemoryBytes))
		p.Advice = "Reduce what the application uses, or raise the limit" + in.moreMemory(r.Limits.MemoryBytes)
		if runsCommandProbe(spec) {
			p.Evidence = append(p.Evidence, "its probe is a command, whose memory counts toward that limit")
			p.Advice += " An HTTP or TCP probe needs no memory in the task."
		}
	}
	return p
}

func runsCommandProbe(spec *api.TaskSpec) bool {
	p, _ := healthcheck.Resolve(healthcheck.SpecOf(&api.Task{Spec: *spec})) // only an HTTP probe needs the endpoint
	return slices.ContainsFunc(p.All(), func(s healthcheck.Settings) bool { return s.Argv != nil })
}

// hasCrashed reports whether a task's node knows that its process has ended by itself.
func hasCrashed(e healthcheck.Evidence) bool {
	return e.Compute != nil && e.Compute.Crashed && e.Compute.ExitCode != nil
}

// ended returns why the process of a task has ended, according to evidence with its state.
func (in Input) ended(spec *api.TaskSpec, code int, e healthcheck.Evidence) *satl.Problem {
	switch {
	case e.Defect != nil:
		return in.defective(*e.Defect)
	case e.Compute.OOMKilled && !survivedOOM(code, e):
		return in.killedForMemory(spec, e.Compute.NodeShort)
	}
	return in.exits(code, e)
}

// survivedOOM reports whether a task ran on after a kill for memory, so that it may have ended for another reason.
func survivedOOM(code int, e healthcheck.Evidence) bool {
	return e.Compute != nil && e.Compute.OOMKills > 0 && code != 128+int(syscall.SIGKILL)
}

// defective returns the problem of a task whose command cannot be executed.
func (in Input) defective(d program.Defect, evidence ...string) *satl.Problem {
	cause, advice := d.Explain()
	if m, found := in.createdSource([]string{d.Program}); found {
		advice = checkSource(m)
	} else {
		advice += " Then " + in.words().Redeploy() + "."
	}
	return &satl.Problem{Kind: satl.StartFails, Cause: "cannot be started: " + fault.Line(cause), Advice: advice, Evidence: evidence}
}

// exits returns the problem of a process that has ended.
func (in Input) exits(code int, e healthcheck.Evidence) *satl.Problem {
	p := &satl.Problem{
		Kind: satl.Exits, Cause: fmt.Sprintf("crashes with exit code %d", code),
		Advice: "Correct the error that its last log lines name, and " + in.words().Redeploy() + ". " + in.wholeLog(),
	}
	switch signal := syscall.Signal(code - 128); {
	case code == 0:
		p.Cause = "exits with code 0, and is restarted"
		p.Advice = in.commandAdvice() + "Keep the application in the foreground. If it is meant to end, like a migration, say so" + in.how(remedy.NoRestart.On())
	case code < 0:
		p.Cause = "has ended with an unknown exit code"
		p.Advice = "Its node has lost the exit status, as when satld's shim is killed. See the log of satld there."
	case code == 126, code == 127:
		p.Advice = "Shells use this code for a program that is missing or cannot be executed: its last log lines may name it. " + in.wholeLog()
	case signal > 0 && signal <= syscall.SIGTERM:
		p.Cause += " (" + signal.String() + ")"
	}
	if e.Console != nil && len(e.Console.Lines) == 0 {
		p.Evidence = []string{e.Console.Note}
		if code > 0 && code != 126 && code != 127 {
			p.Advice = fmt.Sprintf("It may log to a file instead. Check its command and settings with `satl service inspect --pretty %s`.", in.name())
		}
	}
	if code == 127 && e.Console != nil && in.blameImage(p, complaintIn(stderrLast(e.Console))) {
		return p
	}
	if code > 0 {
		in.withLog(p, e)
	}
	return in.withResources(in.withMounts(p, e), e)
}

// commandAdvice returns a sentence and a space if the command of a service may not start its application, or "".
func (in Input) commandAdvice() string {
	c := in.Service.Spec.Task.GetContainer()
	switch argv := slices.Concat(c.Command, c.Args); {
	case in.local: // its spec lacks the command
	case len(argv) == 0:
		return "It runs its image's CMD, so check that this starts the application: " +
			`a Dockerfile without one inherits that of its base image, and an entrypoint script must end with exec "$@". `
	case slices.Contains(argv, "&&"):
		return "Its command runs without a shell, so nothing after && is started: put the command in quotes after sh -c. "
	}
	return ""
}
