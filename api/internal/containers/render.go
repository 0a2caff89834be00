// SPDX-License-Identifier: BSD-2-Clause

package containers

import (
	"cmp"
	"fmt"
	"maps"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/mount"
	dockernet "github.com/docker/docker/api/types/network"
	"github.com/docker/docker/api/types/storage"
	"github.com/docker/docker/pkg/stringid"
	"github.com/docker/go-connections/nat"
	"github.com/docker/go-units"

	"satld/cluster/networkops"
	"satld/executor"
	"satld/healthcheck"
	"satld/internal/host/platform"
	"satld/jail"
	"satld/network"
)

// containerSummary renders an entry of `docker ps`. names maps network IDs to names.
func containerSummary(c executor.Snapshot, image string, names func(string) string, now time.Time) *container.Summary {
	sum := &container.Summary{
		ID:              c.ID,
		Names:           []string{"/" + c.Name},
		Image:           image,
		ImageID:         c.ImageID,
		Command:         commandLine(c.Args),
		Created:         c.Created.Unix(),
		Ports:           listedPorts(c),
		Labels:          shownLabels(c),
		State:           c.State.String(),
		Status:          containerStatus(c, now),
		NetworkSettings: &container.NetworkSettingsSummary{Networks: endpoints(c, names)},
		Mounts:          shownMounts(c),
	}
	sum.HostConfig.NetworkMode = string(networkMode(c))
	if c.HostConfig != nil {
		sum.HostConfig.Annotations = c.HostConfig.Annotations
	}
	return sum
}

// containerStatus returns the STATUS column of `docker ps`.
func containerStatus(c executor.Snapshot, now time.Time) string {
	ago := func(t time.Time) string { return units.HumanDuration(max(0, now.Sub(t))) }
	switch c.State {
	case executor.Running:
		if c.Health != nil {
			return fmt.Sprintf("Up %s (%s)", ago(c.Started), c.Health)
		}
		return "Up " + ago(c.Started)
	case executor.Paused:
		return fmt.Sprintf("Up %s (Paused)", ago(c.Started))
	case executor.Removing:
		return "Removal In Progress"
	case executor.Dead:
		return "Dead"
	case executor.Restarting:
		return fmt.Sprintf("Restarting (%d) %s ago", c.ExitCode, ago(c.Finished))
	case executor.Exited:
		return fmt.Sprintf("Exited (%d) %s ago", c.ExitCode, ago(c.Finished))
	}
	return "Created"
}

// commandLine returns the COMMAND column of `docker ps`, with quotes around
// arguments that contain spaces.
func commandLine(args []string) string {
	out := slices.Clone(args)
	for i, arg := range out {
		if i > 0 && strings.Contains(arg, " ") {
			out[i] = "'" + arg + "'"
		}
	}
	return strings.Join(out, " ")
}

// shownLabels returns a container's labels, including those that identify its task.
func shownLabels(c executor.Snapshot) map[string]string {
	labels := map[string]string{}
	if c.Config != nil {
		maps.Copy(labels, c.Config.Labels)
	}
	maps.Copy(labels, c.ComposeLabels)
	if c.TaskID != "" {
		maps.Copy(labels, map[string]string{
			"com.docker.swarm.node.id":      c.NodeID,
			"com.docker.swarm.service.id":   c.ServiceID,
			"com.docker.swarm.service.name": c.ServiceName,
			"com.docker.swarm.task":         "",
			"com.docker.swarm.task.id":      c.TaskID,
			"com.docker.swarm.task.name":    c.Name,
		})
	}
	return labels
}

// shownMounts returns a container's mounts. Unlike Docker's list it includes those of --tmpfs, in the
// form of --mount type=tmpfs.
func shownMounts(c executor.Snapshot) []container.MountPoint {
	mounts := append([]container.MountPoint{}, c.Mounts...)
	if c.HostConfig == nil {
		return mounts
	}
	for _, target := range slices.Sorted(maps.Keys(c.HostConfig.Tmpfs)) {
		options := strings.Split(c.HostConfig.Tmpfs[target], ",")
		options = slices.DeleteFunc(options, func(o string) bool { return o != "ro" && o != "rw" })
		writable := len(options) == 0 || options[len(options)-1] == "rw"
		mounts = append(mounts, container.MountPoint{Type: mount.TypeTmpfs, Destination: target, RW: writable})
	}
	return mounts
}

