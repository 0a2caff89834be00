// SPDX-License-Identifier: BSD-2-Clause

package schedule

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"time"
)

// weights says how often each kind of step is drawn.
var weights = []int{
	Settle: 4, Update: 14, Scale: 10, Rollback: 4, Promote: 3, Remove: 1, MoveVolume: 2, RollBackVolume: 2, Withdraw: 2, DropHistory: 3,
	Drain: 5, Pause: 1, Unlabel: 2, Unready: 1, MakeManager: 1, MakeWorker: 1,
	Crash: 3, Fail: 4, Hang: 2, Busy: 2, SlowPulls: 3, Unplug: 4, Cut: 3, CutData: 3, Freeze: 2, Stop: 3, Kill: 3, PowerOff: 4, Reboot: 4, Leave: 1, Lose: 2,
}

// opposites are the commands that undo others.
var opposites = map[Op]Op{Drain: Activate, Pause: Activate, Unlabel: Label, Unready: Ready, MakeWorker: MakeManager, Withdraw: Readmit}

// choices are the values that a field takes when it is drawn.
var choices = [fields][]int{
	Readiness: {0, 1, 1}, Unroute: {0, 1}, Attempts: {0, 1, 2}, Force: {1, 2}, On: {OnAny, OnWorkers, OnLabelled}, PerNode: {0, 1, 2},
	Port: {0, 1}, Network: {0, 1, 2}, Files: {0, 1, 2}, Reserve: {Nothing, Little, Much}, HostPort: {0, 1}, Grace: {0, 1, 30}, Interval: {0, 4},
	RollBackStopFirst: {1}, Spread: {0, 1}, UpdateDelay: {0, 10}, Tolerance: {0, 50}, MaxDelay: {0, 20},
	Memory: {1, 2}, Replicas: {0, 1, 1, 2, 3, 4}, StopFirst: {0, 1, 1}, Parallelism: {0, 1, 2},
	OnFailure: {PauseUpdate, RollBackUpdate, RollBackUpdate, ContinueUpdate}, Canaries: {0, 0, 1, 4}, PromoteAfter: {0, 20},
	RequiresDB: {0, 1, 1}, AfterDB: {0, 1}, ReplaceParallelism: {0, 1}, DrainTime: {0, 4}, FailOpen: {0, 1}, Rebalance: {0, 1}, Note: {1, 2},
	Eject: {0, 1, 1, 1}, KeepConnections: {0, 1}, Migration: {NoMigration, GoodMigration, GoodMigration, GoodMigration, BadMigration},
}

type generator struct {
	*rand.Rand
	Schedule
	names    []string
	created  map[string]Service
	features []Field
	version  int
	later    []Step // undo earlier ones
}

