// SPDX-License-Identifier: BSD-2-Clause

package diagnosis

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/moby/swarmkit/v2/api"

	"satld/api/satl"
	"satld/cluster/objects"
	"satld/healthcheck"
	"satld/internal/host/platform"
	"satld/internal/model/condition"
	"satld/internal/model/facts"
	"satld/internal/model/jobrun"
	"satld/internal/model/reason"
	"satld/internal/model/traits"
	"satld/internal/util/fault"
	"satld/internal/util/loop"
	"satld/orchestrator"
	"satld/orchestrator/task"
	"satld/swarmspec"
)

// Each wait has a deadline, after which it is a problem. Only held canaries wait without one.

const (
	// stepLimit bounds a step that satld takes at once.
	stepLimit = task.PendingLimit
	// pullNotice is how long a task is prepared before that is worth a mention.
	pullNotice = 5 * time.Second
	// pullPatience is how long attempts to pull may fail before that is no passing trouble.
	pullPatience = 30 * time.Second

	askTheLog = "This step normally takes a moment. See the log of satld on "
)

// waitOf returns the trouble of a slot whose task has not failed, but waits for something.
func (in Input) waitOf(s slot) trouble {
	t := s.task
	switch state := t.Status.State; {
	case state == api.TaskStatePreparing:
		return in.preparing(t)
	case state == api.TaskStateStarting:
		return in.starting(t)
	case state == api.TaskStateRunning && traits.TaskLifetime(t).IsJob():
		return in.runningJob(t)
	case state == api.TaskStateRunning && condition.Of(t).FileLimit > 0:
		return troubleWith(in.about(t, in.outOfFiles(t)))
	case state == api.TaskStateRunning && condition.Of(t).App.FileProblem != "":
		return troubleWith(in.about(t, unhealthyApp(t)))
	case state == api.TaskStateRunning && condition.Of(t).Overload != condition.NoOverload:
		return trouble{explain: func() *satl.Problem { return in.about(t, in.overloaded(t)) }, since: entered(t)}
	case state == api.TaskStateRunning:
		return in.running(t)
	case t.DesiredState == api.TaskStateReady && state == api.TaskStateReady && s.serving > 0 && !traits.TaskLifetime(t).IsJob():
		return trouble{} // it waits for its turn, which is the rollout's matter
	}
	if earlier := in.earlierRun(t); earlier != nil {
		return in.behindEarlierRun(t, earlier)
	}
	return in.stuck(s)
}

// preparing returns the trouble of a task that gets its image, networks and volumes.
func (in Input) preparing(t *api.Task) trouble {
	c, begun := condition.Of(t), entered(t)
	if c.PullError != "" {
		return trouble{since: created(t), tentative: in.Now.Sub(created(t)) < pullPatience, explain: func() *satl.Problem {
			return in.about(t, retriedPull(&t.Spec, c.PullError))
		}}
	}
	if c.Cause == condition.GettingImage { // its node renews the status
		if begun = begun.Add(-c.Waited); c.Waited == 0 || begun.Before(created(t)) {
			begun = created(t)
		}
	}
	waited := in.Now.Sub(begun)
	if waited < pullNotice {
		return trouble{}
	}
	return trouble{since: created(t), tentative: waited < task.PrepareLimit, explain: func() *satl.Problem {
		image, _, _ := strings.Cut(objects.ImageOf(t.Spec), "@")
		p := &satl.Problem{
			Kind: satl.Pulling, Cause: "still being prepared, which includes getting image " + image,
			Evidence: []string{fmt.Sprintf("it has waited for %v", waited.Round(time.Second))},
			Advice:   fmt.Sprintf("If the image is large, wait. Otherwise check the way from node %s to its registry.", in.Host(t.NodeID)),
		}
		if fromCluster(&t.Spec) {
			p.Advice = fmt.Sprintf("The image is copied from the node that has it. If it is large, wait. Otherwise check the way from node %s to the other nodes.", in.Host(t.NodeID))
		}
		if c.Cause == condition.GettingImage {
			p.Cause = "still getting image " + image
		}
		return in.about(t, p)
	}}
}

