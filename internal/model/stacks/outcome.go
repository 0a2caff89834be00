// SPDX-License-Identifier: BSD-2-Clause

package stacks

import (
	"slices"
	"strings"
	"time"

	"github.com/moby/swarmkit/v2/api"

	"satld/internal/model/deploys"
	"satld/internal/model/jobrun"
	"satld/internal/model/restart"
	"satld/internal/model/revision"
	"satld/internal/model/traits"
	"satld/internal/store/records"
	"satld/internal/store/storepeek"
	"satld/internal/util/loop"
)

// stepGap is how long a deploy may take to send its next step before it counts as interrupted.
const stepGap = time.Minute

// judge renews the outcome of the current release. Failures after it has completed are not the release's.
func (s *Stack) judge() {
	r := s.Current()
	if r == nil || len(r.Services) == 0 {
		return
	}
	if r.Outcome == revision.Completed {
		return
	}
	names := map[revision.Outcome][]string{}
	for _, name := range r.Names() {
		outcome := s.outcomeOf(name)
		names[outcome] = append(names[outcome], name)
	}
	r.Reason = ""
	// A service may only be failing until the others are up, also those that its file does not declare.
	othersStart := len(names[revision.RollingOut]) > 0 || len(r.Pending) > 0 && !s.interrupted()
	switch {
	case len(names[revision.Failed]) > 0 && (!othersStart || slices.ContainsFunc(names[revision.Failed], s.failureIsKnown)):
		r.Outcome, r.Reason = revision.Failed, strings.Join(names[revision.Failed], ", ")+" failed"
	case len(r.Pending) > 0 && s.interrupted():
		r.Outcome, r.Reason = revision.Failed, "the deploy ended before it reached "+strings.Join(r.Pending, ", ")
	case len(r.Pending) > 0, len(names[revision.RollingOut]) > 0, len(names[revision.Superseded]) > 0:
		r.Outcome = revision.RollingOut
	case len(names[revision.Holding]) > 0:
		r.Outcome = revision.Holding
	default:
		r.Outcome = revision.Completed
	}
}

// failureIsKnown reports whether the failure of a service in the current release is final, or has ended the wait of its deploy.
func (s *Stack) failureIsKnown(name string) bool {
	return s.Current().Services[name].Failed || !s.revisionOf(s.Current(), name).FailsSoFar()
}

// outcomeOf returns how far a service has come in the current release.
func (s *Stack) outcomeOf(name string) revision.Outcome {
	r := s.Current()
	m, own := r.Services[name], s.revisionOf(r, name)
	if own == nil {
		return revision.Superseded
	}
	ends, rollback := m.OneOff || traits.LifetimeOf(own.Spec).IsJob(), r.rollsBack()
	switch {
	case ends && rollback, ends && !m.Changed, jobrun.Scheduled(own.Spec):
		return revision.Completed // its runs are not part of this release
	case rollback && !m.Changed:
		return revision.Completed // such as a broken service that is about to be removed
	case m.Failed, s.reverted(name):
		return revision.Failed
	case s.matches(name) && s.ranOnce(s.live[name]):
		return revision.Completed
	}
	return own.Outcome
}

// interrupted reports whether the current release will get no further step.
func (s *Stack) interrupted() bool {
	if len(s.Running) > 0 {
		return false
	}
	r := s.Current()
	if _, err := deploys.Get(s.tx, s.Name, r.Deploy); err == nil {
		return true
	}
	// A client that sends the steps itself does so once its migrations have ended.
	due := r.Written
	for _, m := range r.Services {
		if !m.OneOff {
			continue
		}
		for t := range storepeek.EachTaskOf(s.tx, m.ID) {
			if active(t) {
				return false
			}
			due = loop.Later(due, time.Unix(t.Status.Timestamp.GetSeconds(), 0))
		}
	}
	return s.now.Sub(due) > stepGap
}

// Halves returns the services that have a failed release, and those that it has failed for or not reached. Both are
// empty unless the stack is half released.
func (s *Stack) Halves() (ahead, behind []string) {
	r := s.Current()
	if r == nil || r.Outcome != revision.Failed {
		return nil, nil
	}
	behind = slices.DeleteFunc(s.novelties(), func(name string) bool { return s.outcomeOf(name) != revision.Failed })
	behind = union(behind, r.Pending)
	ahead = slices.DeleteFunc(s.ahead(), func(name string) bool { return slices.Contains(behind, name) })
	if len(ahead) == 0 || len(behind) == 0 {
		return nil, nil
	}
	return ahead, behind
}

// ahead returns the novelties that have not failed. A migration does not count, because it runs no more.
func (s *Stack) ahead() []string {
	r := s.Current()
	return slices.DeleteFunc(s.novelties(), func(name string) bool {
		spec := s.Spec(r, name)
		migrates := r.Services[name].OneOff || traits.LifetimeOf(spec).IsJob()
		if migrates && !jobrun.Scheduled(spec) {
			return true
		}
		return s.outcomeOf(name) == revision.Failed
	})
}

// novelties returns the services in which the current release differs from the one that the stack is leaving.
func (s *Stack) novelties() []string {
	r, from := s.Current(), s.Target()
	if from == nil || r.rollsBack() {
		from = s.Before(r)
	}
	if from == nil {
		return nil
	}
	return slices.DeleteFunc(r.Names(), func(name string) bool {
		spec := s.Spec(r, name)
		return spec == nil || equivalent(spec, s.Spec(from, name))
	})
}

// ranOnce reports whether a service without a job mode has ended like one: its last task has exited with 0, and is not restarted.
func (s *Stack) ranOnce(svc service) bool {
	if restart.Always(&svc.Spec.Task) || hasJobMode(&svc.Spec) {
		return false
	}
	tasks := storepeek.TasksOf(s.tx, svc.ID)
	if len(tasks) == 0 || slices.ContainsFunc(tasks, active) {
		return false
	}
	if svc.history.Current().Outcome == revision.RollingOut {
		return false // the tasks are those of an earlier spec
	}
	return slices.MaxFunc(tasks, records.OldestFirst).Status.State == api.TaskStateCompleted
}

// hasJobMode reports whether a spec can be written without starting a run. That of a migration cannot.
func hasJobMode(spec *api.ServiceSpec) bool { return traits.LifetimeOf(spec) == traits.JobMode }

// active reports whether a task runs or is going to.
func active(t *api.Task) bool {
	return t.Status.State <= api.TaskStateRunning && t.DesiredState <= api.TaskStateCompleted
}

func running(t *api.Task) bool { return active(t) && t.Status.State >= api.TaskStateStarting }
