// SPDX-License-Identifier: BSD-2-Clause

package placement

import (
	"cmp"
	"math"
	"slices"
	"strings"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/constraint"
	"github.com/moby/swarmkit/v2/manager/scheduler"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/internal/host/platform"
	"satld/internal/model/diskspace"
	"satld/internal/model/portaddr"
	"satld/internal/model/reason"
	"satld/internal/model/taskstate"
	"satld/internal/store/storepeek"
	"satld/orchestrator/task"
	"satld/swarmspec"
)

// manyFailures is the number of recent failures from which a node comes after fuller ones, as in Docker.
const manyFailures = 5

// handicap is what makes a node a poor place for any task. A greater one is worse.
type handicap int

const (
	noHandicap handicap = iota
	fullDisk            // a task may still start, if the node has its image
	noTraffic
)

func handicapOf(n *api.Node) handicap {
	if !swarmspec.Ready(n.Spec.Annotations) || !reason.FilterWorks(swarmspec.EngineLabel(n, platform.FilterLabel)) {
		return noTraffic
	}
	if diskspace.StateIsFull(swarmspec.EngineLabel(n, diskspace.Label)) {
		return fullDisk
	}
	return noHandicap
}

// Sound reports whether new tasks can start on a node, and get traffic there.
func Sound(n *api.Node) bool { return handicapOf(n) == noHandicap }

// candidate is a node as a place for the tasks of one service.
type candidate struct {
	node            *api.Node
	handicap        handicap
	stranded        int    // nodes that would reach no task of the service, see chooser.strand
	zones           []*int // for each spread preference, the service's tasks on nodes with the same labels
	failures        int
	readdressed     int // 1 if the task would lose its addresses there, see chooser.keepAddresses
	replicas, tasks int // of the service, and of all services
	outgoing        int // the service's tasks that have a successor; replicas and zones leave them out
}

// compare puts the better place first.
func (a *candidate) compare(b *candidate) int {
	return cmp.Or(
		cmp.Compare(a.handicap, b.handicap),
		cmp.Compare(a.stranded, b.stranded),
		slices.CompareFunc(a.zones, b.zones, func(x, y *int) int { return *x - *y }),
		max(a.failures, manyFailures-1)-max(b.failures, manyFailures-1),
		a.readdressed-b.readdressed,
		a.replicas-b.replicas,
		a.outgoing-b.outgoing, // they may hold a port or device of the host
		a.tasks-b.tasks,
		a.failures-b.failures,
	)
}

// chooser finds nodes during one pass. Successive tasks of one spec share its candidates.
type chooser struct {
	tx         store.ReadTx
	usage      *usage
	origin     Origin
	filters    scheduler.Pipeline
	spec       trial // zero if the candidates are for one task only
	candidates []*candidate
	service    string // the ID of theirs
	shared     shared
	why        refusal // if there are no candidates
	cuts       Cuts    // nil before the first task that can choose
}

func newChooser(tx store.ReadTx, u *usage, origin Origin) *chooser {
	c := &chooser{tx: tx, usage: u, origin: origin}
	add := func(kind taskstate.Refusals, f scheduler.Filter) { c.filters.AddFilter(typedFilter{f, kind, &c.why}) }
	add(taskstate.NodeUnavailable, new(readyFilter))
	add(taskstate.NoResources, new(scheduler.ResourceFilter))
	add(taskstate.NoPlugin, new(scheduler.PluginFilter))
	add(taskstate.ConstraintsUnmet, new(scheduler.ConstraintFilter))
	add(taskstate.WrongPlatform, new(scheduler.PlatformFilter))
	add(taskstate.PortInUse, &portFilter{used: c.portUsed})
	add(taskstate.NodeLimitReached, new(scheduler.MaxReplicasFilter))
	return c
}

// portUsed reports whether another task on a node has a port on one of its addresses.
func (c *chooser) portUsed(node string, p *api.PortConfig) bool {
	return slices.ContainsFunc(c.usage.ports[hostPort{node, portaddr.NumberOf(p)}], func(held portaddr.Claim[string]) bool {
		return !c.shared.ports[held.Holder] && portaddr.Overlap(held.PortConfig, p)
	})
}

// choose returns the best node for a task, or why it fits on none. The caller must add the task to the usage.
func (c *chooser) choose(t *api.Task, inPlace bool) (nodeID string, why refusal) {
	if inPlace || t.SpecVersion == nil || c.spec != trialOf(t, t.NodeID) {
		c.list(t, inPlace)
	}
	for len(c.candidates) > 0 {
		c.strand(t)
		c.keepAddresses(t)
		best := slices.MinFunc(c.candidates, (*candidate).compare)
		if c.fits(best.node) {
			best.replicas++
			best.tasks++
			for _, tasks := range best.zones {
				*tasks++
			}
			return best.node.ID, refusal{}
		}
		if c.candidates = slices.DeleteFunc(c.candidates, func(o *candidate) bool { return o == best }); len(c.candidates) == 0 {
			c.list(t, inPlace) // for the reasons of all nodes
		}
	}
	return "", c.why
}

