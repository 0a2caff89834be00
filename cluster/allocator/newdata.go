// SPDX-License-Identifier: BSD-2-Clause

package allocator

import (
	"iter"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/moby/swarmkit/v2/api"

	"satld/cluster/internal/volumestate"
	"satld/internal/host/hostdir"
	"satld/internal/model/dockerlabel"
	"satld/internal/store/records"
	"satld/orchestrator"
)

// newData chooses the node on which a task of a stack creates a volume or a directory. A Compose file is written for
// one machine: services that share data must get the same copy, and `./data` belongs beside the file.
type newData struct {
	*volumePlacer
	task *api.Task
	name string // of the volume, or the path of the directory
	// sharers has the task, and a model task of each service that shares data with it, also through others.
	sharers []*api.Task
	usable  []string // the nodes that can run the task
	common  []string // those that can run all sharers
}

// placeTask is like place, but also chooses where new data goes, and avoids nodes that lack an external volume.
func (p *volumePlacer) placeTask(t *api.Task) placement {
	return p.placeByExternal(t, p.placeWithNewData(t))
}

func (p *volumePlacer) placeWithNewData(t *api.Task) placement {
	at := p.place(t)
	if at == (placement{}) {
		at = p.followCreator(t)
	}
	if at = p.placeByAddress(t, at); at != (placement{}) {
		return at
	}
	if d, ok := p.newDataOf(t); ok {
		if nodes := d.preferred(); len(nodes) < len(d.usable) {
			return placement{volume: d.name, nodeID: p.best(t, nodes)}
		}
	}
	return at
}

// followCreator places a task with that of another service, whose node may have created their volume without saying so
// yet. If that node is down, the task waits.
func (p *volumePlacer) followCreator(t *api.Task) placement {
	for name, o := range p.creators(t) {
		n := p.nodes[o.NodeID]
		if n != nil && o.Status.State <= api.TaskStateRunning && orchestrator.Allows(orchestrator.SpecOf(t).Placement, n) {
			return placement{name, n.ID, p.unusable(t, name, n.ID)}
		}
	}
	return placement{}
}

// creators yields each volume of a task that no node has reported, with the partners' tasks that mount it.
func (p *volumePlacer) creators(t *api.Task) iter.Seq2[string, *api.Task] {
	return func(yield func(string, *api.Task) bool) {
		if !choosesNode(t) || len(p.nodes) == 1 {
			return
		}
		for _, name := range volumestate.NamesOf(t, nil) {
			if len(p.volumes.Locations[name]) > 0 {
				continue
			}
			for _, o := range p.partnerTasks(t, p.othersInStack(t)) {
				if slices.Contains(volumestate.NamesOf(o, nil), name) && !yield(name, o) {
					return
				}
			}
		}
	}
}

// undecided reports whether a new task has to wait a moment, until it is known where its data is or belongs.
func (p *volumePlacer) undecided(t *api.Task, now time.Time) bool {
	if p.dirs.undecided(t, now) || p.awaitsOwnSlot(t) {
		return true
	}
	d, ok := p.newDataOf(t)
	return ok && (d.awaitsSurvey(now) || d.awaitsScheduler())
}

// awaitsOwnSlot reports whether another task of the slot has yet to get the node on which it creates their volume. If an
// earlier one finds none, the rollout stops it.
func (p *volumePlacer) awaitsOwnSlot(t *api.Task) bool {
	goesFirst := func(o *api.Task) bool {
		updated := t.DesiredState == api.TaskStateReady && o.DesiredState == api.TaskStateRunning
		return beingScheduled(o) || updated && lacksNode(o)
	}
	if !slices.ContainsFunc(p.tasks[slotOf(t)], goesFirst) {
		return false
	}
	return len(volumestate.NamesOf(t, nil)) > 0 && p.placeByVolumes(t) == placement{}
}

// beingScheduled reports whether the scheduler is free to choose a task's node, and has not tried yet.
func beingScheduled(t *api.Task) bool { return lacksNode(t) && t.Status.Err == "" }

// lacksNode reports whether a task waits for the scheduler, which is free to choose its node.
func lacksNode(t *api.Task) bool {
	return t.Status.State == api.TaskStatePending && t.DesiredState <= api.TaskStateCompleted && volumeNode(t) == ""
}

// newDataOf returns the choice for a task, if there is one to make.
func (p *volumePlacer) newDataOf(t *api.Task) (d newData, ok bool) {
	if !choosesNode(t) {
		return d, false
	}
	d = newData{volumePlacer: p, task: t, name: p.createdBy(t)}
	if d.name == "" {
		return d, false
	}
	d.usable = p.withExternal(t, p.nodesFor(t, p.dirs.nodeIDs))
	d.findSharers()
	return d, len(d.usable) > 1
}

// choosesNode reports whether these rules apply to a task. By default, further replicas get volumes of their own.
func choosesNode(t *api.Task) bool {
	firstInStack := t.Slot <= 1 && stackOf(t) != ""
	return t.NodeID == "" && (firstInStack || replicasShare(t))
}

func stackOf(t *api.Task) string { return t.ServiceAnnotations.Labels[dockerlabel.Stack] }

// createdBy returns a volume or directory of a task that no node has yet, or "".
func (p *volumePlacer) createdBy(t *api.Task) string {
	for _, name := range volumestate.NamesOf(t, nil) {
		if len(p.volumes.Locations[name]) == 0 {
			return name
		}
	}
	for _, b := range p.dirs.bindsOf(t) {
		if b.creates() && len(b.nodesWith(hostdir.Missing, hostdir.Unknown)) == len(b.nodeIDs) {
			return b.mount.Source
		}
	}
	return ""
}