// starting returns the trouble of a task that has not passed its probes yet.
func (in Input) starting(t *api.Task) trouble {
	waited, failing := in.Now.Sub(entered(t)), in.Evidence[t.ID].Failing()
	late := waited >= task.StartLimit && waited >= orchestrator.StartWait(t)
	if filter := swarmspec.EngineLabel(in.Nodes[t.NodeID], platform.FilterLabel); late && !failing && !reason.FilterWorks(filter) {
		return trouble{since: created(t), explain: func() *satl.Problem {
			cause := fault.Line(fmt.Sprintf("it gets no traffic on node %s: %s", in.Host(t.NodeID), filter))
			return in.about(t, &satl.Problem{Kind: satl.Overdue, Cause: cause, Advice: "Repair the packet filter of that node."})
		}}
	}
	if !failing && !late {
		return trouble{}
	}
	p := &satl.Problem{Kind: satl.Overdue, Advice: fmt.Sprintf("See what its probes get with `satl health %s`.", in.Service.Spec.Annotations.Name)}
	if failing {
		p = in.probeProblem(t)
	} else if t.Status.Err != "" {
		p.Evidence = []string{fault.Line(t.Status.Err)}
	}
	certain := late || p.Kind == satl.ProbeCommand || in.onlySpared(t, waited)
	switch allowed := declaredStart(t); {
	case late:
		limit := fmt.Sprintf("still starting after its limit of %v", orchestrator.StartWait(t).Round(time.Second))
		if failing {
			p.Evidence = append(p.Evidence, limit)
		}
		p.Cause = cmp.Or(p.Cause, limit)
	case p.Kind == satl.ProbePort && waited < allowed:
		p.Advice = fmt.Sprintf("Its start may take %v, and it may open the port later. If not: %s", allowed, p.Advice)
	case p.Kind == satl.ProbePort:
		certain = true
	}
	return trouble{since: created(t), tentative: !certain, explain: func() *satl.Problem { return in.about(t, p) }}
}

// onlySpared reports whether a starting task has used up its own time, although the services that it requires
// serve. Its node keeps it for minutes, in case one of them hangs.
func (in Input) onlySpared(t *api.Task, waited time.Duration) bool {
	if len(swarmspec.RequiredBy(t)) == 0 || condition.Of(t).Excused() {
		return false
	}
	e := in.Evidence[t.ID]
	s := settingsFor(t, e)
	switch {
	case e.Readiness:
		return false
	case s.StartLimit > 0, s.Profile == healthcheck.Gate:
		return waited >= healthcheck.WorstStart(s)
	}
	return e.Unhealthy
}

// declaredStart returns how long the spec or the image of a task says that its start may take, or 0.
func declaredStart(t *api.Task) time.Duration {
	s, _ := ProbeOf(t)
	var ready time.Duration
	if c := t.Spec.GetContainer(); c != nil {
		ready, _ = time.ParseDuration(c.Labels[healthcheck.ReadyPrefix+"start-limit"]) // or else 0
	}
	return max(s.StartPeriod, s.StartLimit, ready, healthcheck.ReportedStart(t))
}

// stuck returns the trouble of a slot that does not get past a step which needs no time, or past the stop of a task.
func (in Input) stuck(s slot) trouble {
	t, begun := s.task, loop.Later(s.changed, task.StartedAt(s.task))
	if in.Now.Sub(begun) < stepLimit {
		return trouble{}
	}
	p := &satl.Problem{Kind: satl.Overdue, Advice: askTheLog + "the leader."}
	switch old := in.stopping(t); {
	case old != nil && in.Now.Sub(begun) < orchestrator.StopWait(old):
		return trouble{}
	case old != nil:
		p.Cause = fmt.Sprintf("waits for task %s on node %s to stop", old.ID, in.Host(old.NodeID))
		p.Advice = askTheLog + "that node."
		if c := old.Status.GetContainer(); c != nil && c.ContainerID != "" {
			p.Advice = "See with " + command("top", c.ContainerID[:min(len(c.ContainerID), 12)]) + " on that node why its process does not end."
		}
	case t.Status.State > api.TaskStateRunning:
		p.Cause = "its task has ended, and gets no successor"
	case t.Status.State < api.TaskStateAssigned:
		p.Cause = "its task gets no node"
	case t.DesiredState == api.TaskStateReady && t.Status.State == api.TaskStateReady:
		p.Cause = "its task is prepared, but is not started"
	default:
		p.Cause, p.Advice = "node "+in.Host(t.NodeID)+" does not start its task", askTheLog+"that node."
	}
	if t.Status.Err != "" {
		p.Evidence = []string{fault.Line(t.Status.Err)}
	}
	return trouble{since: begun, explain: func() *satl.Problem { return in.about(t, p) }}
}

