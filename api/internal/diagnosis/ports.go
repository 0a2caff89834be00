// SPDX-License-Identifier: BSD-2-Clause

package diagnosis

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/docker/docker/api/types/swarm"
	"github.com/moby/swarmkit/v2/api"

	"satld/api/satl"
	"satld/cluster/objects"
	"satld/internal/host/platform"
	"satld/internal/model/condition"
	"satld/internal/model/policy"
	"satld/internal/model/portaddr"
	"satld/internal/model/traits"
	"satld/internal/util/fault"
	"satld/internal/util/loop"
	"satld/orchestrator/task"
	"satld/swarmspec"
	"satld/traffic/redirect"
)

// wrongAddressLimit is how long a task may listen on a published port at an address that clients do not reach.
// Databases do so while they create their files.
const wrongAddressLimit = 30 * time.Second

// closedMatters reports whether the closed ports of a task look like a mistake, and not like ports that it
// opens on demand or does not use. r may be nil.
func closedMatters(t *api.Task, r *condition.Ports) bool {
	if r == nil || len(r.Closed) == 0 || traits.TaskLifetime(t).IsJob() {
		return false
	}
	// With these rights it may pass packets on, which needs no socket.
	routes := func(c string) bool { return c == "ALL" || strings.HasSuffix(c, "NET_ADMIN") }
	if c := t.Spec.GetContainer(); c != nil && slices.ContainsFunc(c.CapabilityAdd, routes) {
		return false
	}
	return !r.Some || r.Closed[0].Bound != condition.Nowhere || len(r.Instead) > 0
}

// refuses reports whether a task accepts clients at none of its published ports.
func refuses(t *api.Task) bool {
	r := condition.Of(t).Ports
	return closedMatters(t, r) && !r.Some
}

// closedPorts returns the trouble of a running task that does not listen where its ports lead.
func (in Input) closedPorts(t *api.Task) trouble {
	r := condition.Of(t).Ports
	if !closedMatters(t, r) {
		return trouble{}
	}
	since := r.Since
	if since.Before(created(t)) || since.After(in.Now) { // the clock of its node is wrong
		since = entered(t)
	}
	limit := task.StartLimit
	if r.Closed[0].Bound != condition.Nowhere {
		limit = wrongAddressLimit
	}
	end := since.Add(limit)
	// A derived start limit is a guess, and a task that has passed its probe and listens elsewhere has refuted it.
	guessed := policy.Of(t.ServiceAnnotations.Labels).Derived.Has(policy.StartLimit | policy.Recovery | policy.ReadyStartLimit)
	if !guessed || len(r.Instead) == 0 {
		end = loop.Later(end, task.StartedAt(t).Add(declaredStart(t)))
	}
	early := in.Now.Before(end)
	if early && r.Some {
		return trouble{}
	}
	return trouble{since: since, tentative: early, explain: func() *satl.Problem { return in.about(t, in.closedPort(t, r)) }}
}

// closedPort explains the first of a task's closed ports.
func (in Input) closedPort(t *api.Task, r *condition.Ports) *satl.Problem {
	first := r.Closed[0]
	p := &satl.Problem{Kind: satl.PortClosed, Cause: leadsTo(first), Advice: listenOnAll + ": published ports lead to its IPv4 address."}
	switch {
	case first.Bound != condition.Nowhere:
	case len(r.Instead) > 0:
		p.Cause += "; the task listens on " + portList(r.Instead)
		p.OtherPorts = r.Instead
		p.Advice = fmt.Sprintf("Make the port that the application listens on the target of port %d, or let it listen on %d.", first.Published, first.Target)
		if first.Proto == "tcp" && leadingTo(specPorts(t), first.Target) != nil {
			p.Advice = in.useOpenPort(t, first.Target, r.Instead)
		}
	default:
		p.Advice = fmt.Sprintf("Let the application listen on %d, or remove the port. If it opens the port late, give the service a probe of that port.", first.Target)
	}
	for _, other := range r.Closed[1:] {
		p.Evidence = append(p.Evidence, leadsTo(other))
	}
	return p
}

func leadsTo(c condition.ClosedPort) string {
	var suffix string
	if c.Proto != "tcp" {
		suffix = "/" + fault.Line(c.Proto)
	}
	text := fmt.Sprintf("published port %d%s leads to %d%[2]s, where ", c.Published, suffix, c.Target)
	switch c.Bound {
	case condition.Loopback:
		return text + "the task listens only on its loopback"
	case condition.IPv6Only:
		return text + "the task listens only over IPv6"
	}
	return text + "nothing listens"
}

