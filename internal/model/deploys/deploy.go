// SPDX-License-Identifier: BSD-2-Clause

// Package deploys has the deploys that the leader carries out. A deploy is a stored list of writes, each of which waits
// for some of the others. So it goes on without its client, and under a new leader.
//
// This package decides. Package stacks plans a deploy, api/internal/deploywatch reports what its services do, and
// cluster/internal/guard writes them.
//
// Rules: docs/reference/releases.md.
package deploys

import (
	"encoding/json"
	"slices"
	"time"

	"github.com/moby/swarmkit/v2/api"

	"satld/api/satl"
	"satld/internal/model/depends"
)

// Kind says what a deploy means for the releases of its stack. The values are stored.
type Kind int

// The kinds of deploys.
const (
	Release Kind = iota
	Restart      // see satl.StartDeploy
	Rollback
)

// Deploy is one command's change of a stack.
type Deploy struct {
	ID, Stack, File string
	Node            string `json:",omitempty"` // the ID of the node that has received it; "" for a rollback
	Kind            Kind
	Undoes          bool // it is the Rollback of one deploy, not of the whole stack
	Atomic          bool
	Timeout         time.Duration
	Items           []*Item  // once it has begun, each after those that it waits for
	Abandons        []string `json:",omitempty"` // the migrations that a rollback leaves as they are, and that get no further attempt

	Created time.Time
	State   satl.DeployState
	Version uint64 // counts its changes
	Base    uint64 // the current release when it began

	// See satl.DeployStatus.
	Release, Returns uint64
	Undo, Reason     string
	Notes            []string
}

// Item is the write or removal of one service.
type Item struct {
	Name    string
	Spec    Spec `json:",omitzero"`
	Remove  bool `json:",omitempty"`
	Last    bool `json:",omitempty"` // a rollback removes it when the others are back
	Changes bool `json:",omitempty"` // it gets a new revision
	OneOff  bool `json:",omitempty"` // another service waits for its end
	Renamed bool `json:",omitempty"` // it continues the replica of a service that the deploy removes
	Waits   []Wait
	Spares  []Run `json:",omitempty"` // its write would take their dependency away, so it waits for their end

	Written time.Time         `json:",omitzero"`
	Known   Mark              // as the deploy has found it, or written it
	Existed bool              // before its write
	Status  *api.UpdateStatus `json:",omitempty"` // before its write
	Before  Before            `json:",omitzero"`
	satl.DeployVerdict
}

// Wait is what must have become of another item.
type Wait struct {
	depends.Dependency
	// Enforced says that the orchestrator keeps this order by itself, once the dependency is written.
	Enforced bool `json:",omitempty"`
}

// Run is a task of a migration that an earlier deploy has begun.
type Run struct{ Service, TaskID string }

// Mark is the state of a service by which a deploy detects other commands. It is zero if the service does not exist.
type Mark struct {
	ID       string
	Revision uint64
	Stopped  bool
}

// Before is what undoing a write returns to. It is zero if there is nothing to undo.
type Before struct {
	Spec   Spec `json:",omitzero"`
	Absent bool `json:",omitempty"`
	// Left says that an unfinished deploy has changed the service, so it is undone even if this one has not written it.
	Left bool `json:",omitempty"`
}

// Spec is the spec of a service. JSON cannot express its variants, so it is stored as a protocol buffer.
type Spec struct{ *api.ServiceSpec }

// MarshalJSON implements json.Marshaler.
func (s Spec) MarshalJSON() ([]byte, error) {
	encoded, err := s.Marshal()
	if err != nil {
		return nil, err
	}
	return json.Marshal(encoded)
}

// UnmarshalJSON implements json.Unmarshaler.
func (s *Spec) UnmarshalJSON(text []byte) error {
	var encoded []byte
	if err := json.Unmarshal(text, &encoded); err != nil {
		return err
	}
	s.ServiceSpec = new(api.ServiceSpec)
	return s.Unmarshal(encoded)
}

// Add adds an item for each spec, and for each service to remove.
func (d *Deploy) Add(specs []*api.ServiceSpec, remove []string) {
	for _, name := range remove {
		d.Items = append(d.Items, &Item{Name: name, Remove: true})
	}
	for _, spec := range specs {
		d.Items = append(d.Items, &Item{Name: spec.Annotations.Name, Spec: Spec{spec}})
	}
}

// Item returns the item of a service, or nil.
func (d *Deploy) Item(name string) *Item {
	if i := slices.IndexFunc(d.Items, func(it *Item) bool { return it.Name == name }); i >= 0 {
		return d.Items[i]
	}
	return nil
}

// Running reports whether the leader still works on the deploy.
func (d *Deploy) Running() bool { return d.State == satl.DeployRunning }

// Held reports whether the item is yet to be written.
func (it *Item) Held() bool { return it.Written.IsZero() && it.Result == "" }

// Watched reports whether the item is a service that has been written.
func (it *Item) Watched() bool { return !it.Written.IsZero() && !it.Remove }

// Applied reports whether undoing the deploy concerns the item.
func (it *Item) Applied() bool {
	return it.Before != Before{} && (it.Before.Left || !it.Written.IsZero())
}

// End ends the deploy, and skips the items that it still holds.
func (d *Deploy) End(state satl.DeployState, reason string) {
	d.State, d.Reason = state, reason
	for _, it := range d.Items {
		if it.Held() {
			it.skip("the deploy has ended before its turn")
		}
	}
}

func (it *Item) skip(why string) {
	it.DeployVerdict = satl.DeployVerdict{Result: satl.ResultSkipped, Text: why}
}

// Status returns the deploy as the API shows it.
func (d *Deploy) Status() satl.DeployStatus {
	out := satl.DeployStatus{ID: d.ID, State: d.State, Release: d.Release, Returns: d.Returns, Undo: d.Undo, Reason: d.Reason, Notes: d.Notes}
	for _, it := range d.Items {
		shown := satl.DeployItem{Name: it.Name, ID: it.Known.ID, Remove: it.Remove, Written: !it.Written.IsZero(), DeployVerdict: it.DeployVerdict}
		for _, w := range it.Waits {
			shown.Awaits = append(shown.Awaits, w.Name)
		}
		for _, run := range it.Spares {
			shown.Awaits = append(shown.Awaits, run.Service)
		}
		shown.Awaits = slices.Compact(slices.Sorted(slices.Values(shown.Awaits)))
		out.Services = append(out.Services, shown)
	}
	return out
}
