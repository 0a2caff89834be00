// SPDX-License-Identifier: BSD-2-Clause

package diagnosis

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/docker/go-units"
	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/constraint"

	"satld/api/satl"
	"satld/cluster/objects"
	"satld/internal/model/condition"
	"satld/internal/model/depends"
	"satld/internal/model/reason"
	"satld/internal/model/remedy"
	"satld/internal/model/taskstate"
	"satld/internal/model/traits"
	"satld/internal/util/fault"
	"satld/orchestrator"
	"satld/orchestrator/task"
	"satld/swarmspec"
)

const awaitsData = "The task waits for its data, and starts by itself once that is available."

// placementProblem returns why a task has no node.
func (in Input) placementProblem(t *api.Task) *satl.Problem {
	status := fault.Line(orchestrator.ErrorOf(t))
	if p := in.unmetPlacement(orchestrator.SpecOf(t)); p != nil {
		p.Evidence = append(p.Evidence, status)
		return p
	}
	p := &satl.Problem{Kind: satl.Placement, Cause: status, Advice: "See which nodes are ready and active with `satl node ls`."}
	refusals, data := taskstate.Of(t).Placement.Refusals, taskstate.Of(t).Volume
	switch holder := in.Nodes[data.NodeID]; {
	case t.Status.State == api.TaskStateNew && data.Name != "":
		p.Advice = awaitsData
	case holder != nil && whyUnavailable(holder) != "":
		p.Cause = fault.Line(fmt.Sprintf("%s is on node %s, which %s", orchestrator.DataName(data.Name), objects.HostName(holder), whyUnavailable(holder)))
		p.Advice = awaitsData
	case in.awaitedPeer != "":
		p.Cause = in.awaitedPeer
		p.Advice = "It starts by itself when that node is back, or the other service has moved. A placement constraint lets it run apart."
	case refusals.Has(taskstate.NoResources):
		p.Cause, p.Evidence = "no node has room for what it reserves", []string{status}
		if r := t.Spec.Resources; r != nil && r.Reservations != nil {
			p.Evidence = append(p.Evidence, in.reserved(r.Reservations)...)
		}
		p.Advice = fmt.Sprintf("Reserve less (%s, %s), or add a node.", in.words().Name(remedy.ReservedMemory), in.words().Name(remedy.ReservedCPU))
	case refusals.Has(taskstate.PortInUse):
		p.Advice = "A node can run only one task with a port in host mode. Use fewer replicas, or publish the port in ingress mode."
	case refusals.Has(taskstate.NodeLimitReached):
		p.Advice = "Use fewer replicas, add a node, or allow more on each" + in.how(remedy.ReplicasPerNode.To(fmt.Sprint(in.replicasPerNode())))
	case reason.NoAddressLeft.In(t.Status.Err):
		p.Advice = "Use fewer replicas, or replace the network by one with a larger subnet."
	}
	return p
}

// reserved compares each reservation with the most that a node has in all.
func (in Input) reserved(r *api.Resources) (evidence []string) {
	var most api.Resources
	for _, n := range in.Nodes {
		if d := n.Description; d != nil && d.Resources != nil && available(n) {
			most.MemoryBytes, most.NanoCPUs = max(most.MemoryBytes, d.Resources.MemoryBytes), max(most.NanoCPUs, d.Resources.NanoCPUs)
		}
	}
	if r.MemoryBytes > 0 {
		evidence = append(evidence, fmt.Sprintf("it reserves %s of memory, and the largest node has %s",
			units.BytesSize(float64(r.MemoryBytes)), units.BytesSize(float64(most.MemoryBytes))))
	}
	if r.NanoCPUs > 0 {
		evidence = append(evidence, fmt.Sprintf("it reserves %g CPUs, and the largest node has %g", float64(r.NanoCPUs)/1e9, float64(most.NanoCPUs)/1e9))
	}
	return evidence
}

// awaitsOldRoom reports whether the new task of a rollout only waits for room that an old one is going to leave. The
// rollout stops that one in time, unless the user has chosen start-first.
func (in Input) awaitsOldRoom(s slot) bool {
	t, spec := s.task, &in.Service.Spec
	lacksRoom := t.Status.State <= api.TaskStatePending && taskstate.Of(t).Placement.Refusals.Has(taskstate.NoResources)
	if !lacksRoom || in.Now.Sub(created(t)) >= task.PendingLimit {
		return false
	}
	hasOld := s.serving > 0 || in.stopping(t) != nil
	return hasOld && traits.Describe(traits.FromStore(spec), traits.Seen{}).Order != traits.ChosenStartFirst
}

