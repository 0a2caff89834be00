// SPDX-License-Identifier: BSD-2-Clause

package depends

import (
	"maps"
	"slices"
)

// Graph has the dependencies among some services, all by their full names. It has no cycles.
type Graph map[string][]Dependency

// NewGraph returns the graph of a stack's services, given the labels of each. It leaves out dependencies on other
// services, and those that would close a cycle.
func NewGraph(stack string, labels map[string]map[string]string) Graph {
	g, entered := Graph{}, map[string]bool{}
	var add func(name string)
	add = func(name string) {
		if _, exists := labels[name]; !exists || entered[name] {
			return
		}
		entered[name] = true
		var own []Dependency
		for _, d := range Of(labels[name]) {
			if _, inStack := labels[stack+"_"+d.Name]; inStack {
				d.Name = stack + "_" + d.Name
			}
			add(d.Name)
			if _, added := g[d.Name]; added {
				own = append(own, d)
			}
		}
		g[name] = own
	}
	for _, name := range slices.Sorted(maps.Keys(labels)) {
		add(name)
	}
	return g
}

// StartOrder returns the services, each after its dependencies.
func (g Graph) StartOrder() (names []string) {
	placed := map[string]bool{}
	var place func(name string)
	place = func(name string) {
		if placed[name] {
			return
		}
		placed[name] = true
		for _, d := range g[name] {
			place(d.Name)
		}
		names = append(names, name)
	}
	for _, name := range slices.Sorted(maps.Keys(g)) {
		place(name)
	}
	return names
}

// StopOrder returns the services in groups that can stop together, each group before its dependencies.
func (g Graph) StopOrder() (groups [][]string) {
	group := map[string]int{}
	for _, name := range slices.Backward(g.StartOrder()) {
		n := group[name]
		if n == len(groups) {
			groups = append(groups, nil)
		}
		groups[n] = append(groups[n], name)
		for _, d := range g[name] {
			group[d.Name] = max(group[d.Name], n+1)
		}
	}
	return groups
}
