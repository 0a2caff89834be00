// SPDX-License-Identifier: BSD-2-Clause

package allocator

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/moby/swarmkit/v2/api"

	"satld/cluster/internal/volumestate"
	"satld/internal/host/hostdir"
	"satld/internal/host/mounttable"
	"satld/internal/model/traits"
	"satld/internal/model/volumeapi"
	"satld/swarmspec"
)

// orLeave ends the advice for a task that waits for a directory.
const orLeave = "If the service can do without this data, or other nodes have it too, give it the label " +
	traits.LabelBindPlacement + "=" + volumeapi.PlaceAnywhere

// placeByBinds narrows the placement that a task has by its volumes to a node with the data of its bind mounts.
func (p *volumePlacer) placeByBinds(t *api.Task, at placement) placement {
	if t.NodeID != "" { // its service is global
		return cmp.Or(p.vanished(t, t.NodeID), at)
	}
	var nodes []string // that have all data so far; nil means all
	if at.nodeID != "" {
		nodes = []string{at.nodeID}
	}
	for _, n := range p.dirs.needsOf(t) {
		if len(n.nodes) == 0 {
			dir := n.uses[0].Path
			return placement{volume: dir, wait: fmt.Sprintf("directory %s is on a file server, which no node has mounted: mount it. %s", dir, orLeave)}
		}
		dir := n.pathOn(n.nodes[0])
		both := filter(n.nodes, func(id string) bool { return nodes == nil || slices.Contains(nodes, id) })
		switch {
		case n.tie == sameFile && slices.Contains(both, n.nodes[0]) && p.staysWithFile(t, n.nodes[0]):
			nodes, at.volume = n.nodes[:1], cmp.Or(at.volume, dir)
		case n.tie == sameFile && len(n.nodes) == len(p.nodes):
			// Any node will do.
		case n.tie == onlyCopy && (len(both) == 0 || p.unusable(t, dir, both[0]) != ""):
			// Nothing says that this is data, so it is no reason to wait.
		case len(both) > 0:
			nodes, at.volume = both, cmp.Or(at.volume, dir)
		case n.tie == othersData && slices.Contains(n.nodesWith(hostdir.Filled, hostdir.File), nodes[0]):
			// The node with the task's other data has a copy.
		default:
			return placement{volume: dir, wait: fmt.Sprintf("%s is on node %s, but %s is on node %s: move one to the other. %s",
				p.dataName(t, at.volume, nodes[0]), p.host(nodes[0]), p.dataName(t, dir, n.nodes[0]), p.host(n.nodes[0]), orLeave)}
		}
	}
	if nodes == nil {
		return at
	}
	at.nodeID = p.best(t, nodes)
	if at.wait = p.unusable(t, at.volume, at.nodeID); at.wait != "" {
		return at
	}
	return cmp.Or(p.vanished(t, at.nodeID), at)
}

// staysWithFile reports whether a task returns to the node with its file, although others have the same. The last
// report is seconds old, so what may be a database moves only if it must.
func (p *volumePlacer) staysWithFile(t *api.Task, nodeID string) bool {
	d := p.describe(t)
	if !d.Single || d.Order == traits.ChosenStartFirst || !d.Has(traits.WritesPath) {
		return false
	}
	return p.unusable(t, "", nodeID) == "" && !swarmspec.ShutsDown(p.nodes[nodeID])
}

// best returns one of several nodes that have a task's data: if possible one that can run it, then the one
// that it was given before, and then the one with the fewest tasks of its service.
func (p *volumePlacer) best(t *api.Task, nodes []string) string {
	usable := filter(nodes, func(id string) bool { return p.unusable(t, "", id) == "" && !swarmspec.ShutsDown(p.nodes[id]) })
	if len(usable) > 0 {
		nodes = usable
	}
	if slices.Contains(nodes, volumeNode(t)) {
		return volumeNode(t)
	}
	load := make(map[string]int)
	for _, o := range p.dirs.tasks {
		if o.ServiceID == t.ServiceID && o.DesiredState <= api.TaskStateRunning {
			load[volumeNode(o)]++
		}
	}
	return slices.MinFunc(nodes, func(a, b string) int { return cmp.Compare(load[a], load[b]) })
}

// vanished returns a placement that waits if a directory with the task's data is missing on a node, or else zero.
func (p *volumePlacer) vanished(t *api.Task, nodeID string) placement {
	for _, b := range p.dirs.bindsOf(t) {
		unmounted := filter(b.onDisks(nodeID), func(u volumestate.LocatedUse) bool { return p.volumes.Directories[nodeID].Unmounted(u.Use) })
		for _, u := range slices.Concat(b.relied(nodeID), unmounted) {
			if p.volumes.Directories[nodeID].Paths[u.Path].Kind != hostdir.Missing {
				continue
			}
			kind, advice := "directory", hostdir.AdviceIfMissing
			if u.Disk {
				advice = hostdir.AdviceIfUnmounted
			} else if u.File {
				kind, advice = "file", "restore it. "+orLeave
			}
			wait := fmt.Sprintf("%s %s with the data of service %s is missing on node %s: %s", kind, u.Path, u.Service, p.host(nodeID), advice)
			return placement{u.Path, nodeID, wait}
		}
	}
	return placement{}
}

// undecided reports whether a new task has to wait a moment, until it is known where its directories are.
func (d *directories) undecided(t *api.Task, now time.Time) bool {
	return slices.ContainsFunc(d.bindsOf(t), func(b bind) bool {
		return !slices.ContainsFunc(b.uses, b.sees) && (b.awaitsSurvey(now) || b.awaitsPartner())
	})
}

// labelled returns a task with the labels that tell the orchestrator and its node about its directories. It is
// a copy if they have changed.
func (d *directories) labelled(t *api.Task) *api.Task {
	if !hasBinds(t) {
		return t
	}
	for key, value := range map[string]string{
		traits.LabelDirectory: d.holding(t),
		swarmspec.LabelInUse:  swarmspec.FormatSources(d.inUse(t)),
		swarmspec.LabelDisks:  swarmspec.FormatSources(d.disks(t)),
	} {
		if t.Annotations.Labels[key] == value {
			continue
		}
		if t = withLabel(t, key, value); value == "" {
			delete(t.Annotations.Labels, key)
		}
	}
	return t
}

// holding returns a directory that keeps a task on its node, or "".
func (d *directories) holding(t *api.Task) string {
	for _, n := range d.needsOf(t) {
		if n.tie <= othersData && slices.Equal(n.nodes, []string{volumeNode(t)}) {
			return n.pathOn(n.nodes[0])
		}
	}
	return ""
}

// inUse returns the sources that a task's node must not create. The node's last report may be older than their loss.
func (d *directories) inUse(t *api.Task) (sources []string) {
	for _, b := range filter(d.bindsOf(t), bind.creates) {
		uses := b.relied(volumeNode(t))
		i := slices.IndexFunc(uses, func(u volumestate.LocatedUse) bool { return mounttable.IsBelow(b.pathOn(u.NodeID), u.Path) })
		if i >= 0 {
			sources = append(sources, b.pathOn(uses[i].NodeID))
		}
	}
	return sources
}

// disks returns where a task's node must have disks mounted. After a reboot, it may not have reported them yet.
func (d *directories) disks(t *api.Task) (mountPoints []string) {
	for _, b := range d.bindsOf(t) {
		if uses := b.onDisks(volumeNode(t)); len(uses) > 0 {
			mountPoints = append(mountPoints, uses[0].MountPoint())
		}
	}
	return mountPoints
}