// stopping returns a task in the slot of t that was told to stop and still runs, or nil.
func (in Input) stopping(t *api.Task) *api.Task {
	for _, o := range in.Tasks {
		runs := o.Status.State >= api.TaskStateAssigned && o.Status.State <= api.TaskStateRunning && downSince(in.Nodes[o.NodeID]).IsZero()
		if runs && o.DesiredState > api.TaskStateCompleted && o.Slot == t.Slot && (t.Slot != 0 || o.NodeID == t.NodeID) {
			return o
		}
	}
	return nil
}

// lacksTasks reports whether the service has fewer slots than it should. completed is how many of them are.
func (in Input) lacksTasks(slots []slot, completed uint64) bool {
	if in.Service.JobStatus != nil && jobrun.Closed(in.Service) {
		return false
	}
	switch mode := in.Service.Spec.Mode.(type) {
	case *api.ServiceSpec_Replicated:
		return uint64(len(slots)) < mode.Replicated.Replicas
	case *api.ServiceSpec_ReplicatedJob:
		return uint64(len(slots)) == completed && completed < mode.ReplicatedJob.TotalCompletions
	case *api.ServiceSpec_Global:
		if facts.Stopped(&in.Service.Spec) {
			return false
		}
	}
	return len(slots) == 0
}

// missingTasks returns the trouble of a service that lacks tasks.
func (in Input) missingTasks() trouble {
	begun := swarmspec.Time(in.Service.Meta.UpdatedAt)
	for _, t := range in.Tasks {
		begun = loop.Later(begun, changed(t))
	}
	p := &satl.Problem{Kind: satl.Overdue, Cause: "some of its tasks are not created", Evidence: []string{}, Advice: askTheLog + "the leader.", At: begun}
	if spec := &in.Service.Spec; spec.GetGlobal() != nil || spec.GetGlobalJob() != nil { // it gets no task for a node that does not match
		if unplaced := in.noNode(&spec.Task); unplaced != nil {
			unplaced.At = begun
			return troubleWith(unplaced)
		}
	}
	if in.Now.Sub(begun) < stepLimit {
		return trouble{}
	}
	if in.Service.JobStatus != nil {
		p.Cause = "the job has not completed, and has no task"
		p.Advice = "Repeat it with " + in.words().Restart() + "."
	}
	return troubleWith(p)
}

// stalledRollout returns the trouble of a rollout that has neither created nor stopped a task for longer than
// one slot may take.
func (in Input) stalledRollout(d satl.Diagnosis) trouble {
	begun := loop.Later(d.Rollout.Started, swarmspec.Time(in.Service.Meta.UpdatedAt))
	for _, t := range in.Tasks {
		if begun = loop.Later(begun, created(t)); t.DesiredState > api.TaskStateRunning {
			begun = loop.Later(begun, changed(t))
		}
	}
	left := task.PrepareLimit + orchestrator.WatchWait(in.Service) - in.Now.Sub(begun)
	if left > 0 || slices.ContainsFunc(in.Tasks, func(t *api.Task) bool {
		return t.Status.State <= api.TaskStateRunning && left+orchestrator.StartWait(t)+orchestrator.StopWait(t) > 0
	}) {
		return trouble{}
	}
	p := &satl.Problem{
		Kind: satl.Overdue, Cause: "the rollout makes no progress", Evidence: []string{d.Rollout.Message}, At: begun,
		Advice: fmt.Sprintf("See what its tasks wait for with `satl health %s`, or run `satl service rollback %[1]s`.", d.Name),
	}
	if d.Canaries != nil {
		p.Cause += ": its canaries do not stay healthy"
	}
	return troubleWith(p)
}

// entered returns when a task reached its status. Unlike task.Since, it stays when a new leader hears that again.
func entered(t *api.Task) time.Time {
	at := task.Since(t)
	if own := swarmspec.Time(t.Status.Timestamp); own.After(created(t)) && own.Before(at) {
		return own
	}
	return at
}

// changed returns when the leader or the node of a task last changed it.
func changed(t *api.Task) time.Time {
	return loop.Later(swarmspec.Time(t.Meta.UpdatedAt), task.Since(t))
}
