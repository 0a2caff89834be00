// SPDX-License-Identifier: BSD-2-Clause

package reference

import (
	"fmt"
	"slices"
	"time"

	"github.com/moby/swarmkit/v2/api"

	"satld/internal/model/revision"
	"satld/internal/model/rolloutstate"
	"satld/internal/util/loop"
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
	job    string    // as LabelAfter names it
	why    string    // for the status of the update
	pauses bool      // waiting does not help
	until  time.Time // when the wait for the deploy ends; may be zero
}

func (g jobGate) closed() bool { return g.job != "" }

func waitFor(job, why string, until time.Time) jobGate {
	return jobGate{job: job, why: why, until: until}
}

func pauseFor(job, why string) jobGate { return jobGate{job: job, why: why, pauses: true} }

// AwaitedJob returns the job that an update waits for or is paused by, as LabelAfter names it, and why.
// Both are "" if there is none. u may be nil.
func AwaitedJob(u *api.UpdateStatus) (name, why string) {
	state := rolloutstate.Of(u)
	if !state.HeldByJob() {
		return "", ""
	}
	return state.Job, state.Detail
}

// awaitsJob reports whether a job decides how the service's update goes on.
func (v View) awaitsJob() bool {
	return v.Service != nil && rolloutstate.Of(v.Service.UpdateStatus).HeldByJob()
}

// jobGate returns the gate of the service's update. A rollback waits for no job.
func (s *snapshot) jobGate() (gate jobGate) {
	if len(s.jobs) == 0 || s.rollout.IsRollback() {
		return jobGate{}
	}
	if s.rollout.Paused() {
		// A job that has paused the update does so until it is deployed again.
		run, isJob := s.jobs[s.rollout.Job]
		if isJob && !run.retried(s.rollout.StartedAt) {
			return pauseFor(s.rollout.Job, s.rollout.Detail)
		}
		return jobGate{}
	}
	old, begun := s.nextToReplace()
	canariesRun := begun && s.canaries.holds
	if old == nil || canariesRun {
		return jobGate{}
	}
	for _, name := range After(s.Service.Spec.Annotations.Labels) {
		run, isJob := s.jobs[name]
		if !isJob || s.neverStarted(name) { // its tasks wait instead
			continue
		}
		own := s.gateOf(name, run, old, begun)
		if own.pauses {
			return own
		}
		if !gate.closed() {
			gate = own
		}
	}
	return gate
}

// retried reports whether a job that has paused a rollout was deployed again. The rollout began at start.
func (r jobRun) retried(start time.Time) bool {
	if r.job == nil || r.abandonedAfter(start) {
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
		if p.new != nil {
			begun = true
		}
		if old != nil || !p.notStarted() {
			continue
		}
		old = sl.last()
		if len(p.old) > 0 {
			old = p.old[len(p.old)-1]
		}
	}
	if old == nil && !begun {
		old = s.leavingForOtherNodes()
	}
	return old, begun
}

// leavingForOtherNodes returns an old task of a global service that its update moves to other nodes, or nil.
func (s *snapshot) leavingForOtherNodes() *api.Task {
	updates := s.rollout.Phase == rolloutstate.NotBegun || s.rollout.Active()
	if !updates || !isGlobal(s.Service) || s.stopped() {
		return nil
	}
	return firstOf(s.Tasks, func(t *api.Task) bool {
		return s.outdated[t.ID] && isLive(t) && s.Nodes[t.NodeID] != nil && s.breaksConstraints(t)
	})
}

// gateOf returns how one job affects an update that has yet to replace old.
func (s *snapshot) gateOf(name string, run jobRun, old *api.Task, begun bool) jobGate {
	start := s.now
	if s.rollout.Active() {
		start = s.rollout.StartedAt
	}
	waited := loop.Later(start, loop.Later(s.Stepped, s.elected)) // no deploy could write without a leader
	expect := func(why string) jobGate {
		until := waited.Add(deployTime)
		if until.After(s.now) {
			return waitFor(name, why, until)
		}
		return pauseFor(name, why)
	}
	if run.job == nil {
		addedByDeploy := stacked(s.Service) && !slices.Contains(After(old.ServiceAnnotations.Labels), name)
		mayBeCreated := addedByDeploy && !begun
		if mayBeCreated || s.rollout.Job == name {
			return expect("it does not exist")
		}
		return jobGate{}
	}
	if run.givenUpAfter(start) {
		return pauseFor(name, "it was rolled back before it had completed")
	}
	recent := run.written().After(start.Add(-deployTime))
	if !begun && !run.written().After(start) {
		// The deploy that has updated the service may not have reached the job yet.
		ofEarlierDeploy := !recent || run.written().Before(since(old))
		if ofEarlierDeploy && leftBehind(run.job, s.Service, old.ServiceAnnotations) {
			return expect("it still has the image of the previous deploy")
		}
		until := waited.Add(writeGap)
		if until.After(s.now) {
			return waitFor(name, "the same deploy may update it", until)
		}
	}
	if run.complete {
		return jobGate{}
	}
	if !run.failed() {
		return waitFor(name, "its run has not completed", time.Time{})
	}
	if !recent && sameImage(&old.Spec, &s.Service.Spec.Task) {
		// An earlier deploy's failure only holds back new code, so that the old version can be maintained.
		return jobGate{}
	}
	return pauseFor(name, fmt.Sprintf("task %s has failed: %s", run.failure.ID, describe(run.failure)))
}

// leftBehind reports whether a deploy has changed the image of a service, and a job of the same stack still has that of its old labels.
func leftBehind(job, service *api.Service, old api.Annotations) bool {
	own, other := service.Spec.Annotations.Labels, job.Spec.Annotations.Labels
	if own[swarmspec.LabelStack] != other[swarmspec.LabelStack] {
		return false
	}
	before := old.Labels[revision.LabelStackImage]
	imageChanged := before != "" && before != own[revision.LabelStackImage]
	return imageChanged && before == other[revision.LabelStackImage]
}

// announceGate keeps the state of an update true to its gate. It returns no change if it is.
func (r rolloutPlanner) announceGate() []Change {
	if !r.gate.closed() {
		return r.announceOpenGate()
	}
	state := r.rollout.Enter(rolloutstate.AwaitingJob, r.gate.why)
	state.Job = r.gate.job
	if r.gate.pauses {
		state.Phase = rolloutstate.PausedByJob
	}
	if state.ShownBy(r.Service.UpdateStatus) {
		return nil
	}
	if r.gate.pauses {
		return []Change{storeRollout(r.withFallback(), state)}
	}
	return []Change{r.announce(state)}
}

// announceOpenGate resumes an update that a job has held back.
func (r rolloutPlanner) announceOpenGate() []Change {
	if !r.rollout.HeldByJob() {
		return nil
	}
	if r.canaries.holds {
		return []Change{r.announce(beginCanaries(r.rollout.State))}
	}
	return []Change{r.announce(r.rollout.Enter(rolloutstate.Updating, ""))}
}

func sameImage(a, b *api.TaskSpec) bool {
	x, y := a.GetContainer(), b.GetContainer()
	return x != nil && y != nil && x.Image == y.Image
}