// strand sets how many nodes each candidate would leave without a task that they reach. The tasks of the same slot
// do not count, because they make way. No broken path holds a task on a node where it keeps failing.
func (c *chooser) strand(t *api.Task) {
	if len(c.cuts) == 0 || len(t.Networks) == 0 || t.NodeID != "" {
		return
	}
	replaced := make(map[string]int)
	for _, o := range c.slotMates(t) {
		if !task.Canceled(o) {
			replaced[o.NodeID]++
		}
	}
	var hosts []string
	for id, l := range c.usage.loads {
		if l.byService[t.ServiceID] > replaced[id] {
			hosts = append(hosts, id)
		}
	}
	for _, one := range c.candidates {
		if one.stranded = c.cuts.Stranded(hosts, one.node.ID); one.failures >= manyFailures {
			one.stranded = math.MaxInt
		}
	}
}

func (c *chooser) list(t *api.Task, inPlace bool) {
	c.service, c.shared, c.why = t.ServiceID, c.sharedFor(t, inPlace), refusal{}
	if c.spec, c.candidates = (trial{}), nil; t.SpecVersion != nil && !inPlace {
		c.spec = trialOf(t, t.NodeID)
	}
	var nodes []*api.Node
	if t.NodeID == "" {
		if nodes = storepeek.Nodes(c.tx); c.cuts == nil {
			c.cuts = CutsOf(nodes)
		}
		nodes = c.narrow(t, nodes)
	} else if n := storepeek.Node(c.tx, t.NodeID); n != nil {
		nodes = append(nodes, n)
	}
	c.filters.SetTask(t)
	zones, outgoing := make(map[string]*int), c.outgoing(t)
	for _, n := range nodes {
		l := c.usage.loads[n.ID]
		one := &candidate{
			node: n, handicap: handicapOf(n), failures: len(c.usage.failures[trialOf(t, n.ID)]),
			replicas: l.byService[t.ServiceID] - outgoing[n.ID], tasks: l.tasks, outgoing: outgoing[n.ID],
		}
		for _, zone := range zonesOf(n, t.Spec.Placement) {
			zones[zone] = cmp.Or(zones[zone], new(int))
			*zones[zone] += one.replicas
			one.zones = append(one.zones, zones[zone])
		}
		if c.fits(n) {
			c.candidates = append(c.candidates, one)
		}
	}
	c.why.text = c.filters.Explain()
}

// outgoing counts by node the tasks of t's service that an update is replacing. If they counted as
// replicas, each update could gather the service on fewer nodes.
func (c *chooser) outgoing(t *api.Task) map[string]int {
	if t.NodeID != "" || t.Slot == 0 {
		return nil
	}
	counts, newest := make(map[string]int), make(map[uint64]*api.Task)
	for stored := range storepeek.EachTaskOf(c.tx, t.ServiceID) {
		next := cmp.Or(c.usage.placed[stored.ID], c.usage.waiting[stored.ID])
		if next == nil || task.Canceled(next) {
			continue
		}
		old := newest[next.Slot]
		if old != nil && old.Meta.CreatedAt.Compare(next.Meta.CreatedAt) > 0 {
			old, next = next, old
		}
		newest[next.Slot] = next
		if old != nil && c.usage.placed[old.ID] != nil && taskstate.Of(next).Rollout.ID != "" { // other successors are meant to move
			counts[old.NodeID]++
		}
	}
	return counts
}

func (c *chooser) fits(n *api.Node) bool {
	l := c.usage.loads[n.ID]
	var free api.Resources // nodes have no generic ones
	if n.Description != nil && n.Description.Resources != nil {
		free.NanoCPUs = n.Description.Resources.NanoCPUs - l.cpus + c.shared.cpus[n.ID]
		free.MemoryBytes = n.Description.Resources.MemoryBytes - l.memory + c.shared.memory[n.ID]
	}
	if leaving := c.shared.replicas[n.ID]; leaving > 0 {
		l.byService = map[string]int{c.service: l.byService[c.service] - leaving}
	}
	return c.filters.Process(&scheduler.NodeInfo{Node: n, ActiveTasksCountByService: l.byService, AvailableResources: &free})
}

// zonesOf names a node's zone for each spread preference. Each lies within the previous one.
func zonesOf(n *api.Node, p *api.Placement) (zones []string) {
	if p == nil {
		return nil
	}
	zone := ""
	for _, preference := range p.Preferences {
		if spread := preference.GetSpread(); spread != nil {
			zone += labelOf(n, spread.SpreadDescriptor) + "\x00"
			zones = append(zones, zone)
		}
	}
	return zones
}

// labelOf returns the value of node.labels.NAME or engine.labels.NAME.
func labelOf(n *api.Node, descriptor string) string {
	switch lower := strings.ToLower(descriptor); {
	case strings.HasPrefix(lower, constraint.NodeLabelPrefix):
		return n.Spec.Annotations.Labels[descriptor[len(constraint.NodeLabelPrefix):]]
	case strings.HasPrefix(lower, constraint.EngineLabelPrefix):
		return swarmspec.EngineLabel(n, descriptor[len(constraint.EngineLabelPrefix):])
	}
	return ""
}
