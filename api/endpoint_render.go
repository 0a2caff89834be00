// SPDX-License-Identifier: BSD-2-Clause

package api

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"slices"

	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/network"

	"satld/executor"
	"satld/internal/platform"
	satlnetwork "satld/network"
)

// endpoints returns a container's endpoints by network name. Those of a container that does not
// run have no addresses.
func endpoints(c executor.Snapshot, names func(string) string) map[string]*network.EndpointSettings {
	out := map[string]*network.EndpointSettings{}
	for _, e := range c.Endpoints {
		ep := &network.EndpointSettings{
			NetworkID: e.NetworkID, Aliases: slices.Clone(e.Aliases), Links: e.Links, MacAddress: e.MAC, DriverOpts: e.DriverOpts, GwPriority: e.Priority,
		}
		if e.Wanted.IsValid() || e.Wanted6.IsValid() || len(e.LinkLocal) > 0 {
			ep.IPAMConfig = &network.EndpointIPAMConfig{LinkLocalIPs: e.LinkLocal}
		}
		if e.Wanted.IsValid() {
			ep.IPAMConfig.IPv4Address = e.Wanted.String()
		}
		if e.Wanted6.IsValid() {
			ep.IPAMConfig.IPv6Address = e.Wanted6.String()
		}
		if c.State.Live() {
			ep.EndpointID = endpointID(c.ID, e.NetworkID)
			if e.NetworkID != satlnetwork.DefaultID && e.NetworkID != satlnetwork.NoneID {
				ep.DNSNames = dnsNames(c, e)
			}
			if at := attachmentIn(c, e.NetworkID); at.Addr.IsValid() {
				ep.MacAddress, ep.IPAddress, ep.IPPrefixLen = at.MAC, at.Addr.Addr().String(), at.Addr.Bits()
				if at.Gateway.IsValid() {
					ep.Gateway = at.Gateway.String()
				}
				if at.Addr6.IsValid() {
					ep.GlobalIPv6Address, ep.GlobalIPv6PrefixLen = at.Addr6.Addr().String(), at.Addr6.Bits()
				}
				if at.Gateway6.IsValid() {
					ep.IPv6Gateway = at.Gateway6.String()
				}
				// As in Docker. Other containers show only addresses that were asked for: a client that
				// recreates one would request the address as a fixed one, which most networks refuse.
				if c.TaskID != "" {
					ep.IPAMConfig = &network.EndpointIPAMConfig{IPv4Address: ep.IPAddress, IPv6Address: ep.GlobalIPv6Address}
				}
			}
		}
		out[names(e.NetworkID)] = ep
	}
	if len(out) == 0 && networkMode(c).IsHost() {
		out[network.NetworkHost] = &network.EndpointSettings{NetworkID: hostNetworkID}
		if c.State.Live() {
			out[network.NetworkHost].EndpointID = endpointID(c.ID, hostNetworkID)
		}
	}
	return out
}

// attachmentIn returns the container's interface in a network, or a zero one.
func attachmentIn(c executor.Snapshot, networkID string) satlnetwork.Attachment {
	for _, at := range c.Networks {
		if at.NetworkID == networkID {
			return at
		}
	}
	return satlnetwork.Attachment{}
}

// dnsNames returns the names by which others in a network reach the container.
func dnsNames(c executor.Snapshot, e executor.Endpoint) []string {
	var out []string
	add := func(name string) {
		if name != "" && !slices.Contains(out, name) {
			out = append(out, name)
		}
	}
	add(c.Name)
	for _, a := range e.Aliases {
		add(a)
	}
	add(shortID(c.ID))
	if c.Config != nil {
		add(c.Config.Hostname)
	}
	return out
}

// networkMode returns the effective network mode. Tasks have no mode: they join the host
// network by name.
func networkMode(c executor.Snapshot) container.NetworkMode {
	switch {
	case c.HostNetwork:
		return network.NetworkHost
	case c.HostConfig == nil:
		return network.NetworkDefault
	}
	return c.HostConfig.NetworkMode
}

// endpointID derives the ID of a container's endpoint in a network.
func endpointID(containerID, networkID string) string {
	sum := sha256.Sum256([]byte(containerID + " " + networkID))
	return hex.EncodeToString(sum[:])
}

// shownLinks returns links as Docker shows them: /CONTAINER:/OWN NAME/ALIAS.
func shownLinks(c executor.Snapshot) (out []string) {
	if c.HostConfig == nil {
		return nil
	}
	for _, l := range c.HostConfig.Links {
		name, alias := executor.SplitLink(l)
		out = append(out, "/"+name+":/"+c.Name+"/"+alias)
	}
	return out
}

func networkSettings(c executor.Snapshot, names func(string) string) *container.NetworkSettings {
	out := &container.NetworkSettings{Networks: endpoints(c, names)}
	out.Ports = portMap(c)
	if c.State.Live() {
		out.SandboxID = c.ID
		if platform.OS == "linux" && c.Pid > 0 { // for nsenter --net
			out.SandboxKey = fmt.Sprintf("/proc/%d/ns/net", c.Pid)
		}
	}
	// Deprecated, but still used by scripts: the address in the default network,
	// here the container's first.
	if len(c.Networks) > 0 {
		if ep := out.Networks[names(c.Networks[0].NetworkID)]; ep != nil {
			out.DefaultNetworkSettings = container.DefaultNetworkSettings{
				EndpointID: ep.EndpointID, Gateway: ep.Gateway, IPAddress: ep.IPAddress, IPPrefixLen: ep.IPPrefixLen,
				GlobalIPv6Address: ep.GlobalIPv6Address, GlobalIPv6PrefixLen: ep.GlobalIPv6PrefixLen,
				IPv6Gateway: ep.IPv6Gateway, MacAddress: ep.MacAddress,
			}
		}
	}
	return out
}

// withOldAliases adds the short ID and hostname to the aliases in user-defined
// networks, as API versions before 1.45 do once a container has been started.
func withOldAliases(c *container.InspectResponse) {
	if c.State.Status == container.StateCreated {
		return
	}
	for name, ep := range c.NetworkSettings.Networks {
		if container.NetworkMode(name).IsUserDefined() {
			for _, alias := range []string{shortID(c.ID), c.Config.Hostname} {
				if alias != "" && !slices.Contains(ep.Aliases, alias) {
					ep.Aliases = append(ep.Aliases, alias)
				}
			}
		}
	}
}
