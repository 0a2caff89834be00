// SPDX-License-Identifier: BSD-2-Clause

// Package progress judges how far the services of a deploy have come, also if that is a single `service update`. The leader
// acts on that, and the client shows it. It works on the store's types, into which the client decodes the API's answers.
//
// Rules: docs/reference/compose.md.
package progress

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/moby/swarmkit/v2/api"

	"satld/api/satl"
	"satld/internal/model/facts"
	"satld/internal/model/policy"
	"satld/internal/model/rolloutstate"
	"satld/internal/util/fault"
)

// defaultMonitor is the monitor time of a service without one.
const defaultMonitor = 5 * time.Second

// DrainLimit is how long a scale-down waits for its stopping tasks, and a rollback keeps added services that such tasks
// may use. Those of a lost node never end.
const DrainLimit = time.Minute

// Patience is that of rollouts, so that a deploy and its revision fail together.
const Patience = rolloutstate.Patience

// Outcome is the state of a service's deploy. Its text changes only if that state does.
type Outcome struct {
	Result satl.DeployResult
	Text   string
	Steady bool // all tasks serve, though perhaps not for long enough
	Held   bool // it is not written until a dependency is ready
	Whole  bool // the text is the whole cause of a failure, whatever problem the service has
	Raw    bool // the text is an error of the daemon, which a diagnosis says better
}

// Removed returns the outcome of a service that was removed during the wait.
func Removed() Outcome {
	return Outcome{Result: satl.ResultFailed, Text: "it was removed", Whole: true}
}

// Sight is what a deploy sees of one of its services.
type Sight struct {
	Service   api.Service
	Existed   bool               // before the deploy
	Before    rolloutstate.State // of its rollout then
	Tasks     []*api.Task        // of its current spec
	Diagnosis *satl.Diagnosis    // nil if the status lacks the service
	Now       time.Time          // the daemon's clock; zero without a diagnosis
	Waited    time.Duration      // since the deploy began to write it
	SteadyFor time.Duration      // how long all outcomes have been steady
	ToEnd     bool               // it must complete
	Restores  bool               // the deploy is a rollback itself
}

// Diagnose takes the service's diagnosis from a status, if that has one.
func (s *Sight) Diagnose(status satl.Status) {
	if i := slices.IndexFunc(status.Services, func(d satl.Diagnosis) bool { return d.ID == s.Service.ID }); i >= 0 {
		s.Diagnosis, s.Now = &status.Services[i], status.At
	}
}

// Rollout returns the state of the service's rollout.
func (s Sight) Rollout() rolloutstate.State { return rolloutstate.Of(s.Service.UpdateStatus) }

// RolloutMessage returns the daemon's words for that state, or "".
func (s Sight) RolloutMessage() string {
	return fault.Line(cmp.Or(s.Service.UpdateStatus, &api.UpdateStatus{}).Message)
}

// RolledBack reports whether a rollback has begun since the deploy did. An unchanged service keeps the status of an earlier one.
func (s Sight) RolledBack() bool {
	now := s.Rollout()
	isEarlier := s.Before.IsRollback() && now.StartedAt.Equal(s.Before.StartedAt)
	return now.IsRollback() && !isEarlier && !s.Restores
}

// judge decides whether the deploy of a service has succeeded, has failed, or goes on.
func (s Sight) judge() Outcome {
	if s.Service.JobStatus != nil {
		return s.judgeJob()
	}
	rollout := s.Rollout()
	tasks, desired := s.slots()
	ended := s.restarts() != api.RestartOnAny && !s.RolledBack() && Completed(tasks, desired)
	switch {
	case s.RolledBack() && rollout.Phase == rolloutstate.RollingBack: // the next step of a pipeline should find the old version
		return Outcome{Result: satl.ResultPending, Text: "rolling back"}
	case s.RolledBack() && rollout.Phase == rolloutstate.RolledBack:
		return Outcome{Result: satl.ResultFailed, Text: "rolled back"}
	case ended && (s.ToEnd || facts.IsMigration(s.labels())):
		return Outcome{Result: satl.ResultCompleted, Text: count(desired, desired)}
	case s.emptiedInPause() && s.stopsSurplus(0):
		return Outcome{Result: satl.ResultPending, Text: "stopping its tasks"}
	case s.emptiedInPause():
		return Outcome{Result: satl.ResultServing, Text: count(0, 0), Steady: true}
	case rollout.Phase == rolloutstate.RollbackPaused:
		return Outcome{Result: satl.ResultFailed, Text: "rollback paused"}
	case rollout.Paused():
		return Outcome{Result: satl.ResultFailed, Text: "update paused"}
	case rollout.Phase == rolloutstate.AwaitingPromotion && (s.Diagnosis == nil || s.Diagnosis.Canaries == nil || s.Diagnosis.Canaries.Healthy >= s.Diagnosis.Canaries.Wanted):
		return Outcome{Result: satl.ResultHolding, Text: s.RolloutMessage()}
	case ended:
		return s.judgeEnded(desired)
	}
	running := runningOf(tasks)
	n := min(uint64(len(running)), desired)
	progress := Outcome{Result: satl.ResultPending, Text: count(n, desired) + " running"}
	if !rollout.Settled() {
		progress.Text = s.RolloutMessage() + "; new: " + progress.Text
		if s.Diagnosis != nil {
			progress.Text = s.RolloutMessage() + "; " + s.servingText(n, desired)
		}
		return progress
	}
	if d := s.Diagnosis; d != nil && s.Existed && min(d.Serving, desired) > n { // its rollout is about to begin
		progress.Text = s.servingText(n, desired)
	}
	if slot, why := Exhausted(tasks, desired, s.restarts() == api.RestartOnNone); slot > 0 && !s.awaitsRetry() {
		return Outcome{Result: satl.ResultFailed, Text: why, Raw: true}
	}
	switch d := s.Diagnosis; {
	case d == nil || d.Problem == nil:
	case s.acceptedWorker(d.Problem):
		return Outcome{Result: satl.ResultServing, Text: count(n, desired) + ", restarted after exit code 0"}
	case d.State.Broken() && s.keepsCompleting():
		return Outcome{Result: satl.ResultFailed, Text: "it does not keep running"}
	case d.Problem.Kind == satl.PortClosed && d.Serving < d.Desired:
		progress.Text += ", waiting for its port to open"
		return progress
	}
	if s.stopsSurplus(desired) {
		progress.Text += ", stopping the others"
		return progress
	}
	mustEnd := s.ToEnd && desired > 0
	if progress.Steady = n == desired && !mustEnd && s.serves(); progress.Steady && s.proven(running) {
		return Outcome{Result: satl.ResultServing, Text: count(n, desired), Steady: true}
	}
	return progress
}

