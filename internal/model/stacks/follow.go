// SPDX-License-Identifier: BSD-2-Clause

package stacks

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"satld/internal/model/revision"
	"satld/internal/util/fault"
	"satld/internal/util/loop"
)

// How far apart the writes of `docker stack deploy` may be, and still make one release.
const (
	writeGap = 10 * time.Second
	// completedGap is shorter, because a rollback may need the release as it is. Some changes complete at once.
	completedGap = 3 * time.Second
)

// Step is what a deploy or rollback writes in one transaction. Most need only one.
type Step struct {
	Stack string
	// Deploy is a random ID that the steps of one deploy share.
	Deploy string
	// After is the deploy that must have been the last to write, or "" for any. So a later deploy ends an
	// earlier one, and there is no lock that a killed client could leave behind.
	After   string
	Returns uint64   // the release that a rollback returns to
	Undo    bool     `json:"-"` // see Release.Undo
	Undoes  uint64   // the release that must be the current one, or 0 for any
	Specs   [][]byte // as protocol buffers
	File    string   // see satl.DeployStack
	// The rest are names of services: see satl.DeployStack.
	Remove, Later, OneOff, Failed []string
}

// RollsBack reports whether the step restores earlier specs.
func (s Step) RollsBack() bool { return s.Returns != 0 || s.Undo }

// Result is the result of a Step.
type Result struct {
	Release uint64            // the one that the deploy has made or retries; 0 if there is none
	IDs     map[string]string // of the stack's services, by name
}

// ledger keeps the releases of a stack up with its services.
type ledger struct{ *Stack }

// Admit returns an error if another deploy has come before a step.
func (s *Stack) Admit(step Step) error {
	overtaken := step.After != "" && step.After != s.Writer
	outdated := step.Undoes != 0 && step.Undoes != cmp.Or(s.Current(), &Release{}).Number
	if overtaken || outdated {
		return fault.Conflict("another deploy, rollback or removal of stack %s has replaced this one", s.Name)
	}
	return nil
}

// Follow updates the releases after the transaction has written a step, which has specs for the named services.
func (s *Stack) Follow(step Step, written []string) Result {
	releases := ledger{s}
	s.readServices()
	s.Writer = step.Deploy
	result := Result{IDs: map[string]string{}}
	for name, svc := range s.live {
		result.IDs[name] = svc.ID
	}
	if step.RollsBack() {
		written = slices.Collect(maps.Keys(s.live))
	} else {
		releases.noteFile(step.File, written)
	}
	changed := releases.changed(releases.staying(written, step.Returns))
	r := releases.releaseFor(step, len(written) > 0, len(changed) > 0)
	if r == nil {
		return result
	}
	r.Deploy, result.Release = step.Deploy, r.Number
	releases.take(changed, s.now)
	if len(written) > 0 {
		// A service that an earlier deploy never came to create may have left the file since.
		missed := slices.DeleteFunc(r.Pending, func(name string) bool { return slices.Contains(written, name) || result.IDs[name] == "" })
		r.Pending = union(missed, step.Later)
	}
	for name, m := range r.Services {
		if slices.Contains(written, name) {
			m.Failed = false
		}
		if m.Changed && slices.Contains(step.Failed, name) {
			m.Failed = true
		}
		m.OneOff = m.OneOff || slices.Contains(step.OneOff, name)
		r.Services[name] = m
	}
	return result
}

// staying returns those of some services that a rollback to a release does not remove later. With 0, it returns all.
func (s ledger) staying(names []string, release uint64) []string {
	target := s.Numbered(release)
	if target == nil {
		return names
	}
	return slices.DeleteFunc(slices.Clone(names), func(name string) bool { return target.Services[name].ID == "" })
}

// releaseFor returns the release that a step belongs to, or nil if it needs none.
func (s ledger) releaseFor(step Step, writes, changes bool) *Release {
	current := s.Current()
	if current != nil {
		repeatsRollback := step.Returns != 0 && step.Returns == current.Returns
		if current.Deploy == step.Deploy || repeatsRollback {
			return current
		}
	}
	if changes || step.RollsBack() {
		r := s.begin(s.now)
		r.Returns, r.Undo = step.Returns, step.Undo
		return r
	}
	unfinished := current != nil && current.Outcome != revision.Completed
	isLast := writes && len(step.Later) == 0
	if unfinished && isLast {
		return current // the same file again is a retry
	}
	return nil
}

// catchUp accounts for the services that were written outside of a Step.
func (s ledger) catchUp() {
	s.refresh()
	s.judge()
	changed := s.changed(nil)
	if len(changed) == 0 {
		return
	}
	var at time.Time
	for _, name := range changed {
		if svc, ok := s.live[name]; ok {
			at = loop.Later(at, svc.history.Current().Created)
		} else {
			at = s.now
		}
	}
	if !s.continues(changed, at) {
		s.begin(at)
	}
	s.take(changed, at)
	s.judge()
}

