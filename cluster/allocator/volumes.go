// SPDX-License-Identifier: BSD-2-Clause

package allocator

import (
	"cmp"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"satld/cluster/internal/volumestate"
	"satld/internal/host/hostdir"
	"satld/internal/model/facts"
	"satld/internal/model/liveness"
	"satld/internal/model/replica"
	"satld/internal/model/taskstate"
	"satld/internal/model/traits"
	"satld/internal/model/volumeapi"
	"satld/internal/store/records"
	"satld/internal/store/storepeek"
	"satld/orchestrator"
	"satld/orchestrator/task"
)

// volumePlacer decides which node a task must run on because of its volumes and bind mounts. It reads
// nothing but its fields.
type volumePlacer struct {
	volumes  volumestate.State
	dirs     *directories
	services []*api.Service
	nodes    map[string]*api.Node
	named    map[string]int              // how many nodes have a name
	tasks    map[serviceSlot][]*api.Task // newest first
	taken    map[serviceVolume]bool      // volumes with a task that runs, or will
	writers  []*api.Task                 // see allocView
	all      []*api.Task                 // as the pass has read them, also those without data
}

type serviceSlot struct {
	service string
	slot    uint64
}

type serviceVolume struct{ service, volume, node string }

// placement is where a task can run. The zero value is anywhere.
type placement struct {
	volume string // the volume that decides, or the path of such a directory
	nodeID string // the node that has it
	wait   string // why the task cannot run there now
}

func newVolumePlacer(v allocView) *volumePlacer {
	p := &volumePlacer{
		volumes: v.volumes, services: v.services, writers: v.writers, all: v.tasks,
		nodes: make(map[string]*api.Node, len(v.nodes)), named: make(map[string]int),
		tasks: make(map[serviceSlot][]*api.Task), taken: make(map[serviceVolume]bool),
	}
	for _, n := range v.nodes {
		p.nodes[n.ID] = n
		if n.Description != nil {
			p.named[n.Description.Hostname]++
		}
	}
	p.dirs = newDirectories(v, p.nodes)
	for _, t := range v.tasks {
		if p.needsPlacing(t) {
			p.tasks[slotOf(t)] = append(p.tasks[slotOf(t)], t)
			p.take(t)
		}
	}
	for _, list := range p.tasks {
		slices.SortFunc(list, func(a, b *api.Task) int { return records.OldestFirst(b, a) })
	}
	return p
}

func slotOf(t *api.Task) serviceSlot { return serviceSlot{t.ServiceID, t.Slot} }

// volumeNode returns the node that a task has, or will get because of its volumes, or "".
func volumeNode(t *api.Task) string {
	if t.NodeID != "" {
		return t.NodeID
	}
	return taskstate.Of(t).Volume.NodeID
}

func (p *volumePlacer) take(t *api.Task) {
	if t.DesiredState <= api.TaskStateCompleted && t.Status.State <= api.TaskStateRunning {
		for _, name := range volumestate.NamesOf(t, p.nodes[t.NodeID]) {
			p.taken[serviceVolume{t.ServiceID, name, volumeNode(t)}] = true
		}
	}
}

// update replaces a task by its new version, so that the next one takes it into account.
func (p *volumePlacer) update(t *api.Task) {
	if !p.needsPlacing(t) {
		return
	}
	for _, list := range [][]*api.Task{p.tasks[slotOf(t)], p.dirs.tasks} {
		if i := slices.IndexFunc(list, func(o *api.Task) bool { return o.ID == t.ID }); i >= 0 {
			list[i] = t
		}
	}
	p.take(t)
}

// place returns where a task can run. A task that has a node stays there, as those of global
// services do, but may have to wait.
func (p *volumePlacer) place(t *api.Task) placement {
	at := p.placeByVolumes(t)
	if at.wait != "" || t.Status.State >= api.TaskStateAssigned {
		return at
	}
	return p.placeByBinds(t, at)
}

