// SPDX-License-Identifier: BSD-2-Clause

package allocator

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/moby/swarmkit/v2/api"

	"satld/internal/model/facts"
	"satld/internal/model/volumeapi"
)

// maxLacking is how many nodes the message about an external volume names.
const maxLacking = 3

// placeByExternal narrows a placement to a node that has the task's external volumes, or lets the task wait for one.
// Any other node would refuse the task, which counts as a failure.
func (p *volumePlacer) placeByExternal(t *api.Task, at placement) placement {
	if at.wait != "" || t.Status.State >= api.TaskStateAssigned || len(facts.ExternalMounts(t)) == 0 {
		return at
	}
	if id := cmp.Or(t.NodeID, at.nodeID); id != "" {
		if p.missingExternal(t, id) != "" {
			return p.awaitExternal(t, []string{id})
		}
		return at
	}
	usable := p.nodesFor(t, p.dirs.nodeIDs)
	if len(usable) == 0 { // the scheduler would take whichever comes back first
		if lacking := p.withoutExternal(t, p.dirs.nodeIDs); len(lacking) > 0 {
			return p.awaitExternal(t, lacking)
		}
		return at
	}
	lacking, holders := p.withoutExternal(t, usable), p.withExternal(t, usable)
	if len(lacking) == 0 {
		return at // the scheduler is free to choose
	}
	if len(holders) == 0 {
		return p.awaitExternal(t, lacking)
	}
	id, others := p.leastUsed(t, holders)
	if others > 0 && p.needsOwnCopy(t) {
		return p.awaitExternal(t, lacking)
	}
	return placement{volume: p.missingExternal(t, lacking[0]), nodeID: id}
}

// missingExternal returns an external volume of a task that a node lacks, or "".
func (p *volumePlacer) missingExternal(t *api.Task, nodeID string) string {
	if p.nodes[nodeID] == nil {
		return "" // it was removed, and gets no task
	}
	return p.volumes.MissingExternal(t, p.nodes[nodeID])
}

// withExternal returns those of some nodes that have all external volumes of a task.
func (p *volumePlacer) withExternal(t *api.Task, nodes []string) []string {
	return filter(nodes, func(id string) bool { return p.missingExternal(t, id) == "" })
}

// withoutExternal returns the others.
func (p *volumePlacer) withoutExternal(t *api.Task, nodes []string) []string {
	return filter(nodes, func(id string) bool { return p.missingExternal(t, id) != "" })
}

// awaitExternal returns a placement that waits until one of some nodes gets an external volume.
func (p *volumePlacer) awaitExternal(t *api.Task, lacking []string) placement {
	name := p.missingExternal(t, lacking[0])
	var hosts []string
	for _, id := range lacking {
		if p.missingExternal(t, id) == name { // a template can give each node another name
			hosts = append(hosts, p.host(id))
		}
	}
	slices.Sort(hosts)
	if len(hosts) > maxLacking {
		hosts = append(hosts[:maxLacking], "others")
	}
	wait := fmt.Sprintf("external volume %s is not on node %s: %s", name, strings.Join(hosts, " or "), volumeapi.AdviceIfExternal)
	return placement{volume: name, wait: wait}
}

// leastUsed returns the one of some nodes that has the fewest tasks of the service's other slots, and how many those are.
// Among equals, the task keeps the node that it was given before.
func (p *volumePlacer) leastUsed(t *api.Task, nodes []string) (nodeID string, others int) {
	load := make(map[string]int)
	for slot, tasks := range p.tasks {
		if slot.service != t.ServiceID || slot == slotOf(t) {
			continue
		}
		for _, o := range tasks {
			if o.DesiredState <= api.TaskStateCompleted && o.Status.State <= api.TaskStateRunning {
				load[volumeNode(o)]++
			}
		}
	}
	nodeID = slices.MinFunc(nodes, func(a, b string) int { return cmp.Compare(load[a], load[b]) })
	if given := volumeNode(t); slices.Contains(nodes, given) && load[given] == load[nodeID] {
		nodeID = given
	}
	return nodeID, load[nodeID]
}

// needsOwnCopy reports whether a task has a local external volume that the replicas of its service are not meant to share.
func (p *volumePlacer) needsOwnCopy(t *api.Task) bool {
	isLocal := func(m api.Mount) bool { return len(p.locations(m.Source)) > 0 }
	return !replicasShare(t) && slices.ContainsFunc(facts.ExternalMounts(t), isLocal)
}
