// SPDX-License-Identifier: BSD-2-Clause

package diagnosis

import (
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/containerd/platforms"
	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/constraint"
	"github.com/moby/swarmkit/v2/manager/scheduler"
	ocispec "github.com/opencontainers/image-spec/specs-go/v1"

	"satld/api/internal/diagnosis/internal/problem"
	"satld/cluster/objects"
	"satld/internal/model/reason"
	"satld/internal/model/taskstate"
	"satld/orchestrator"
	"satld/swarmspec"
)

// placing is what the rules for a task without a node look at.
type placing struct {
	*Input
	spec   *api.TaskSpec
	task   *api.Task // nil for a global service, which gets none
	status given     // has the task's error
}

// placement returns why a task has no node.
func placement(in *Input, t *api.Task) *problem.Problem {
	x := placing{in, orchestrator.SpecOf(t), t, given{Text: orchestrator.ErrorOf(t)}}
	if p := firstOf(x, unmetConstraints, unmetPlatform); p != nil {
		return p.Add(problem.Seen.With(x.status))
	}
	return firstOf(x, awaitsData, awaitsPeer, lacksRoom, otherRefusal)
}

// labelConstraint matches a constraint that a label of a node would meet.
var labelConstraint = regexp.MustCompile(`^\s*node\.labels\.([^\s=!]+)\s*==\s*(.*?)\s*$`)

// unmetConstraints applies to a spec whose constraints no available node meets.
func unmetConstraints(x placing) *problem.Problem {
	if x.spec.Placement == nil || len(x.spec.Placement.Constraints) == 0 {
		return nil
	}
	texts := x.spec.Placement.Constraints
	parsed, err := constraint.Parse(texts)
	if err != nil { // the API admits none that is invalid
		return nil
	}
	nodes := slices.SortedFunc(maps.Values(x.Nodes), func(a, b *api.Node) int { return strings.Compare(a.ID, b.ID) })
	fitting := slices.DeleteFunc(slices.Clone(nodes), func(n *api.Node) bool { return !constraint.NodeMatches(parsed, n) })
	if slices.ContainsFunc(fitting, available) {
		return nil
	}
	if len(fitting) > 0 {
		n := fitting[len(fitting)-1]
		f := given{Node: objects.HostName(n), NodeArg: x.nodeArg(n.ID), Names: texts}
		if n.Status.State == api.NodeStatus_DOWN {
			return x.has(problem.ConstrainedToDown.With(f))
		}
		return x.has(problem.ConstrainedToDrained.With(f))
	}
	for i, text := range texts {
		if slices.ContainsFunc(nodes, func(n *api.Node) bool { return constraint.NodeMatches(parsed[i:i+1], n) }) {
			continue
		}
		p := x.has(problem.ConstraintUnmet.With(given{Text: text}))
		if m, n := labelConstraint.FindStringSubmatch(text), slices.IndexFunc(nodes, available); m != nil && n >= 0 {
			p.Instead(problem.LabelNode.With(given{Text: m[1] + "=" + m[2], NodeArg: x.nodeArg(nodes[n].ID)}))
		}
		return p
	}
	return x.has(problem.ConstraintsConflict.With(given{Names: texts}))
}

// unmetPlatform applies to a spec whose image runs on none of the available nodes that meet its constraints.
func unmetPlatform(x placing) *problem.Problem {
	task := &api.Task{Spec: *x.spec}
	scheduled := orchestrator.PlaceImage(task, true)
	var others []*api.Platform // of the nodes that only the image excludes
	var unavailable string     // a node that could run it
	for _, id := range slices.Sorted(maps.Keys(x.Nodes)) {
		n := x.Nodes[id]
		described := n.Description != nil && n.Description.Platform != nil
		if !described || !passesFilter(new(scheduler.ConstraintFilter), task, n) {
			continue
		}
		runs := passesFilter(new(scheduler.PlatformFilter), scheduled, n)
		switch {
		case runs && available(n):
			return nil
		case runs:
			unavailable = objects.HostName(n)
		case available(n):
			others = append(others, n.Description.Platform)
		}
	}
	if len(others) == 0 {
		return nil
	}
	needed := platformNames(orchestrator.PlaceImage(task, false).Spec.Placement.Platforms)
	p := x.has(problem.OtherPlatform.With(given{Image: imageName(objects.ImageOf(*x.spec)), Text: strings.Join(needed, " or "), Names: platformNames(others)}))
	if unavailable != "" {
		p.Instead(problem.PlatformUnavailable.With(given{Node: unavailable}))
	}
	return p
}

