// SPDX-License-Identifier: BSD-2-Clause

package networkops

import (
	dockernet "github.com/docker/docker/api/types/network"
	"github.com/moby/swarmkit/v2/api"

	"satld/network"
	"satld/swarmspec"
)

// allocatedIPAM returns the addresses of a network on this node, for the store.
func allocatedIPAM(made network.Network, spec *api.IPAMOptions) *api.IPAMOptions {
	config := &api.IPAMConfig{Subnet: made.Subnet.String(), Gateway: made.Gateway.String()}
	if v4, _ := swarmspec.ChosenSubnets(spec); v4 != nil {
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