func (p *volumePlacer) placeByVolumes(t *api.Task) placement {
	names := volumestate.NamesOf(t, p.nodes[t.NodeID])
	if t.NodeID != "" {
		var at placement
		for _, name := range names {
			at = placement{name, t.NodeID, p.volumes.Held(name, t.NodeID)}
			if at.wait != "" {
				break
			}
		}
		return at
	}
	var found string                      // the first volume that exists
	var candidates []volumestate.Location // of that one, on nodes that have all the others too
	for _, name := range names {
		on := p.locations(name)
		switch {
		case len(on) == 0: // the task creates it
		case found == "":
			found, candidates = name, on
		default:
			both := slices.DeleteFunc(slices.Clone(candidates), func(l volumestate.Location) bool {
				return !slices.ContainsFunc(on, func(o volumestate.Location) bool { return o.NodeID == l.NodeID })
			})
			if len(both) == 0 {
				return placement{volume: found, wait: fmt.Sprintf("volume %s is on node %s, but volume %s is on node %s: run `satl volume move %s %s`",
					found, p.names(candidates), name, p.names(on), name, p.host(candidates[0].NodeID))}
			}
			candidates = both
		}
	}
	nodeID := p.choose(t, candidates)
	if nodeID == "" {
		return p.unreported(t)
	}
	out := placement{volume: found, nodeID: nodeID, wait: p.unusable(t, found, nodeID)}
	for _, name := range names {
		out.wait = cmp.Or(out.wait, p.volumes.Held(name, nodeID))
	}
	return out
}

// unreported places a task with a predecessor that has not ended, and whose node may have created one of its volumes
// without saying so yet. A second volume would take writes that the first one lacks.
func (p *volumePlacer) unreported(t *api.Task) placement {
	for _, o := range p.tasks[slotOf(t)] {
		if at := p.unreportedBy(o, t); at.nodeID != "" {
			return at
		}
	}
	return placement{}
}

// unreportedBy is like unreported, for one predecessor.
func (p *volumePlacer) unreportedBy(o, t *api.Task) placement {
	n := p.nodes[o.NodeID]
	if n == nil || o.Status.State < api.TaskStateAssigned || o.Status.State > api.TaskStateRunning {
		return placement{}
	}
	for _, name := range volumestate.NamesOf(o, n) {
		reported := slices.ContainsFunc(p.volumes.Locations[name], func(l volumestate.Location) bool { return l.NodeID == n.ID })
		if !reported && slices.Contains(volumestate.NamesOf(t, nil), name) {
			return placement{name, n.ID, p.unusable(t, name, n.ID)}
		}
	}
	return placement{}
}

// locations returns where a volume is, on nodes of the cluster.
func (p *volumePlacer) locations(name string) (on []volumestate.Location) {
	for _, l := range p.volumes.Locations[name] {
		if p.nodes[l.NodeID] != nil && !l.Anywhere {
			on = append(on, l)
		}
	}
	return on
}

// choose returns the candidate for a task: the node that it was given before, the one that has the
// data of the last task in its slot, or one where no other slot uses the volume, if possible with data of
// this service. It returns "" if there is none: then the task gets a volume of its own on another node, as in Docker.
func (p *volumePlacer) choose(t *api.Task, candidates []volumestate.Location) (nodeID string) {
	if len(candidates) == 0 {
		return ""
	}
	before := []string{volumeNode(t)}
	for _, o := range p.tasks[slotOf(t)] {
		before = append(before, volumeNode(o))
	}
	for _, id := range before {
		for _, l := range candidates {
			if id != "" && (l.NodeID == id || slices.Contains(l.MovedFrom, id)) {
				return l.NodeID
			}
		}
	}
	free := slices.DeleteFunc(slices.Clone(candidates), func(l volumestate.Location) bool { return p.taken[serviceVolume{t.ServiceID, l.Volume, l.NodeID}] })
	if len(free) == 0 && replicasShare(t) {
		free = candidates
	}
	if len(free) == 0 {
		return ""
	}
	own := slices.DeleteFunc(slices.Clone(free), func(l volumestate.Location) bool { return l.UsedBy != t.ServiceAnnotations.Name })
	if i := slices.IndexFunc(own, func(l volumestate.Location) bool { return l.Slot == t.Slot }); i >= 0 {
		return own[i].NodeID
	}
	if i := slices.IndexFunc(free, func(l volumestate.Location) bool { return p.usedBySharer(t, l) }); i >= 0 {
		return free[i].NodeID
	}
	if len(own) > 0 { // the others are not this service's data
		free = own
	}
	usable := slices.IndexFunc(free, func(l volumestate.Location) bool { return p.unusable(t, l.Volume, l.NodeID) == "" })
	return free[max(usable, 0)].NodeID
}

