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
)

// isIPv6 reports whether an address or prefix is one of IPv6.
func isIPv6(text string) bool { return strings.Contains(text, ":") }

// subnetsOf returns the IPv4 and the IPv6 subnet that a user chose for a network. Either is nil if
// there is none.
func subnetsOf(ipam *api.IPAMOptions) (v4, v6 *api.IPAMConfig) {
	if ipam == nil {
		return nil, nil
	}
	for _, c := range ipam.Configs {
		if isIPv6(c.Subnet) {
			v6 = c
		} else {
			v4 = c
		}
	}
	return v4, v6
}

// defaultIPv6 sets EnableIPv6 if a request asks for IPv6 in another way. `docker stack deploy`
// cannot send that field, only options and subnets.
func defaultIPv6(req *dockernet.CreateRequest) error {
	enabled := req.Driver == "overlay" && req.IPAM != nil &&
		slices.ContainsFunc(req.IPAM.Config, func(c dockernet.IPAMConfig) bool { return isIPv6(c.Subnet) })
	if value, ok := req.Options[optionIPv6]; ok {
		var err error
		if enabled, err = strconv.ParseBool(value); err != nil {
			return errInvalid("invalid value %q of network option %s: must be true or false", value, optionIPv6)
		}
		delete(req.Options, optionIPv6)
	}
	if req.EnableIPv6 == nil {
		req.EnableIPv6 = &enabled
	}
	return nil
}

// admitIPv6 refuses a network whose IPv6 settings are not supported.
func admitIPv6(req *dockernet.CreateRequest) error {
	enabled := req.EnableIPv6 != nil && *req.EnableIPv6
	if req.IPAM == nil {
		return nil
	}
	for _, c := range req.IPAM.Config {
		if isIPv6(c.Subnet) && !enabled {
			return errInvalid("invalid subnet %s: IPv6 has not been enabled for this network", c.Subnet)
		}
		if isIPv6(c.Subnet) && len(c.AuxAddress) > 0 {
			return errNotSupported("auxiliary IPv6 addresses are not supported")
		}
	}
	return nil
}

// setIPv6 applies the IPv6 subnet that the user chose, or a private one if c is nil.
func setIPv6(n *network.Network, c *api.IPAMConfig) (err error) {
	if c == nil {
		n.Subnet6 = network.LocalSubnet(n.ID)
		return nil
	}
	if n.Subnet6, err = netip.ParsePrefix(c.Subnet); err != nil || !n.Subnet6.Addr().Is6() || n.Subnet6.Addr().Is4In6() || n.Subnet6.Addr().IsMulticast() || n.Subnet6.Bits() > 126 {
		return errInvalid("invalid subnet %q: must be an IPv6 prefix with room for containers", c.Subnet)
	}
	if n.Subnet6 = n.Subnet6.Masked(); !n.Subnet6.Addr().IsGlobalUnicast() {
		return errInvalid("invalid subnet %s: must have global or unique local addresses", n.Subnet6)
	}
	if c.Range != "" {
		if n.Range6, err = netip.ParsePrefix(c.Range); err != nil || n.Range6.Bits() < n.Subnet6.Bits() || !n.Subnet6.Contains(n.Range6.Addr()) {
			return errInvalid("invalid IP range %q: must be in subnet %s", c.Range, n.Subnet6)
		}
		n.Range6 = n.Range6.Masked()
	}
	if c.Gateway != "" {
		if n.Gateway6, err = netip.ParseAddr(c.Gateway); err != nil || !n.Subnet6.Contains(n.Gateway6) {
			return errInvalid("invalid gateway %q: must be an address in subnet %s", c.Gateway, n.Subnet6)
		}
	}
	return nil
}

// storedIPv6 returns a network's IPv6 addresses for the store.
func storedIPv6(n network.Network) *api.IPAMConfig {
	out := &api.IPAMConfig{Family: api.IPAMConfig_IPV6, Subnet: n.Subnet6.String()}
	if n.Range6.IsValid() {
		out.Range = n.Range6.String()
	}
	if n.Gateway6.IsValid() {
		out.Gateway = n.Gateway6.String()
	}
	return out
}

// chosenIPv6 returns the IPv6 address that a user wants for a container in the network.
func (n joinable) chosenIPv6(text string) (netip.Addr, error) {
	addr, err := netip.ParseAddr(text)
	switch {
	case err != nil || !addr.Is6() || addr.Zone() != "":
		return addr, errInvalid("invalid IPv6 address: %s", text)
	case n.ID == network.DefaultID:
		return addr, errInvalid("user specified IP address is supported on user defined networks only")
	case !n.Subnet6.Contains(addr):
		return addr, errInvalid("Invalid address %s: It does not belong to any of this network's subnets", addr)
	}
	return addr, nil
}

// pairedIPv4 returns the IPv4 address that a container needs to get addr6 in an overlay network.
// chosen is the one that the user wants, or "".
func (n joinable) pairedIPv4(addr6 netip.Addr, chosen string) (netip.Addr, error) {
	addr := network.OverlayAddr4(n.Subnet, n.Subnet6, addr6)
	switch {
	case !addr.IsValid():
		used := netip.PrefixFrom(n.Subnet6.Addr(), 128-32+n.Subnet.Bits())
		return addr, errInvalid("invalid address %s: overlay network %s uses only %s, one address for each in %s", addr6, n.Name, used, n.Subnet)
	case chosen != "" && chosen != addr.String():
		return addr, errInvalid("invalid address %s: in overlay network %s it goes with %s, not with %s", addr6, n.Name, addr, chosen)
	}
	return addr, nil
}
