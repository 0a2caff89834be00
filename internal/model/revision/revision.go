// SPDX-License-Identifier: BSD-2-Clause

// Package revision keeps the last specs of each service, numbered 1, 2, 3, with what changed and how their
// rollouts ended. A change of only the replicas or the registry credentials makes no new revision.
//
// The service itself stays the authority for its spec. So its creation needs no record, and the writes of
// a leader of an earlier release are caught up with. The orchestrator decides the outcomes.
package revision

import (
	"fmt"
	"maps"
	"reflect"
	"slices"
	"time"

	gogotypes "github.com/gogo/protobuf/types"
	"github.com/moby/swarmkit/v2/api"

	"satld/internal/model/depends"
	"satld/internal/model/facts"
	"satld/internal/model/replica"
	"satld/internal/model/rolloutstate"
	"satld/internal/model/taskopts"
)

// Outcome is how far the rollout of a revision has come. The texts are stored, and shown by the API.
type Outcome string

// The outcomes. Only the current revision can have the first two.
const (
	RollingOut Outcome = "rolling out"
	Holding    Outcome = "holding" // its canaries await their promotion
	Completed  Outcome = "completed"
	Failed     Outcome = "failed"
	Superseded Outcome = "superseded" // another revision came before it had completed or failed
)

// Verdict is the outcome of a revision, with its reason.
type Verdict struct {
	Outcome Outcome
	Reason  string `json:",omitempty"` // why it failed
	// Provisional means that its tasks may yet overturn it, as when a first deploy recovers. Only the current revision has that.
	Provisional bool `json:"-"`
}

// FailsSoFar reports whether the revision has failed, but completes by itself if its tasks recover.
func (v Verdict) FailsSoFar() bool { return v.Outcome == Failed && v.Provisional }

// Revision is one spec of a service.
type Revision struct {
	Number  uint64
	Created time.Time // zero if an earlier release wrote the spec, and the store does not tell
	Changes []string  // since the revision before it
	Verdict
	Returns uint64 `json:",omitempty"` // the revision that this one is a rollback to
	Works   bool   `json:"-"`          // it is the current one, and each replica has served for the monitor time, or its run has completed
	Lasted  bool   `json:",omitempty"` // a task of the service has run for longer than facts.BriefRun; unlike its tasks, this outlasts a stop

	// BrokenAt is the last evidence that the tasks of the current revision do not work, although they have had their
	// chance, or zero. Unlike the verdict, it also counts after the revision has completed.
	BrokenAt time.Time `json:"-"`

	// From is the first version of the service's spec that belongs to it, and Version the last.
	From    uint64
	Version *api.Version
	Spec    *api.ServiceSpec `json:"-"` // as of Version; must not be modified

	saved bool
}

// History has the revisions of a service, oldest first. It is never empty, and the last is the current one.
type History []Revision

// Current returns the revision of the service's spec.
func (h History) Current() *Revision { return &h[len(h)-1] }

// Stable returns the last revision that completed, or nil.
func (h History) Stable() *Revision {
	return h.last(func(r Revision) bool { return r.Outcome == Completed })
}

// Numbered returns the revision with a number, or nil.
func (h History) Numbered(n uint64) *Revision {
	return h.last(func(r Revision) bool { return r.Number == n })
}

// Having returns the revision to which a version of the service's spec belongs, or nil if that is no longer kept.
func (h History) Having(version uint64) *Revision {
	return h.last(func(r Revision) bool { return r.From <= version })
}

func (h History) last(match func(Revision) bool) *Revision {
	for i, r := range slices.Backward(h) {
		if match(r) {
			return &h[i]
		}
	}
	return nil
}

// Follow returns the history with the spec that a service is about to be written with.
func (h History) Follow(s *api.Service, now time.Time) History {
	h = slices.Clone(h)
	h.Current().saved = false
	return h.with(&s.Spec, s.SpecVersion, s.Meta.Version.Index, now, rolloutstate.Of(s.UpdateStatus).IsRollback())
}

// WithLasted returns the history in which the current revision has Lasted, which later ones inherit.
func (h History) WithLasted() History {
	h = slices.Clone(h)
	h.Current().Lasted, h.Current().saved = true, false
	return h
}

