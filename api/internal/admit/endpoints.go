// SPDX-License-Identifier: BSD-2-Clause

package admit

import (
	"cmp"
	"context"
	"maps"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/containerd/errdefs"
	"github.com/docker/docker/api/types/container"
	dockernet "github.com/docker/docker/api/types/network"
	"github.com/docker/go-connections/nat"

	"satld/cluster/networkops"
	"satld/executor"
	"satld/internal/host/platform"
	"satld/internal/util/fault"
	"satld/network"
	"satld/swarmspec"
)

func checkPort(port nat.Port) error {
	n, err := strconv.ParseUint(port.Port(), 10, 16)
	if err != nil || n == 0 {
		return fault.Invalid("invalid port specification: %q", port)
	}
	switch port.Proto() {
	case "tcp", "udp", "sctp":
		return nil
	}
	return fault.Invalid("invalid port specification: %q: unknown protocol", port)
}

func checkPortBindings(bindings nat.PortMap) error {
	for port, list := range bindings {
		if err := checkPort(port); err != nil {
			return err
		}
		for _, b := range list {
			if b.HostPort != "" {
				if _, _, err := nat.ParsePortRange(b.HostPort); err != nil {
					return fault.Invalid("invalid port specification: %q", b.HostPort)
				}
			}
			if b.HostIP == "" {
				continue
			}
			ip, err := netip.ParseAddr(strings.Trim(b.HostIP, "[]"))
			if err != nil {
				return fault.Invalid("invalid IP address in port binding: %s", b.HostIP)
			}
			if ip.Zone() != "" {
				return fault.NotSupported("not supported: publishing on a link-local address with a zone (%s)", b.HostIP)
			}
			if ip.Is6() && !platform.IPv6() {
				return fault.Invalid("invalid port binding %s: this host has no IPv6", b.HostIP)
			}
		}
	}
	return nil
}

// checkNetworkMode refuses options that contradict the network mode, in Docker's words.
func checkNetworkMode(c *container.Config, h *container.HostConfig) error {
	mode := h.NetworkMode
	if mode == "container:" {
		return fault.Invalid("Invalid network mode: invalid container format container:<name|id>")
	}
	if mode.IsHost() && len(h.Links) > 0 {
		return fault.Invalid("conflicting options: host type networking can't be used with links. This would result in undefined behavior")
	}
	if (mode.IsHost() || mode.IsContainer()) && c.MacAddress != "" { //nolint:staticcheck // deprecated, but old clients send it
		return fault.Invalid("conflicting options: mac-address and the network mode")
	}
	if !mode.IsContainer() {
		return nil
	}
	switch {
	case c.Hostname != "":
		return fault.Invalid("conflicting options: hostname and the network mode")
	case len(h.Links) > 0:
		return fault.Invalid("conflicting options: container type network can't be used with links. This would result in undefined behavior")
	case len(h.DNS) > 0:
		return fault.Invalid("conflicting options: dns and the network mode")
	case len(h.ExtraHosts) > 0:
		return fault.Invalid("conflicting options: custom host-to-IP mapping and the network mode")
	case len(h.PortBindings) > 0 || h.PublishAllPorts:
		return fault.Invalid("conflicting options: port publishing and the container type network mode")
	case len(c.ExposedPorts) > 0:
		return fault.Invalid("conflicting options: port exposing and the container type network mode")
	}
	return nil
}

// unsupportedNetwork lists unsupported ways to connect a container.
func unsupportedNetwork(out *reasons, h *container.HostConfig) {
	out.refuse(h.NetworkMode.IsContainer() && platform.OS == "freebsd", "sharing the network of another container (FreeBSD's jails cannot)")
}

