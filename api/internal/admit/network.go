// SPDX-License-Identifier: BSD-2-Clause

package admit

import (
	"cmp"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode"

	dockernet "github.com/docker/docker/api/types/network"
	"github.com/docker/docker/daemon/cluster/convert"
	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/identity"

	"satld/cluster/networkops"
	"satld/internal/util/fault"
	"satld/network"
	"satld/swarmspec"
)

// maxNetworkName is the maximum length of a network's name in bytes.
const maxNetworkName = 255

// overlayNames matches valid names of overlay networks, which become part of DNS names.
var overlayNames = regexp.MustCompile(`^[a-zA-Z0-9][a-zA-Z0-9_.-]{0,62}$`)

// Network checks a request, and returns the network to store and the settings of its bridge.
func (k *Checker) Network(req *dockernet.CreateRequest) (*api.Network, network.Network, error) {
	if err := k.networkRequest(req); err != nil {
		return nil, network.Network{}, err
	}
	spec := convert.BasicNetworkCreateToGRPC(*req)
	if spec.IPAM != nil {
		for i, c := range req.IPAM.Config {
			spec.IPAM.Configs[i].Reserved = c.AuxAddress
		}
	}
	stored := &api.Network{ID: identity.NewID(), Spec: spec, DriverState: &api.Driver{Name: req.Driver}}
	wanted, err := swarmspec.BridgeOf(stored) // also checks the addresses of an overlay network
	if err != nil {
		return stored, wanted, err
	}
	if swarmspec.IsOverlay(stored) {
		// The first address is reserved in any case.
		if g := wanted.Gateway6; g.IsValid() && g != wanted.Subnet6.Addr().Next() {
			return stored, wanted, fault.NotSupported("gateway %s is not supported: in an overlay network, each node is the gateway of its containers", g)
		}
		wanted.MTU, wanted.CarrierMTU, wanted.Encrypted = 0, wanted.MTU, swarmspec.IsEncrypted(stored)
	}
	if wanted.OnLAN() {
		return stored, wanted, k.checkLANOverlap(wanted)
	}
	if err := wanted.CheckMTU(); err != nil {
		return stored, wanted, fault.Invalid("invalid network option %s: %v", swarmspec.MTUOption, err)
	}
	return stored, wanted, nil
}

// networkRequest checks a request and fills in its defaults. An overlay network spans all
// nodes, while a bridge network exists separately on each.
func (k *Checker) networkRequest(req *dockernet.CreateRequest) error {
	if req.Driver == "overlay" && !overlayNames.MatchString(req.Name) {
		return fault.Invalid("invalid network name %q: only [a-zA-Z0-9][a-zA-Z0-9_.-] are allowed, at most 63 characters", req.Name)
	}
	if strings.TrimSpace(req.Name) == "" || len(req.Name) > maxNetworkName || strings.ContainsFunc(req.Name, unicode.IsControl) {
		return fault.Invalid("invalid network name %q: must have 1 to %d printable characters", req.Name, maxNetworkName)
	}
	switch req.Name {
	case "bridge", "host", "none", "default", k.Networks.OwnName:
		return fault.Forbidden("%s is a pre-defined network and cannot be created", req.Name)
	}
	if req.Driver == "host" || req.Driver == "null" {
		return fault.Forbidden("only one instance of %q network is allowed", req.Driver)
	}
	scope := map[string]string{"": networkops.ScopeLocal, "bridge": networkops.ScopeLocal, "overlay": networkops.ScopeSwarm}[req.Driver]
	if req.Driver == swarmspec.LANDriver {
		scope, req.Scope = networkops.ScopeSwarm, "" // Docker has it in both scopes
	}
	switch {
	case req.Driver == "ipvlan":
		return fault.NotSupported("network driver \"ipvlan\" is not supported: for an address on the LAN, use macvlan, as in `%s`", lanExample)
	case scope == "":
		return fault.NotSupported("network driver %q is not supported: use bridge, overlay or macvlan", req.Driver)
	case req.Scope != "" && req.Scope != scope:
		return fault.Invalid("invalid scope %q: networks of driver %s have scope %s", req.Scope, req.Driver, scope)
	case req.Ingress && req.Driver != "overlay":
		return fault.Forbidden("ingress network can only be global scope network")
	case req.Ingress && req.Attachable:
		return fault.Invalid("ingress network cannot be attachable")
	case req.ConfigOnly || req.ConfigFrom != nil && req.ConfigFrom.Network != "":
		return fault.NotSupported("configuration-only networks are not supported")
	case req.EnableIPv4 != nil && !*req.EnableIPv4:
		return fault.NotSupported("networks without IPv4 are not supported")
	}
	req.Driver = cmp.Or(req.Driver, "bridge")
	req.ConfigFrom = nil
	if err := defaultIPv6(req); err != nil {
		return err
	}
	if scope == networkops.ScopeSwarm {
		if err := moveIPAMOptions(req); err != nil {
			return err
		}
	}
	if err := admitIPv6(req); err != nil {
		return err
	}
	switch req.Driver {
	case "overlay":
		return admitOverlay(req)
	case swarmspec.LANDriver:
		return k.admitLAN(req)
	}
	return admitIPAM(req.IPAM)
}

