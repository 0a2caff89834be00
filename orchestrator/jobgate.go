// SPDX-License-Identifier: BSD-2-Clause

package orchestrator

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/moby/swarmkit/v2/api"

	"satld/internal/loop"
	"satld/internal/reason"
	"satld/internal/revision"
	"satld/swarmspec"
)

// A deploy writes its services one by one, and `docker stack deploy` does so in random order. So a rollout
// may begin before the run that it must wait for.
const (
	// writeGap is how long each rollout waits for its deploy to reach a job.
	writeGap = 5 * time.Second
	// deployTime is how far apart the writes of one deploy may be.
	deployTime = time.Minute
)

// jobGate says which job of LabelAfter keeps an update from starting tasks. It is zero if none does.
// Rules: docs/reference/jobs.md.
type jobGate struct {
	message string    // for the status of the update
	pauses  bool      // waiting does not help
	until   time.Time // when the wait for the deploy ends; may be zero
}

func (g jobGate) closed() bool { return g.message != "" }

func waitFor(job, why string, until time.Time) jobGate {
	return jobGate{message: fmt.Sprintf("%v%s: %s", reason.JobAwaited, job, why), until: until}
}

func pauseFor(job, why string) jobGate {
	return jobGate{message: fmt.Sprintf("%v%s: %s", reason.JobFailed, job, why), pauses: true}
}

// AwaitedJob returns the job that an update waits for or is paused by, as LabelAfter names it, and why.
// Both are "" if there is none. u may be nil.
func AwaitedJob(u *api.UpdateStatus) (name, why string) {
	for _, r := range []reason.Reason{reason.JobAwaited, reason.JobFailed} {
		if u != nil && r.In(u.Message) {
			name, why, _ = strings.Cut(strings.TrimPrefix(u.Message, r.String()), ": ")
		}
	}
	return name, why
}

// awaitsJob reports whether a job decides how the service's update goes on.
func (v View) awaitsJob() bool {
	if v.Service == nil {
		return false
	}
	name, _ := AwaitedJob(v.Service.UpdateStatus)
	return name != ""
}

// jobGate returns the gate of the service's update. A rollback waits for no job.
func (s *snapshot) jobGate() (gate jobGate) {
	u := s.Service.UpdateStatus
	if len(s.jobs) == 0 || s.rollout.back {
		return jobGate{}
	}
	if s.rollout.paused {
		name, _ := AwaitedJob(u)
		if run, ok := s.jobs[name]; ok && !run.retried(swarmspec.Time(u.StartedAt)) {
			return jobGate{message: u.Message, pauses: true}
		}
		return jobGate{}
	}
	old, begun := s.nextToReplace()
	if old == nil || begun && s.canaries.holds {
		return jobGate{}
	}
	for _, name := range After(s.Service.Spec.Annotations.Labels) {
		run, ok := s.jobs[name]
		if !ok || s.neverStarted(name) { // its tasks wait instead
			continue
		}
		if g := s.gateOf(name, run, old, begun); g.pauses {
			return g
		} else if !gate.closed() {
			gate = g
		}
	}
	return gate
}

// retried reports whether a job that has paused a rollout was deployed again. The rollout began at start.
func (r jobRun) retried(start time.Time) bool {
	if r.job == nil || r.givenUpAfter(start) {
		return false
	}
	return r.written().After(start) && !r.failed()
}

// nextToReplace returns an old task of a slot that the update has not reached, or nil. begun reports
// whether a task has the new spec.
func (s *snapshot) nextToReplace() (old *api.Task, begun bool) {
	for _, sl := range s.slots {
		if s.scaledToZero() || !s.inScope(sl) {
			continue
		}
		p := progressOf(sl, s)
		if begun = begun || p.new != nil; old == nil && p.notStarted() {
			if old = sl.last(); len(p.old) > 0 {
				old = p.old[len(p.old)-1]
			}
		}
	}
	return old, begun
}

// gateOf returns how one job affects an update that has yet to replace old.
func (s *snapshot) gateOf(name string, run jobRun, old *api.Task, begun bool) jobGate {
	u, start := s.Service.UpdateStatus, s.now
	if u != nil && s.rollout.active {
		start = swarmspec.Time(u.StartedAt)
	}
	waited := loop.Later(start, loop.Later(s.Stepped, s.elected)) // no deploy could write without a leader
	expect := func(why string) jobGate {
		if until := waited.Add(deployTime); until.After(s.now) {
			return waitFor(name, why, until)
		}
		return pauseFor(name, why)
	}
	labels := s.Service.Spec.Annotations.Labels
	if run.job == nil {
		added := labels[swarmspec.LabelStack] != "" && !slices.Contains(After(old.ServiceAnnotations.Labels), name)
		if awaited, _ := AwaitedJob(u); awaited == name || added && !begun {
			return expect("it does not exist")
		}
		return jobGate{}
	}
	if run.givenUpAfter(start) {
		return pauseFor(name, "it was rolled back before it had completed")
	}
	recent := run.written().After(start.Add(-deployTime))
	switch until := waited.Add(writeGap); {
	case begun || run.written().After(start):
	case leftBehind(run.job, s.Service, old.ServiceAnnotations) && (!recent || run.written().Before(since(old))):
		return expect("it still has the image of the previous deploy")
	case until.After(s.now):
		return waitFor(name, "the same deploy may update it", until)
	}
	switch {
	case run.complete:
	case !run.failed():
		return waitFor(name, "its run has not completed", time.Time{})
	case recent || !sameImage(&old.Spec, &s.Service.Spec.Task):
		// An earlier deploy's failure only holds back new code, so that the old version can be maintained.
		return pauseFor(name, fmt.Sprintf("task %s has failed: %s", run.failure.ID, describe(run.failure)))
	}
	return jobGate{}
}

// leftBehind reports whether a deploy has changed the image of a service, and a job of the same stack still has that of its old labels.
func leftBehind(job, service *api.Service, old api.Annotations) bool {
	own, other := service.Spec.Annotations.Labels, job.Spec.Annotations.Labels
	before := old.Labels[revision.LabelStackImage]
	return before != "" && before != own[revision.LabelStackImage] && before == other[revision.LabelStackImage] && own[swarmspec.LabelStack] == other[swarmspec.LabelStack]
}

// heedJobs keeps the status of an update true to its gate. It returns no change if it is.
func (r rolloutPlanner) heedJobs() []Change {
	state, message := api.UpdateStatus_UPDATING, r.gate.message
	switch {
	case r.gate.pauses:
		state = api.UpdateStatus_PAUSED
	case r.gate.closed():
	case !r.awaitsJob():
		return nil
	case r.canaries.holds:
		message = canariesBegin
	default:
		message = inProgress
	}
	if r.Service.UpdateStatus.Message == message {
		return nil
	}
	change := r.announce(state, message)
	if r.gate.pauses {
		change.Service.PreviousSpec, change.Service.PreviousSpecVersion = fallback(r.Service, r.revisions())
	}
	return []Change{change}
}

func sameImage(a, b *api.TaskSpec) bool {
	x, y := a.GetContainer(), b.GetContainer()
	return x != nil && y != nil && x.Image == y.Image
}