// replicasPerNode returns how many replicas each node needs to take, if only those that have one can.
func (in Input) replicasPerNode() uint64 {
	used := map[string]bool{}
	var wanted uint64
	for _, t := range in.Tasks {
		if t.DesiredState > api.TaskStateCompleted || t.Status.State > api.TaskStateRunning {
			continue
		}
		if wanted++; t.NodeID != "" {
			used[t.NodeID] = true
		}
	}
	nodes := uint64(max(len(used), 1))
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

// noNode returns the problem of a spec that no node may run, or nil.
func (in Input) noNode(spec *api.TaskSpec) *satl.Problem {
	if p := in.unmetPlacement(spec); p != nil || slices.ContainsFunc(slices.Collect(maps.Values(in.Nodes)), available) {
		return p
	}
	return &satl.Problem{Kind: satl.Placement, Cause: "no node is ready and active", Evidence: []string{}, Advice: "See their states with `satl node ls`."}
}

// unmetPlacement returns the problem of a spec whose constraints or image exclude all available nodes, or nil.
func (in Input) unmetPlacement(spec *api.TaskSpec) *satl.Problem {
	if p := in.unmetConstraints(spec); p != nil {
		return p
	}
	return in.unmetPlatform(spec)
}

// labelConstraint matches a constraint that a label of a node would meet.
var labelConstraint = regexp.MustCompile(`^\s*node\.labels\.([^\s=!]+)\s*==\s*(.*?)\s*$`)

// unmetConstraints returns the problem of a spec whose constraints no available node meets, or nil.
func (in Input) unmetConstraints(spec *api.TaskSpec) *satl.Problem {
	if spec.Placement == nil || len(spec.Placement.Constraints) == 0 {
		return nil
	}
	texts := spec.Placement.Constraints
	parsed, err := constraint.Parse(texts)
	if err != nil { // the API admits none that is invalid
		return nil
	}
	nodes := slices.SortedFunc(maps.Values(in.Nodes), func(a, b *api.Node) int { return strings.Compare(a.ID, b.ID) })
	all := fault.Line(strings.Join(texts, ", "))
	p := &satl.Problem{Kind: satl.Constraint, Evidence: []string{}}
	for _, n := range nodes {
		switch host := objects.HostName(n); {
		case !constraint.NodeMatches(parsed, n):
		case available(n):
			return nil
		case n.Status.State == api.NodeStatus_DOWN:
			p.Cause, p.Advice = "node "+host+" is down", "Bring the node back, or change the constraint."
		default:
			p.Cause, p.Advice = "node "+host+" is drained or paused", "Run "+command("node", "update", "--availability", "active", in.nodeArg(n.ID))+"."
		}
	}
	if p.Cause != "" {
		p.Cause += ", and no available node meets the constraint " + all
		return p
	}
	p.Cause = "no node meets all of the constraints " + all
	p.Advice = "Correct the constraints, or give a node the labels that they ask for."
	for i := range parsed {
		if !slices.ContainsFunc(nodes, func(n *api.Node) bool { return constraint.NodeMatches(parsed[i:i+1], n) }) {
			p.Cause = "no node meets the constraint " + fault.Line(texts[i])
			if m, n := labelConstraint.FindStringSubmatch(texts[i]), slices.IndexFunc(nodes, available); m != nil && n >= 0 {
				p.Advice = "Correct the constraint, or label a node, as in " + command("node", "update", "--label-add", m[1]+"="+m[2], in.nodeArg(nodes[n].ID)) + "."
			}
			break
		}
	}
	return p
}

func (in Input) awaitsFailedJob(t *api.Task) bool {
	return slices.ContainsFunc(taskstate.Of(t).Awaits, func(name string) bool { return in.jobFailure(name) != nil })
}

func (in Input) waiting(t *api.Task) *satl.Problem {
	awaited := taskstate.Of(t).Awaits
	for _, name := range awaited {
		if p := in.jobFailure(name); p != nil {
			p.Kind, p.Cause = satl.Waiting, "waits until complete: "+p.Cause
			return p
		}
	}
	if i := slices.IndexFunc(awaited, in.isStopped); i >= 0 {
		name := fault.Line(awaited[i])
		return &satl.Problem{
			Kind: satl.Waiting, Cause: "waits until healthy: " + name + ", which is stopped",
			Advice: "Scale " + name + " up, or deploy its file again.",
		}
	}
	if !slices.ContainsFunc(awaited, func(name string) bool { return in.Jobs[name] == nil }) {
		return &satl.Problem{
			Kind: satl.Waiting, Cause: "waits until complete: " + fault.Line(strings.Join(awaited, ", ")),
			Advice: "It starts once these jobs have completed (label " + depends.LabelAfter + "). See their logs.",
		}
	}
	return &satl.Problem{
		Kind: satl.Waiting, Cause: "waits until healthy: " + fault.Line(strings.Join(awaited, ", ")),
		Advice: "It starts once a task of each of them serves (label " + depends.LabelAfter + "). See their status.",
	}
}

func (in Input) nodeLost(t *api.Task) *satl.Problem {
	return &satl.Problem{
		Kind: satl.NodeLost, Cause: "node " + in.Host(t.NodeID) + " does not answer",
		Advice: "Check the machine and its network. Its tasks are replaced on other nodes once it counts as down.",
	}
}

// withdrawn returns the problem of a task that an operator has withdrawn or paused, or that stops with its machine.
func (in Input) withdrawn(t *api.Task) *satl.Problem {
	if n := in.Nodes[t.NodeID]; n != nil && swarmspec.ShutsDown(n) && condition.Of(t).Stop != condition.Live {
		return &satl.Problem{
			Kind: satl.Placement, Cause: "its task stops, because node " + in.Host(t.NodeID) + " is shutting down",
			Advice: "It gets a new task when the node is back, or on another node that can run it.",
		}
	}
	if Ready(t, in.Nodes[t.NodeID]) {
		return &satl.Problem{Kind: satl.Withdrawn, Cause: fault.Line(t.Status.Err), Advice: "See `satl health " + t.ServiceAnnotations.Name + "`."}
	}
	ready := command("ready", t.ID)
	if swarmspec.Ready(t.Annotations) {
		ready = command("ready", "--node", in.nodeArg(t.NodeID))
	}
	cause := "withdrawn from traffic by an operator"
	if swarmspec.OnLAN(t) {
		cause = "an operator has set it unready, but " + stillOnLAN
	}
	return &satl.Problem{Kind: satl.Withdrawn, Cause: cause, Advice: "To return it, run " + ready + "."}
}
