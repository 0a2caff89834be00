// SPDX-License-Identifier: BSD-2-Clause

package swarmspec

import (
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/moby/swarmkit/v2/api"

	"satld/internal/util/fault"
	"satld/network"
	"satld/traffic"
)

// Docker's options for networks of driver bridge.
const (
	OptionIPv6       = "com.docker.network.enable_ipv6" // also for overlay networks
	optionICC        = "com.docker.network.bridge.enable_icc"
	optionMasquerade = "com.docker.network.bridge.enable_ip_masquerade"
	optionHostIPv4   = "com.docker.network.bridge.host_binding_ipv4"
	optionBridgeName = "com.docker.network.bridge.name"
	DockerOptions    = "com.docker.network."
)

// BridgeOf returns the settings of a network of driver bridge or macvlan. The subnet is invalid unless
// the user chose one: each node picks its own.
func BridgeOf(n *api.Network) (network.Network, error) {
	out := network.Network{ID: n.ID, Name: n.Spec.Annotations.Name, Internal: n.Spec.Internal, App: traffic.AppOf(n.Spec.Annotations.Labels)}
	if d := n.Spec.DriverConfig; d != nil {
		for name, value := range d.Options {
			if err := setBridgeOption(&out, name, value); err != nil {
				return out, err
			}
		}
	}
	if IsLAN(n) {
		out.Parent = n.Spec.DriverConfig.Options[ParentOption]
	}
	v4, v6 := ChosenSubnets(n.Spec.IPAM)
	if n.Spec.Ipv6Enabled {
		if err := setIPv6(&out, v6); err != nil {
			return out, err
		}
	}
	if v4 == nil {
		return out, nil
	}
	return out, setIPAM(&out, v4)
}

// setBridgeOption applies one of Docker's options. Others have no effect in Docker either, and
// only appear in `docker network inspect`.
func setBridgeOption(n *network.Network, name, value string) error {
	switch name {
	case MTUOption:
		mtu, err := strconv.ParseUint(value, 10, 16)
		if err != nil || mtu != 0 && mtu < 68 {
			return fault.Invalid("invalid value %q of network option %s: must be an MTU in bytes, from 68 to 65535", value, name)
		}
		n.MTU = int(mtu)
		return nil
	case optionBridgeName:
		n.Bridge = value
		return nil
	case optionHostIPv4:
		if value == "0.0.0.0" {
			return nil
		}
	case optionICC, optionMasquerade:
		on, err := strconv.ParseBool(value)
		if err != nil {
			return fault.Invalid("invalid value %q of network option %s: must be true or false", value, name)
		}
		if name == optionICC {
			n.Isolated = !on
			return nil
		}
		if on {
			return nil
		}
	default:
		if !strings.HasPrefix(name, DockerOptions) {
			return nil
		}
	}
	return fault.NotSupported("network option %s=%s is not supported", name, value)
}

// setIPAM applies the addresses that the user chose.
func setIPAM(n *network.Network, c *api.IPAMConfig) error {
	if c.Subnet == "" {
		if c.Gateway != "" || c.Range != "" || len(c.Reserved) > 0 {
			return fault.Invalid("invalid network: a gateway, an IP range and auxiliary addresses require a subnet")
		}
		return nil
	}
	subnet, err := netip.ParsePrefix(c.Subnet)
	if err != nil || !subnet.Addr().Is4() {
		return fault.Invalid("invalid subnet %q: must be an IPv4 prefix", c.Subnet)
	}
	n.Subnet = subnet.Masked()
	for _, p := range unusableSubnets {
		if p.Overlaps(n.Subnet) {
			return fault.Invalid("invalid subnet %s: %s is not for hosts", n.Subnet, p)
		}
	}
	if c.Gateway != "" {
		if n.Gateway, err = netip.ParseAddr(c.Gateway); err != nil || !n.Subnet.Contains(n.Gateway) {
			return fault.Invalid("invalid gateway %q: must be an address in subnet %s", c.Gateway, n.Subnet)
		}
	}
	if c.Range != "" {
		if n.Range, err = netip.ParsePrefix(c.Range); err != nil || n.Range.Bits() < n.Subnet.Bits() || !n.Subnet.Contains(n.Range.Addr()) {
			return fault.Invalid("invalid IP range %q: must be in subnet %s", c.Range, n.Subnet)
		}
		n.Range = n.Range.Masked()
	}
	var reserved []string
	for name, text := range c.Reserved {
		addr, err := netip.ParseAddr(text)
		if err != nil || !n.Subnet.Contains(addr) {
			return fault.Invalid("auxiliary address: (%s:%s) must belong to the master pool: %s", name, text, n.Subnet)
		}
		reserved = append(reserved, addr.String())
	}
	slices.Sort(reserved)
	n.Reserved = strings.Join(reserved, " ")
	return nil
}

// unusableSubnets have addresses that the kernel does not route, or not to a host.
var unusableSubnets = []netip.Prefix{
	netip.MustParsePrefix("0.0.0.0/8"), netip.MustParsePrefix("127.0.0.0/8"), netip.MustParsePrefix("224.0.0.0/3"),
}

// IsIPv6 reports whether an address or prefix is one of IPv6.
func IsIPv6(text string) bool { return strings.Contains(text, ":") }

// ChosenSubnets returns the IPv4 and the IPv6 subnet that a user chose for a network. Either is nil if
// there is none.
func ChosenSubnets(ipam *api.IPAMOptions) (v4, v6 *api.IPAMConfig) {
	if ipam == nil {
		return nil, nil
	}
	for _, c := range ipam.Configs {
		if IsIPv6(c.Subnet) {
			v6 = c
		} else {
			v4 = c
		}
	}
	return v4, v6
}

// setIPv6 applies the IPv6 subnet that the user chose, or a private one if c is nil.
func setIPv6(n *network.Network, c *api.IPAMConfig) (err error) {
	if c == nil {
		n.Subnet6 = network.LocalSubnet(n.ID)
		return nil
	}
	if n.Subnet6, err = netip.ParsePrefix(c.Subnet); err != nil || !n.Subnet6.Addr().Is6() || n.Subnet6.Addr().Is4In6() || n.Subnet6.Addr().IsMulticast() || n.Subnet6.Bits() > 126 {
		return fault.Invalid("invalid subnet %q: must be an IPv6 prefix with room for containers", c.Subnet)
	}
	if n.Subnet6 = n.Subnet6.Masked(); !n.Subnet6.Addr().IsGlobalUnicast() {
		return fault.Invalid("invalid subnet %s: must have global or unique local addresses", n.Subnet6)
	}
	if c.Range != "" {
		if n.Range6, err = netip.ParsePrefix(c.Range); err != nil || n.Range6.Bits() < n.Subnet6.Bits() || !n.Subnet6.Contains(n.Range6.Addr()) {
			return fault.Invalid("invalid IP range %q: must be in subnet %s", c.Range, n.Subnet6)
		}
		n.Range6 = n.Range6.Masked()
	}
	if c.Gateway != "" {
		if n.Gateway6, err = netip.ParseAddr(c.Gateway); err != nil || !n.Subnet6.Contains(n.Gateway6) {
			return fault.Invalid("invalid gateway %q: must be an address in subnet %s", c.Gateway, n.Subnet6)
		}
	}
	return nil
}
