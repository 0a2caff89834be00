// SPDX-License-Identifier: BSD-2-Clause

package admit

import (
	"cmp"
	"errors"
	"fmt"
	"iter"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/docker/docker/api/types/swarm"
	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/api/satl"
	"satld/cluster/allocator"
	"satld/cluster/objects"
	"satld/healthcheck"
	"satld/internal/model/fixedaddr"
	"satld/internal/model/portaddr"
	"satld/internal/model/taskopts"
	"satld/internal/model/traits"
	"satld/internal/util/fault"
	"satld/network"
	"satld/swarmspec"
)

// attachment is a service in one of its networks.
type attachment struct {
	*swarm.NetworkAttachmentConfig
	stored   *api.Network    // it may only be planned
	settings network.Network // its Subnet is invalid unless the user chose one
}

// admitAddresses checks the fixed addresses of a service, and its internal networks and those of driver macvlan. It removes
// what has no effect there, so it comes before all that reads the spec.
func (c *Change) admitAddresses() error {
	spec, r := c.spec, c.request
	attachments := r.attachmentsOf(spec)
	for _, at := range attachments {
		c.warn(dropUnusable(spec, at))
		if err := r.checkFixed(spec, at); err != nil {
			if !c.deployedWithoutAddress() {
				return inStack(spec, under("networks", err))
			}
			for _, option := range fixedaddr.Options {
				c.warn(dropOption(spec, at, option, err.Error()))
			}
		}
		if !at.settings.OnLAN() {
			continue
		}
		if !at.settings.Range.IsValid() && at.DriverOpts[fixedaddr.OptionIPv4] == "" {
			return inStack(spec, under("networks", needsAddress(at.settings, "give the service an "+fixedaddr.OptionIPv4)))
		}
		c.say(satl.WarningLasting, notGated(spec.Name, at.settings))
		c.warn(dropPorts(spec, "clients reach all its ports at its own address in network "+at.settings.Name))
	}
	c.warn(internalPorts(spec, attachments))
	if hold, fixed := traits.OfRequest(spec).Held(traits.FixedAddress); fixed && choosesStartFirst(spec) {
		c.say(satl.WarningRollout, fmt.Sprintf("service %s: %s, so updates stop it first in spite of start-first", spec.Name, hold))
	}
	return nil
}

func (r *Request) attachmentsOf(spec *swarm.ServiceSpec) (all []attachment) {
	networks := taskNetworks(spec)
	for i, config := range networks {
		stored := r.networks[config.Target]
		if found, err := r.k.Networks.Find(config.Target, ""); err == nil { // resolveNetworks reports one that is missing
			stored = &api.Network{ID: found.ID, Spec: api.NetworkSpec{Annotations: api.Annotations{Name: found.Name}, Internal: found.Internal}}
			stored = cmp.Or(objects.Network(r.k.Cluster, found.ID), stored)
		}
		if stored != nil {
			settings, _ := swarmspec.BridgeOf(stored) // checked at its creation
			all = append(all, attachment{&networks[i], stored, settings})
		}
	}
	return all
}

// choosesStartFirst reports whether the user has asked for that order, and not satld.
func choosesStartFirst(spec *swarm.ServiceSpec) bool {
	free := traits.FromRequest(spec)
	free.FixedAddress = ""
	return traits.Describe(free, traits.Seen{}).Order == traits.ChosenStartFirst
}

// dropUnusable removes the addresses that an overlay network derives from the IPv4 address.
func dropUnusable(spec *swarm.ServiceSpec, at attachment) Warnings {
	if !swarmspec.IsOverlay(at.stored) {
		return nil
	}
	warnings := dropOption(spec, at, fixedaddr.OptionMAC, "in a network that spans nodes, it follows from the IPv4 address")
	wanted := fixedaddr.Of(at.DriverOpts)
	derived := network.OverlayAddr6(at.settings.Subnet, at.settings.Subnet6, wanted.IPv4)
	if !wanted.IPv6.IsValid() || wanted.IPv6 == derived {
		return warnings
	}
	why := "in a network that spans nodes, it follows from the IPv4 address"
	if derived.IsValid() {
		why += ", and is " + derived.String()
	}
	return append(warnings, dropOption(spec, at, fixedaddr.OptionIPv6, why)...)
}

