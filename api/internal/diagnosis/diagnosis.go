// SPDX-License-Identifier: BSD-2-Clause

// Package diagnosis says whether a service is broken, since when and why. Of decides that, as a pure
// function of the store and of what nodes know about failing tasks. An Examiner collects both. The CLI, the
// metrics and the dashboard only render the result.
//
// Rules: docs/reference/health/status.md.
package diagnosis

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/docker/docker/api/types/swarm"
	"github.com/moby/swarmkit/v2/api"

	"satld/api/internal/served"
	"satld/api/satl"
	"satld/cluster/objects"
	"satld/executor"
	"satld/healthcheck"
	"satld/internal/model/condition"
	"satld/internal/model/dockerlabel"
	"satld/internal/model/facts"
	"satld/internal/model/jobrun"
	"satld/internal/model/rolloutstate"
	"satld/internal/model/taskstate"
	"satld/internal/model/traits"
	"satld/internal/util/fault"
	"satld/internal/util/loop"
	"satld/orchestrator"
	"satld/orchestrator/task"
	"satld/swarmspec"
)

// Input is what is known about a service.
type Input struct {
	objects.ServiceView
	Now      time.Time
	Selected bool                            // the caller asks for this service, and gets its last failure
	Silent   map[string]bool                 // tasks whose nodes do not answer, by ID
	Evidence map[string]healthcheck.Evidence // what nodes know about the tasks of Suspects, by ID
	Records  []Record                        // of failed deploys, oldest first
	Jobs     map[string]*Input               // those that the service waits for, by the names in its label
	Coming   []string                        // the services and jobs that its tasks await, and that are on their way
	Stopped  []string                        // those that it awaits or requires, and that are stopped
	Needs    []string                        // see satl.Diagnosis

	Served        served.Record
	Required      map[string]string // see requiredBy
	IgnoredLabels []string          // warnings about misspelled ones
	Undone        uint64            // see readUndone

	watches   map[string]orchestrator.Watch // of a selected service
	described string                        // likewise
	upSince   map[string]time.Time          // see readUpSince
	servers   []server                      // see addServers

	neighbours  neighbours   // see readNeighbours
	apart       *satl.Note   // see readApart
	awaitedPeer string       // see readAwaitedPeer
	recent      recentDeploy // see readRecentDeploy
	undid       undone       // see readUndone
	conversion  *orchestrator.Conversion
	hidden      bool // see hiddenFromPeers
	local       bool // made from this node's containers, which lack most of the spec
}

// Record is the record of a failed deploy.
type Record struct {
	executor.Report
	TaskID, NodeID string
	Slot           uint64
	Version        uint64 // as clients see it
	Image          string
	At             time.Time
}

