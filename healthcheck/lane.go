// SPDX-License-Identifier: BSD-2-Clause

package healthcheck

import "slices"

// lane limits how many probes are being started at a time, and shares these slots
// between services. Exec probes have a lane of their own, because only their start
// is expensive.
type lane struct {
	slots    int
	busy     int                 // slots in use
	starting map[string]int      // slots in use, by service
	waiting  map[string][]*track // attempts that are due, by service, the longest waiting first
	turns    []string            // the services in waiting, the next one first
}

func newLane(slots int) *lane {
	return &lane{slots: slots, starting: make(map[string]int), waiting: make(map[string][]*track)}
}

// add lets an attempt wait for a slot.
func (l *lane) add(t *track) {
	if len(l.waiting[t.of.Service]) == 0 {
		l.turns = append(l.turns, t.of.Service)
	}
	l.waiting[t.of.Service] = append(l.waiting[t.of.Service], t)
}

// remove ends an attempt's wait, if it waits.
func (l *lane) remove(t *track) {
	waiting := l.waiting[t.of.Service]
	switch i := slices.Index(waiting, t); {
	case i < 0:
	case len(waiting) > 1:
		l.waiting[t.of.Service] = slices.Delete(waiting, i, i+1)
	default:
		delete(l.waiting, t.of.Service)
		l.turns = slices.DeleteFunc(l.turns, func(service string) bool { return service == t.of.Service })
	}
}

// take gives a slot to the attempt whose turn it is, or returns nil. A service gets
// another slot only while it has fewer than are free, so that one whose probes are slow
// to start leaves some to the others.
func (l *lane) take() *track {
	if l.busy == l.slots {
		return nil
	}
	// The search passes only services that have a slot, and only these are moved.
	i := slices.IndexFunc(l.turns, func(service string) bool { return l.starting[service] < l.slots-l.busy })
	if i < 0 {
		return nil
	}
	service := l.turns[i]
	copy(l.turns[1:], l.turns[:i])
	l.turns = l.turns[1:]
	waiting := l.waiting[service]
	t := waiting[0]
	if len(waiting) > 1 {
		l.waiting[service], l.turns = waiting[1:], append(l.turns, service)
	} else {
		delete(l.waiting, service)
	}
	l.busy++
	l.starting[service]++
	return t
}

// release frees the slot that take gave to an attempt.
func (l *lane) release(t *track) {
	l.busy--
	if l.starting[t.of.Service]--; l.starting[t.of.Service] == 0 {
		delete(l.starting, t.of.Service)
	}
}