// dropOption removes a driver option if it is set.
func dropOption(spec *swarm.ServiceSpec, at attachment, option, why string) Warnings {
	if _, set := at.DriverOpts[option]; !set {
		return nil
	}
	if delete(at.DriverOpts, option); len(at.DriverOpts) == 0 {
		at.DriverOpts = nil
	}
	return ignoreKey(spec, option, why)
}

// dropPorts removes published ports that cannot answer, so that nothing waits for them. On a LAN, answers would leave
// there, and not through the node.
func dropPorts(spec *swarm.ServiceSpec, why string) Warnings {
	if spec.EndpointSpec == nil || len(spec.EndpointSpec.Ports) == 0 {
		return nil
	}
	port := firstPort(spec)
	spec.EndpointSpec.Ports = nil
	keepProbePort(spec, port)
	delete(spec.Labels, portaddr.Label)
	return ignoreKey(spec, "ports", why)
}

// keepProbePort names the port in the labels of an HTTP probe that took it from the service's ports.
func keepProbePort(spec *swarm.ServiceSpec, port uint16) {
	c := spec.TaskTemplate.ContainerSpec
	if c == nil {
		return
	}
	_, err := healthcheck.Resolve(probeSpec(spec)) // Spec reports other errors
	if missing := new(healthcheck.FieldError); errors.As(err, &missing) && strings.HasSuffix(missing.Field, ".port") && c.Labels[missing.Field] == "" {
		c.Labels[missing.Field] = strconv.Itoa(int(port))
	}
}

// deployedWithoutAddress reports whether a service runs although its file has a fixed address, as under the releases
// that ignored those. It must still accept updates.
func (c *Change) deployedWithoutAddress() bool {
	isAddress := func(key string) bool { return strings.HasSuffix(key, fixedaddr.OptionIPv4) }
	return c.Current != nil && slices.ContainsFunc(taskopts.Ignored(c.Current.Spec.Annotations.Labels), isAddress)
}

// checkFixed returns an error if a service cannot have the addresses that it asks for in a network.
func (r *Request) checkFixed(spec *swarm.ServiceSpec, at attachment) error {
	wanted, err := fixedaddr.Parse(at.DriverOpts)
	if err != nil {
		return fault.Invalid("%v", err)
	}
	if wanted.Name() == "" {
		return nil
	}
	if err := cmp.Or(checkInSubnet(at, wanted), checkOneTask(spec, wanted)); err != nil {
		return err
	}
	return r.checkUnused(spec, at, wanted)
}

// checkOneTask refuses a service that would have an address twice.
func checkOneTask(spec *swarm.ServiceSpec, wanted fixedaddr.Addresses) error {
	job := spec.Mode.ReplicatedJob
	severalRuns := spec.Mode.GlobalJob != nil || job != nil && job.TotalCompletions != nil && *job.TotalCompletions > 1 ||
		job != nil && job.MaxConcurrent != nil && *job.MaxConcurrent > 1
	if traits.FromRequest(spec).Several || severalRuns {
		return fault.Invalid("address %s is fixed, so the service can have only one replica, and the address does not float between nodes: "+
			"for several replicas at one address, publish a port on an address of the host, as in `-p 192.0.2.20:80:80`", wanted.Name())
	}
	if spec.Labels[traits.LabelCanaries] != "" {
		return fault.Invalid("address %s is fixed, so no canary can run beside the old task: remove the label %s", wanted.Name(), traits.LabelCanaries)
	}
	return nil
}

