// SPDX-License-Identifier: BSD-2-Clause

package admit

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/docker/docker/api/types/container"
	dockernet "github.com/docker/docker/api/types/network"

	"satld/cluster/objects"
	"satld/executor"
	"satld/internal/util/fault"
	"satld/network"
	"satld/swarmspec"
)

const (
	// lanExample is the way that works, for refusals.
	lanExample = "satl network create -d macvlan -o parent=bridge0 --subnet 192.0.2.0/24 --gateway 192.0.2.1 --ip-range 192.0.2.48/28 lan"
	noDHCP     = "satld asks no DHCP server: give the network the LAN's subnet and an IP range that the server does not use, as in `" + lanExample + "`"

	macvlanMode = "macvlan_mode"
)

var interfaceName = regexp.MustCompile(`^[a-zA-Z0-9][a-zA-Z0-9_.-]{0,14}$`)

// admitLAN checks a request for a network of driver macvlan.
func (k *Checker) admitLAN(req *dockernet.CreateRequest) error {
	if ipam := req.IPAM; ipam != nil && ipam.Driver != "" && ipam.Driver != "default" {
		return fault.NotSupported("IPAM driver %q is not supported, and %s", ipam.Driver, noDHCP)
	}
	if err := admitIPAM(req.IPAM); err != nil {
		return err
	}
	for _, name := range slices.Sorted(maps.Keys(req.Options)) {
		value := req.Options[name]
		switch {
		case name == swarmspec.ParentOption, name == macvlanMode && value == "bridge":
		case name == swarmspec.MTUOption:
			return fault.NotSupported("network option %s is not supported with driver macvlan: containers have the MTU of the parent", name)
		default:
			return fault.NotSupported("network option %s=%s is not supported with driver macvlan", name, value)
		}
	}
	if parent := req.Options[swarmspec.ParentOption]; !interfaceName.MatchString(parent) {
		return fault.Invalid("invalid parent %q: driver macvlan needs the name of the bridge that leads to the LAN, as in `%s`", parent, lanExample)
	}
	if !hasSubnet(req, false) {
		return fault.Invalid("driver macvlan needs a subnet, because %s", noDHCP)
	}
	if *req.EnableIPv6 && !hasSubnet(req, true) {
		return fault.Invalid("driver macvlan needs the LAN's IPv6 subnet for IPv6: containers take no addresses from router advertisements")
	}
	return nil
}

func hasSubnet(req *dockernet.CreateRequest, ipv6 bool) bool {
	return req.IPAM != nil && slices.ContainsFunc(req.IPAM.Config, func(c dockernet.IPAMConfig) bool {
		return c.Subnet != "" && swarmspec.IsIPv6(c.Subnet) == ipv6
	})
}

// checkLANOverlap refuses a second network on the same LAN, whose containers could get the same addresses.
func (k *Checker) checkLANOverlap(wanted network.Network) error {
	for _, n := range objects.Networks(k.Cluster) {
		name := n.Spec.Annotations.Name
		if v4, v6 := swarmspec.SubnetsOf(n.IPAM); name != wanted.Name && (v4.Overlaps(wanted.Subnet) || v6.Overlaps(wanted.Subnet6)) {
			return fault.Forbidden("Pool overlaps with other one on this address space: network %s has these addresses. "+
				"To share it, declare it with 'external: true'", name)
		}
	}
	return nil
}

// Options that stand for the parts of a network's addresses that `stack deploy` cannot send. Each is a list with commas.
const (
	optionGateway = "gateway"
	optionRange   = "ip_range"
	optionAux     = "aux_addresses" // NAME=ADDRESS
)

// moveIPAMOptions moves each value of those options to the subnet of its family.
func moveIPAMOptions(req *dockernet.CreateRequest) error {
	for _, option := range []string{optionGateway, optionRange, optionAux} {
		for value := range strings.FieldsFuncSeq(req.Options[option], func(r rune) bool { return r == ',' }) {
			ipv6 := swarmspec.IsIPv6(value)
			if !hasSubnet(req, ipv6) {
				return fault.Invalid("invalid %s %s: the network has no subnet for it", option, value)
			}
			at := slices.IndexFunc(req.IPAM.Config, func(c dockernet.IPAMConfig) bool { return swarmspec.IsIPv6(c.Subnet) == ipv6 })
			setIPAMOption(&req.IPAM.Config[at], option, value)
		}
		delete(req.Options, option)
	}
	return nil
}

func setIPAMOption(c *dockernet.IPAMConfig, option, value string) {
	switch option {
	case optionGateway:
		c.Gateway = value
	case optionRange:
		c.IPRange = value
	case optionAux:
		name, addr, _ := strings.Cut(value, "=")
		if c.AuxAddress == nil {
			c.AuxAddress = make(map[string]string)
		}
		c.AuxAddress[name] = addr
	}
}

// needsAddress is the error for a container without a fixed address on a LAN that has no IP range.
func needsAddress(n network.Network, how string) error {
	return fault.Invalid("network %s has no IP range, so any address that satld picked could be another machine's: %s, or create the network with --ip-range", n.Name, how)
}

// notGated says what health means on a LAN.
func notGated(service string, n network.Network) string {
	return fmt.Sprintf("service %s: no filter stands in front of its address in network %s, so clients also reach it while it starts or is unhealthy; "+
		"its probe decides about replacements, rollbacks and alarms", service, n.Name)
}

// lanPortWarnings warns if a container publishes ports, although its default route leads to a LAN.
func (k *Checker) lanPortWarnings(host *container.HostConfig, endpoints []executor.Endpoint) []string {
	if len(host.PortBindings) == 0 && !host.PublishAllPorts {
		return nil
	}
	for _, e := range endpoints {
		n := objects.Network(k.Cluster, e.NetworkID)
		outranked := slices.ContainsFunc(endpoints, func(o executor.Endpoint) bool { return o.Priority > e.Priority })
		if n != nil && swarmspec.IsLAN(n) && !n.Spec.Internal && !outranked {
			return []string{"Published ports are discarded: clients reach all ports of the container at its own address in network " + n.Spec.Annotations.Name}
		}
	}
	return nil
}
