// SPDX-License-Identifier: BSD-2-Clause

package network

import (
	"maps"
	"net/netip"
	"slices"
	"time"
)

// stateChange is the difference between two states, as it is appended to their file.
type stateChange struct {
	Networks mapChange[string, networkRecord] `json:"networks,omitzero"`
	Leases   mapChange[string, []Attachment]  `json:"leases,omitzero"`
	Released mapChange[netip.Addr, time.Time] `json:"released,omitzero"`
	Making   mapChange[string, unfinished]    `json:"making,omitzero"`
	Claims   mapChange[netip.Addr, Claim]     `json:"claims,omitzero"`
	Services *mapChange[string, Service]      `json:"services,omitempty"` // nil while the state has none
}

type mapChange[K comparable, V any] struct {
	Set     map[K]V `json:"set,omitempty"`
	Deleted []K     `json:"deleted,omitempty"`
}

// changeTo returns what turns s into next.
func (s *state) changeTo(next *state) stateChange {
	c := stateChange{
		Networks: changeOf(s.Networks, next.Networks, equal),
		Leases:   changeOf(s.Leases, next.Leases, slices.Equal),
		Released: changeOf(s.Released, next.Released, time.Time.Equal),
		Making:   changeOf(s.Making, next.Making, equal),
		Claims:   changeOf(s.Claims, next.Claims, equal),
	}
	if next.Services != nil {
		c.Services = new(changeOf(s.Services, next.Services, Service.equal))
	}
	return c
}

// apply makes a change that changeTo has returned.
func (s *state) apply(c stateChange) {
	c.Networks.apply(s.Networks)
	c.Leases.apply(s.Leases)
	c.Released.apply(s.Released)
	c.Making.apply(s.Making)
	c.Claims.apply(s.Claims)
	if c.Services == nil {
		return
	}
	if s.Services == nil {
		s.Services = make(map[string]Service)
	}
	c.Services.apply(s.Services)
}

func changeOf[K comparable, V any](from, to map[K]V, same func(a, b V) bool) (c mapChange[K, V]) {
	kept := 0
	for k, v := range to {
		old, had := from[k]
		if had {
			kept++
		}
		if had && same(old, v) {
			continue
		}
		if c.Set == nil {
			c.Set = make(map[K]V)
		}
		c.Set[k] = v
	}
	if kept == len(from) {
		return c
	}
	for k := range from {
		if _, has := to[k]; !has {
			c.Deleted = append(c.Deleted, k)
		}
	}
	return c
}

func (c mapChange[K, V]) apply(to map[K]V) {
	maps.Copy(to, c.Set)
	for _, k := range c.Deleted {
		delete(to, k)
	}
}

func equal[V comparable](a, b V) bool { return a == b }
