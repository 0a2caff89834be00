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

// addBackups makes all services those of a Compose project, and stops their containers now and then.
func (g *generator) addBackups() {
	g.createAllWith(Setting{Compose, 1})
	steps := g.Steps
	g.Steps = nil
	var names []string
	for _, step := range steps {
		g.add(step)
		if step.Op == Create {
			names = append(names, step.Service)
		}
		if step.Op == Wait && names != nil && g.oneIn(4) {
			g.add(Step{Op: BackUp, Service: pick(g, names...), Task: g.IntN(3), For: g.seconds(1, 13, 40, 70)})
		}
	}
}

// addSharers creates two more services, with a SharedVolume, at about the same time.
func (g *generator) addSharers() {
	create := func(name string) Step {
		return Step{Op: Create, Service: name, Settings: []Setting{{Volume, SharedVolume}, {StopFirst, 1}}}
	}
	g.insertPair(create(Services[2]), create(Services[3]), 2)
}

// addReplica adds a service with an Unnamed volume.
func (g *generator) addReplica(more ...Setting) {
	writes := pick(g, WrittenAtStart, WrittenAtStart, WrittenAtStop, WrittenAtStop, NeverWritten)
	order := pick(g, Setting{Preset, PresetRules}, Setting{StopFirst, 1})
	settings := append([]Setting{{Unnamed, writes}, order, {Network, 1}}, more...)
	if order.Field == Preset {
		settings = append(settings, Setting{OnFailure, PresetAction})
	}
	g.addService(Cache, settings, Update, Update, Update, Scale, Scale)
}

// addRenames adds a service with data that changes its name. It is Slow, so that it still runs when its successor could start.
func (g *generator) addRenames() {
	data := Setting{Volume, pick(g, NamedVolume, Directory)}
	g.addService(FirstName, []Setting{data, {App, Slow}, {StopFirst, 1}, {Stacked, 1}}, Rename, Rename, Rename, Rename, Rollback, Rollback)
}

// addMembers adds a service that must keep its quorum.
func (g *generator) addMembers() {
	data := Setting{Volume, pick(g, NamedVolume, NamedVolume, Directory)}
	settings := []Setting{data, {Replicas, pick(g, 3, 3, 5)}, {Preset, PresetRules}, {StopFirst, 1}, {Parallelism, pick(g, 1, 1, 2)}, {Network, 1}}
	g.addService(Members, settings, Update, Update, Drain, Drain, Scale, Fail, Hang)
}

// fixedAddresses are so low that other tasks would soon get them.
var fixedAddresses = []int{7, 9}

// addFixed adds a service with an Address. The first two services join its network in the place of their first one.
func (g *generator) addFixed() {
	for _, step := range g.Steps {
		if i := slices.Index(step.Settings, Setting{Network, 1}); i >= 0 && slices.Contains(Services[:2], step.Service) {
			step.Settings[i].Value = SubnetNetwork
		}
	}
	order := pick(g, Setting{StopFirst, 1}, Setting{StopFirst, 0}, Setting{Preset, PresetRules}) // the address overrules start-first
	settings := []Setting{{Network, SubnetNetwork}, {Address, fixedAddresses[0]}, order, {App, pick(g, Good, Slow)}, {Compose, 1}}
	ops := []Op{Update, Update, Drain, Remove, Run, BackUp}
	if g.Managers+g.Workers > 1 {
		ops = append(ops, Unplug, Unplug, Reboot, PowerOff, Leave, Lose)
	}
	g.addService(Fixed, settings, ops...)
}

// stepForFixed draws a step for addFixed. Faults meet the node that has the address.
func (g *generator) stepForFixed(op Op) Step {
	step := Step{Op: op, Service: Fixed}
	switch {
	case op == Remove: // the new service must wait for the task of the old one
		created := g.Steps[0]
		g.add(step, Step{Op: Wait, For: g.seconds(0.1, 15)})
		return Step{Op: Create, Service: Fixed, Settings: slices.Clone(created.Settings)}
	case op == Run:
		step.Node = Node(1 + g.IntN(g.Managers))
	case op == BackUp:
		step.For = g.seconds(1, 13, 40)
	case op >= Unplug && op <= Lose:
		step.Task, step.For = 1, g.seconds(1, 4, 20, 40, 70)
	case op == Update && g.oneIn(4):
		step.Settings = append(g.update(Fixed), Setting{Address, pick(g, fixedAddresses...)})
	default:
		return g.stepFor(Fixed, op)
	}
	return step
}

// addService creates one more service, and puts steps for it after some of the waits. ops are drawn beside the usual ones.
func (g *generator) addService(name string, settings []Setting, ops ...Op) {
	steps := g.Steps
	g.Steps, g.names, g.features, g.later = nil, []string{name}, []Field{Force}, nil
	ops = append(ops, Update, Rollback, Crash, ComposeStop, Drain, pick(g, Kill, Reboot), pick(g, Unplug, PowerOff))
	g.add(Step{Op: Create, Service: name, Settings: append(settings, Setting{OnFailure, pick(g, PauseUpdate, RollBackUpdate)})})
	for _, step := range steps {
		g.add(step)
		if step.Op != Wait || g.oneIn(3) {
			continue
		}
		g.add(g.later...)
		g.later = nil
		if op := pick(g, ops...); name == Fixed {
			g.add(g.stepForFixed(op))
		} else {
			g.add(g.stepFor(name, op))
		}
		g.add(Step{Op: Wait, For: g.seconds(0.1, 3, 12, 25)})
	}
	g.add(g.later...)
}

// stepFor draws a step for addService. Each service but Members returns to one replica.
func (g *generator) stepFor(name string, op Op) Step {
	step := Step{Op: op, Service: name}
	switch op {
	case Rename:
	case ComposeStop:
		g.later = append(g.later, Step{Op: ComposeStart, Service: name})
	case Drain:
		step, _ = g.step(op)
		if name == Members {
			step.For = DefaultDeadline
		}
	case Scale:
		if name == Members {
			step.Settings = []Setting{{Replicas, pick(g, 2, 3, 3, 4, 5)}}
			break
		}
		step.Settings = []Setting{{Replicas, pick(g, 2, 3)}}
		g.later = append(g.later, Step{Op: Scale, Service: name, Settings: []Setting{{Replicas, 1}}})
	default:
		step, _ = g.step(op) // these make sense in every cluster
	}
	return step
}

// insertPair adds two steps somewhere, with at most gap others between them.
func (g *generator) insertPair(first, second Step, gap int) {
	at := 1 + g.IntN(len(g.Steps))
	g.Steps = slices.Insert(g.Steps, min(at+g.IntN(gap+1), len(g.Steps)), second)
	g.Steps = slices.Insert(g.Steps, at, first)
}

// leadDeploys leaves the deploys of the first service and its migration to the leader.
func (g *generator) leadDeploys() {
	led := []Setting{{Stacked, pick(g, Led, Atomically)}, {Migration, GoodMigration}}
	for i, step := range g.Steps {
		if step.Op == Create && step.Service == Services[0] {
			g.Steps[i].Settings = slices.Concat(step.Settings, led)
		}
	}
}