func checkInSubnet(at attachment, wanted fixedaddr.Addresses) error {
	n := at.settings
	switch {
	case n.ID == network.DefaultID, n.ID == network.HostID:
		return fault.Invalid("network %s gives no fixed addresses: %s", n.Name, forAnAddress)
	case wanted.IPv4.IsValid() && !n.Subnet.IsValid():
		return fault.Invalid("address %s needs a network with a subnet that you chose: create network %s with one. A project's network gets it from `satl compose down` and `up`", wanted.IPv4, n.Name)
	case wanted.IPv4.IsValid() && !n.Subnet.Contains(wanted.IPv4):
		return fault.Invalid("address %s is not in subnet %s of network %s", wanted.IPv4, n.Subnet, n.Name)
	case wanted.IPv6.IsValid() && !n.Subnet6.Contains(wanted.IPv6):
		return fault.Invalid("address %s is in no IPv6 subnet of network %s", wanted.IPv6, n.Name)
	case wanted.IPv4.IsValid() && !isHostAddr(n, wanted.IPv4):
		return fault.Invalid("address %s is the gateway, the first or the last address of network %s", wanted.IPv4, n.Name)
	case wanted.IPv6.IsValid() && wanted.IPv6 == cmp.Or(n.Gateway6, n.Subnet6.Addr().Next()):
		return fault.Invalid("address %s is the gateway of network %s", wanted.IPv6, n.Name)
	}
	return nil
}

func isHostAddr(n network.Network, addr netip.Addr) bool {
	return addr != n.Subnet.Addr() && addr != cmp.Or(n.Gateway, n.Subnet.Addr().Next()) && n.Subnet.Contains(addr.Next())
}

// checkUnused refuses an address that another service asks for, or that something else has.
func (r *Request) checkUnused(spec *swarm.ServiceSpec, at attachment, wanted fixedaddr.Addresses) (err error) {
	picksAny := make(map[string]bool) // by the name of a service
	for name, other := range r.fixedOfOthers(spec, at) {
		if shared := wanted.Shared(other); shared != "" {
			return fault.Conflict("address %s in network %s belongs to service %s: remove it there first", shared, at.settings.Name, name)
		}
		picksAny[name] = picksAny[name] || !other.IPv4.IsValid()
	}
	if !wanted.IPv4.IsValid() {
		return nil
	}
	// A service with another fixed address, or one that was removed, gives this one up with its task.
	keeps := func(name string) bool { return picksAny[name] }
	var user string
	r.k.Cluster.Store().View(func(tx store.ReadTx) { user, err = allocator.AddressUser(tx, at.stored, wanted.IPv4, keeps) })
	if user != "" {
		return fault.Conflict("address %s in network %s is in use by %s: choose another, or create the network again with that address in its "+
			"aux_addresses, as `satl compose down` and `up` do", wanted.IPv4, at.settings.Name, user)
	}
	return err
}

// fixedOfOthers yields the names of the other services in a network, with what they ask for there. A service counts both as it
// is stored and as it is planned: two that exchanged their addresses would wait for each other.
func (r *Request) fixedOfOthers(spec *swarm.ServiceSpec, at attachment) iter.Seq2[string, fixedaddr.Addresses] {
	return func(yield func(string, fixedaddr.Addresses) bool) {
		goesOn := func(service, target string, options map[string]string) bool {
			inNetwork := target == at.stored.ID || target == at.settings.Name
			return service == spec.Name || !inNetwork || yield(service, fixedaddr.Of(options))
		}
		for _, s := range objects.Services(r.k.Cluster) {
			for _, c := range s.Spec.Task.Networks {
				if !goesOn(s.Spec.Annotations.Name, c.Target, c.DriverAttachmentOpts) {
					return
				}
			}
		}
		for _, planned := range r.stack.Services {
			for _, c := range planned.TaskTemplate.Networks {
				if !goesOn(planned.Name, c.Target, c.DriverOpts) {
					return
				}
			}
		}
	}
}