// publishedPorts returns satl.Diagnosis.Ports.
func (in Input) publishedPorts() []string {
	if in.Service.Endpoint == nil {
		return nil
	}
	var ports []swarm.PortConfig
	for _, p := range in.Service.Endpoint.Ports {
		ports = append(ports, swarm.PortConfig{Name: p.Name, Protocol: swarm.PortConfigProtocol(objects.Lower(p.Protocol)), PublishedPort: p.PublishedPort, TargetPort: p.TargetPort})
	}
	return portaddr.Ranges(ports)
}

// takenPort is a published port that processes of hosts have too.
type takenPort struct {
	text   string
	blocks bool // satld itself must listen on it
}

// takenPorts returns the ports of the service that nodes report as taken.
func (in Input) takenPorts() (all []takenPort) {
	if in.Service.Endpoint == nil {
		return nil
	}
	for _, p := range in.Service.Endpoint.Ports {
		for _, port := range swarmspec.Ports(p) {
			if hosts := in.hostsWithProcessOn(p, port.Key()); hosts != nil {
				all = append(all, takenPort{
					text:   fmt.Sprintf("a process of the host has port %s on node %s", port.Key(), strings.Join(hosts, ", ")),
					blocks: p.Protocol == api.ProtocolTCP && in.Service.Spec.Annotations.Labels[swarmspec.LabelProxyProtocol] != "",
				})
			}
		}
	}
	return all
}

// hostsWithProcessOn returns the sorted names of the nodes that publish a port, and report it as taken at one of its addresses.
func (in Input) hostsWithProcessOn(p *api.PortConfig, at redirect.Key) (hosts []string) {
	for _, n := range in.Nodes {
		taken := swarmspec.EngineLabel(n, platform.TakenPortsLabel)
		if taken == "" {
			continue
		}
		if slices.Contains(strings.Fields(taken), at.String()) && in.publishesOn(n, p) {
			hosts = append(hosts, fault.Line(objects.HostName(n)))
		}
	}
	slices.Sort(hosts)
	return hosts
}

// missingAddresses returns a note for each address of the service's ports that no node has.
func (in Input) missingAddresses() (notes []satl.Note) {
	if in.Service.Endpoint == nil || len(in.Nodes) == 0 {
		return nil
	}
	for _, a := range portaddr.Singles(in.Service.Endpoint.Ports...) {
		mayHave := func(n *api.Node) bool { return !portaddr.NodeLacks(n, a) }
		if !slices.ContainsFunc(slices.Collect(maps.Values(in.Nodes)), mayHave) {
			notes = append(notes, satl.Note{
				Kind: satl.AddressMissing, Text: fmt.Sprintf("no node has the address %s, so its ports there do not answer", a),
				Advice: "Add it with " + portaddr.AliasAdvice(a) + ", and to the node's configuration for the next boot.",
			})
		}
	}
	return notes
}

const freeThePort = "Stop that process, or publish another port. On the node, `ss -lnp` or FreeBSD's `sockstat -l` names it."

// blockedPort returns the trouble of a service whose clients reach a process of a host.
func (in Input) blockedPort() trouble {
	for _, port := range in.takenPorts() {
		if port.blocks {
			return troubleWith(&satl.Problem{
				Kind: satl.PortTaken, Cause: port.text + ", and gets the service's clients there", Advice: freeThePort,
				Evidence: []string{"with the PROXY protocol, satld must listen on the port itself"}, At: swarmspec.Time(in.Service.Meta.UpdatedAt),
			})
		}
	}
	return trouble{}
}

// portNotes returns the remarks about published ports.
func (in Input) portNotes(slots []slot) (notes []satl.Note) {
	notes = append(in.missingAddresses(), in.claimNotes()...)
	for _, port := range in.takenPorts() {
		if !port.blocks {
			notes = append(notes, satl.Note{Kind: satl.PortShared, Text: port.text + ", and answers there whenever no task serves", Advice: freeThePort})
		}
	}
	for _, s := range slots {
		if r := condition.Of(s.task).Ports; r != nil && len(r.Closed) > 0 && s.serving > 0 && !traits.TaskLifetime(s.task).IsJob() && !closedMatters(s.task, r) {
			return append(notes, satl.Note{Kind: satl.PortUnused, Text: leadsTo(r.Closed[0]), Advice: "Unless the application opens it on demand, remove the port."})
		}
	}
	return notes
}