// Generate returns the schedule of a seed. Each seed uses only some kinds of steps and fields, so that
// these meet more often than in an even mix of all.
func Generate(seed uint64) Schedule {
	g := &generator{Rand: rand.New(rand.NewPCG(seed, 1)), created: map[string]Service{}, version: 1}
	size := pick(g, [][2]int{{1, 0}, {1, 0}, {1, 1}, {1, 2}, {1, 2}, {1, 2}, {3, 0}, {3, 1}}...)
	g.Schedule = Schedule{Managers: size[0], Workers: size[1], Seed: seed}
	alone, steps := g.Managers+g.Workers == 1, 6+g.IntN(10)
	if alone { // it is much cheaper to play
		steps *= 3
	}
	g.names = Services[:pick(g, 1, 1, 2)]
	for f, values := range choices {
		if values != nil && g.oneIn(4) {
			g.features = append(g.features, Field(f))
		}
	}
	ops := []Op{Update, Update, Update, Scale, Scale, Settle}
	for op, weight := range weights {
		if g.oneIn(2) && (!alone || !slices.Contains([]Op{MoveVolume, MakeManager, MakeWorker, Unplug, Cut, CutData, Leave, Lose}, Op(op))) {
			ops = append(ops, slices.Repeat([]Op{Op(op)}, weight)...)
		}
	}
	if slices.Contains(g.features, On) {
		g.later = append(g.later, Step{Op: Label, Node: g.node()}, Step{Op: Label, Node: g.node()})
	}
	for _, name := range g.names {
		g.add(g.create(name))
	}
	g.add(Step{Op: Wait, For: g.seconds(2, 15, 15, 15)})
	for range steps {
		if len(g.later) > 0 && g.oneIn(3) {
			g.add(g.later[0])
			g.later = g.later[1:]
		} else if step, ok := g.step(pick(g, ops...)); ok {
			g.add(step)
			g.interfere(step)
		} else {
			continue
		}
		if pause := g.seconds(0, 0.1, 1, 3, 3, 6, 12, 25); pause > 0 {
			g.add(Step{Op: Wait, For: pause})
		}
	}
	g.add(g.later...)
	g.sprinkle()
	g.addJob()
	if g.oneIn(3) {
		g.createAllWith(Setting{Stacked, 1})
	}
	g.addDirectories()
	g.addRuns()
	if g.oneIn(2) {
		g.createAllWith(Setting{LongRequests, 1})
	}
	if g.oneIn(5) {
		g.createAllWith(Setting{AppHealth, 1})
	}
	if g.oneIn(5) {
		g.createAllWith(Setting{Preset, PresetRules})
		g.addSpikes()
	}
	if g.oneIn(4) {
		g.addFaults(FullDisk, 20, 70, 150)
	}
	if g.oneIn(4) {
		g.addFaults(Readdress, 0.1, 4, 40)
	}
	// None of these selects one of the simulation's fixed seeds, whose failed requests have ceilings.
	if seed%29 >= 22 {
		g.addWaves()
	}
	if seed%7 == 0 {
		g.addStops()
	}
	if seed%11 == 0 {
		g.addSharers()
	}
	switch seed % 13 {
	case 0:
		g.addRenames()
	case 11:
		g.addReplica()
	case 12:
		g.addReplica(Setting{Derived, 1})
	}
	if seed%17 >= 13 {
		g.addSlowErrors()
	}
	if seed%19 >= 16 {
		g.addMembers()
	}
	if seed%31 >= 23 {
		g.leadDeploys()
	}
	if seed%23 >= 20 {
		g.addBackups()
	}
	if seed%37 >= 32 {
		g.addFixed()
	}
	if seed%41 >= 32 {
		g.useDefaults()
	}
	return g.Schedule
}

// addSlowErrors now and then lets one task of the first service fail slowly, or all, or those of a new version.
func (g *generator) addSlowErrors() {
	steps := g.Steps
	g.Steps = nil
	for _, step := range steps {
		g.add(step)
		if step.Op != Wait || !g.oneIn(5) {
			continue
		}
		g.version++
		release := Step{Op: Update, Service: Services[0], Settings: []Setting{{Version, g.version}, {App, Leaking}}}
		fault := Step{Op: FailSlowly, Service: Services[0], Task: g.IntN(3), For: g.seconds(0, 0, 13, 70)}
		g.add(pick(g, fault, fault, fault, release), Step{Op: Wait, For: g.seconds(1, 12, 40)})
	}
}

// addWaves leaves the pace of rollouts to the preset, and gives the first service enough replicas for two at a time.
func (g *generator) addWaves() {
	g.createAllWith(Setting{Preset, PresetWithPace})
	for i, step := range g.Steps {
		if step.Op == Create && step.Service == Services[0] && !g.created[step.Service].Has(Global) {
			g.Steps[i].Settings = append(step.Settings, Setting{Replicas, 5})
		}
	}
}

// useDefaults gives the default policy to the plain services without a preset, and to Members.
func (g *generator) useDefaults() {
	for i, step := range g.Steps {
		if s := Default.With(step.Settings...); step.Op == Create && !s.Has(Compose) && (!s.Has(Preset) || step.Service == Members) {
			others := slices.DeleteFunc(slices.Clone(step.Settings), func(c Setting) bool { return c.Field == Preset })
			g.Steps[i].Settings = append(others, Setting{Safe, 1})
		}
	}
}

// addFaults gives a node a fault now and then, for one of some times in seconds.
func (g *generator) addFaults(op Op, lasting ...float64) {
	steps := g.Steps
	g.Steps = nil
	for _, step := range steps {
		g.add(step)
		if step.Op == Wait && g.oneIn(6) {
			g.add(Step{Op: op, Node: g.node(), For: g.seconds(lasting...)})
		}
	}
}