// portMap returns the published ports of a running container, and its exposed ports
// without a binding.
func portMap(c executor.Snapshot) nat.PortMap {
	ports := nat.PortMap{}
	if !c.State.Live() {
		return ports
	}
	if c.Config != nil {
		for p := range c.Config.ExposedPorts {
			ports[p] = nil
		}
	}
	if c.OnlyInternal {
		return ports
	}
	for _, b := range c.Ports {
		p := nat.Port(fmt.Sprintf("%d/%s", b.Target, b.Proto))
		for _, k := range b.Keys() {
			if k.IPv6() && !platform.IPv6() {
				continue
			}
			ports[p] = append(ports[p], nat.PortBinding{HostIP: k.HostIP.String(), HostPort: strconv.Itoa(int(k.Published))})
		}
	}
	return ports
}

// listedPorts returns portMap as a sorted list.
func listedPorts(c executor.Snapshot) []container.Port {
	ports := []container.Port{}
	for p, bindings := range portMap(c) {
		private := uint16(p.Int())
		if len(bindings) == 0 {
			ports = append(ports, container.Port{PrivatePort: private, Type: p.Proto()})
		}
		for _, b := range bindings {
			public, _ := strconv.ParseUint(b.HostPort, 10, 16) // rendered above
			ports = append(ports, container.Port{IP: b.HostIP, PrivatePort: private, PublicPort: uint16(public), Type: p.Proto()})
		}
	}
	slices.SortFunc(ports, func(a, b container.Port) int {
		return cmp.Or(cmp.Compare(a.PrivatePort, b.PrivatePort), cmp.Compare(a.Type, b.Type),
			cmp.Compare(a.IP, b.IP), cmp.Compare(a.PublicPort, b.PublicPort))
	})
	return ports
}

// containerJSON renders `docker inspect`. As in Docker, State.Health exists only if
// there is a probe, and its Log is never null.
func containerJSON(c executor.Snapshot, driver string, names func(string) string) *container.InspectResponse {
	base := &container.ContainerJSONBase{
		ID:      c.ID,
		Created: c.Created.UTC().Format(time.RFC3339Nano),
		Args:    []string{},
		State: &container.State{
			Status:     c.State.String(),
			Running:    c.State.Up(),
			Paused:     c.State == executor.Paused,
			Restarting: c.State == executor.Restarting,
			OOMKilled:  c.OOMKilled,
			Dead:       c.State == executor.Dead,
			ExitCode:   c.ExitCode,
			Error:      c.Error,
			StartedAt:  c.Started.UTC().Format(time.RFC3339Nano),
			FinishedAt: c.Finished.UTC().Format(time.RFC3339Nano),
			Health:     inspectedHealth(c.Health),
		},
		Image:        c.ImageID,
		Name:         "/" + c.Name,
		RestartCount: c.RestartCount,
		Driver:       driver,
		Platform:     runtime.GOOS,
		HostConfig:   &container.HostConfig{},
		GraphDriver:  storage.DriverData{Name: driver},
	}
	if c.State.Live() {
		base.State.Pid = c.Pid
	}
	if len(c.Args) > 0 {
		base.Path, base.Args = c.Args[0], append(base.Args, c.Args[1:]...)
	}
	if c.HostConfig != nil {
		*base.HostConfig = *c.HostConfig
	}
	base.HostConfig.NetworkMode = networkMode(c)
	base.HostConfig.Links = shownLinks(c)
	showHostDefaults(base.HostConfig)
	config := container.Config{}
	if c.Config != nil {
		config = *c.Config
	}
	config.Labels = shownLabels(c)
	return &container.InspectResponse{
		ContainerJSONBase: base,
		Mounts:            shownMounts(c),
		Config:            &config,
		NetworkSettings:   networkSettings(c, names),
	}
}

// defaultShmSize is the default size of /dev/shm in bytes (jail.Spec).
const defaultShmSize = 64 << 20