// Of returns the diagnosis of a service.
func Of(in Input) satl.Diagnosis {
	svc := in.Service
	d := satl.Diagnosis{
		ID: svc.ID, Name: svc.Spec.Annotations.Name, Stack: svc.Spec.Annotations.Labels[dockerlabel.Stack],
		Image: objects.ImageOf(svc.Spec.Task), Version: objects.ServiceVersion(svc), Job: svc.JobStatus != nil,
		Rollout: in.rollout(), Canaries: in.canaries(), NextRun: in.nextRun(), Ports: in.publishedPorts(),
	}
	slots, canaries := in.slots(d.Canaries != nil)
	d.Restarts, d.RestartsLeft = in.budget()
	d.Exhausted, d.Needs = exhausted(slots), in.Needs
	var completed, lasting uint64
	count := func(s slot) {
		d.Serving += s.serving
		if s.failingSince.IsZero() || s.task.Status.State != api.TaskStateRunning {
			d.Stable += s.serving
		}
		if !s.doomed(in.Now) {
			lasting += s.serving
		}
	}
	for _, s := range slots {
		count(s)
		if s.completed && !in.mayBeLostWorker(s.task) {
			completed++
		} else {
			d.Desired++
		}
	}
	if r := svc.Spec.GetReplicated(); r != nil {
		d.Desired = r.Replicas - min(completed, r.Replicas)
	}
	for _, s := range canaries {
		if d.Serving < d.Desired {
			count(s)
		}
	}
	if in.wantsLastFailure() {
		d.LastFailure = in.lastFailure()
	}

	if in.failedRun() != nil {
		lasting = 0 // that the next attempt runs proves nothing
	}

	all := slices.Concat(slots, canaries)
	lacking := in.lacksTasks(all, completed)
	troubles := in.troubles(slots, canaries, d, lacking)
	certain := slices.DeleteFunc(slices.Clone(troubles), func(t trouble) bool { return t.tentative })
	d.OutageSince = in.outageSince(d, lacking)
	outage := !d.OutageSince.IsZero()
	switch {
	case len(certain) > 0 && lasting == 0:
		d.State, d.Since, d.Problem = satl.Down, slices.MaxFunc(certain, bySince).since, certain[0].explain()
	case len(certain) > 0:
		d.State, d.Since, d.Problem = satl.Degraded, slices.MinFunc(certain, bySince).since, certain[0].explain()
	case outage && in.Now.Sub(d.OutageSince) >= outageLimit:
		d.State, d.Since, d.Problem = satl.Down, d.OutageSince, in.outageProblem(slots, troubles)
		d.Problem.Advice += in.suggestRollback()
	case d.Rollout.Active():
		d.State, d.Since = satl.Updating, d.Rollout.Started
	case d.Serving < d.Desired, lacking:
		d.State, d.Since = satl.Updating, in.startingSince(slots)
	case completed > 0 && facts.MayComplete(&svc.Spec):
		d.State, d.Since = satl.Exited, in.healthySince(slots)
	default:
		d.State, d.Since = satl.Healthy, in.healthySince(slots)
	}
	if outage && d.State == satl.Down { // its present trouble may be only the last of several
		d.Since = loop.Earlier(d.Since, d.OutageSince)
	}
	d.Also = in.otherProblem(d.Problem, certain)
	if d.Problem == nil && len(troubles) > 0 {
		d.Problem = troubles[0].explain()
	}
	if d.Problem != nil {
		d.Problem.Tentative = len(certain) == 0
	}
	in.adviseOnOverlap(d.LastFailure)
	in.adviseOnOverlap(d.Problem)
	in.adviseAfterRollback(d)
	in.adviseAfterConversion(d.Problem)
	in.blameDeploy(d.Problem)
	in.blameDeploy(d.LastFailure)
	d.Summary, d.Idle = in.summary(d, completed), in.idle(d, completed)
	if d.Job {
		d.Serving, d.Stable, d.Desired = 0, 0, 0
	}
	d.Description, d.Probed, d.Step = in.description(), in.probed(), in.step(d.Canaries)
	d.Notes = slices.Concat(in.portNotes(all), in.advisoryNotes(all, d.Problem), in.appNotes(), in.limitNotes(), in.notes(d), in.accessNotes(d))
	return d
}

// description returns satl.Diagnosis.Description.
func (in Input) description() string {
	if in.local {
		return traits.Describe(traits.Spec{Mounts: in.Service.Spec.Task.GetContainer().Mounts}, traits.SeenBy(in.Tasks...)).String()
	}
	return in.described
}

// trouble is a problem of one slot, or of the service.
type trouble struct {
	explain   func() *satl.Problem // only one of thousands is shown
	since     time.Time
	tentative bool // it may be no more than a slow start
}

func bySince(a, b trouble) int { return a.since.Compare(b.since) }

// otherProblem returns the problem of the newest or else the oldest trouble, if it is known to differ from the first, or nil.
func (in Input) otherProblem(first *satl.Problem, certain []trouble) *satl.Problem {
	if len(certain) < 2 {
		return nil
	}
	for _, t := range []trouble{slices.MaxFunc(certain, bySince), slices.MinFunc(certain, bySince)} {
		if t.since.Equal(certain[0].since) { // it is the first, which has been explained
			continue
		}
		p := t.explain()
		_, examined := in.Evidence[p.TaskID]
		vague := !examined && p.Kind == satl.ProbeFails
		if p.TaskID != "" && p.Cause != first.Cause && !vague {
			return p
		}
	}
	return nil
}