// endpoints returns the networks of a new container. It replaces the name of a container whose
// network is shared by its ID.
func (k *Checker) endpoints(ctx context.Context, c *container.Config, host *container.HostConfig, config *dockernet.NetworkingConfig) ([]executor.Endpoint, error) {
	if c.NetworkDisabled {
		host.NetworkMode, config = dockernet.NetworkNone, nil
	}
	if name := host.NetworkMode.ConnectedContainer(); name != "" {
		if owner, err := k.Containers.Get(name); err == nil { // otherwise the start fails, as in Docker
			host.NetworkMode = container.NetworkMode("container:" + owner.ID)
		}
	}
	for _, link := range host.Links {
		name, _ := executor.SplitLink(link)
		if _, err := k.Containers.Get(name); err != nil {
			return nil, fault.Invalid("could not get container for %s: %v", name, err)
		}
	}
	endpoints, err := k.resolve(ctx, host.NetworkMode, config)
	if err != nil || len(endpoints) == 0 {
		return nil, err
	}
	if mac := c.MacAddress; mac != "" && endpoints[0].MAC == "" { //nolint:staticcheck // deprecated, but old clients send it
		with, err := Endpoint(networkops.Joinable{}, &dockernet.EndpointSettings{MacAddress: mac})
		if err != nil {
			return nil, err
		}
		endpoints[0].MAC = with.MAC
	}
	return endpoints, nil
}

// ErrHostNetwork refuses a change of the host network.
var ErrHostNetwork = fault.Invalid("container cannot be disconnected from host network or connected to host network")

