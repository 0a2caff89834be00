// SPDX-License-Identifier: BSD-2-Clause

package diagnosis

import (
	"fmt"
	"maps"
	"slices"

	"github.com/moby/swarmkit/v2/api"

	"satld/api/internal/diagnosis/internal/problem"
	"satld/api/satl"
	"satld/cluster/objects"
	"satld/healthcheck"
	"satld/internal/model/advisory"
	"satld/internal/model/condition"
	"satld/internal/model/nodefault"
	"satld/internal/model/portaddr"
	"satld/internal/model/remedy"
	"satld/internal/model/taskopts"
	"satld/internal/model/traits"
	"satld/orchestrator"
	"satld/orchestrator/task"
	"satld/swarmspec"
)

// remarks are the notes that one rule has found.
type remarks = []*problem.Problem

// notes returns the remarks about a service. They cost no request to a node.
func (x *exam) notes() (notes []satl.Note) {
	for _, rule := range []func(*exam) remarks{
		missingAddresses,
		sharedPorts,
		failingRenewals,
		unusedPort,
		doubtfulHealthLabel,
		avoidedNodes,
		ignoredLimits,
		otherCause,
		awaitedMembers,
		runsApart,
		survivedKill,
		pinnedClients,
		ignoredSettings,
		missingServices,
		passingRedirect,
		missingProbe,
		noAccess,
	} {
		for _, p := range rule(x) {
			notes = append(notes, p.Note())
		}
	}
	return notes
}

// firstRunning returns the running task with the lowest ID for which a test holds, or nil.
func (x *exam) firstRunning(test func(*api.Task, condition.Condition) bool) (first *api.Task) {
	for _, t := range x.Tasks {
		if t.Status.State == api.TaskStateRunning && (first == nil || t.ID < first.ID) && test(t, condition.Of(t)) {
			first = t
		}
	}
	return first
}

func missingAddresses(x *exam) (all remarks) {
	if x.Service.Endpoint == nil || len(x.Nodes) == 0 {
		return nil
	}
	for _, a := range portaddr.Singles(x.Service.Endpoint.Ports...) {
		mayHave := func(n *api.Node) bool { return !portaddr.NodeLacks(n, a) }
		if !slices.ContainsFunc(slices.Collect(maps.Values(x.Nodes)), mayHave) {
			all = append(all, x.has(problem.AddressMissing.With(given{Source: a.String(), Text: portaddr.AliasAdvice(a)})))
		}
	}
	return all
}

func sharedPorts(x *exam) (all remarks) {
	const most = 5 // a range of ports, or many nodes, would flood the status
	for _, port := range claimedPorts(x.Input) {
		if !port.lost && len(all) < most {
			all = append(all, x.has(problem.PortShared.With(given{Text: port.text})))
		}
	}
	for _, port := range takenPorts(x.Input) {
		if !port.blocks {
			all = append(all, x.has(problem.PortOfProcess.With(port.at)))
		}
	}
	return all
}

func unusedPort(x *exam) remarks {
	for _, s := range x.allSlots() {
		r := condition.Of(s.task).Ports
		if task.HasClosedPort(s.task) && s.serving > 0 && !traits.TaskLifetime(s.task).IsJob() && !task.ClosedPortsMatter(s.task, x.fronted) {
			f := given{Closed: r.Closed[0], Ports: r.Instead}
			if x.fronted && len(r.Instead) > 0 {
				return remarks{x.has(problem.PortUnusedBehindProxy.With(f))}
			}
			return remarks{x.has(problem.PortUnused.With(f))}
		}
	}
	return nil
}

// doubtfulHealthLabel applies to a task that lacks an answer, unless that is the service's problem.
func doubtfulHealthLabel(x *exam) remarks {
	if x.problem != nil && x.problem.Kind() == satl.ImageHealth {
		return nil
	}
	for _, s := range x.allSlots() {
		state := condition.Of(s.task).Advisory
		if s.task.Status.State != api.TaskStateRunning || !state.Lacks() || state.Finding == advisory.Untried {
			continue
		}
		p := x.has(healthLabel(x.Input, state))
		switch {
		case state.Doubt != advisory.NoDoubt:
			p.Lead(problem.LabelInDoubt)
		case !state.Passed && !failsHealthLabel(s.task, x.Now):
			p.Lead(problem.MayBeStarting.With(given{Limit: orchestrator.StartWait(s.task)}))
		}
		return remarks{p}
	}
	return nil
}

// avoidedNodes applies to a service that follows its application's health, if that is unhealthy beside a serving task.
func avoidedNodes(x *exam) remarks {
	if !slices.ContainsFunc(x.Tasks, func(t *api.Task) bool { return condition.Of(t).App.Avoided() }) {
		return nil
	}
	rules, row := map[string]string{}, problem.AllAvoided // by host
	for _, t := range x.Tasks {
		switch app := condition.Of(t).App; {
		case !x.serves(t):
		case app.Avoided():
			rules[x.Host(t.NodeID)] = app.Unhealthy
		default:
			row = problem.NodesAvoided
		}
	}
	if len(rules) == 0 {
		return nil
	}
	hosts := slices.Sorted(maps.Keys(rules))
	return remarks{x.has(row.With(given{Names: hosts, Node: hosts[0], Text: rules[hosts[0]]}))}
}

