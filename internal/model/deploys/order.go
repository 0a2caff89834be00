// SPDX-License-Identifier: BSD-2-Clause

package deploys

import (
	"slices"

	"satld/internal/model/depends"
	"satld/internal/util/fault"
)

// Order makes each item wait for its dependencies, also by way of services that the deploy leaves alone.
// enforced decides Wait.Enforced. Two items are written together if one takes a port or data from the other.
func (d *Deploy) Order(g depends.Graph, enforced, takes func(it, other *Item) bool) error {
	for _, it := range d.Items {
		if !it.Remove {
			d.addWaits(it, g, enforced)
		}
	}
	for _, group := range d.groups(takes) {
		if err := d.join(group); err != nil {
			return err
		}
	}
	var sorted []*Item
	for _, it := range d.Items {
		sorted = d.withDependencies(sorted, it)
	}
	d.Items = sorted
	return nil
}

func (d *Deploy) addWaits(it *Item, g depends.Graph, enforced func(it, other *Item) bool) {
	for via := []string{it.Name}; len(via) > 0; {
		var next []string
		for _, name := range via {
			for _, on := range g[name] {
				other := d.Item(on.Name)
				runsNot := d.Kind == Rollback && on.Condition == depends.Completed
				if other == nil || other.Remove || runsNot {
					next = append(next, on.Name)
					continue
				}
				other.OneOff = other.OneOff || on.Condition == depends.Completed
				known := name == it.Name && on.Condition == depends.Healthy && !on.Optional // to the orchestrator
				on.Optional = on.Optional || d.doesWithout(on)
				it.addWait(Wait{Dependency: on, Enforced: known && enforced(it, other)})
			}
		}
		via = slices.Compact(slices.Sorted(slices.Values(next)))
	}
}

// doesWithout reports whether the deploy goes on if a dependency is broken. Nothing may hold back a rollback, and a
// version that has served needs no migration.
func (d *Deploy) doesWithout(on depends.Dependency) bool {
	return d.Kind == Rollback || d.Kind == Restart && on.Condition == depends.Completed
}

func (it *Item) addWait(w Wait) {
	if !slices.Contains(it.Waits, w) {
		it.Waits = append(it.Waits, w)
	}
}

// groups returns the sets of several items that must be written together.
func (d *Deploy) groups(takes func(it, other *Item) bool) (groups [][]*Item) {
	placed := map[*Item]bool{}
	for _, first := range d.Items {
		if placed[first] {
			continue
		}
		placed[first] = true
		group := []*Item{first}
		for i := 0; i < len(group); i++ {
			for _, other := range d.Items {
				if !placed[other] && (takes(group[i], other) || takes(other, group[i])) {
					placed[other], group = true, append(group, other)
				}
			}
		}
		if len(group) > 1 {
			groups = append(groups, group)
		}
	}
	return groups
}

// join gives all items of a group the waits of each, except those that lead back to the group. For example, if
// site replaces web and waits for db, then web is removed only when db is ready.
func (d *Deploy) join(group []*Item) error {
	var shared Item
	for _, it := range group {
		shared.Spares = append(shared.Spares, it.Spares...)
		for _, w := range it.Waits {
			chain := d.withDependencies(nil, d.Item(w.Name))
			i := slices.IndexFunc(chain, func(other *Item) bool { return slices.Contains(group, other) })
			switch {
			case i < 0:
				shared.addWait(w)
			case w.Condition == depends.Completed:
				return fault.Invalid("service %s waits for the end of %s, but a port or data moves between it and %s: move that in a deploy of its own",
					it.Name, w.Name, chain[i].Name)
			}
		}
	}
	for _, it := range group {
		it.Waits, it.Spares = shared.Waits, shared.Spares
	}
	return nil
}

// withDependencies appends an item to a list, after all that it waits for. It adds none twice.
func (d *Deploy) withDependencies(list []*Item, it *Item) []*Item {
	if slices.Contains(list, it) {
		return list
	}
	for _, w := range it.Waits {
		list = d.withDependencies(list, d.Item(w.Name))
	}
	return append(list, it)
}
