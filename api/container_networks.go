// SPDX-License-Identifier: BSD-2-Clause

package api

import (
	"context"
	"fmt"
	"maps"
	"net"
	"net/netip"
	"slices"
	"strings"

	"github.com/containerd/errdefs"
	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/network"
	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/executor"
	"satld/internal/platform"
	satlnetwork "satld/network"
	"satld/traffic"
)

// networkJoiner finds the networks of containers and creates their bridges.
type networkJoiner struct {
	cluster  clusterStore
	networks Networks
	access   clusterAccess
	ownName  string // the node's own network
}

// joinable is a network that a container can join.
type joinable struct {
	satlnetwork.Network
	host bool // the host's own
	// fixed allows containers to choose their addresses, because the user chose the subnet.
	fixed bool
}

// resolve returns the endpoints of a new container: first that in the network of its network
// mode, then those that its configuration names.
func (j *networkJoiner) resolve(ctx context.Context, mode container.NetworkMode, config *network.NetworkingConfig) ([]executor.Endpoint, error) {
	wanted := map[string]*network.EndpointSettings{}
	if config != nil {
		for name, ep := range config.EndpointsConfig {
			if name == network.NetworkDefault {
				name = string(mode)
			}
			wanted[name] = ep
		}
	}
	if mode.IsHost() || mode.IsContainer() {
		for name, ep := range wanted {
			if ep != nil && ep.MacAddress != "" {
				return nil, errInvalid("conflicting options: mac-address and the network mode")
			}
			if other := container.NetworkMode(name); other == mode || other.IsContainer() && mode.IsContainer() {
				delete(wanted, name)
			}
		}
		if len(wanted) > 0 {
			return nil, errInvalid("container sharing network namespace with another container or host cannot be connected to any other network")
		}
		return nil, nil
	}
	if _, ok := wanted[string(mode)]; !ok {
		wanted[string(mode)] = nil
	}
	// The network of the mode comes first: it receives published traffic.
	names := slices.SortedFunc(maps.Keys(wanted), func(a, b string) int {
		if (a == string(mode)) != (b == string(mode)) {
			if a == string(mode) {
				return -1
			}
			return 1
		}
		return strings.Compare(a, b)
	})
	var out []executor.Endpoint
	for _, name := range names {
		n, err := j.find(ctx, name)
		if errdefs.IsNotFound(err) {
			return nil, errInvalid("%v", err) // a 404 would make the CLI pull the image
		}
		if err != nil {
			return nil, err
		}
		if n.host {
			return nil, errHostNetwork
		}
		e, err := n.endpoint(wanted[name])
		if err != nil {
			return nil, err
		}
		if i := slices.IndexFunc(out, func(o executor.Endpoint) bool { return o.NetworkID == n.ID }); i < 0 {
			out = append(out, e)
		} else if wanted[name] != nil { // by its name and its ID
			e.Aliases = append(out[i].Aliases, e.Aliases...)
			out[i] = e
		}
	}
	if len(out) > 1 && slices.ContainsFunc(out, func(e executor.Endpoint) bool { return e.NetworkID == satlnetwork.NoneID }) {
		return nil, errInvalid("container cannot be connected to multiple networks with one of the networks in private (none) mode")
	}
	return out, nil
}

// endpoint returns the endpoint for a client's settings, which may be nil. It refuses those
// that are not supported.
func (n joinable) endpoint(ep *network.EndpointSettings) (e executor.Endpoint, err error) {
	e.NetworkID = n.ID
	if ep == nil {
		return e, nil
	}
	e.Aliases, e.Links, e.Priority, e.DriverOpts = ep.Aliases, ep.Links, ep.GwPriority, ep.DriverOpts
	for name := range ep.DriverOpts {
		if strings.HasPrefix(name, dockerOptions) { // Docker ignores others, too
			return e, errNotSupported("not supported: endpoint option %s in network %s", name, n.Name)
		}
	}
	if ep.MacAddress != "" {
		mac, err := net.ParseMAC(ep.MacAddress)
		if err != nil || len(mac) != 6 || mac[0]&1 != 0 {
			return e, errInvalid("invalid MAC address: %s", ep.MacAddress)
		}
		e.MAC = mac.String()
	}
	ipam := ep.IPAMConfig
	switch {
	case ipam == nil:
		return e, nil
	case len(ipam.LinkLocalIPs) > 0 && platform.OS == "freebsd":
		return e, errNotSupported("not supported on FreeBSD: link-local addresses of containers (network %s)", n.Name)
	}
	for _, a := range ipam.LinkLocalIPs {
		if ip, err := netip.ParseAddr(a); err != nil || !ip.Is4() || !ip.IsLinkLocalUnicast() {
			return e, errInvalid("invalid link-local IP address: %s: must be in 169.254.0.0/16", a)
		}
	}
	e.LinkLocal = ipam.LinkLocalIPs
	if ipam.IPv6Address != "" {
		if e.Wanted6, err = n.chosenIPv6(ipam.IPv6Address); err != nil {
			return e, err
		}
		if n.VNI != 0 {
			e.Wanted, err = n.pairedIPv4(e.Wanted6, ipam.IPv4Address)
			return e, err
		}
	}
	switch {
	case ipam.IPv4Address == "":
		return e, nil
	case n.ID == satlnetwork.DefaultID:
		return e, errInvalid("user specified IP address is supported on user defined networks only")
	case !n.fixed:
		return e, errInvalid("user specified IP address is supported only when connecting to networks with user configured subnets")
	}
	if e.Wanted, err = netip.ParseAddr(ipam.IPv4Address); err != nil || !e.Wanted.Is4() {
		return e, errInvalid("invalid IPv4 address: %s", ipam.IPv4Address)
	}
	if n.Subnet.IsValid() && !n.Subnet.Contains(e.Wanted) {
		return e, errInvalid("Invalid address %s: It does not belong to any of this network's subnets", e.Wanted)
	}
	return e, nil
}

