// SPDX-License-Identifier: BSD-2-Clause

package peers

import (
	"maps"
	"reflect"
	"slices"

	"satld/internal/model/condition"
	"satld/internal/util/loop"
	"satld/traffic"
)

// decider turns the updates for Observer.OnJudged into those for Observer.OnUpdate, whose readers
// know only the flags of a backend.
type decider struct {
	own      func() ([]traffic.Backend, <-chan struct{}) // may be nil
	onUpdate func(Update)

	ownChanged      <-chan struct{}            // nil until own is called
	judged, decided map[string]traffic.Backend // by container ID
	// Container IDs by service ID. The flags of a contested backend depend on the other tasks of its service.
	all, contested groups[string, string]
}

func newDecider(o *Observer) *decider {
	return &decider{
		own: o.Own, onUpdate: o.OnUpdate, judged: map[string]traffic.Backend{}, decided: map[string]traffic.Backend{},
		all: groups[string, string]{}, contested: groups[string, string]{},
	}
}

func (d *decider) update(u Update) {
	services := make(set[string]) // to decide again
	if loop.Closed(d.ownChanged) {
		d.ownChanged = nil
		for service := range d.contested {
			services[service] = true
		}
	}
	for _, id := range u.Gone {
		d.forget(id, services)
		delete(d.decided, id)
	}
	next := make(map[string]traffic.Backend)
	for _, b := range u.Changed {
		d.forget(b.ContainerID, services)
		d.remember(b, services)
		next[b.ContainerID] = b
	}
	for _, b := range d.decide(services) {
		next[b.ContainerID] = b
	}
	maps.DeleteFunc(next, func(id string, b traffic.Backend) bool { return reflect.DeepEqual(d.decided[id], b) })
	maps.Copy(d.decided, next)
	u.Changed = slices.Collect(maps.Values(next))
	d.onUpdate(u)
}

// forget drops a backend, and adds its service to a set if that has to be decided again.
func (d *decider) forget(id string, services set[string]) {
	b, known := d.judged[id]
	if !known {
		return
	}
	if d.contested[b.ServiceID] != nil {
		services[b.ServiceID] = true
	}
	delete(d.judged, id)
	d.all.remove(b.ServiceID, id)
	d.contested.remove(b.ServiceID, id)
}

// remember is the opposite of forget.
func (d *decider) remember(b traffic.Backend, services set[string]) {
	d.judged[b.ContainerID] = b
	d.all.add(b.ServiceID, b.ContainerID)
	if b.Standing().Reach != (condition.Reach{}) {
		d.contested.add(b.ServiceID, b.ContainerID)
	}
	if d.contested[b.ServiceID] != nil {
		services[b.ServiceID] = true
	}
}

// decide returns the backends of some services on other nodes, with the flags of their choices.
func (d *decider) decide(services set[string]) []traffic.Backend {
	var backends []traffic.Backend
	for service := range services {
		for id := range d.all[service] {
			backends = append(backends, d.judged[id])
		}
	}
	remote := len(backends)
	if remote > 0 && d.own != nil {
		own, changed := d.own()
		backends = append(backends, own...)
		if d.ownChanged == nil { // else other services have yet to see a change
			d.ownChanged = changed
		}
	}
	return traffic.Decide(backends)[:remote]
}
