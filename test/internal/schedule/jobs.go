// SPDX-License-Identifier: BSD-2-Clause

package schedule

// addJob gives some schedules a job, and deploys it now and then. Like sprinkle, it changes no other step of a seed.
func (g *generator) addJob() {
	if !g.oneIn(3) {
		return
	}
	steps := g.Steps
	g.Steps = []Step{{Op: DeployJob, Settings: []Setting{
		pick(g, Setting{Global, 1}, Setting{Replicas, 1}, Setting{Replicas, 3}),
		{Every, pick(g, 0, 3)}, {Attempts, pick(g, 0, 2)}, {Timeout, pick(g, 0, 0, 30)},
		{AfterWeb, pick(g, 0, 0, 1)}, {Migration, pick(g, NoMigration, GoodMigration)},
	}}}
	for i, step := range steps {
		g.add(step)
		if !g.oneIn(5) {
			continue
		}
		release := Step{Op: DeployJob, Settings: []Setting{{Version, i + 2}, {App, pick(g, Good, Good, Crashing)}}}
		g.add(pick(g, release, release, Step{Op: DeployJob}, Step{Op: DeployJob, Settings: []Setting{{Force, i + 1}}}, Step{Op: RollBackJob}))
	}
}
