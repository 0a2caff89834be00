// SPDX-License-Identifier: BSD-2-Clause

package admit

import (
	"cmp"
	"net/netip"
	"slices"
	"strings"

	"github.com/docker/docker/api/types/swarm"
	"github.com/moby/swarmkit/v2/api"

	"satld/cluster"
	"satld/cluster/swarmops"
	"satld/healthcheck"
	"satld/internal/model/policy"
	"satld/internal/store/limits"
	"satld/internal/util/fault"
	"satld/swarmspec"
)

// Defaults that the Docker CLI sends. They mean that the user has chosen nothing.
const (
	defaultListenAddr = "0.0.0.0:2377"
	defaultSubnetSize = 24
	defaultVXLANPort  = 4789
)

// smallestSubnet is the prefix length of the smallest subnet of an overlay network, as in Docker.
const smallestSubnet = 29

// InitOptions checks a `swarm init`.
func InitOptions(in *swarm.InitRequest) (o swarmops.InitOptions, err error) {
	o.Addresses = Addresses(in.ListenAddr, in.AdvertiseAddr, in.DataPathAddr)
	switch port := in.DataPathPort; {
	case port == 0, port == defaultVXLANPort:
	case port < 1024 || port > 49151:
		return o, fault.Invalid("data path port %d is not in the valid range (1024 to 49151)", port)
	default:
		o.VXLANPort = port
	}
	size := cmp.Or(in.SubnetSize, defaultSubnetSize)
	if size > smallestSubnet {
		return o, fault.Invalid("subnet size %d is out of range: the largest is %d", size, smallestSubnet)
	}
	if size != defaultSubnetSize {
		o.SubnetSize = size
	}
	for _, text := range in.DefaultAddrPool {
		p, err := netip.ParsePrefix(strings.TrimSpace(text))
		switch {
		case err != nil || !p.Addr().Is4():
			return o, fault.Invalid("invalid default address pool %q: must be an IPv4 network such as 10.0.0.0/8", text)
		case p.Bits() > int(size):
			return o, fault.Invalid("default address pool %s is too small for subnets of size %d", p, size)
		case slices.ContainsFunc(o.Pools, p.Overlaps):
			return o, fault.Invalid("default address pool %s overlaps another one", p)
		}
		o.Pools = append(o.Pools, p.Masked())
	}
	if in.AutoLockManagers {
		in.Spec.EncryptionConfig.AutoLockManagers = true
	}
	o.ForceNew, o.Spec = in.ForceNewCluster, in.Spec
	if o.Availability, err = Availability(in.Availability); err != nil {
		return o, err
	}
	if err := limits.ObjectSpec.Check("the spec of the cluster", limits.Size(in)); err != nil {
		return o, err
	}
	named := in.Spec
	return o, Swarm(&named, &swarm.Spec{Annotations: swarm.Annotations{Name: named.Name}})
}

// Addresses returns the addresses that a user has chosen.
func Addresses(listen, advertise, dataPath string) cluster.Addresses {
	if listen == defaultListenAddr {
		listen = ""
	}
	return cluster.Addresses{ListenAddr: listen, AdvertiseAddr: advertise, DataPathAddr: dataPath}
}

// Availability converts the availability in a request. The default is active.
func Availability(a swarm.NodeAvailability) (api.NodeSpec_Availability, error) {
	switch a {
	case "", swarm.NodeAvailabilityActive:
		return api.NodeAvailabilityActive, nil
	case swarm.NodeAvailabilityPause:
		return api.NodeAvailabilityPause, nil
	case swarm.NodeAvailabilityDrain:
		return api.NodeAvailabilityDrain, nil
	}
	return api.NodeAvailabilityActive, fault.Invalid("invalid availability %q", a)
}

// Swarm refuses changes of settings that satld does not support. A zero value
// means that the client did not change the setting.
func Swarm(spec, current *swarm.Spec) error {
	spec.Name = cmp.Or(spec.Name, current.Name)
	for _, label := range []string{swarmspec.LabelNameVIP, healthcheck.LabelEject, policy.Label} {
		value, set := spec.Labels[label]
		if wrong := serviceLabels[label](value); set && wrong != "" {
			return fault.Invalid("label %s %s", label, wrong)
		}
	}
	switch {
	case spec.Name != current.Name:
		return fault.Invalid(`swarm spec must be named "default"`)
	case !keepsFixed(spec.Raft, current.Raft):
		return fault.NotSupported("changing the ticks of raft or its number of old snapshots is not supported")
	case len(spec.CAConfig.ExternalCAs) > 0:
		return fault.NotSupported("external certificate authorities are not supported")
	case spec.TaskDefaults.LogDriver != nil:
		return fault.NotSupported("a default log driver for tasks is not supported")
	}
	return nil
}

// keepsFixed reports whether a spec leaves the raft settings as they are that cannot be changed.
// Clients may send Docker's defaults, which satld shows too.
func keepsFixed(spec, current swarm.RaftConfig) bool {
	same := func(wanted, now, standard int) bool { return wanted == 0 || wanted == now || wanted == standard }
	old := func(c swarm.RaftConfig) int {
		if c.KeepOldSnapshots == nil {
			return 0
		}
		return int(*c.KeepOldSnapshots)
	}
	return same(spec.ElectionTick, current.ElectionTick, 10) && same(spec.HeartbeatTick, current.HeartbeatTick, 1) &&
		same(old(spec), old(current), 1)
}