// emptiedInPause reports whether a service with a paused rollout is scaled to 0. The pause does not hold that up.
func (s Sight) emptiedInPause() bool {
	rollout, r := s.Rollout(), s.Service.Spec.GetReplicated()
	paused := rollout.Paused() || rollout.Phase == rolloutstate.AwaitingPromotion
	return paused && r != nil && r.Replicas == 0
}

// judgeEnded is judge for a service whose tasks have all exited with 0. Its diagnosis knows whether they were meant to.
func (s Sight) judgeEnded(desired uint64) Outcome {
	d := s.Diagnosis
	blamed := func(t *api.Task) bool { return t.ID == d.Problem.TaskID && t.Status.State == api.TaskStateCompleted }
	isServer := s.Service.Endpoint != nil && len(s.Service.Endpoint.Ports) > 0 || d != nil && (d.Probed || len(d.Routes) > 0)
	switch {
	case isServer && s.Rollout().Advancing(): // the leader has yet to judge the exit
		return Outcome{Result: satl.ResultPending, Text: count(desired, desired) + " exited"}
	case d == nil:
	case d.State.Broken() && d.Problem != nil && d.Problem.Kind == satl.Exits && slices.ContainsFunc(s.Tasks, blamed):
		return Outcome{Result: satl.ResultFailed, Text: "it does not keep running"}
	case d.Desired > 0: // it is older than the tasks, or an old task has yet to stop
		return Outcome{Result: satl.ResultPending, Text: count(desired, desired) + " exited"}
	}
	return Outcome{Result: satl.ResultCompleted, Text: count(desired, desired)}
}

// servingText counts the tasks of all versions that serve, and names how many of the new one run.
func (s Sight) servingText(updated, desired uint64) string {
	return fmt.Sprintf("%s serving, %d new", count(min(s.Diagnosis.Serving, desired), desired), updated)
}

// stopsSurplus reports whether tasks still run that a scale-down removes. A script may copy their volume next.
func (s Sight) stopsSurplus(desired uint64) bool {
	if s.Service.Spec.GetReplicated() == nil || !s.Existed || s.Waited >= DrainLimit {
		return false
	}
	slots := map[uint64]bool{}
	for _, t := range s.Tasks {
		runs := t.Status.State == api.TaskStateRunning || t.Status.State == api.TaskStateStarting
		if runs && t.DesiredState != api.TaskStateShutdown {
			slots[t.Slot] = true
		}
	}
	return uint64(len(slots)) > desired
}

// acceptedWorker reports whether a problem is only the exit with 0 of a worker whose update has completed by its policy.
// That update takes long enough for its first tasks to exit several times.
func (s Sight) acceptedWorker(p *satl.Problem) bool {
	accepted := s.Rollout().Completed() && policy.Of(s.labels()).Derived.Has(policy.FailureAction)
	if !accepted || p.Kind != satl.Exits || s.restarts() != api.RestartOnAny {
		return false
	}
	return s.hasExited() && !slices.ContainsFunc(s.Tasks, failed)
}

// hasExited reports whether any task has exited with 0.
func (s Sight) hasExited() bool {
	return slices.ContainsFunc(s.Tasks, func(t *api.Task) bool { return t.Status.State == api.TaskStateCompleted })
}

