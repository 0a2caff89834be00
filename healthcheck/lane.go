// SPDX-License-Identifier: BSD-2-Clause

package healthcheck

import "slices"

// lane limits how many probes are being started at a time, and shares these slots
// between services. Exec probes have a lane of their own, because only their start
// is expensive.
type lane struct {
	slots    int
	busy     int                   // slots in use
	starting map[string]int        // slots in use, by service
	waiting  map[string][]*watched // containers that are due, by service, the longest waiting first
	turns    []string              // the services in waiting, the next one first
}

func newLane(slots int) *lane {
	return &lane{slots: slots, starting: make(map[string]int), waiting: make(map[string][]*watched)}
}

// add lets a container wait for a slot.
func (l *lane) add(c *watched) {
	if len(l.waiting[c.Service]) == 0 {
		l.turns = append(l.turns, c.Service)
	}
	l.waiting[c.Service] = append(l.waiting[c.Service], c)
}

// remove ends a container's wait, if it waits.
func (l *lane) remove(c *watched) {
	waiting := l.waiting[c.Service]
	switch i := slices.Index(waiting, c); {
	case i < 0:
	case len(waiting) > 1:
		l.waiting[c.Service] = slices.Delete(waiting, i, i+1)
	default:
		delete(l.waiting, c.Service)
		l.turns = slices.DeleteFunc(l.turns, func(service string) bool { return service == c.Service })
	}
}

// take gives a slot to the container whose turn it is, or returns nil. A service gets
// another slot only while it has fewer than are free, so that one whose probes are slow
// to start leaves some to the others.
func (l *lane) take() *watched {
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
	c := waiting[0]
	if len(waiting) > 1 {
		l.waiting[service], l.turns = waiting[1:], append(l.turns, service)
	} else {
		delete(l.waiting, service)
	}
	l.busy++
	l.starting[service]++
	return c
}

// release frees the slot that take gave to a container.
func (l *lane) release(c *watched) {
	l.busy--
	if l.starting[c.Service]--; l.starting[c.Service] == 0 {
		delete(l.starting, c.Service)
	}
}