func ignoredLimits(x *exam) remarks {
	var hosts []string
	for _, t := range x.Tasks {
		n := x.Nodes[t.NodeID]
		if n != nil && t.DesiredState <= api.TaskStateCompleted && hasLimits(&t.Spec) && swarmspec.EngineLabel(n, string(nodefault.Limits)) != "" {
			hosts = append(hosts, objects.HostName(n))
		}
	}
	if len(hosts) == 0 {
		return nil
	}
	slices.Sort(hosts)
	return remarks{x.has(problem.LimitsIgnored.With(given{Names: slices.Compact(hosts)}))}
}

func hasLimits(spec *api.TaskSpec) bool {
	c, limits := spec.GetContainer(), limitsOf(spec)
	return c != nil && c.PidsLimit > 0 || limits.MemoryBytes > 0 || limits.NanoCPUs > 0
}

func otherCause(x *exam) remarks {
	if x.also == nil {
		return nil
	}
	return remarks{x.also.Clone().Add(problem.OtherCause.With(given{TaskID: x.also.Task}))}
}

func awaitedMembers(x *exam) remarks {
	if members := x.rollout().AwaitedMembers; members != "" {
		return remarks{x.has(problem.AwaitsMembers.With(given{Text: members}))}
	}
	return nil
}

func runsApart(x *exam) remarks {
	if x.apart == nil {
		return nil
	}
	return remarks{x.apart}
}

func survivedKill(x *exam) remarks {
	t := x.firstRunning(func(_ *api.Task, c condition.Condition) bool { return c.OOMKill })
	if t == nil {
		return nil
	}
	f := given{TaskID: x.taskName(t.Slot, t.NodeID)}
	if condition.Of(t).NodeShort {
		return remarks{x.has(problem.SurvivedShortage.With(f))}
	}
	return remarks{x.has(problem.SurvivedKill.With(f), moreMemory(x.Input))}
}

func pinnedClients(x *exam) remarks {
	if x.firstRunning(func(_ *api.Task, c condition.Condition) bool { return c.Pinned }) == nil {
		return nil
	}
	return remarks{x.has(problem.ClientsPinned)}
}

func ignoredSettings(x *exam) (all remarks) {
	for _, warning := range x.IgnoredLabels {
		all = append(all, x.has(problem.IgnoredLabel.With(given{Text: warning})))
	}
	if keys := taskopts.Ignored(x.labels()); len(keys) > 0 {
		all = append(all, x.has(problem.IgnoredKeys.With(given{Names: keys})))
	}
	return all
}

func missingServices(x *exam) (all remarks) {
	for _, name := range slices.Sorted(maps.Keys(x.Required)) {
		if x.Required[name] != "" {
			continue
		}
		if p := x.has(missingRequired(x.Input, name)); x.problem == nil || !x.problem.SameCause(p) {
			all = append(all, p)
		}
	}
	return all
}

func passingRedirect(x *exam) remarks {
	t := x.firstRunning(func(t *api.Task, c condition.Condition) bool { return c.Redirect != 0 && expectRedirect(t) != nil })
	if t == nil {
		return nil
	}
	return remarks{x.has(problem.Redirect.With(given{Status: condition.Of(t).Redirect, Changes: expectRedirect(t)}))}
}

// expectRedirect returns the changes by which the HTTP probes of a task name its redirect among the statuses that pass.
// There are none if they name their statuses already.
func expectRedirect(t *api.Task) (changes []remedy.Change) {
	p, _ := healthcheck.Resolve(healthcheck.SpecOf(t)) // valid when it was created
	byDefault := func(p *healthcheck.Policy) bool { return p != nil && p.Settings.Pass.String() == "200-399" }
	statuses := fmt.Sprint("200-299,", condition.Of(t).Redirect)
	if byDefault(&p) {
		changes = append(changes, remedy.ProbePass.To(statuses))
	}
	if byDefault(p.Ready) {
		changes = append(changes, remedy.ReadyPass.To(statuses))
	}
	return changes
}

func missingProbe(x *exam) (all remarks) {
	unprobed := func(_ *api.Task, c condition.Condition) bool {
		return c.Unprobed && c.Advisory.Finding == advisory.Unwatched
	}
	spec := healthcheck.SpecOf(x.modelTask())
	if !x.d.Job && x.d.Desired > 0 && (x.firstRunning(unprobed) != nil || lacksProbe(spec)) {
		advice := problem.AddAnyProbe.With(given{Replaces: probeCommandKeys(x.Input)})
		if e := x.Service.Endpoint; e != nil && len(e.Ports) == 1 && e.Ports[0].Protocol == api.ProtocolTCP && !slices.ContainsFunc(x.Tasks, task.HasClosedPort) {
			advice = problem.ProbeItsPort.With(given{Port: uint16(e.Ports[0].TargetPort)})
		}
		all = append(all, x.has(problem.NoProbe, advice))
	}
	if x.firstRunning(func(_ *api.Task, c condition.Condition) bool { return c.Waived }) != nil {
		all = append(all, x.has(problem.Waived.With(given{Replaces: probeCommandKeys(x.Input)})))
	}
	return all
}

// lacksProbe reports whether a spec has no probe, and does not say that it wants none.
func lacksProbe(spec healthcheck.Spec) bool {
	p, err := healthcheck.Resolve(spec)
	return err == nil && !p.Probed && !spec.WantsNoProbe()
}