func replicasShare(t *api.Task) bool {
	return t.ServiceAnnotations.Labels[volumeapi.LabelShared] == "true"
}

// usedBySharer reports whether a first replica has probably shared a volume with the service of its stack that used it last.
func (p *volumePlacer) usedBySharer(t *api.Task, l volumestate.Location) bool {
	ofStack := stackOf(t) != "" && strings.HasPrefix(l.UsedBy, stackOf(t)+"_")
	firstOfBoth := t.Slot == 1 && l.Slot <= 1
	return ofStack && firstOfBoth && orchestrator.Allows(orchestrator.SpecOf(t).Placement, p.nodes[l.NodeID])
}

// unusable returns why a node that has a volume or directory cannot run the task, and what to do, or "".
func (p *volumePlacer) unusable(t *api.Task, name, nodeID string) string {
	n, host := p.nodes[nodeID], p.host(nodeID)
	on := fmt.Sprintf("%s is on node %s, which ", p.dataName(t, name, nodeID), host)
	move := fmt.Sprintf(", or run `satl volume move %s NODE`", name)
	restore := fmt.Sprintf("import a backup with `satl volume import --node NODE %s FILE`, "+
		"then run `docker node rm --force %s`: the task begins with the backup, or else with an empty volume", name, host)
	if slices.Contains(slices.Collect(maps.Values(replica.VolumesOf(t))), name) {
		move += ". If the service needs no files there, mount a tmpfs at that path"
		if replica.Of(t).IsDerived() && !facts.OfCompose(t.ServiceAnnotations.Labels) {
			move += ". If it needs only those of its image, set the update order start-first"
		}
	}
	if path.IsAbs(name) {
		move = ". " + orLeave
		restore = fmt.Sprintf("restore it on another node, then run `docker node rm --force %s`. %s", host, orLeave)
	}
	switch {
	case n.Status.State == api.NodeStatus_DOWN:
		if p.mayReplicate(t) {
			restore = volumestate.ReplaceMember
		}
		return on + "is down: start it. If it is lost, " + restore
	case n.Spec.Availability == api.NodeAvailabilityDrain:
		return on + "is drained: activate it" + move
	case n.Spec.Availability == api.NodeAvailabilityPause:
		return on + "is paused: activate it" + move
	}
	if !orchestrator.Allows(orchestrator.SpecOf(t).Placement, n) {
		return on + "the service's placement constraints exclude: change them" + move
	}
	return ""
}

// mayReplicate reports whether other tasks of a task's service may have copies of its data.
func (p *volumePlacer) mayReplicate(t *api.Task) bool {
	return slices.ContainsFunc(p.services, func(s *api.Service) bool { return s.ID == t.ServiceID && traits.OfService(&s.Spec).MayReplicate() })
}

// dataName names a volume or a source of a task for messages.
func (p *volumePlacer) dataName(t *api.Task, name, nodeID string) string {
	if p.volumes.Directories[nodeID].Paths[name].Kind == hostdir.File {
		return "file " + name
	}
	for _, data := range traits.OfTask(t).Data {
		if data.IsVolume() && data.Mount.Source == name {
			return data.String()
		}
	}
	return orchestrator.DataName(name)
}

// stopping returns why a task that is to start at once must wait for an earlier one of its slot,
// or "". That one may run on after its node was down, and two tasks could destroy the data.
func (p *volumePlacer) stopping(t *api.Task, at placement) string {
	for _, o := range p.tasks[slotOf(t)] {
		if o.ID != t.ID && o.NodeID == at.nodeID && t.DesiredState >= api.TaskStateRunning &&
			(o.DesiredState > api.TaskStateCompleted || liveness.Absent(o)) && o.Status.State >= api.TaskStateAssigned && o.Status.State <= api.TaskStateRunning {
			return fmt.Sprintf("%s is still used on node %s by the previous task, which is stopping", p.dataName(t, at.volume, at.nodeID), p.host(at.nodeID))
		}
	}
	return ""
}