// admitOverlay refuses unsupported options of overlay networks.
func admitOverlay(req *dockernet.CreateRequest) error {
	for name := range req.Options {
		if name != swarmspec.EncryptedOption && name != swarmspec.MTUOption {
			return fault.NotSupported("network option %q is not supported in overlay networks", name)
		}
	}
	if err := admitIPAM(req.IPAM); err != nil {
		return err
	}
	if req.IPAM != nil && slices.ContainsFunc(req.IPAM.Config, func(c dockernet.IPAMConfig) bool { return c.IPRange != "" }) {
		return fault.NotSupported("IP ranges are not supported in overlay networks")
	}
	return nil
}

// admitIPAM refuses unsupported ways to manage addresses.
func admitIPAM(ipam *dockernet.IPAM) error {
	if ipam == nil {
		return nil
	}
	if ipam.Driver != "" && ipam.Driver != "default" || len(ipam.Options) > 0 {
		return fault.NotSupported("IPAM drivers and options are not supported")
	}
	count := map[bool]int{}
	for _, c := range ipam.Config {
		if count[swarmspec.IsIPv6(c.Subnet)]++; count[swarmspec.IsIPv6(c.Subnet)] > 1 {
			return fault.NotSupported("more than one subnet in a network is not supported")
		}
	}
	return nil
}

// defaultIPv6 sets EnableIPv6 if a request asks for IPv6 in another way. `docker stack deploy`
// cannot send that field, only options and subnets.
func defaultIPv6(req *dockernet.CreateRequest) error {
	enabled := req.Driver != "bridge" && hasSubnet(req, true)
	if value, ok := req.Options[swarmspec.OptionIPv6]; ok {
		var err error
		if enabled, err = strconv.ParseBool(value); err != nil {
			return fault.Invalid("invalid value %q of network option %s: must be true or false", value, swarmspec.OptionIPv6)
		}
		delete(req.Options, swarmspec.OptionIPv6)
	}
	req.EnableIPv6 = cmp.Or(req.EnableIPv6, &enabled)
	return nil
}

// admitIPv6 refuses a network whose IPv6 settings are not supported.
func admitIPv6(req *dockernet.CreateRequest) error {
	enabled := req.EnableIPv6 != nil && *req.EnableIPv6
	if req.IPAM == nil {
		return nil
	}
	for _, c := range req.IPAM.Config {
		if swarmspec.IsIPv6(c.Subnet) && !enabled {
			return fault.Invalid("invalid subnet %s: IPv6 has not been enabled for this network", c.Subnet)
		}
		if swarmspec.IsIPv6(c.Subnet) && len(c.AuxAddress) > 0 {
			return fault.NotSupported("auxiliary IPv6 addresses are not supported")
		}
	}
	return nil
}
