// SPDX-License-Identifier: BSD-2-Clause

package admit

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"net/netip"
	"reflect"
	"slices"
	"strings"

	"github.com/docker/docker/api/types/swarm"
	"github.com/moby/swarmkit/v2/api"

	"satld/api/satl"
	"satld/cluster/objects"
	"satld/internal/model/dockerlabel"
	"satld/internal/model/portaddr"
	"satld/internal/model/refusal"
	"satld/internal/model/remedy"
	"satld/internal/model/replica"
	"satld/internal/model/stacks"
	"satld/internal/util/fault"
)

// Request has services that are stored at once, and so can refer to each other.
type Request struct {
	Changes []*Change // in the order of the services

	k        *Checker
	purpose  Purpose
	stack    satl.Stack
	isDeploy bool                    // else it is about one service
	networks map[string]*api.Network // those that the deploy creates first, by name
}

// Stack admits the networks and services of a deploy. Each spec updates the service of its name, or creates it.
func (k *Checker) Stack(ctx context.Context, stack satl.Stack, purpose Purpose) (*Request, error) {
	r := &Request{k: k, purpose: purpose, stack: stack, isDeploy: true}
	if err := r.planNetworks(); err != nil {
		return nil, err
	}
	for i := range stack.Services {
		spec := &stack.Services[i]
		c := &Change{Current: r.stored(spec.Name), k: k, request: r, spec: spec}
		err := c.admit(ctx)
		if err != nil && purpose == Draft {
			return nil, err // the client names the line of the file instead
		}
		if err != nil {
			return nil, fmt.Errorf("service %s: %w", spec.Name, err)
		}
		r.Changes = append(r.Changes, c)
	}
	if !purpose.writes() {
		return r, r.checkAsLeader()
	}
	return r, nil
}

// Effects returns what a deploy means for the requests and the data of its services. It compares with the stored ones.
func (r *Request) Effects() (all Warnings) {
	for _, name := range r.stack.Remove {
		if old := r.stored(name); old != nil {
			removal := Change{Current: old, Next: r.renamed(old), k: r.k, request: r}
			all = append(all, Say(satl.WarningLoss, name, removal.unnamedWarnings()...)...)
		}
	}
	for _, c := range r.Changes {
		all = append(all, c.Effects()...)
	}
	return all
}

// Descriptions returns those that are new or have changed, by the names of their services.
func (r *Request) Descriptions() map[string]string {
	byService := map[string]string{}
	for _, c := range r.Changes {
		if text := c.newDescription(); text != "" {
			byService[c.spec.Name] = text
		}
	}
	return byService
}

// stored returns the service with a name, or nil.
func (r *Request) stored(name string) *api.Service {
	return cmp.Or(objects.ServicesNamed(r.k.Cluster, name)...)
}

// renamed returns the spec in which a removed service continues under another name, or nil.
func (r *Request) renamed(removed *api.Service) *api.ServiceSpec {
	if replica.In(removed.Spec.Annotations.Labels) == "" {
		return nil // a derived ID ends with its service
	}
	for _, c := range r.Changes {
		if c.Current == nil && stacks.Renames(c.Next, &removed.Spec) {
			return c.Next
		}
	}
	return nil
}

// planNetworks admits the declared networks that do not exist yet.
func (r *Request) planNetworks() error {
	r.networks = make(map[string]*api.Network)
	for _, n := range r.stack.Networks {
		if _, err := r.k.Networks.Find(n.Name, ""); err == nil {
			continue // the deploy uses it as it is
		}
		stored, _, err := r.k.Network(&n)
		if err != nil {
			return refusal.Refusal{Key: "networks." + strings.TrimPrefix(n.Name, n.Labels[dockerlabel.Stack]+"_")}.Errorf("%w", err)
		}
		r.networks[n.Name] = stored
	}
	return nil
}

