// SPDX-License-Identifier: BSD-2-Clause

package stacks

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/internal/model/deploys"
	"satld/internal/model/dockerlabel"
	"satld/internal/model/revision"
	"satld/internal/store/limits"
	"satld/internal/store/records"
	"satld/internal/store/storepeek"
)

// Each stack is one resource.
const (
	kind     = "satl.stack"
	idPrefix = "stack."
)

// resourceID hashes the name of a stack, which may be any text. The store ignores the case of names.
func resourceID(name string) string {
	return fmt.Sprintf("%s%x", idPrefix, sha256.Sum256([]byte(name)))
}

// Of returns the name of the stack that a spec belongs to, or "".
func Of(spec *api.ServiceSpec) string { return spec.Annotations.Labels[dockerlabel.Stack] }

// Names returns the names of all stacks, sorted.
func Names(tx store.ReadTx) []string {
	names := map[string]bool{}
	for svc := range storepeek.EachService(tx) {
		names[Of(&svc.Spec)] = true
	}
	delete(names, "")
	return slices.Sorted(maps.Keys(names))
}

// Services returns the services of a stack. They must not be modified.
func Services(tx store.ReadTx, name string) (services []*api.Service) {
	for svc := range storepeek.EachService(tx) {
		if name != "" && Of(&svc.Spec) == name {
			services = append(services, svc)
		}
	}
	return services
}

// Revisions is orchestrator.Revisions, which knows how far a rollout has come.
type Revisions func(tx store.ReadTx, serviceID string) revision.History

// Read returns a stack with the present outcome of its current release. It is valid until tx ends.
func Read(tx store.ReadTx, revisions Revisions, name string, now time.Time) *Stack {
	return read(tx, revisions, name, Services(tx, name), now)
}