// addSpikes overloads a service now and then.
func (g *generator) addSpikes() {
	steps := g.Steps
	g.Steps = nil
	for _, step := range steps {
		g.add(step)
		if step.Op == Wait && g.oneIn(6) {
			g.add(Step{Op: Spike, Service: pick(g, g.names...), For: g.seconds(13, 70, 70)})
		}
	}
}

// createAllWith gives all services a setting.
func (g *generator) createAllWith(c Setting) {
	for i, step := range g.Steps {
		if step.Op == Create {
			g.Steps[i].Settings = append(step.Settings, c)
		}
	}
}

// sprinkle gives a few versions a wrong port, and tries probes now and then, mostly just after a fault. It draws
// last, so that it changes no other step of a seed.
func (g *generator) sprinkle() {
	steps := g.Steps
	g.Steps = nil
	for _, step := range steps {
		if i := slices.Index(step.Settings, Setting{App, Good}); i >= 0 && g.oneIn(10) {
			step.Settings[i].Value = WrongPort
		}
		if g.add(step); g.oneIn(40) || step.Op >= Crash && g.oneIn(5) {
			g.add(Step{Op: Try, Service: pick(g, g.names...), Node: g.node()})
		}
	}
}

// addDirectories gives some schedules bind mounts in the place of their volumes, unless a step needs a volume.
func (g *generator) addDirectories() {
	needsVolume := func(s Step) bool { return s.Op == MoveVolume || s.Op == RollBackVolume }
	if slices.ContainsFunc(g.Steps, needsVolume) || g.oneIn(3) {
		return
	}
	for _, step := range g.Steps {
		if i := slices.Index(step.Settings, Setting{Volume, NamedVolume}); i >= 0 {
			step.Settings[i].Value = Directory
		}
	}
}

// addRuns runs a one-off command now and then.
func (g *generator) addRuns() {
	steps := g.Steps
	g.Steps = nil
	for _, step := range steps {
		g.add(step)
		if g.oneIn(12) {
			manager := Node(1 + g.IntN(g.Managers))
			g.add(Step{Op: Run, Service: pick(g, g.names...), Node: manager, For: g.seconds(0, 0, 0, 0.02, 3)})
		}
	}
}

// interfere often adds a step while the cluster is still reacting to the first: a second fault during a
// long one, or a change of a service. Outages hide at the edges, so it scales to few replicas.
func (g *generator) interfere(first Step) {
	if first.Op == Settle || g.oneIn(2) {
		return
	}
	name := cmp.Or(first.Service, pick(g, g.names...))
	pause := Step{Op: Wait, For: g.seconds(0.1, 1, 3, 4, 8)}
	switch s := g.created[name]; {
	case first.Op >= Unplug && first.For >= 20*time.Second && g.oneIn(2):
		if step, ok := g.step(pick(g, Crash, Fail, Stop, Kill, Unplug)); ok {
			step.For = min(step.For, g.seconds(1, 13, 45))
			g.add(pause, step)
		}
	case first.Op == Update && s.Has(Canaries) && g.oneIn(3): // Docker's way to promote
		g.add(pause, Step{Op: Update, Service: name, Settings: []Setting{{Canaries, 0}}})
		g.later = append(g.later, Step{Op: Settle}, Step{Op: Update, Service: name, Settings: []Setting{{Canaries, s[Canaries]}}})
	case !s.Has(Global) && g.oneIn(2):
		g.add(pause, Step{Op: Scale, Service: name, Settings: []Setting{{Replicas, pick(g, 0, 1, 1, 1)}}})
		g.later = append(g.later, Step{Op: Scale, Service: name, Settings: []Setting{{Replicas, 2}}})
	default:
		g.add(pause, Step{Op: Update, Service: name, Settings: g.update(name)})
	}
}

func pick[T any](g *generator, from ...T) T { return from[g.IntN(len(from))] }

func (g *generator) add(steps ...Step) { g.Steps = append(g.Steps, steps...) }
func (g *generator) oneIn(n int) bool  { return g.IntN(n) == 0 }
func (g *generator) node() Node        { return Node(1 + g.IntN(g.Managers+g.Workers)) }

func (g *generator) seconds(from ...float64) time.Duration {
	return time.Duration(pick(g, from...) * float64(time.Second))
}

