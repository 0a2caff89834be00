// SPDX-License-Identifier: BSD-2-Clause

package schedule

import "slices"

// addStops stops each service and the job once, and starts it some steps later.
func (g *generator) addStops() {
	names := slices.Clone(g.names)
	if g.Steps[0].Op == DeployJob {
		names = append(names, "")
	}
	for _, name := range names {
		g.insertPair(Step{Op: ComposeStop, Service: name}, Step{Op: ComposeStart, Service: name}, 8)
	}
}

// addSharers creates two more services, with a SharedVolume, at about the same time.
func (g *generator) addSharers() {
	create := func(name string) Step {
		return Step{Op: Create, Service: name, Settings: []Setting{{Volume, SharedVolume}, {StopFirst, 1}}}
	}
	g.insertPair(create(Services[2]), create(Services[3]), 2)
}

// insertPair adds two steps somewhere, with at most gap others between them.
func (g *generator) insertPair(first, second Step, gap int) {
	at := 1 + g.IntN(len(g.Steps))
	g.Steps = slices.Insert(g.Steps, min(at+g.IntN(gap+1), len(g.Steps)), second)
	g.Steps = slices.Insert(g.Steps, at, first)
}
