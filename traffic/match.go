// SPDX-License-Identifier: BSD-2-Clause

package traffic

import (
	"cmp"
	"math"
	"slices"
	"strconv"
	"strings"
)

// query is one reading of a name.
type query struct {
	asker    *record // nil if it is no backend, such as the host
	scope    scope
	name     string
	external bool // no server outside the cluster knows the name
}

// fromService reports whether the asker is a task of the same service as r.
func (q query) fromService(r *record) bool {
	return q.asker != nil && r.ServiceID != "" && q.asker.ServiceID == r.ServiceID
}

// match is how a name refers to a backend. Smaller values have precedence.
type match int

const (
	noMatch match = iota
	byService
	byTasks
	byAlias
	byTasksAlias
	byContainer
	bySlot
	bySlotAlias
	byCanary
	byCanaryAlias
	byHostname
	byComposeName
)

func (r *record) match(e Endpoint, q query) match {
	name, service := q.name, strings.ToLower(r.ServiceName)
	ofTasks, isTasks := strings.CutPrefix(name, tasksPrefix)
	isTasks = isTasks && service != ""
	ofCanary, isCanary := strings.CutPrefix(name, canaryPrefix)
	isCanary = isCanary && r.Canary
	ofSlot, slot := cutSlot(name)
	isSlot := slot > 0 && slot == r.Slot && !r.Standby
	isAlias := func(name string) bool {
		return slices.ContainsFunc(e.Aliases, func(a string) bool { return strings.EqualFold(a, name) })
	}
	switch {
	case service != "" && name == service:
		return byService
	case isTasks && ofTasks == service:
		return byTasks
	case isAlias(name):
		return byAlias
	case isTasks && isAlias(ofTasks): // a stack's service STACK_NAME has the alias NAME
		return byTasksAlias
	case strings.EqualFold(r.Name, name),
		r.Replica != "" && r.Replica == name,
		len(r.ContainerID) >= shortID && r.ContainerID[:shortID] == name:
		return byContainer
	case isSlot && ofSlot == service:
		return bySlot
	case isSlot && isAlias(ofSlot):
		return bySlotAlias
	case isCanary && ofCanary == service:
		return byCanary
	case isCanary && isAlias(ofCanary):
		return byCanaryAlias
	case r.hasHostname(q):
		return byHostname
	case r.ComposeName != "" && strings.EqualFold(r.ComposeName, name):
		return byComposeName
	}
	return noMatch
}

// cutSlot splits a name such as web.1. It returns any other name as it is, with slot 0.
func cutSlot(name string) (service string, slot uint64) {
	dot := strings.LastIndexByte(name, '.')
	if dot <= 0 || dot == len(name)-1 {
		return name, 0
	}
	digits := name[dot+1:]
	if digits[0] < '1' || digits[0] > '9' {
		return name, 0
	}
	slot, err := strconv.ParseUint(digits, 10, 64)
	if err != nil {
		return name, 0
	}
	return name[:dot], slot
}

// precedence orders the backends that a name can refer to. The smallest one counts.
type precedence struct {
	network int  // rank of the network
	foreign bool // of another application than the asker
	kind    match
}

// unknown is greater than the precedence of any backend.
var unknown = precedence{network: math.MaxInt, kind: byHostname}

func (p precedence) compare(q precedence) int {
	return cmp.Or(
		compareBool(p.kind >= byHostname, q.kind >= byHostname), // these hide no other name, in any network
		cmp.Compare(p.network, q.network),
		compareBool(p.foreign, q.foreign),
		cmp.Compare(p.kind, q.kind),
	)
}

// target is a backend in one of its networks.
type target struct {
	*record
	at Endpoint
}

// matches holds the targets of a query that have the best precedence so far.
type matches struct {
	query
	best    precedence
	targets []target
}

func (m *matches) consider(r *record) {
	for _, e := range r.Endpoints {
		rank, visible := m.scope.rank(e.NetworkID)
		if e.Nameless || !visible {
			continue
		}
		kind := r.match(e, m.query)
		if kind == noMatch {
			continue
		}
		p := precedence{network: rank, foreign: m.scope.app != "" && m.scope.app != r.App, kind: kind}
		if p.compare(m.best) < 0 {
			m.best, m.targets = p, nil
		}
		if p == m.best {
			m.targets = append(m.targets, target{r, e})
		}
	}
}

// find returns what a query refers to.
func (t *Table) find(q query) matches {
	m := matches{query: q, best: unknown}
	for _, r := range t.named(q.scope, q.name) {
		m.consider(r)
	}
	if t.cfg.Known == nil || m.best.compare(precedence{kind: byAlias}) <= 0 {
		return m
	}
	// A service keeps its names, and those of its slots, while it has no tasks.
	for _, b := range t.cfg.Known(strings.TrimPrefix(q.name, tasksPrefix)) {
		m.consider(&record{b, absent})
	}
	if service, slot := cutSlot(q.name); slot > 0 {
		for _, b := range t.cfg.Known(service) {
			b.Slot = slot
			m.consider(&record{b, absent})
		}
	}
	return m
}