func (g *generator) create(name string) Step {
	settings := []Setting{{Replicas, pick(g, 1, 2, 2, 3)}}
	switch g.IntN(7) {
	case 0:
		settings = []Setting{{Global, 1}}
	case 1:
		settings = append(settings, Setting{Volume, NamedVolume}, Setting{StopFirst, 1})
	case 4:
		settings = append(settings, Setting{StopFirst, 1})
	case 2, 3:
		settings = append(settings, Setting{Canaries, pick(g, 1, 4)}, Setting{Standby, g.IntN(2)})
		g.features = append(g.features, Canaries, Canaries, Canaries)
	}
	g.created[name] = Default.With(settings...)
	for _, f := range g.features {
		if !slices.ContainsFunc(settings, func(c Setting) bool { return c.Field == f }) {
			settings = append(settings, g.setting(name, f)...)
		}
	}
	return Step{Op: Create, Service: name, Settings: settings}
}

// setting draws a value, unless the manual rules the field out for the service.
func (g *generator) setting(name string, f Field) []Setting {
	switch s := g.created[name]; {
	case s.Has(Volume) && (f == StopFirst || f == Canaries || f == Rebalance),
		s.Has(Global) && (f == Replicas || f == PerNode || f == Rebalance || f == Spread),
		s.Has(Global) && f == Canaries && slices.Contains(g.features, HostPort),
		(name == "db" || len(g.names) == 1) && (f == RequiresDB || f == AfterDB):
		return nil
	}
	c := Setting{f, pick(g, choices[f]...)}
	if c == (Setting{On, OnWorkers}) && g.Workers == 0 {
		c.Value = OnLabelled
	}
	return []Setting{c}
}

// step draws the arguments of a step. ok is false if it makes no sense in this cluster.
func (g *generator) step(op Op) (s Step, ok bool) {
	s.Op = op
	if op.OnNode() {
		s.Node = g.node()
	}
	if op != Settle && op != DropHistory && !op.OnNode() || op == MoveVolume {
		s.Service = pick(g, g.names...)
	}
	if op > Crash {
		s.For = g.seconds(1, 4, 13, 20, 20, 40, 70)
	}
	if op.OnTasks() || op == Rollback {
		s.Task = g.IntN(3)
	} else if op == Withdraw {
		s.Task = 1 + g.IntN(2)
	}
	if op >= Unplug && g.oneIn(4) {
		s.Node = Leader
	} else if op >= Unplug && g.oneIn(2) {
		s.Node, s.Service, s.Task = 0, pick(g, g.names...), 1+g.IntN(2)
	}
	if opposite, ok := opposites[op]; ok && !g.oneIn(5) {
		g.later = append(g.later, Step{Op: opposite, Node: s.Node, Service: s.Service, Task: s.Task})
	}
	switch op {
	case Update:
		s.Settings = g.update(s.Service)
	case Scale:
		s.Settings = g.setting(s.Service, Replicas)
		if slices.Contains(s.Settings, Setting{Replicas, 0}) {
			g.later = append(g.later, Step{Op: Scale, Service: s.Service, Settings: []Setting{{Replicas, 2}}})
		}
		return s, s.Settings != nil
	case Remove:
		g.later = slices.DeleteFunc(g.later, func(l Step) bool { return l.Service == s.Service })
		g.add(s, Step{Op: Wait, For: g.seconds(0.1, 15)})
		return g.create(s.Service), true
	case MoveVolume, RollBackVolume:
		return s, g.created[s.Service].Has(Volume)
	case Drain:
		s.For = g.seconds(30, 90)
	case Cut:
		s.Peer = g.node()
		return s, s.Peer != s.Node
	case CutData:
		if peer := g.node(); peer != s.Node && g.oneIn(2) {
			s.Peer = peer
		}
	}
	return s, true
}

func (g *generator) update(name string) (settings []Setting) {
	if g.oneIn(2) {
		g.version++
		settings = []Setting{{Version, g.version}, {App, pick(g, Good, Good, Good, Good, Good, Slow, Crashing, Crashing, Broken, Missing)}}
	}
	if len(g.features) > 0 && (settings == nil || g.oneIn(4)) {
		settings = append(settings, g.setting(name, pick(g, g.features...))...)
	}
	return settings
}