// checkAsLeader has the refusals that a write gets from the leader, such as for a port that is taken.
func (r *Request) checkAsLeader() error {
	ports := portaddr.Claims[string]{}
	for _, s := range objects.Services(r.k.Cluster) {
		name := s.Spec.Annotations.Name
		switch {
		case slices.Contains(r.stack.Remove, name), r.deploys(name):
		case s.Endpoint != nil: // with the ports that the cluster picked
			ports.Add(name, s.Endpoint.Ports...)
		case s.Spec.Endpoint != nil:
			ports.Add(name, s.Spec.Endpoint.Ports...)
		}
	}
	for _, c := range r.Changes {
		if err := c.checkReplaceable(); err != nil {
			return err
		}
		if err := claimPorts(ports, c.Next, r.stack.Services, c.spec); err != nil {
			return inStack(c.spec, under("ports", err))
		}
	}
	return objects.CheckLimits(r.k.Cluster, r.Specs())
}

// checkReplaceable refuses the update of a service that a deploy cannot change into the next one.
func (c *Change) checkReplaceable() error {
	switch {
	case c.Current == nil, c.request.purpose == Draft: // a draft may be for a one-off command, which leaves the service alone
	case stacks.Of(&c.Current.Spec) != stacks.Of(c.Next):
		return fault.Conflict("service %s already exists, and is not part of stack %s", c.spec.Name, stacks.Of(c.Next))
	case reflect.TypeOf(c.Current.Spec.Mode) != reflect.TypeOf(c.Next.Mode):
		return fault.Invalid("service %s: service mode change is not allowed", c.spec.Name)
	}
	return nil
}

// Specs returns the admitted specs.
func (r *Request) Specs() (specs []*api.ServiceSpec) {
	for _, c := range r.Changes {
		specs = append(specs, c.Next)
	}
	return specs
}

// claimPorts adds the ports of a service, and returns an error if the leader would refuse one of them.
// request is that service among all of its stack.
func claimPorts(taken portaddr.Claims[string], spec *api.ServiceSpec, all []swarm.ServiceSpec, request *swarm.ServiceSpec) error {
	if spec.Endpoint == nil {
		return nil
	}
	if err := portaddr.CheckDistinct(spec.Endpoint.Ports); err != nil {
		return fault.Invalid("%v", err)
	}
	for _, p := range spec.Endpoint.Ports {
		rival, found := taken.Rival(p)
		if !found {
			continue
		}
		where := rival.Where(p) // has its own next step
		err := fault.Invalid("port '%d' is already in use by service '%s'%s", p.PublishedPort, rival.Holder, where)
		if where == "" {
			err = refusal.Advise(err, republish(request, p, freePort(p, taken, all)))
		}
		return about(fmt.Sprint(p.PublishedPort), err)
	}
	taken.Add(spec.Annotations.Name, spec.Endpoint.Ports...)
	return nil
}

// freePort returns a number near that of a port which no service has or is about to get, or 0.
func freePort(p *api.PortConfig, taken portaddr.Claims[string], planned []swarm.ServiceSpec) uint32 {
	first := p.PublishedPort + 1
	if p.PublishedPort < 1024 {
		first = 8000 + p.PublishedPort // 81 would be a surprise
	}
	for n := first; n <= math.MaxUint16; n++ {
		next := portaddr.NumberOf(&api.PortConfig{Protocol: p.Protocol, PublishedPort: n})
		wanted := slices.ContainsFunc(planned, func(s swarm.ServiceSpec) bool {
			return s.EndpointSpec != nil && slices.ContainsFunc(s.EndpointSpec.Ports, func(c swarm.PortConfig) bool { return c.PublishedPort == n })
		})
		if len(taken[next]) == 0 && !wanted {
			return n
		}
	}
	return 0
}

// republish returns the advice to publish a port under another number.
// It has YAML only if PUBLISHED:TARGET says all about the port.
func republish(spec *swarm.ServiceSpec, p *api.PortConfig, number uint32) remedy.Advice {
	const choose = "Choose another published port"
	everywhere := !slices.ContainsFunc(portaddr.Addrs(p.Name), netip.Addr.IsValid)
	switch {
	case number == 0:
		return remedy.Say(choose + ".")
	case !everywhere || p.Protocol != api.ProtocolTCP || p.PublishMode != api.PublishModeIngress:
		return remedy.Sayf("%s, such as %d.", choose, number)
	}
	change := remedy.Retarget(uint16(p.TargetPort), []string{fmt.Sprintf("%d:%d", number, p.TargetPort)})
	change.Replaces = []string{fmt.Sprintf("%d:%d", p.PublishedPort, p.TargetPort)}
	return askFor(spec, choose, change)
}