func passesFilter(f scheduler.Filter, t *api.Task, n *api.Node) bool {
	return !f.SetTask(t) || f.Check(&scheduler.NodeInfo{Node: n})
}

// platformNames names platforms as registries do, such as linux/amd64.
func platformNames(all []*api.Platform) (names []string) {
	for _, p := range all {
		if p.OS != "unknown" { // attestations have that
			names = append(names, platforms.Format(platforms.Normalize(ocispec.Platform{OS: p.OS, Architecture: p.Architecture})))
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

func noActiveNode(x placing) *problem.Problem {
	if slices.ContainsFunc(slices.Collect(maps.Values(x.Nodes)), available) {
		return nil
	}
	return x.has(problem.NoActiveNode)
}

func awaitsData(x placing) *problem.Problem {
	data := taskstate.Of(x.task).Volume
	switch holder := x.Nodes[data.NodeID]; {
	case x.task.Status.State == api.TaskStateNew && data.Name != "":
		return x.has(problem.AwaitsData.With(x.status))
	case holder != nil && whyUnavailable(holder) != "":
		return x.has(problem.DataElsewhere.With(given{Source: orchestrator.DataName(data.Name), Node: objects.HostName(holder), Text: whyUnavailable(holder)}))
	}
	return nil
}

func awaitsPeer(x placing) *problem.Problem {
	if x.awaitedPeer == nil {
		return nil
	}
	return x.awaitedPeer.Clone()
}

// lacksRoom compares each reservation with the most that a node has in all.
func lacksRoom(x placing) *problem.Problem {
	if !taskstate.Of(x.task).Placement.Refusals.Has(taskstate.NoResources) {
		return nil
	}
	var wanted, most api.Resources
	if r := x.task.Spec.Resources; r != nil && r.Reservations != nil {
		wanted = *r.Reservations
	}
	for _, n := range x.Nodes {
		if d := n.Description; d != nil && d.Resources != nil && available(n) {
			most.MemoryBytes, most.NanoCPUs = max(most.MemoryBytes, d.Resources.MemoryBytes), max(most.NanoCPUs, d.Resources.NanoCPUs)
		}
	}
	p := x.has(problem.NoRoom.With(x.status))
	if wanted.MemoryBytes > 0 {
		p.Add(problem.ReservesMemory.With(given{Bytes: wanted.MemoryBytes, Most: most.MemoryBytes}))
	}
	if wanted.NanoCPUs > 0 {
		p.Add(problem.ReservesCPUs.With(given{Bytes: wanted.NanoCPUs, Most: most.NanoCPUs}))
	}
	return p
}

// otherRefusal applies to any task.
func otherRefusal(x placing) *problem.Problem {
	switch refusals := taskstate.Of(x.task).Placement.Refusals; {
	case refusals.Has(taskstate.PortInUse):
		return x.has(problem.HostPortInUse.With(x.status))
	case refusals.Has(taskstate.NodeLimitReached):
		return x.has(problem.NodesFull.With(given{Text: x.status.Text, Count: replicasPerNode(x.Tasks)}))
	case reason.NoAddressLeft.In(x.task.Status.Err):
		return x.has(problem.NetworkFull.With(x.status))
	}
	return x.has(problem.Unplaced.With(x.status))
}

// replicasPerNode returns how many replicas each node needs to take, if only those that have one can.
func replicasPerNode(tasks []*api.Task) int {
	used, wanted := map[string]bool{}, 0
	for _, t := range tasks {
		if t.DesiredState > api.TaskStateCompleted || t.Status.State > api.TaskStateRunning {
			continue
		}
		if wanted++; t.NodeID != "" {
			used[t.NodeID] = true
		}
	}
	nodes := max(len(used), 1)
	return (wanted + nodes - 1) / nodes
}

// whyUnavailable returns the end of a sentence that says why a node takes no tasks, or "".
func whyUnavailable(n *api.Node) string {
	switch {
	case n.Status.State == api.NodeStatus_DOWN:
		return "is down"
	case swarmspec.ShutsDown(n):
		return "is shutting down"
	case !available(n):
		return "is drained or paused"
	}
	return ""
}