// showHostDefaults fills in the defaults that are in effect.
func showHostDefaults(h *container.HostConfig) {
	if h.PortBindings == nil {
		h.PortBindings = nat.PortMap{}
	}
	h.LogConfig.Type = cmp.Or(h.LogConfig.Type, "json-file")
	if h.LogConfig.Config == nil {
		h.LogConfig.Config = map[string]string{}
	}
	h.IpcMode = cmp.Or(h.IpcMode, container.IPCModePrivate)
	h.ShmSize = cmp.Or(h.ShmSize, defaultShmSize)
	h.Isolation = cmp.Or(h.Isolation, container.IsolationDefault)
	if platform.OS != "linux" {
		return
	}
	h.CgroupnsMode = cmp.Or(h.CgroupnsMode, container.CgroupnsModePrivate)
	if !h.Privileged && h.MaskedPaths == nil {
		h.MaskedPaths = jail.MaskedPaths
	}
	if !h.Privileged && h.ReadonlyPaths == nil {
		h.ReadonlyPaths = jail.ReadonlyPaths
	}
}

// inspectedHealth renders State.Health; it returns nil without a probe.
func inspectedHealth(h *healthcheck.Health) *container.Health {
	if h == nil {
		return nil
	}
	out := &container.Health{
		Status:        h.Status.String(),
		FailingStreak: h.Failing.Count,
		Log:           []*container.HealthcheckResult{},
	}
	for _, r := range h.Log {
		out.Log = append(out.Log, &container.HealthcheckResult{Start: r.Start, End: r.End, ExitCode: r.ExitCode, Output: r.Output})
	}
	return out
}

// endpoints returns a container's endpoints by network name. Those of a container that does not
// run have no addresses.
func endpoints(c executor.Snapshot, names func(string) string) map[string]*dockernet.EndpointSettings {
	out := map[string]*dockernet.EndpointSettings{}
	for _, e := range c.Endpoints {
		ep := &dockernet.EndpointSettings{
			NetworkID: e.NetworkID, Aliases: slices.Clone(e.Aliases), Links: e.Links, MacAddress: e.MAC, DriverOpts: e.DriverOpts, GwPriority: e.Priority,
		}
		if e.Wanted.IsValid() || e.Wanted6.IsValid() || len(e.LinkLocal) > 0 {
			ep.IPAMConfig = &dockernet.EndpointIPAMConfig{LinkLocalIPs: e.LinkLocal}
		}
		if e.Wanted.IsValid() {
			ep.IPAMConfig.IPv4Address = e.Wanted.String()
		}
		if e.Wanted6.IsValid() {
			ep.IPAMConfig.IPv6Address = e.Wanted6.String()
		}
		if c.State.Live() {
			ep.EndpointID = networkops.EndpointID(c.ID, e.NetworkID)
			if e.NetworkID != network.DefaultID && e.NetworkID != network.NoneID {
				ep.DNSNames = dnsNames(c, e)
			}
			if at := networkops.AttachmentIn(c, e.NetworkID); at.Addr.IsValid() {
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
					ep.IPAMConfig = &dockernet.EndpointIPAMConfig{IPv4Address: ep.IPAddress, IPv6Address: ep.GlobalIPv6Address}
				}
			}
		}
		out[names(e.NetworkID)] = ep
	}
	if len(out) == 0 && networkMode(c).IsHost() {
		out[dockernet.NetworkHost] = &dockernet.EndpointSettings{NetworkID: network.HostID}
		if c.State.Live() {
			out[dockernet.NetworkHost].EndpointID = networkops.EndpointID(c.ID, network.HostID)
		}
	}
	return out
}

// dnsNames returns the names by which others in a network reach the container.
func dnsNames(c executor.Snapshot, e executor.Endpoint) []string {
	names := slices.Concat([]string{c.Name}, e.Aliases, []string{stringid.TruncateID(c.ID)})
	if c.Config != nil {
		names = append(names, c.Config.Hostname)
	}
	return appendNew(nil, append(names, c.ComposeName)...)
}

// appendNew appends the names that are neither empty nor in the list already.
func appendNew(list []string, names ...string) []string {
	for _, name := range names {
		if name != "" && !slices.Contains(list, name) {
			list = append(list, name)
		}
	}
	return list
}

// networkMode returns the effective network mode. Tasks have no mode: they join the host
// network by name.
func networkMode(c executor.Snapshot) container.NetworkMode {
	switch {
	case c.HostNetwork:
		return dockernet.NetworkHost
	case c.HostConfig == nil:
		return dockernet.NetworkDefault
	}
	return c.HostConfig.NetworkMode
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
			ep.Aliases = appendNew(ep.Aliases, stringid.TruncateID(c.ID), c.Config.Hostname)
		}
	}
}