// resolve returns the endpoints of a new container: first that in the network of its network
// mode, then those that its configuration names.
func (k *Checker) resolve(ctx context.Context, mode container.NetworkMode, config *dockernet.NetworkingConfig) ([]executor.Endpoint, error) {
	wanted := map[string]*dockernet.EndpointSettings{}
	if config != nil {
		for name, ep := range config.EndpointsConfig {
			if name == dockernet.NetworkDefault {
				name = string(mode)
			}
			wanted[name] = ep
		}
	}
	if mode.IsHost() || mode.IsContainer() {
		for name, ep := range wanted {
			if ep != nil && ep.MacAddress != "" {
				return nil, fault.Invalid("conflicting options: mac-address and the network mode")
			}
			if addr := fixedIn(ep); addr != "" {
				return nil, fault.Invalid("conflicting options: the container shares another's network, so it cannot have the address %s: %s", addr, forAnAddress)
			}
			if other := container.NetworkMode(name); other == mode || other.IsContainer() && mode.IsContainer() {
				delete(wanted, name)
			}
		}
		if len(wanted) > 0 {
			return nil, fault.Invalid("container sharing network namespace with another container or host cannot be connected to any other network")
		}
		return nil, nil
	}
	// The network of the mode comes first: it receives published traffic.
	others := slices.DeleteFunc(slices.Sorted(maps.Keys(wanted)), func(name string) bool { return name == string(mode) })
	names := append([]string{string(mode)}, others...)
	var out []executor.Endpoint
	for _, name := range names {
		n, err := k.Joiner.Join(ctx, name)
		if errdefs.IsNotFound(err) {
			return nil, fault.Invalid("%v", err) // a 404 would make the CLI pull the image
		}
		if err != nil {
			return nil, err
		}
		if n.Host {
			return nil, ErrHostNetwork
		}
		e, err := Endpoint(n, wanted[name])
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
	if len(out) > 1 && slices.ContainsFunc(out, func(e executor.Endpoint) bool { return e.NetworkID == network.NoneID }) {
		return nil, fault.Invalid("container cannot be connected to multiple networks with one of the networks in private (none) mode")
	}
	return out, nil
}

// forAnAddress ends the refusal of a fixed address in a network that has none.
const forAnAddress = "publish its ports on an address of the host, as in `-p 192.0.2.20:80:80`, or give it an address of its own in a network such as `" + lanExample + "`"

// fixedIn returns an address that a client's settings, which may be nil, ask for, or "".
func fixedIn(ep *dockernet.EndpointSettings) string {
	if ep == nil || ep.IPAMConfig == nil {
		return ""
	}
	return cmp.Or(ep.IPAMConfig.IPv4Address, ep.IPAMConfig.IPv6Address, strings.Join(ep.IPAMConfig.LinkLocalIPs, ", "))
}

// Endpoint returns the endpoint for a client's settings, which may be nil. It refuses those
// that are not supported.
func Endpoint(n networkops.Joinable, ep *dockernet.EndpointSettings) (executor.Endpoint, error) {
	e, err := endpointOf(n, ep)
	if err == nil && n.OnLAN() && !n.Range.IsValid() && !e.Wanted.IsValid() {
		err = needsAddress(n.Network, "give the container one with --ip")
	}
	return e, err
}

func endpointOf(n networkops.Joinable, ep *dockernet.EndpointSettings) (e executor.Endpoint, err error) {
	e.NetworkID = n.ID
	if ep == nil {
		return e, nil
	}
	e.Aliases, e.Links, e.Priority, e.DriverOpts = ep.Aliases, ep.Links, ep.GwPriority, ep.DriverOpts
	for name := range ep.DriverOpts {
		if strings.HasPrefix(name, swarmspec.DockerOptions) { // Docker ignores others, too
			return e, fault.NotSupported("not supported: endpoint option %s in network %s", name, n.Name)
		}
	}
	if ep.MacAddress != "" {
		mac, err := net.ParseMAC(ep.MacAddress)
		if err != nil || len(mac) != 6 || mac[0]&1 != 0 {
			return e, fault.Invalid("invalid MAC address: %s", ep.MacAddress)
		}
		e.MAC = mac.String()
	}
	ipam := ep.IPAMConfig
	switch {
	case ipam == nil:
		return e, nil
	case len(ipam.LinkLocalIPs) > 0 && platform.OS == "freebsd":
		return e, fault.NotSupported("not supported on FreeBSD: link-local addresses of containers (network %s)", n.Name)
	}
	for _, a := range ipam.LinkLocalIPs {
		if ip, err := netip.ParseAddr(a); err != nil || !ip.Is4() || !ip.IsLinkLocalUnicast() {
			return e, fault.Invalid("invalid link-local IP address: %s: must be in 169.254.0.0/16", a)
		}
	}
	e.LinkLocal = ipam.LinkLocalIPs
	if ipam.IPv6Address != "" {
		if e.Wanted6, err = chosenIPv6(n, ipam.IPv6Address); err != nil {
			return e, err
		}
		if n.VNI != 0 {
			e.Wanted, err = pairedIPv4(n, e.Wanted6, ipam.IPv4Address)
			return e, err
		}
	}
	switch {
	case ipam.IPv4Address == "":
		return e, nil
	case n.ID == network.DefaultID:
		return e, fault.Invalid("user specified IP address is supported on user defined networks only")
	case !n.Fixed:
		return e, fault.Invalid("user specified IP address is supported only when connecting to networks with user configured subnets")
	}
	if e.Wanted, err = netip.ParseAddr(ipam.IPv4Address); err != nil || !e.Wanted.Is4() {
		return e, fault.Invalid("invalid IPv4 address: %s", ipam.IPv4Address)
	}
	if n.Subnet.IsValid() && !n.Subnet.Contains(e.Wanted) {
		return e, fault.Invalid("Invalid address %s: It does not belong to any of this network's subnets", e.Wanted)
	}
	return e, nil
}

// chosenIPv6 returns the IPv6 address that a user wants for a container in the network.
func chosenIPv6(n networkops.Joinable, text string) (netip.Addr, error) {
	addr, err := netip.ParseAddr(text)
	switch {
	case err != nil || !addr.Is6() || addr.Zone() != "":
		return addr, fault.Invalid("invalid IPv6 address: %s", text)
	case n.ID == network.DefaultID:
		return addr, fault.Invalid("user specified IP address is supported on user defined networks only")
	case !n.Subnet6.Contains(addr):
		return addr, fault.Invalid("Invalid address %s: It does not belong to any of this network's subnets", addr)
	}
	return addr, nil
}

// pairedIPv4 returns the IPv4 address that a container needs to get addr6 in an overlay network.
// chosen is the one that the user wants, or "".
func pairedIPv4(n networkops.Joinable, addr6 netip.Addr, chosen string) (netip.Addr, error) {
	addr := network.OverlayAddr4(n.Subnet, n.Subnet6, addr6)
	switch {
	case !addr.IsValid():
		used := netip.PrefixFrom(n.Subnet6.Addr(), 128-32+n.Subnet.Bits())
		return addr, fault.Invalid("invalid address %s: overlay network %s uses only %s, one address for each in %s", addr6, n.Name, used, n.Subnet)
	case chosen != "" && chosen != addr.String():
		return addr, fault.Invalid("invalid address %s: in overlay network %s it goes with %s, not with %s", addr6, n.Name, addr, chosen)
	}
	return addr, nil
}