// find finds a network by name, ID or unique prefix of its ID, and creates its bridge
// if it is missing.
func (j *networkJoiner) find(ctx context.Context, name string) (joinable, error) {
	switch name {
	case network.NetworkBridge, network.NetworkDefault, j.ownName, satlnetwork.DefaultID:
		return joinable{Network: satlnetwork.Network{ID: satlnetwork.DefaultID, Name: j.ownName}}, nil
	case network.NetworkNone, satlnetwork.NoneID:
		return joinable{Network: satlnetwork.Network{ID: satlnetwork.NoneID, Name: network.NetworkNone}}, nil
	case network.NetworkHost, hostNetworkID:
		return joinable{Network: satlnetwork.Network{ID: hostNetworkID, Name: network.NetworkHost}, host: true}, nil
	}
	if err := j.access.wait(ctx, storeLoaded); err != nil {
		return joinable{}, err
	}
	return j.ensureBridge(ctx, name)
}

// ensureBridge finds a network that containers can join, and creates its bridge on this
// node.
func (j *networkJoiner) ensureBridge(ctx context.Context, name string) (joinable, error) {
	stored, err := findStoredNetwork(j.cluster.Store(), name)
	if err != nil {
		return joinable{}, err
	}
	if stored == nil {
		for _, n := range j.networks.List() { // a worker has no store, but knows every overlay network
			if n.VNI != 0 && (n.Name == name || n.ID == name) {
				return joinable{Network: n, fixed: true}, nil
			}
		}
		return joinable{}, errNotFound("network %s not found", name)
	}
	if driverOf(stored) == "overlay" && !stored.Spec.Attachable {
		return joinable{}, errForbidden("could not attach to network %s: network %s not manually attachable", name, name)
	}
	chosen, _ := subnetsOf(stored.Spec.IPAM)
	fixed := chosen != nil && chosen.Subnet != ""
	if executor.IsOverlay(stored) {
		// The node joins it once it gets an address there.
		n := satlnetwork.Network{ID: stored.ID, Name: stored.Spec.Annotations.Name, Internal: stored.Spec.Internal, App: traffic.AppOf(stored.Spec.Annotations.Labels)}
		n.Subnet, n.VNI, _ = executor.OverlayOf(stored)
		_, n.Subnet6 = executor.SubnetsOf(stored.IPAM)
		return joinable{n, false, fixed}, nil
	}
	spec, err := bridgeSpec(stored)
	if err != nil {
		return joinable{}, err
	}
	n, err := j.networks.Ensure(ctx, spec)
	return joinable{n, false, fixed}, err
}

// findStoredNetwork finds a network in the store by name, ID or unique prefix of its ID.
// It returns nil if there is none.
func findStoredNetwork(from *store.MemoryStore, name string) (*api.Network, error) {
	var all []*api.Network
	var err error
	from.View(func(tx store.ReadTx) { all, err = store.FindNetworks(tx, store.All) })
	if err != nil {
		return nil, fmt.Errorf("look up network %s: %w", name, err)
	}
	var named *api.Network
	var byPrefix []*api.Network
	for _, n := range all {
		switch {
		case n.ID == name:
			return n, nil
		case n.Spec.Annotations.Name == name:
			named = n
		case strings.HasPrefix(n.ID, name):
			byPrefix = append(byPrefix, n)
		}
	}
	switch {
	case named != nil:
		return named, nil
	case len(byPrefix) == 0:
		return nil, nil
	case len(byPrefix) == 1:
		return byPrefix[0], nil
	}
	return nil, errInvalid("network %s is ambiguous (%d matches found based on ID prefix)", name, len(byPrefix))
}
