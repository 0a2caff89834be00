// SPDX-License-Identifier: BSD-2-Clause

package traffic

import (
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"satld/internal/model/condition"
)

// index has the values with each key, in no order. A value may be there several times.
type index[K, V comparable] map[K][]V

// edit adds a value (sign 1) or removes it (sign -1).
func (x index[K, V]) edit(k K, v V, sign int) {
	list := x[k]
	switch last := len(list) - 1; {
	case sign > 0:
		x[k] = append(list, v)
	case last == 0:
		delete(x, k)
	default:
		list[slices.Index(list, v)] = list[last]
		x[k] = slices.Delete(list, last, last+1)
	}
}

// tally counts how often each key is there. It has no key with the count 0.
type tally[K comparable] map[K]int

func (t tally[K]) edit(k K, sign int) {
	if t[k] += sign; t[k] == 0 {
		delete(t, k)
	}
}

// catalogue finds the backends that a Table shows, for the questions that are answered without Run.
type catalogue struct {
	byService index[string, *record] // by the name of their service, in lower case
	byGroup   index[string, *record]
	byName    index[string, *record]            // by the names of the container, in lower case
	byAlias   map[string]index[string, *record] // by alias in lower case, and network: many stacks have a "db"
	byAddr    index[netip.Addr, *record]
	networks  tally[string]          // endpoints
	served    tally[string]          // the healthy endpoints of each group
	fallbacks index[string, *record] // the unhealthy ones
	serving   int
	ejected   int // of this node
}

func newCatalogue() catalogue {
	return catalogue{
		byService: index[string, *record]{}, byName: index[string, *record]{}, byAlias: map[string]index[string, *record]{},
		byAddr: index[netip.Addr, *record]{}, networks: tally[string]{}, served: tally[string]{}, fallbacks: index[string, *record]{},
		byGroup: index[string, *record]{},
	}
}

// edit adds a backend (sign 1) or removes it (sign -1).
func (c *catalogue) edit(r *record, sign int) {
	c.byGroup.edit(r.group(), r, sign)
	c.byName.edit(strings.ToLower(r.Name), r, sign)
	if r.Replica != "" && !strings.HasPrefix(r.ContainerID, r.Replica) {
		c.byName.edit(r.Replica, r, sign)
	}
	if r.ComposeName != "" {
		c.byName.edit(strings.ToLower(r.ComposeName), r, sign)
	}
	if r.Hostname.Name != "" {
		c.byName.edit(r.Hostname.Name, r, sign)
	}
	if len(r.ContainerID) >= shortID {
		c.byName.edit(r.ContainerID[:shortID], r, sign)
	}
	if service := strings.ToLower(r.ServiceName); service != "" {
		c.byService.edit(service, r, sign)
		if r.Slot > 0 {
			c.byName.edit(service+"."+strconv.FormatUint(r.Slot, 10), r, sign)
		}
	}
	for _, e := range r.Endpoints {
		c.networks.edit(e.NetworkID, sign)
		c.byAddr.edit(e.Addr, r, sign)
		if e.Addr6.IsValid() {
			c.byAddr.edit(e.Addr6, r, sign)
		}
		for _, alias := range e.Aliases {
			if alias = strings.ToLower(alias); c.byAlias[alias] == nil {
				c.byAlias[alias] = index[string, *record]{}
			}
			if c.byAlias[alias].edit(e.NetworkID, r, sign); len(c.byAlias[alias]) == 0 {
				delete(c.byAlias, alias)
			}
		}
	}
	if r.choice.Serves() || r.choice.Available() {
		c.serving += sign
	}
	if r.choice.Serves() {
		c.served.edit(r.group(), sign)
	}
	if r.choice.Reason == condition.ReasonEjected && !r.Remote {
		c.ejected += sign
	}
	if r.choice.FailsOpen() && !r.choice.Load.Overloaded() {
		c.fallbacks.edit(r.group(), r, sign)
	}
}

// named returns the backends that a name may refer to in a scope, some of them repeatedly.
func (c *catalogue) named(s scope, name string) (found []*record) {
	found = append(found, c.byName[name]...)
	for _, prefix := range []string{"", tasksPrefix, canaryPrefix} {
		rest, has := strings.CutPrefix(name, prefix)
		if !has {
			continue
		}
		found = append(found, c.byService[rest]...)
		found = c.appendAliased(found, s, rest)
	}
	if alias, slot := cutSlot(name); slot > 0 {
		found = c.appendAliased(found, s, alias)
	}
	return found
}

// appendAliased appends the backends that have an alias in a scope.
func (c *catalogue) appendAliased(found []*record, s scope, alias string) []*record {
	if s.everywhere {
		for _, in := range c.byAlias[alias] {
			found = append(found, in...)
		}
		return found
	}
	for _, n := range s.networks {
		found = append(found, c.byAlias[alias][n.ID]...)
	}
	return found
}

// open returns the groups that fail open, with the names of their services.
func (c *catalogue) open() map[string]string {
	open := make(map[string]string)
	for group, records := range c.fallbacks {
		open[group] = records[0].ServiceName
	}
	return open
}