// troubleWith returns the trouble with a problem that has lasted since its time.
func troubleWith(p *satl.Problem) trouble {
	return trouble{explain: func() *satl.Problem { return p }, since: p.At}
}

// troubles returns the problems of the slots, and those of the service as a whole.
func (in Input) troubles(slots, canaries []slot, d satl.Diagnosis, lacking bool) (all []trouble) {
	add := func(t trouble) {
		if t.explain != nil {
			all = append(all, t)
		}
	}
	for _, s := range slots {
		add(in.troubleOf(s, d.Rollout.Active()))
	}
	for _, s := range canaries {
		if t := in.troubleOf(s, false); t.explain != nil { // no old task makes room
			add(t.ofCanary(d.Name))
		}
	}
	add(in.failingJob())
	add(in.impossibleSchedule())
	add(in.missedRuns())
	rollout := rolloutstate.Of(in.Service.UpdateStatus)
	switch {
	case rollout.Phase == rolloutstate.PausedByJob:
		add(troubleWith(in.pausedByJob(rollout.Job, rollout.Detail, d)))
	case rollout.Phase == rolloutstate.AwaitingJob:
		add(in.waitForJob(rollout.Job, d))
	case slices.ContainsFunc(all, func(t trouble) bool { return !t.tentative }):
	case rollout.Paused():
		add(troubleWith(in.paused(d)))
	case lacking:
		add(in.missingTasks())
	case rollout.Advancing():
		add(in.stalledRollout(d))
	case d.Desired == 0 && len(slots) > 0 && slots[0].completed:
		add(in.endedServer(slots[0].task))
	}
	add(in.lostPort())
	add(in.blockedPort())
	if len(all) == 0 { // a deploy waits for the others, and not for this one
		add(in.droppedTraffic())
	}
	return all
}

func (in Input) paused(d satl.Diagnosis) *satl.Problem {
	p := &satl.Problem{
		Kind: satl.RolloutPaused, Cause: "the rollout is paused after a failure", Evidence: []string{d.Rollout.Message}, At: d.Rollout.Started,
		Advice: fmt.Sprintf("Update the service again to continue, or run `satl service rollback %s`.", d.Name),
	}
	if c := d.Canaries; c != nil && c.Wanted > 0 && !c.HealthySince.IsZero() {
		p.Cause += ", but its canaries are healthy now"
		p.Advice = fmt.Sprintf("Continue with `satl service promote %s`, or run `satl service rollback %[1]s`.", d.Name)
		return p
	}
	if t := in.lastFailed(); t != nil && in.outdated(t) {
		return p // no old task pauses a rollout
	}
	if last := d.LastFailure; last != nil {
		p.Cause, p.Evidence = p.Cause+": "+last.Cause, append(p.Evidence, last.Evidence...)
		p.Console, p.LastWords = last.Console, last.LastWords
	}
	return p
}