// boundLate binds a task that still waits for the scheduler to data that a node has reported since its allocation. It
// returns any other task as it is.
func (p *volumePlacer) boundLate(t *api.Task) *api.Task {
	waits := t.Status.State == api.TaskStatePending && t.DesiredState <= api.TaskStateCompleted
	if !waits || !mayBeTied(t) || volumeNode(t) != "" {
		return t
	}
	if taskstate.Of(t).Volume.LostReason != "" || p.lacksUnnamed(t) {
		return t
	}
	at := p.handover(t, p.placeTask(t))
	if at.nodeID == "" || at.wait != "" || p.stopping(t, at) != "" {
		return t
	}
	t = t.Copy()
	orchestrator.BindToVolume(t, at.volume, at.nodeID, p.host(at.nodeID))
	return p.dirs.labelled(t)
}

// lost returns why a task that has a node, or waits for the scheduler, must be replaced, or "".
func (p *volumePlacer) lost(t *api.Task) string {
	holds := func(h volumestate.StoredHold) bool { return h.On(t.NodeID) }
	allocated := t.Status.State >= api.TaskStatePending && t.Status.State <= api.TaskStateRunning
	if !allocated || t.DesiredState > api.TaskStateCompleted {
		return ""
	}
	if p.lacksUnnamed(t) && taskstate.Of(t).Volume.LostReason == "" {
		return "another task has the replica's unnamed volume, which this task lacks"
	}
	if t.NodeID != "" && !slices.ContainsFunc(p.volumes.Holds, holds) {
		return "" // no volume is held on its node
	}
	own := taskstate.Of(t).Volume
	if own.Lost() || !mayBeTied(t) {
		return ""
	}
	at := p.placeTask(t)
	switch {
	case at.wait != "":
		return at.wait
	case t.NodeID == "" && at.nodeID != own.NodeID:
		return "the task's data is on another node now, or was removed"
	}
	return ""
}

// host returns the name of a node, for messages with commands: its ID if others have the same name.
func (p *volumePlacer) host(nodeID string) string {
	if n := p.nodes[nodeID]; n != nil && n.Description != nil && n.Description.Hostname != "" && p.named[n.Description.Hostname] == 1 {
		return n.Description.Hostname
	}
	return nodeID
}

func (p *volumePlacer) names(on []volumestate.Location) string {
	var hosts []string
	for _, l := range on {
		hosts = append(hosts, p.host(l.NodeID))
	}
	return strings.Join(hosts, ", ")
}

// NeededVolumes returns the volumes of a node that tasks run with, or are about to, each with the
// name of a task. The unnamed volumes of stopped services have "".
func NeededVolumes(s *store.MemoryStore, nodeID string) (_ map[string]string, err error) {
	var v allocView
	s.View(func(tx store.ReadTx) {
		v.nodes, v.tasks = slices.Collect(storepeek.EachNode(tx)), slices.Collect(storepeek.EachTask(tx))
		v.services = slices.Collect(storepeek.EachService(tx))
		v.volumes, err = volumestate.Read(tx)
	})
	if err != nil {
		return nil, status.Errorf(codes.Unavailable, "read the tasks: %v", err)
	}
	return needs(v, nodeID), nil
}

func needs(v allocView, nodeID string) map[string]string {
	p, needed := newVolumePlacer(v), keptUnnamed(v)
	for _, t := range v.tasks {
		if t.DesiredState > api.TaskStateCompleted || t.Status.State > api.TaskStateRunning {
			continue
		}
		at := p.place(t)
		if at.nodeID != nodeID && (at.nodeID != "" || at.volume == "") { // without a node, the task waits for one that has all its volumes
			continue
		}
		for _, volume := range volumestate.NamesOf(t, p.nodes[t.NodeID]) {
			needed[volume] = task.Name(t)
		}
	}
	return needed
}