// with gives the current revision a spec, or appends one if the spec differs too much.
func (h History) with(spec *api.ServiceSpec, version *api.Version, from uint64, at time.Time, back bool) History {
	next := Revision{Number: 1, Created: at, Outcome: RollingOut, From: from, Version: version, Spec: spec}
	if len(h) == 0 {
		return History{next}
	}
	current := h.Current()
	if Same(current.Spec, spec) {
		current.Spec, current.Version = spec, version
		return h
	}
	if current.Outcome != Completed && current.Outcome != Failed {
		current.Outcome = Superseded
	}
	next.Lasted = current.Lasted
	current.saved, next.Number, next.Changes = false, current.Number+1, Changes(current.Spec, spec)
	if target := h.last(func(r Revision) bool { return back && Same(r.Spec, spec) }); target != nil {
		if next.Returns = target.Returns; next.Returns == 0 {
			next.Returns = target.Number
		}
		next.Changes = slices.Insert(next.Changes, 0, fmt.Sprintf("rollback to %d", next.Returns))
	}
	return append(h, next)
}

// catchUp adds the specs of a service that no record has.
func (h History) catchUp(s *api.Service) History {
	if len(h) > 0 && Same(h.Current().Spec, &s.Spec) {
		return h.with(&s.Spec, s.SpecVersion, 0, time.Time{}, false)
	}
	if previous := s.PreviousSpec; previous != nil && !Same(previous, &s.Spec) {
		h = h.with(previous, s.PreviousSpecVersion, index(s.PreviousSpecVersion), createdAt(s, s.PreviousSpecVersion, nil), false)
		// Its outcome was not recorded. Earlier releases take it for the one that worked.
		if r := h.Current(); r.Outcome == RollingOut && !rolloutstate.Of(s.UpdateStatus).IsRollback() {
			r.Outcome = Completed
		}
	}
	from := index(s.SpecVersion)
	if len(h) == 0 {
		from = 0
	} else {
		from = max(from, index(h.Current().Version)+1) // a rollback restores an old version
	}
	return h.with(&s.Spec, s.SpecVersion, from, createdAt(s, s.SpecVersion, s.UpdateStatus), rolloutstate.Of(s.UpdateStatus).IsRollback())
}

// createdAt returns when a service got the spec of a version, as far as it tells. rollout may be nil.
func createdAt(s *api.Service, version *api.Version, rollout *api.UpdateStatus) time.Time {
	var at *gogotypes.Timestamp
	switch {
	case rollout != nil:
		at = rollout.StartedAt
	case index(version) == 0:
		at = s.Meta.CreatedAt
	}
	if at == nil {
		return time.Time{}
	}
	return time.Unix(at.Seconds, int64(at.Nanos)).UTC()
}

func index(v *api.Version) uint64 {
	if v == nil {
		return 0
	}
	return v.Index
}

// Same reports whether two specs belong to one revision.
func Same(a, b *api.ServiceSpec) bool {
	return reflect.DeepEqual(essence(a), essence(b))
}

// SameLabels reports whether two specs have the same labels, apart from those that make no new revision.
func SameLabels(a, b *api.ServiceSpec) bool {
	return maps.Equal(withoutNotes(a.Annotations.Labels), withoutNotes(b.Annotations.Labels))
}

// essence returns a shallow copy of a spec without its replicas, their ID, registry credentials and the notes of a deploy.
func essence(spec *api.ServiceSpec) api.ServiceSpec {
	e := *spec
	e.Annotations.Labels = withoutNotes(e.Annotations.Labels)
	if e.GetReplicated() != nil {
		e.Mode = nil
	}
	if c := e.Task.GetContainer(); c != nil {
		without := *c
		without.PullOptions = nil
		e.Task.Runtime = &api.TaskSpec_Container{Container: &without}
	}
	return e
}

// withoutNotes returns labels without the replica.ID, and without those that change no task and differ between
// releases of the client for an unchanged file.
func withoutNotes(labels map[string]string) map[string]string {
	for name, value := range labels {
		if isNote(name, value) {
			labels = maps.Clone(labels)
			maps.DeleteFunc(labels, isNote)
			break
		}
	}
	if len(labels) == 0 {
		return nil
	}
	return labels
}

func isNote(label, value string) bool {
	return facts.IsNote(label, value) || label == replica.Label || label == replica.LabelContainerName || label == taskopts.LabelIgnored || label == depends.LabelCompose
}

// Restore is a value of api.UpdateServiceRequest.Rollback: the request's spec is that of an earlier revision.
// SwarmKit takes it for an ordinary update, so a leader of an earlier release deploys that spec too.
const Restore api.UpdateServiceRequest_Rollback = 100