// troubleOf returns the trouble of a slot, which is zero if the slot is well.
func (in Input) troubleOf(s slot, rollsOut bool) trouble {
	t, c := s.task, condition.Of(s.task)
	status, running := entered(t), t.Status.State == api.TaskStateRunning
	awaits := t.DesiredState < api.TaskStateRunning && len(taskstate.Of(t).Awaits) > 0
	// A task that starts just after the service that it requires, as in a first deploy, has missed nothing.
	unaffected := c.Outage.Over && in.Now.Sub(task.StartedAt(t)) < healthcheck.RequiredGrace
	of := func(since time.Time, problem func(*api.Task) *satl.Problem) trouble {
		return trouble{explain: func() *satl.Problem { return in.about(t, problem(t)) }, since: since}
	}
	switch {
	case s.completed && in.mayBeLostWorker(t):
		return of(status, in.lostWorker)
	case s.completed:
	case interrupted(t):
		return of(s.failingSince, in.interruption)
	case in.Silent[t.ID] && traits.TaskLifetime(t).IsJob():
		return in.runningJob(t)
	case in.Silent[t.ID]:
		return of(cmp.Or(downSince(in.Nodes[t.NodeID]), in.Now), in.nodeLost) // it is not known when it last answered
	case c.Holds&condition.Stopped != 0:
		return of(status, in.stoppedContainer)
	case running && c.Unhealthy(), t.Status.State == api.TaskStateStarting && c.Excused() && !unaffected:
		failing := of(status, func(t *api.Task) *satl.Problem { return excuse(c, suspectRequired(t, in.probeProblem(t))) })
		failing.tentative = in.followsOthers(s)
		return failing
	case running && (!Ready(t, in.Nodes[t.NodeID]) || c.Traffic() != condition.Serves && c.Traffic() != condition.Standby):
		return of(status, in.withdrawn)
	case awaits && t.Status.State <= api.TaskStatePending && in.awaitsFailedJob(t): // a node would not help
		return of(created(t), in.waiting)
	case rollsOut && in.awaitsOldRoom(s):
	case t.Status.State <= api.TaskStatePending && orchestrator.ErrorOf(t) != "":
		unplaced := of(created(t), in.placementProblem) // the scheduler renews the status with each new reason
		early := in.Now.Sub(created(t)) < task.PendingLimit
		unplaced.tentative = early && rollsOut && s.serving > 0 && unplaced.explain().Kind == satl.Placement // the old task may make room
		return unplaced
	case !s.failingSince.IsZero() && (!awaits || in.Now.Before(task.StartedAt(t))): // else the wait keeps it down
		return trouble{explain: func() *satl.Problem { return in.slotFailure(s) }, since: s.failingSince, tentative: in.mayBeExcused(t)}
	case awaits:
		wait := of(created(t), in.waiting)
		wait.tentative = in.followsOthers(s) || traits.TaskLifetime(t).IsJob() && in.Now.Sub(created(t)) < stepLimit // as in any deploy with a migration
		return wait
	case s.excused != nil && prepared(t) && !awaitsTurn(t, in.Now):
		return trouble{explain: func() *satl.Problem { return in.startedEarly(s.excused) }, since: created(s.excused), tentative: true}
	case running && ignoresVerdict(t) && in.Evidence[t.ID].Failing() && in.Evidence[t.ID].Unhealthy:
		return of(status, in.probeProblem)
	default:
		return in.waitOf(s)
	}
	return trouble{}
}

// Suspects returns the tasks about which their nodes should be asked. They are few, however many tasks fail.
func Suspects(in Input) (tasks []*api.Task) {
	const most = 8
	for _, s := range slices.Concat(in.slots(in.canaries() != nil)) {
		t := s.task
		if s.failed != nil && !s.failingSince.IsZero() {
			tasks = append(tasks, s.failed)
		}
		if t.Status.State == api.TaskStateStarting || t.Status.State == api.TaskStateRunning && (condition.Of(t).Unhealthy() || ignoresVerdict(t)) {
			tasks = append(tasks, t)
		}
	}
	if t := in.failedRun(); t != nil && !slices.Contains(tasks, t) {
		tasks = append(tasks, t)
	}
	tasks = tasks[:min(len(tasks), most)]
	if last := in.lastFailed(); last != nil && in.wantsLastFailure() && !slices.Contains(tasks, last) {
		tasks = append(tasks, last)
	}
	return tasks
}

// ignoresVerdict reports whether a task keeps its traffic when it is unhealthy. The store then does not know.
func ignoresVerdict(t *api.Task) bool {
	c := t.Spec.GetContainer()
	return c != nil && c.Labels[healthcheck.LabelPrefix+"action"] == healthcheck.None.String()
}

