// SPDX-License-Identifier: BSD-2-Clause

package api

import (
	"net/netip"
	"slices"
	"strconv"
	"strings"

	dockernet "github.com/docker/docker/api/types/network"
	"github.com/moby/swarmkit/v2/api"

	"satld/network"
	"satld/traffic"
)

// Docker's options for networks of driver bridge.
const (
	optionMTU        = "com.docker.network.driver.mtu"
	optionIPv6       = "com.docker.network.enable_ipv6" // also for overlay networks
	optionICC        = "com.docker.network.bridge.enable_icc"
	optionMasquerade = "com.docker.network.bridge.enable_ip_masquerade"
	optionHostIPv4   = "com.docker.network.bridge.host_binding_ipv4"
	optionBridgeName = "com.docker.network.bridge.name"
	dockerOptions    = "com.docker.network."
)

// bridgeSpec returns the settings of a network of driver bridge. The subnet is invalid unless
// the user chose one: each node picks its own.
func bridgeSpec(n *api.Network) (network.Network, error) {
	out := network.Network{ID: n.ID, Name: n.Spec.Annotations.Name, Internal: n.Spec.Internal, App: traffic.AppOf(n.Spec.Annotations.Labels)}
	if d := n.Spec.DriverConfig; d != nil {
		for name, value := range d.Options {
			if err := setBridgeOption(&out, name, value); err != nil {
				return out, err
			}
		}
	}
	v4, v6 := subnetsOf(n.Spec.IPAM)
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
	case optionMTU:
		mtu, err := strconv.ParseUint(value, 10, 16)
		if err != nil || mtu != 0 && mtu < 68 {
			return errInvalid("invalid value %q of network option %s: must be an MTU in bytes", value, name)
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
			return errInvalid("invalid value %q of network option %s: must be true or false", value, name)
		}
		if name == optionICC {
			n.Isolated = !on
			return nil
		}
		if on {
			return nil
		}
	default:
		if !strings.HasPrefix(name, dockerOptions) {
			return nil
		}
	}
	return errNotSupported("network option %s=%s is not supported", name, value)
}

// setIPAM applies the addresses that the user chose.
func setIPAM(n *network.Network, c *api.IPAMConfig) error {
	if c.Subnet == "" {
		if c.Gateway != "" || c.Range != "" || len(c.Reserved) > 0 {
			return errInvalid("invalid network: a gateway, an IP range and auxiliary addresses require a subnet")
		}
		return nil
	}
	subnet, err := netip.ParsePrefix(c.Subnet)
	if err != nil || !subnet.Addr().Is4() {
		return errInvalid("invalid subnet %q: must be an IPv4 prefix", c.Subnet)
	}
	n.Subnet = subnet.Masked()
	for _, p := range unusableSubnets {
		if p.Overlaps(n.Subnet) {
			return errInvalid("invalid subnet %s: %s is not for hosts", n.Subnet, p)
		}
	}
	if c.Gateway != "" {
		if n.Gateway, err = netip.ParseAddr(c.Gateway); err != nil || !n.Subnet.Contains(n.Gateway) {
			return errInvalid("invalid gateway %q: must be an address in subnet %s", c.Gateway, n.Subnet)
		}
	}
	if c.Range != "" {
		if n.Range, err = netip.ParsePrefix(c.Range); err != nil || n.Range.Bits() < n.Subnet.Bits() || !n.Subnet.Contains(n.Range.Addr()) {
			return errInvalid("invalid IP range %q: must be in subnet %s", c.Range, n.Subnet)
		}
		n.Range = n.Range.Masked()
	}
	var reserved []string
	for name, text := range c.Reserved {
		addr, err := netip.ParseAddr(text)
		if err != nil || !n.Subnet.Contains(addr) {
			return errInvalid("auxiliary address: (%s:%s) must belong to the master pool: %s", name, text, n.Subnet)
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

// allocatedIPAM returns the addresses of a network on this node, for the store.
func allocatedIPAM(made network.Network, spec *api.IPAMOptions) *api.IPAMOptions {
	config := &api.IPAMConfig{Subnet: made.Subnet.String(), Gateway: made.Gateway.String()}
	if v4, _ := subnetsOf(spec); v4 != nil {
		config.Range, config.Reserved = v4.Range, v4.Reserved
	}
	out := &api.IPAMOptions{Driver: &api.Driver{Name: "default"}, Configs: []*api.IPAMConfig{config}}
	if made.Subnet6.IsValid() {
		out.Configs = append(out.Configs, storedIPv6(made))
	}
	return out
}

// shownIPAM returns the addresses of a network on this node, as users see them. stored has those
// in the store, which can be those of another node.
func shownIPAM(n network.Network, stored []dockernet.IPAMConfig) []dockernet.IPAMConfig {
	out := dockernet.IPAMConfig{Subnet: n.Subnet.String(), Gateway: n.Gateway.String()}
	if len(stored) > 0 && stored[0].Subnet == out.Subnet {
		out.IPRange, out.AuxAddress = stored[0].IPRange, stored[0].AuxAddress
	}
	if n.Subnet6.IsValid() {
		v6 := storedIPv6(n)
		return []dockernet.IPAMConfig{out, {Subnet: v6.Subnet, IPRange: v6.Range, Gateway: v6.Gateway}}
	}
	return []dockernet.IPAMConfig{out}
}
