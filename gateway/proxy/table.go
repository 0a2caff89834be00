// SPDX-License-Identifier: BSD-2-Clause

package proxy

import (
	"maps"
	"slices"

	"satld/internal/model/route"
)

// Table is all that a gateway knows, or a change of that. In a change, nil removes an entry. What the entries refer to
// never changes.
type Table struct {
	Services     map[string]*Service           `json:",omitempty"` // by ID
	Certificates map[string]*route.Certificate `json:",omitempty"` // by host
}

// Service is a service with routes, and its tasks.
type Service struct {
	route.Site
	route.Pool
}

// Equal reports whether two services get the same requests, and lead to the same tasks.
func (s *Service) Equal(other *Service) bool {
	sameState := s.Stopped == other.Stopped && s.Down == other.Down
	return sameState && slices.Equal(s.Routes, other.Routes) && slices.Equal(s.Endpoints, other.Endpoints)
}

// With returns a copy of the table after a change.
func (t Table) With(change Table) Table {
	return Table{changed(t.Services, change.Services), changed(t.Certificates, change.Certificates)}
}

// Since returns the change that leads from an earlier table to this one.
func (t Table) Since(earlier Table) Table {
	same := func(a, b *route.Certificate) bool { return a == b }
	return Table{difference(earlier.Services, t.Services, (*Service).Equal), difference(earlier.Certificates, t.Certificates, same)}
}

func changed[V any](entries, change map[string]*V) map[string]*V {
	next := make(map[string]*V, len(entries))
	maps.Copy(next, entries)
	maps.Copy(next, change)
	maps.DeleteFunc(next, func(_ string, v *V) bool { return v == nil })
	return next
}

func difference[V any](old, now map[string]*V, equal func(a, b *V) bool) map[string]*V {
	change := make(map[string]*V)
	for key, v := range now {
		if old[key] == nil || !equal(old[key], v) {
			change[key] = v
		}
	}
	for key := range old {
		if now[key] == nil {
			change[key] = nil
		}
	}
	return change
}