// ReadEach is like Read for each selected stack, in the order of their names. It lists the services only once.
func ReadEach(tx store.ReadTx, revisions Revisions, selected func(name string) bool, now time.Time) (all []*Stack) {
	services := map[string][]*api.Service{}
	for svc := range storepeek.EachService(tx) {
		if name := Of(&svc.Spec); name != "" && selected(name) {
			services[name] = append(services[name], svc)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(services)) {
		all = append(all, read(tx, revisions, name, services[name], now))
	}
	return all
}

func read(tx store.ReadTx, revisions Revisions, name string, services []*api.Service, now time.Time) *Stack {
	s := &Stack{Name: name, tx: tx, revisions: revisions, now: now}
	s.Running, _ = deploys.Running(tx, name) // the leader logs one that cannot be read, which must block no other
	s.setServices(services)
	if len(s.live) == 0 {
		return s
	}
	if r := store.GetResource(tx, resourceID(name)); r != nil {
		if err := records.Decode(r, s); err != nil {
			// It is shown, and keeps no service from being deployed.
			s.Releases = []*Release{{Number: 1, Outcome: revision.Failed, Reason: "its record cannot be read: " + err.Error()}}
		} else if !s.survives() {
			s.Writer, s.Releases, s.Files = "", nil, nil
		}
	}
	ledger{s}.catchUp()
	return s
}

func (s *Stack) readServices() { s.setServices(Services(s.tx, s.Name)) }

func (s *Stack) setServices(services []*api.Service) {
	s.live = map[string]service{}
	for _, svc := range services {
		s.live[svc.Spec.Annotations.Name] = service{svc, s.revisions(s.tx, svc.ID)}
	}
}

// survives reports whether a service of the stored releases is left. If not, they are those of a removed stack with the same name.
func (s *Stack) survives() bool {
	for name, svc := range s.live {
		if s.last(func(r *Release) bool { return r.Services[name].ID == svc.ID }) != nil {
			return true
		}
	}
	return false
}

// Save writes the releases if they have changed, pins their revisions, and drops those beyond the limit.
func (s *Stack) Save(tx store.Tx) error {
	id := resourceID(s.Name)
	if len(s.live) == 0 {
		return drop(tx, id)
	}
	target, excess := s.Target(), len(s.Releases)-limits.StackReleases
	pins := revision.Pins{}
	var kept, undoTargets []*Release
	if excess > 0 {
		undoTargets = undoer{s}.undoTargets()
	}
	for _, r := range s.Releases {
		needed := r == target || r == s.Current()
		if excess > 0 && !needed && !slices.Contains(undoTargets, r) {
			excess--
			continue
		}
		kept = append(kept, r)
		for _, m := range r.Services {
			pins.Add(m.ID, m.Revision, needed)
		}
	}
	s.Releases = kept
	payload, err := json.Marshal(s)
	if err != nil {
		return err
	}
	if old := store.GetResource(tx, id); old != nil && bytes.Equal(old.Payload.GetValue(), payload) {
		return nil
	}
	if err := errors.Join(pins.Save(tx, id), records.Put(tx, kind, id, json.RawMessage(payload))); err != nil {
		return fmt.Errorf("store the releases of stack %s: %w", s.Name, err)
	}
	return nil
}

func drop(tx store.Tx, id string) error {
	if store.GetResource(tx, id) == nil {
		return nil
	}
	return errors.Join(revision.Pins{}.Save(tx, id), store.DeleteResource(tx, id))
}

// Sweep deletes the releases and deploys of stacks that are gone.
func Sweep(tx store.Tx) (err error) {
	names, exists := Names(tx), map[string]bool{}
	err = deploys.Sweep(tx, names)
	for _, name := range names {
		exists[resourceID(name)] = true
	}
	for _, r := range slices.Collect(storepeek.EachResource(tx, idPrefix)) {
		if !exists[r.ID] {
			err = errors.Join(err, drop(tx, r.ID))
		}
	}
	return err
}

// Recovered returns the stacks whose stored release has a failed service that works by now. Unless they are saved, the
// next outage of that service would make the release fail again.
func Recovered(tx store.ReadTx, revisions Revisions, now time.Time) (all []*Stack) {
	for r := range storepeek.EachResource(tx, idPrefix) {
		var stored Stack
		if records.Decode(r, &stored) != nil || stored.failures() == 0 { // Read shows one that cannot be decoded
			continue
		}
		if s := Read(tx, revisions, stored.Name, now); s.Current() != nil && s.failures() < stored.failures() {
			all = append(all, s)
		}
	}
	return all
}

// failures counts the services of the current release that are marked as failed.
func (s *Stack) failures() (n int) {
	for _, m := range cmp.Or(s.Current(), &Release{}).Services {
		if m.Failed {
			n++
		}
	}
	return n
}

// Fallback is a service as the default rollback of its stack would restore it.
type Fallback struct {
	*api.Service      // has only an ID and a spec
	Needed       bool // the stack's current release has not completed
}

// Fallbacks returns the services of each stack's Target, and those that a running deploy may yet write.
func Fallbacks(tx store.ReadTx, revisions Revisions) (all []Fallback) {
	for _, stack := range Names(tx) {
		s := Read(tx, revisions, stack, time.Now())
		all = append(all, s.planned()...)
		target := s.Target()
		if target == nil {
			continue
		}
		for _, name := range target.Names() {
			if spec := s.Spec(target, name); spec != nil {
				all = append(all, Fallback{&api.Service{ID: target.Services[name].ID, Spec: *spec}, s.Current().Outcome != revision.Completed})
			}
		}
	}
	return all
}

func (s *Stack) planned() (all []Fallback) {
	for _, d := range s.Running {
		for _, it := range d.Items {
			for _, spec := range []*api.ServiceSpec{it.Spec.ServiceSpec, it.Before.Spec.ServiceSpec} {
				if spec != nil {
					all = append(all, Fallback{&api.Service{ID: it.Known.ID, Spec: *spec}, true})
				}
			}
		}
	}
	return all
}