// wantsLastFailure reports whether the last failure is worth a request to its node.
func (in Input) wantsLastFailure() bool {
	rollout := rolloutstate.Of(in.Service.UpdateStatus)
	updateFailed := rollout.Paused() || rollout.IsRollback()
	return in.Selected || updateFailed
}

func (in Input) rollout() *satl.Rollout {
	u := in.Service.UpdateStatus
	if u == nil {
		return nil
	}
	state := rolloutstate.Of(u)
	r := &satl.Rollout{
		State: swarm.UpdateState(objects.Lower(u.State)), Message: fault.Line(u.Message),
		Started: state.StartedAt, Completed: state.CompletedAt, Held: state.Phase == rolloutstate.AwaitingPromotion,
	}
	for _, t := range in.Tasks {
		if in.serves(t) && (!r.Completed.IsZero() || !in.outdated(t)) {
			r.Updated++
		}
	}
	return r
}

func (in Input) budget() (restarts uint64, left *uint64) {
	for _, b := range orchestrator.BudgetOf(in.Service, in.Tasks, in.Now) {
		restarts += b.Total
		if n := b.Max - min(b.Used, b.Max); b.Max > 0 && (left == nil || n < *left) {
			left = &n
		}
	}
	return restarts, left
}

// startingSince returns when the oldest task was created that does not serve yet.
func (in Input) startingSince(slots []slot) (since time.Time) {
	for _, s := range slots {
		if at := created(s.task); s.serving == 0 && !s.completed && (since.IsZero() || at.Before(since)) {
			since = at
		}
	}
	return cmp.Or(since, swarmspec.Time(in.Service.Meta.UpdatedAt))
}

// healthySince returns when the last task began to serve, or completed.
func (in Input) healthySince(slots []slot) (since time.Time) {
	for _, s := range slots {
		at := task.Since(s.task)
		if well := condition.Of(s.task).WellSince; well.After(created(s.task)) { // or else the clock of its node is wrong
			at = loop.Earlier(at, well)
		}
		since = loop.Later(since, at)
	}
	return cmp.Or(since, swarmspec.Time(in.Service.Meta.UpdatedAt))
}

func (in Input) summary(d satl.Diagnosis, completed uint64) string {
	progress := "starting"
	rollout := rolloutstate.Of(in.Service.UpdateStatus)
	if rollout.HeldByJob() {
		progress = d.Rollout.Message
	} else if d.Canaries != nil {
		progress = canaryProgress(d, in.Now)
	} else if rollout.Active() {
		progress = fmt.Sprintf("rolling out: %d of %d tasks updated", min(d.Rollout.Updated, d.Desired), d.Desired)
		if rollout.Phase == rolloutstate.RollingBack {
			progress = fmt.Sprintf("rolling back: %d of %d tasks restored", min(d.Rollout.Updated, d.Desired), d.Desired)
		}
	}
	switch {
	case d.State.Broken():
		return d.Problem.Cause
	case d.Problem != nil:
		return progress + "; " + d.Problem.Cause
	case d.State == satl.Updating:
		return progress
	case d.Job && d.Desired > 0:
		return fmt.Sprintf("job: %d running, %d completed", d.Desired, completed)
	case jobrun.Scheduled(&in.Service.Spec) && !in.followsSchedule():
		return "stopped: its schedule is suspended"
	case d.State == satl.Exited && d.Desired > 0:
		return fmt.Sprintf("%d of %d tasks exited with code 0", completed, completed+d.Desired)
	case d.State == satl.Exited:
		return "exited with code 0, and is not restarted"
	case completed > 0 && d.Desired == 0:
		return "completed"
	case d.Job && d.Rollout != nil:
		return d.Rollout.Message
	case facts.KeepsContainers(&in.Service.Spec):
		return "stopped"
	case d.Desired == 0:
		return "no task is desired"
	case rollout.Trigger == rolloutstate.Automatic && d.LastFailure != nil:
		return "the last update was rolled back: " + d.LastFailure.Cause
	}
	return "all tasks serve"
}
