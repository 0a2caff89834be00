// SPDX-License-Identifier: BSD-2-Clause

package api

import (
	"context"
	"net"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"runtime"
	"time"

	"github.com/docker/docker/api/types/registry"
	"github.com/docker/docker/api/types/swarm"
	"github.com/docker/docker/api/types/system"
	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/cluster"
	"satld/executor"
	"satld/internal/escape"
	"satld/jail/cgroup"
	"satld/volume"
)

// info describes the daemon and its cluster. It waits for the store only during the first
// seconds after the daemon's start. After that, and without a store, it reports the rest.
func (h *systemHandler) info(w http.ResponseWriter, r *http.Request) error {
	if !h.cluster.Locked() {
		_ = within(r.Context(), h.loadTimeout-time.Since(h.started), h.cluster.Loaded) // swarmInfo reports a failure
	}
	runtimeName, can := filepath.Base(h.runtime), cgroup.Supported()
	info := system.Info{
		ID: h.cluster.NodeID(), Name: escape.Line(h.nodeName), ServerVersion: h.version,
		Images: len(h.images.List()),
		Driver: h.images.Driver(""), DriverStatus: [][2]string{{"Root Dir", h.root}}, DockerRootDir: h.root,
		Plugins: system.PluginsInfo{
			Volume: []string{volume.Driver}, Network: []string{"bridge", "host", "null", "overlay"}, Log: executor.LogDrivers(),
		},
		MemoryLimit: h.host.limits, CPUCfsPeriod: h.host.limits, CPUCfsQuota: h.host.limits, PidsLimit: h.host.limits,
		SwapLimit: can.Swap, OomKillDisable: can.OOMKillDisable, CPUShares: can.CPUShares, CPUSet: can.CPUSet,
		IPv4Forwarding: true,
		Debug:          h.debug, NFd: openFiles(), NGoroutines: runtime.NumGoroutine(),
		SystemTime: time.Now().UTC().Format(time.RFC3339Nano), LoggingDriver: "json-file",
		CgroupDriver: h.host.cgroupDriver, CgroupVersion: h.host.cgroupVersion,
		KernelVersion: h.host.kernel, OperatingSystem: h.host.os, OSVersion: h.host.osVersion,
		OSType: runtime.GOOS, Architecture: executor.Machine(), NCPU: runtime.NumCPU(), MemTotal: h.host.memory,
		IndexServerAddress: "https://index.docker.io/v1/",
		RegistryConfig: &registry.ServiceConfig{
			InsecureRegistryCIDRs: loopbackCIDRs(),
			IndexConfigs:          map[string]*registry.IndexInfo{"docker.io": {Name: "docker.io", Mirrors: []string{}, Secure: true, Official: true}},
			Mirrors:               []string{},
		},
		HTTPProxy: proxyEnv("HTTP_PROXY"), HTTPSProxy: proxyEnv("HTTPS_PROXY"), NoProxy: os.Getenv("NO_PROXY"),
		Labels: []string{}, SecurityOptions: append([]string{}, h.securityOptions...), CDISpecDirs: []string{},
		Runtimes:       map[string]system.RuntimeWithStatus{runtimeName: {Runtime: system.Runtime{Path: h.runtime}}},
		DefaultRuntime: runtimeName,
		// Containers keep running while the daemon is down.
		LiveRestoreEnabled: true,
	}
	if sinceVersion(r, "1.49") && h.redirect != "" {
		info.FirewallBackend = &system.FirewallInfo{Driver: h.redirect}
	}
	for _, c := range h.containers.List() {
		info.Containers++
		switch c.State {
		case executor.Running:
			info.ContainersRunning++
		case executor.Paused:
			info.ContainersPaused++
		default:
			info.ContainersStopped++
		}
	}
	ctx, cancel := context.WithTimeout(r.Context(), controlTimeout)
	defer cancel()
	info.Swarm = h.swarmInfo(ctx)
	info.Warnings = info.Swarm.Warnings
	if h.warnings != nil {
		for _, w := range h.warnings() {
			info.Warnings = append(info.Warnings, "WARNING: "+w)
		}
	}
	if h.trafficStatus != nil {
		if problems := h.trafficStatus(); problems != "" {
			info.Warnings = append(info.Warnings, "WARNING: published ports: "+problems)
		}
	}
	info.Warnings = escape.Lines(info.Warnings)
	return writeJSON(w, http.StatusOK, &info)
}

// swarmInfo describes the cluster as this node sees it.
func (h *systemHandler) swarmInfo(ctx context.Context) swarm.Info {
	c := h.cluster
	if !c.Active() {
		return swarm.Info{LocalNodeState: swarm.LocalNodeStateInactive}
	}
	if c.Locked() {
		return swarm.Info{NodeID: c.NodeID(), LocalNodeState: swarm.LocalNodeStateLocked, Error: errorText(cluster.ErrLocked)}
	}
	info := swarm.Info{NodeID: c.NodeID(), LocalNodeState: swarm.LocalNodeStateActive, ControlAvailable: c.Manager()}
	info.NodeAddr = c.AdvertiseAddr()
	if host, _, err := net.SplitHostPort(info.NodeAddr); err == nil {
		info.NodeAddr = host
	}
	for _, p := range c.Managers() {
		info.RemoteManagers = append(info.RemoteManagers, swarm.Peer{NodeID: p.NodeID, Addr: p.Addr})
	}
	if !info.ControlAvailable {
		return info
	}
	var nodes []*api.Node
	c.Store().View(func(tx store.ReadTx) { nodes, _ = store.FindNodes(tx, store.All) })
	info.Nodes = len(nodes)
	for _, n := range nodes {
		if n.Role == api.NodeRoleManager {
			info.Managers++
		}
	}
	object, err := clusterObject(ctx, c.Control())
	if err == nil {
		err = within(ctx, 0, c.Ready)
	}
	if err != nil {
		info.Error = errorText(err)
	}
	if object == nil {
		return info
	}
	shown := renderSwarm(object).ClusterInfo
	info.Cluster = &shown
	if object.Spec.EncryptionConfig.AutoLockManagers && !c.UsesUnlockKey() {
		info.Warnings = append(info.Warnings, "WARNING: autolock has no effect until the unlock key has been read: run `docker swarm unlock-key`. "+
			"If you have, this manager cannot write its key file: see the log")
	}
	if info.Managers == 2 {
		info.Warnings = append(info.Warnings, "WARNING: Running Swarm in a two-manager configuration. This configuration provides no fault tolerance, and poses a high risk to lose control over the cluster.")
	}
	return info
}

// loopbackCIDRs returns the addresses of registries that are used over plain HTTP.
func loopbackCIDRs() []*registry.NetIPNet {
	var out []*registry.NetIPNet
	for _, cidr := range []string{"::1/128", "127.0.0.0/8"} {
		if _, n, err := net.ParseCIDR(cidr); err == nil {
			out = append(out, (*registry.NetIPNet)(n))
		}
	}
	return out
}

// proxyEnv returns a proxy setting of the daemon's environment without its password.
func proxyEnv(name string) string {
	v := os.Getenv(name)
	if u, err := url.Parse(v); err == nil && u.User != nil {
		return u.Redacted()
	}
	return v
}