// keepsCompleting reports whether the tasks of a slot have exited with code 0 several times during the deploy, as a
// migration does that is restarted.
func (s Sight) keepsCompleting() bool {
	const several = 3
	runs := map[uint64]int{}
	tasks, _ := s.slots()
	for _, t := range tasks {
		if t.Status.State == api.TaskStateCompleted && entered(t).After(s.Now.Add(-s.Waited)) {
			if runs[t.Slot]++; runs[t.Slot] == several {
				return true
			}
		}
	}
	return false
}

// awaitsRetry reports whether all tasks are from before the deploy, which gives those that have failed another try.
func (s Sight) awaitsRetry() bool {
	return s.Waited < Patience && !slices.ContainsFunc(s.Tasks, func(t *api.Task) bool { return created(t).After(s.Now.Add(-s.Waited)) })
}

func (s Sight) labels() map[string]string { return s.Service.Spec.Annotations.Labels }

// restarts returns when the tasks of the service are restarted.
func (s Sight) restarts() api.RestartPolicy_RestartCondition {
	return cmp.Or(s.Service.Spec.Task.Restart, &api.RestartPolicy{Condition: api.RestartOnAny}).Condition
}

func count(n, of uint64) string { return fmt.Sprintf("%d/%d tasks", n, of) }

// slots returns the tasks, with a slot for each node of a global service, and how many slots there should be.
func (s Sight) slots() (tasks []*api.Task, desired uint64) {
	if r := s.Service.Spec.GetReplicated(); r != nil {
		return s.Tasks, r.Replicas
	}
	slots := map[string]uint64{}
	for _, t := range s.Tasks {
		slots[t.NodeID] = cmp.Or(slots[t.NodeID], uint64(len(slots))+1)
		numbered := *t
		numbered.Slot = slots[t.NodeID]
		tasks = append(tasks, &numbered)
	}
	desired = max(uint64(len(slots)), 1)
	switch d := s.Diagnosis; {
	case d == nil, d.Desired == 0 && Completed(tasks, 0):
		return tasks, desired
	case !s.Rollout().CompletedAt.IsZero(): // the rollout has left out paused nodes
		return tasks, min(desired, d.Desired)
	default:
		return tasks, d.Desired
	}
}

// serves reports whether the diagnosis has nothing against the new version. A lost node, a task that an
// operator has withdrawn, an application's status file, an image's health label, overload, the host's firewall, a gateway, a certificate, and one closed port among several are no reasons to wait.
func (s Sight) serves() bool {
	d := s.Diagnosis
	if d == nil || !d.State.Broken() {
		return true
	}
	if d.State != satl.Degraded || d.Problem == nil {
		return false
	}
	harmless := []satl.ProblemKind{satl.NodeLost, satl.Withdrawn, satl.PortTaken, satl.FirewallDrops, satl.RouteFails, satl.AppUnhealthy, satl.ImageHealth, satl.Overloaded}
	return slices.Contains(harmless, d.Problem.Kind) || d.Problem.Kind == satl.PortClosed && d.Serving >= d.Desired
}

// monitor returns how long running tasks must serve if no rollout accepts them.
func (s Sight) monitor(running []*api.Task) time.Duration {
	monitor := cmp.Or(durationOf(cmp.Or(s.Service.Spec.Update, &api.UpdateConfig{}).Monitor), defaultMonitor)
	provesRelease := func(t *api.Task) bool { return s.Now.Sub(entered(t)) >= monitor }
	// A worker that exits by design may never run for the derived time, and added replicas need not prove their release again.
	if policy.Of(s.labels()).Derived.Has(policy.UpdateMonitor) && (s.hasExited() || slices.ContainsFunc(running, provesRelease)) {
		return defaultMonitor
	}
	return monitor
}

// proven reports whether tasks have run for the monitor time, or a rollout has accepted them. Without a probe,
// a program that crashes also runs for a moment.
func (s Sight) proven(running []*api.Task) bool {
	monitor := s.monitor(running)
	if s.SteadyFor >= monitor {
		return true
	}
	if len(running) == 0 {
		return s.Service.Spec.GetGlobal() == nil // its tasks may not exist yet
	}
	rollout := s.Rollout()
	completed := rollout.CompletedAt
	// A rollout that ignores failures may end before the successor of a failed task runs.
	flawless := !completed.IsZero() && !slices.ContainsFunc(s.Tasks, func(t *api.Task) bool {
		return failed(t) && !entered(t).Before(rollout.StartedAt)
	})
	return !slices.ContainsFunc(running, func(t *api.Task) bool {
		// The time of its status does not tell alone, because each report of its node renews that.
		accepted := !entered(t).After(completed) || flawless && !created(t).After(completed)
		return !accepted && entered(t).Add(monitor).After(s.Now)
	})
}

func runningOf(tasks []*api.Task) []*api.Task {
	return slices.DeleteFunc(slices.Clone(tasks), func(t *api.Task) bool {
		return t.Status.State != api.TaskStateRunning || t.DesiredState != api.TaskStateRunning
	})
}
