// SPDX-License-Identifier: BSD-2-Clause

package admit

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"net/netip"
	"slices"
	"strings"

	"github.com/docker/docker/api/types/swarm"
	"github.com/moby/swarmkit/v2/api"

	"satld/api/satl"
	"satld/cluster/objects"
	"satld/internal/model/depends"
	"satld/internal/model/dockerlabel"
	"satld/internal/model/portaddr"
	"satld/internal/model/remedy"
	"satld/internal/util/fault"
	"satld/swarmspec"
)

// keyError is an error about one key of a service in a Compose file.
type keyError struct {
	error
	key string
}

func (e keyError) Unwrap() error { return e.error }

// under returns err as an error about a key, unless it already has one. It returns nil if
// err is nil.
func under(key string, err error) error {
	if err == nil || key == "" || errors.As(err, new(keyError)) {
		return err
	}
	return keyError{err, key}
}

// inStack adds the place in the Compose file to an error about a service of a stack:
// services.db.logging.
func inStack(spec *swarm.ServiceSpec, err error) error {
	stack := spec.Labels[dockerlabel.Stack]
	if err == nil || stack == "" {
		return err
	}
	place := "services." + strings.TrimPrefix(spec.Name, stack+"_")
	if keyed := new(keyError); errors.As(err, keyed) {
		place += "." + keyed.key
	}
	return fmt.Errorf("%s: %w", place, err)
}

// Together returns a checker for services that are stored at once, and so can refer to each other.
func (k *Checker) Together(specs []swarm.ServiceSpec) *Checker {
	together := *k
	together.planned = specs
	return &together
}

// Stack returns an error if the networks and services of a stack could not all be created.
// It stores nothing.
func (k *Checker) Stack(stack satl.Stack) error {
	planned := make(map[string]*api.Network)
	for _, n := range stack.Networks {
		planned[n.Name] = nil
		if _, err := k.Networks.Find(n.Name, ""); err == nil {
			continue // `stack deploy` uses it as it is
		}
		stored, _, err := k.Network(&n)
		if err != nil {
			return fmt.Errorf("networks.%s: %w", strings.TrimPrefix(n.Name, n.Labels[dockerlabel.Stack]+"_"), err)
		}
		planned[n.Name] = stored
	}
	together := k.Together(stack.Services)
	ports, others := k.publishedByOthers(stack), together.serviceLabelsByName()
	dependents := k.dependents(stack.Services...)
	var specs []*api.ServiceSpec
	for i := range stack.Services {
		spec := &stack.Services[i]
		if _, err := together.admitAddresses(spec, planned); err != nil {
			return err
		}
		k.ApplyPreset(spec, nil)
		if _, err := Spec(spec, k.Images); err != nil {
			return err
		}
		if err := k.checkPortNodes(spec); err != nil {
			return err
		}
		if err := admitStartOrder(spec, others); err != nil {
			return inStack(spec, err)
		}
		if _, err := dependents.admit(spec); err != nil {
			return err
		}
		converted, err := storedSpec(spec)
		if err != nil {
			return inStack(spec, err)
		}
		specs = append(specs, converted)
		for _, n := range spec.TaskTemplate.Networks {
			if _, declared := planned[n.Target]; declared {
				continue
			}
			found, err := k.Networks.Find(n.Target, "")
			if err == nil {
				err = admitAttachment(spec, found)
			}
			if err != nil {
				return inStack(spec, under("networks", err))
			}
		}
		if err := claimPorts(ports, converted, stack.Services, spec); err != nil {
			return inStack(spec, under("ports", err))
		}
	}
	return objects.CheckLimits(k.Cluster, specs)
}

// publishedByOthers returns the ports of the services in the cluster with their names, without those
// that the stack replaces or removes.
func (k *Checker) publishedByOthers(stack satl.Stack) portaddr.Claims[string] {
	ports := portaddr.Claims[string]{}
	for _, s := range objects.Services(k.Cluster) {
		name := s.Spec.Annotations.Name
		if slices.Contains(stack.Remove, name) || slices.ContainsFunc(stack.Services, func(r swarm.ServiceSpec) bool { return r.Name == name }) {
			continue
		}
		switch {
		case s.Endpoint != nil: // with the ports that the cluster picked
			ports.Add(name, s.Endpoint.Ports...)
		case s.Spec.Endpoint != nil:
			ports.Add(name, s.Spec.Endpoint.Ports...)
		}
	}
	return ports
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
		if rival, found := taken.Rival(p); found {
			step := cmp.Or(rival.Where(p), ". Choose another published port"+republish(request, p, freePort(p, taken, all)))
			return fault.Invalid("port '%d' is already in use by service '%s'%s", p.PublishedPort, rival.Holder, step)
		}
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

// republish returns the end of a sentence that asks to publish a port under another number.
// It has YAML only if PUBLISHED:TARGET says all about the port.
func republish(spec *swarm.ServiceSpec, p *api.PortConfig, number uint32) string {
	everywhere := !slices.ContainsFunc(portaddr.Addrs(p.Name), netip.Addr.IsValid)
	switch {
	case number == 0:
		return ""
	case !everywhere || p.Protocol != api.ProtocolTCP || p.PublishMode != api.PublishModeIngress:
		return fmt.Sprintf(", such as %d", number)
	}
	change := remedy.Retarget(uint16(p.TargetPort), []string{fmt.Sprintf("%d:%d", number, p.TargetPort)})
	change.Replaces = []string{fmt.Sprintf("%d:%d", p.PublishedPort, p.TargetPort)}
	return how(spec, change)
}

// admitStartOrder refuses a service that would wait for itself, directly or through others.
// others has the labels of the services that exist or are about to, by name.
func admitStartOrder(spec *swarm.ServiceSpec, others map[string]map[string]string) error {
	labelsOf := func(name string) (map[string]string, bool) {
		if name == spec.Name {
			return spec.Labels, true
		}
		labels, ok := others[name]
		return labels, ok
	}
	exists := func(name string) bool { _, ok := labelsOf(name); return ok }
	cycle := findCycle(spec.Name, func(name string) (names []string) {
		labels, _ := labelsOf(name)
		for _, next := range depends.After(labels) {
			names = append(names, swarmspec.InStack(labels[dockerlabel.Stack], next, exists))
		}
		return names
	})
	if cycle != nil {
		return under(keyServiceLabels, fault.Invalid("label %s: services would wait for each other: %s", depends.LabelAfter, strings.Join(cycle, " after ")))
	}
	return nil
}

// findCycle returns a path of services from start back to it, or nil. refersTo returns the services that one refers to.
func findCycle(start string, refersTo func(name string) []string) []string {
	seen := map[string]bool{}
	var find func(name string, path []string) []string
	find = func(name string, path []string) []string {
		for _, next := range refersTo(name) {
			if next == start {
				return append(path, next)
			}
			if !seen[next] {
				seen[next] = true
				if cycle := find(next, append(slices.Clip(path), next)); cycle != nil {
					return cycle
				}
			}
		}
		return nil
	}
	return find(start, []string{start})
}

// serviceLabelsByName returns the labels of all services, stored or planned.
func (k *Checker) serviceLabelsByName() map[string]map[string]string {
	labels := make(map[string]map[string]string)
	for _, s := range objects.Services(k.Cluster) {
		labels[s.Spec.Annotations.Name] = s.Spec.Annotations.Labels
	}
	for _, spec := range k.planned {
		labels[spec.Name] = spec.Labels
	}
	return labels
}
