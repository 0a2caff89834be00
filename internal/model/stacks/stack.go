// SPDX-License-Identifier: BSD-2-Clause

// Package stacks keeps the releases of each stack, numbered 1, 2, 3. A release names one revision of each service, and
// its outcome follows from theirs.
//
// The services stay the authority. What other clients or a leader of an earlier version write is caught up with.
//
// Rules: docs/reference/releases.md.
package stacks

import (
	"maps"
	"slices"
	"time"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/internal/model/deploys"
	"satld/internal/model/facts"
	"satld/internal/model/revision"
)

// Member is a service in a release.
type Member struct {
	ID       string
	Revision uint64
	Changed  bool `json:",omitempty"` // by this release
	OneOff   bool `json:",omitempty"` // it is meant to end, as a migration is
	Failed   bool `json:",omitempty"` // the deploy's client has seen that, and the service has not worked since
}

// Release is one state of a stack.
type Release struct {
	Number   uint64
	Created  time.Time
	Written  time.Time // when it last got a service
	Outcome  revision.Outcome
	Reason   string            `json:",omitempty"` // why it failed
	Returns  uint64            `json:",omitempty"` // the release that this one is a rollback to
	Undo     bool              `json:",omitempty"` // it undoes one deploy, which need not lead back to any release
	Deploy   string            `json:",omitempty"` // see Step.Deploy; "" if its services were written one by one
	Pending  []string          `json:",omitempty"` // the services that its deploy has not reached
	Services map[string]Member // by name
}

func (r *Release) rollsBack() bool { return r.Returns != 0 || r.Undo }

// Names returns the names of the release's services, sorted.
func (r *Release) Names() []string { return slices.Sorted(maps.Keys(r.Services)) }

// Stack is a stack as one transaction sees it. Its exported fields are stored.
type Stack struct {
	Name     string
	Writer   string     // the last deploy that has written
	Releases []*Release // oldest first; none if the stack has no services
	Files    []File     `json:",omitempty"` // oldest first

	Running []*deploys.Deploy `json:"-"` // oldest first

	tx        store.ReadTx
	revisions Revisions
	now       time.Time
	live      map[string]service // by name
}

// service is a service that exists.
type service struct {
	*api.Service
	history revision.History
}

// Current returns the last release, or nil.
func (s *Stack) Current() *Release { return s.last(func(*Release) bool { return true }) }

// Numbered returns the release with a number, or nil.
func (s *Stack) Numbered(n uint64) *Release {
	return s.last(func(r *Release) bool { return r.Number == n })
}

// Before returns the kept release that precedes another, or nil.
func (s *Stack) Before(next *Release) *Release {
	return s.last(func(r *Release) bool { return r.Number < next.Number })
}

// Target returns the release that a rollback returns to by default, or nil: the last earlier one that completed.
// After a rollback it stays the same, so that repeating the command never brings back what it has undone.
func (s *Stack) Target() *Release {
	for _, r := range slices.Backward(s.Releases) {
		if r != s.Current() && r.Outcome == revision.Completed {
			return r
		}
		if r.Returns != 0 {
			return s.Numbered(r.Returns)
		}
	}
	return nil
}

func (s *Stack) last(match func(*Release) bool) *Release {
	for _, r := range slices.Backward(s.Releases) {
		if match(r) {
			return r
		}
	}
	return nil
}

// revisionOf returns the revision that a service has in a release. It is nil if the release lacks the service, or
// the revision is no longer kept.
func (s *Stack) revisionOf(r *Release, name string) *revision.Revision {
	m := r.Services[name]
	if live, ok := s.live[name]; ok && live.ID == m.ID {
		return live.history.Numbered(m.Revision)
	}
	return revision.Pinned(s.tx, m.ID, m.Revision)
}

// Spec returns the spec that a service has in a release, or nil if there is none. It must not be modified.
func (s *Stack) Spec(r *Release, name string) *api.ServiceSpec {
	found := s.revisionOf(r, name)
	if found == nil || found.Spec.Task.GetContainer() == nil { // the latter cannot be read
		return nil
	}
	return facts.Started(found.Spec)
}

// equivalent reports whether two specs, which may be nil, belong to one release. A forced restart or a stop makes no new one.
func equivalent(a, b *api.ServiceSpec) bool {
	if a == nil || b == nil {
		return false
	}
	unforced := *facts.Started(a) // no rollback may bring back a stop
	unforced.Task.ForceUpdate = b.Task.ForceUpdate
	return revision.Same(&unforced, facts.Started(b))
}