// nodesFor returns those of some nodes that can run a task.
func (p *volumePlacer) nodesFor(t *api.Task, nodes []string) []string {
	unbound := &api.Task{Spec: *orchestrator.SpecOf(t)}
	return filter(nodes, func(id string) bool { return refusal(unbound, p.nodes[id]) == "" })
}

// othersInStack returns a model task of each other service in a task's stack, except for global ones.
func (p *volumePlacer) othersInStack(t *api.Task) (others []*api.Task) {
	for _, s := range p.dirs.services {
		model := &api.Task{ServiceID: s.ID, ServiceAnnotations: s.Spec.Annotations, Spec: s.Spec.Task, Slot: 1}
		onEachNode := s.Spec.GetGlobal() != nil || s.Spec.GetGlobalJob() != nil
		if s.ID != t.ServiceID && stackOf(model) == stackOf(t) && !onEachNode {
			others = append(others, model)
		}
	}
	slices.SortFunc(others, func(a, b *api.Task) int { return strings.Compare(a.ServiceID, b.ServiceID) })
	return others
}

// findSharers sets sharers and common. Services that constraints keep apart each get their own data.
func (d *newData) findSharers() {
	others := d.othersInStack(d.task)
	d.sharers, d.common = []*api.Task{d.task}, d.usable
	for i := 0; i < len(d.sharers); i++ {
		for _, o := range others {
			if slices.Contains(d.sharers, o) || !d.share(d.sharers[i], o) {
				continue
			}
			if nodes := d.withExternal(o, d.nodesFor(o, d.common)); len(nodes) > 0 {
				d.sharers, d.common = append(d.sharers, o), nodes
			}
		}
	}
}

// share reports whether tasks of two services mount the same volume, or a directory that one of them writes to.
func (p *volumePlacer) share(a, b *api.Task) bool {
	names := volumestate.NamesOf(b, nil)
	if slices.ContainsFunc(volumestate.NamesOf(a, nil), func(name string) bool { return slices.Contains(names, name) }) {
		return true
	}
	binds := p.dirs.bindsOf(b)
	return slices.ContainsFunc(p.dirs.bindsOf(a), func(own bind) bool { return own.mayBeLocal() && slices.ContainsFunc(binds, own.sharesWith) })
}

// preferred returns the best nodes for the data: where the sharers have their volumes, their tasks, or else their files.
func (d newData) preferred() []string {
	nodes := d.common
	prefer := func(wanted func(id string) bool) {
		if some := filter(nodes, wanted); len(some) > 0 {
			nodes = some
		}
	}
	for _, t := range d.sharers {
		for _, name := range volumestate.NamesOf(t, nil) {
			prefer(func(id string) bool {
				return slices.ContainsFunc(d.locations(name), func(l volumestate.Location) bool { return l.NodeID == id })
			})
		}
	}
	for _, o := range d.creators(d.task) { // a short job can end before its node reports the volume
		prefer(func(id string) bool { return id == o.NodeID && mayHaveRun(o) })
	}
	for _, o := range d.allocated() {
		prefer(func(id string) bool { return id == volumeNode(o) })
	}
	for _, t := range d.sharers {
		for _, b := range d.dirs.bindsOf(t) {
			for dir := path.Clean(b.mount.Source); dir != path.Dir(dir); dir = path.Dir(dir) {
				prefer(func(id string) bool { return d.volumes.Directories[id].Paths[dir].Kind > hostdir.Missing })
			}
		}
	}
	return nodes
}

// partnerTasks returns the allocated tasks whose volumes t would share: those of the models' services, and its own replicas.
func (p *volumePlacer) partnerTasks(t *api.Task, models []*api.Task) (tasks []*api.Task) {
	services := map[string]bool{t.ServiceID: replicasShare(t)}
	for _, model := range models {
		services[model.ServiceID] = true
	}
	for at, inSlot := range p.tasks {
		shares := at.slot <= 1 || replicasShare(inSlot[0]) // jobs begin with slot 0
		if services[at.service] && at != slotOf(t) && shares {
			tasks = append(tasks, inSlot...)
		}
	}
	slices.SortFunc(tasks, func(a, b *api.Task) int { return records.OldestFirst(b, a) })
	return filter(tasks, func(o *api.Task) bool { return o.Status.State > api.TaskStateNew })
}

// allocated returns the sharers' other tasks that have not ended.
func (d newData) allocated() []*api.Task {
	return filter(d.partnerTasks(d.task, d.sharers[1:]), func(o *api.Task) bool {
		return o.Status.State <= api.TaskStateRunning && o.DesiredState <= api.TaskStateCompleted
	})
}

// awaitsScheduler reports whether a sharer's task is about to get its node.
func (d newData) awaitsScheduler() bool {
	return slices.ContainsFunc(d.allocated(), beingScheduled)
}

// awaitsSurvey reports whether the nodes have yet to say which of them have the sharers' files.
func (d newData) awaitsSurvey(now time.Time) bool {
	return slices.ContainsFunc(d.sharers, func(t *api.Task) bool {
		return slices.ContainsFunc(d.dirs.bindsOf(t), func(b bind) bool { return b.beingSurveyed(now) })
	})
}