// continues reports whether changes seem to come from the command that has begun the current release.
func (s ledger) continues(changed []string, at time.Time) bool {
	r := s.Current()
	if r == nil || len(r.Services) == 0 {
		return false
	}
	if slices.ContainsFunc(changed, func(name string) bool { return r.Services[name].Changed }) {
		return false // a deploy writes each service once
	}
	gap := writeGap
	if r.Outcome == revision.Completed {
		gap = completedGap
	}
	return r.Deploy == "" && at.Sub(r.Written).Abs() < gap
}

// matches reports whether a service exists as the current release has it.
func (s *Stack) matches(name string) bool {
	r := s.Current()
	svc, ok := s.live[name]
	if !ok || r == nil {
		return false
	}
	released := s.Spec(r, name)
	return r.Services[name].ID == svc.ID && equivalent(released, &svc.Spec) && !revision.Renewed(released, &svc.Spec)
}

// reverted reports whether a service was rolled back before its revision in the current release had completed.
func (s *Stack) reverted(name string) bool {
	r := s.Current()
	svc, ok := s.live[name]
	if !ok || r == nil {
		return false
	}
	m := r.Services[name]
	own, next := svc.history.Numbered(m.Revision), svc.history.Numbered(m.Revision+1)
	if own == nil || next == nil {
		return false
	}
	undone := own.Outcome != revision.Completed && next.Returns != 0
	stillBack := m.ID == svc.ID && equivalent(next.Spec, &svc.Spec)
	return undone && stillBack
}

// changed returns the services that were added, removed or updated since the current release. One that has
// reverted is a failure of that release and no change, unless a deploy has just written it so.
func (s ledger) changed(written []string) (names []string) {
	for name := range s.live {
		fellBack := s.reverted(name) && !slices.Contains(written, name)
		if !s.matches(name) && !fellBack {
			names = append(names, name)
		}
	}
	if r := s.Current(); r != nil {
		for name := range r.Services {
			if _, ok := s.live[name]; !ok {
				names = append(names, name)
			}
		}
	}
	return names
}

// begin appends a release with the services of the current one. If that is half released, the new one
// inherits its failures: an update of some other service must not make the mixture a completed release.
func (s ledger) begin(at time.Time) *Release {
	r := &Release{Number: 1, Created: at, Services: map[string]Member{}}
	ahead, _ := s.Halves()
	if previous := s.Current(); previous != nil {
		if previous.Outcome != revision.Completed && previous.Outcome != revision.Failed {
			previous.Outcome = revision.Superseded
		}
		r.Number, r.Pending = previous.Number+1, slices.Clone(previous.Pending)
		for name, m := range previous.Services {
			m.Changed = false
			r.Services[name] = m
		}
	}
	s.Releases = append(s.Releases, r)
	if len(ahead) == 0 {
		r.Pending = nil
		s.forgetFailures()
	}
	return r
}

// take puts the present state of services into the current release.
func (s ledger) take(names []string, at time.Time) {
	r := s.Current()
	r.Written, r.Outcome, r.Reason = at, revision.RollingOut, ""
	r.Pending = slices.DeleteFunc(r.Pending, func(name string) bool { return slices.Contains(names, name) })
	for _, name := range names {
		delete(r.Services, name)
		if svc, ok := s.live[name]; ok {
			r.Services[name] = Member{ID: svc.ID, Revision: svc.history.Current().Number, Changed: true}
		}
	}
	s.refresh()
	if len(s.ahead()) == 0 {
		s.forgetFailures()
	}
}

// forgetFailures accepts the services that have reverted in earlier releases as they are now.
func (s ledger) forgetFailures() {
	r := s.Current()
	for name, m := range r.Services {
		if !m.Changed && s.reverted(name) {
			r.Services[name] = Member{ID: m.ID, Revision: s.live[name].history.Current().Number}
		}
	}
}

// refresh moves the current release on to the revisions of retries and forced restarts, and notes which services have recovered
// or have run to their end.
func (s ledger) refresh() {
	for name, svc := range s.live {
		if !s.matches(name) {
			continue
		}
		m := s.Current().Services[name]
		if now := svc.history.Current(); now.Number != m.Revision || now.Works {
			m.Revision, m.Failed = now.Number, false
		}
		m.OneOff = m.OneOff || s.ranOnce(svc)
		s.Current().Services[name] = m
	}
}

// union returns the names of both lists, sorted.
func union(a, b []string) []string {
	return slices.Compact(slices.Sorted(slices.Values(slices.Concat(a, b))))
}
