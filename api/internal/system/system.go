// SPDX-License-Identifier: BSD-2-Clause

// Package system serves what describes the daemon: /_ping, /version, /info, /auth, /events, /system/df
// and the metrics.
package system

import (
	"cmp"
	"context"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"os"
	"path/filepath"
	"runtime"
	"time"

	"github.com/docker/docker/api/types"
	buildtypes "github.com/docker/docker/api/types/build"
	"github.com/docker/docker/api/types/container"
	imagetypes "github.com/docker/docker/api/types/image"
	"github.com/docker/docker/api/types/registry"
	"github.com/docker/docker/api/types/swarm"
	"github.com/docker/docker/api/types/system"
	volumetypes "github.com/docker/docker/api/types/volume"
	"github.com/moby/swarmkit/v2/api"

	"satld/api/internal/hostfacts"
	"satld/api/internal/httpx"
	"satld/cluster"
	"satld/cluster/access"
	"satld/cluster/objects"
	"satld/executor"
	"satld/image"
	"satld/internal/host/registries"
	"satld/internal/model/credentials"
	"satld/internal/model/events"
	"satld/internal/util/escape"
	"satld/internal/util/fault"
	"satld/jail/cgroup"
	"satld/network"
	"satld/volume"
)

// Cluster describes this node and its role in the cluster.
type Cluster interface {
	access.State
	objects.Reader
	Leader() bool
	AdvertiseAddr() string // host:port
	Managers() []api.Peer
	Status() cluster.Status
	UsesUnlockKey() bool
}

// Handler serves the daemon's description, and collects its metrics.
type Handler struct {
	Cluster    Cluster
	Containers interface {
		List() []executor.Snapshot
		Stats(ctx context.Context, nameOrID string) (container.StatsResponse, error)
	}
	Images interface {
		List() []image.Image
		Driver(containerID string) string
	}
	Registries *registries.Client
	Events     *events.Log
	Usage      Usage

	Version, Commit, BuildTime        string
	EngineVersion                     string // for clients, in place of Version; may be ""
	Root, NodeName, Runtime, Redirect string
	NetworkPool                       netip.Prefix
	Debug                             bool
	SecurityOptions                   []string
	Warnings                          func() []string
	TrafficStatus                     func() string

	Host        hostfacts.Facts
	Started     time.Time
	LoadTimeout time.Duration // how long after the start info waits for the store
}

// Routes registers the routes.
func (h *Handler) Routes(r httpx.Router) {
	early := r.WhileLoading()
	early.Get("/_ping", h.ping)
	early.Head("/_ping", h.ping)
	early.Get("/version", h.serveVersion)
	early.Get("/info", h.info)
	early.Post("/auth", httpx.WithBody(h.authenticate))
	early.Get("/events", h.streamEvents)
	early.Get("/system/df", h.usage)
	r.Options(func(http.ResponseWriter, *http.Request) error { return nil })
}

// ping answers even while the store is loading.
func (h *Handler) ping(w http.ResponseWriter, r *http.Request) error {
	header := w.Header()
	header.Set("Cache-Control", "no-cache, no-store, must-revalidate")
	header.Set("Pragma", "no-cache")
	header.Set("Swarm", h.swarmStatus())
	header.Set("Content-Type", "text/plain; charset=utf-8")
	if r.Method == http.MethodHead {
		header.Set("Content-Length", "0")
		w.WriteHeader(http.StatusOK)
		return nil
	}
	_, err := w.Write([]byte("OK"))
	return err
}

func (h *Handler) swarmStatus() string {
	switch {
	case !h.Cluster.Active():
		return "inactive"
	case h.Cluster.Manager():
		return "active/manager"
	}
	return "active/worker"
}

func (h *Handler) serveVersion(w http.ResponseWriter, _ *http.Request) error {
	v := types.Version{
		Version: cmp.Or(h.EngineVersion, h.Version), APIVersion: httpx.MaxVersion, MinAPIVersion: httpx.MinVersion, GitCommit: h.Commit,
		GoVersion: runtime.Version(), Os: runtime.GOOS, Arch: runtime.GOARCH, KernelVersion: h.Host.Kernel, BuildTime: h.BuildTime,
	}
	v.Platform.Name = "satld"
	v.Components = []types.ComponentVersion{{
		Name: "Engine", Version: v.Version,
		Details: map[string]string{
			"ApiVersion": v.APIVersion, "MinAPIVersion": v.MinAPIVersion, "GitCommit": v.GitCommit, "GoVersion": v.GoVersion,
			"Os": v.Os, "Arch": v.Arch, "KernelVersion": v.KernelVersion, "BuildTime": v.BuildTime, "Experimental": "false",
		},
	}}
	if h.EngineVersion != "" {
		v.Components = append(v.Components, types.ComponentVersion{Name: "satld", Version: h.Version})
	}
	return httpx.WriteJSON(w, http.StatusOK, &v)
}

// info describes the daemon and its cluster. It waits for the store only during the first
// seconds after the daemon's start. After that, and without a store, it reports the rest.
func (h *Handler) info(w http.ResponseWriter, r *http.Request) error {
	if !h.Cluster.Locked() {
		_ = access.Within(r.Context(), h.LoadTimeout-time.Since(h.Started), h.Cluster.Loaded) // swarmInfo reports a failure
	}
	runtimeName, can := filepath.Base(h.Runtime), cgroup.Supported()
	info := system.Info{
		ID: h.Cluster.NodeID(), Name: escape.Line(h.NodeName), ServerVersion: cmp.Or(h.EngineVersion, h.Version),
		Images: len(h.Images.List()),
		Driver: h.Images.Driver(""), DriverStatus: [][2]string{{"Root Dir", h.Root}}, DockerRootDir: h.Root,
		Plugins: system.PluginsInfo{
			Volume: []string{volume.Driver}, Network: []string{"bridge", "host", "macvlan", "null", "overlay"}, Log: executor.LogDrivers(),
		},
		MemoryLimit: h.Host.Limits, CPUCfsPeriod: h.Host.Limits, CPUCfsQuota: h.Host.Limits, PidsLimit: h.Host.Limits,
		SwapLimit: can.Swap, OomKillDisable: can.OOMKillDisable, CPUShares: can.CPUShares, CPUSet: can.CPUSet,
		IPv4Forwarding: true,
		Debug:          h.Debug, NFd: hostfacts.OpenFiles(), NGoroutines: runtime.NumGoroutine(),
		SystemTime: time.Now().UTC().Format(time.RFC3339Nano), LoggingDriver: "json-file",
		CgroupDriver: h.Host.CgroupDriver, CgroupVersion: h.Host.CgroupVersion,
		KernelVersion: h.Host.Kernel, OperatingSystem: h.Host.OS, OSVersion: h.Host.OSVersion,
		OSType: runtime.GOOS, Architecture: executor.Machine(), NCPU: runtime.NumCPU(), MemTotal: h.Host.Memory,
		IndexServerAddress: "https://index.docker.io/v1/",
		RegistryConfig:     h.Registries.Describe(),
		HTTPProxy:          proxyEnv("HTTP_PROXY"), HTTPSProxy: proxyEnv("HTTPS_PROXY"), NoProxy: os.Getenv("NO_PROXY"),
		Labels: []string{}, SecurityOptions: append([]string{}, h.SecurityOptions...), CDISpecDirs: []string{},
		Runtimes:       map[string]system.RuntimeWithStatus{runtimeName: {Runtime: system.Runtime{Path: h.Runtime}}},
		DefaultRuntime: runtimeName,
		// Containers keep running while the daemon is down.
		LiveRestoreEnabled: true,
	}
	if h.NetworkPool.IsValid() {
		info.DefaultAddressPools = []system.NetworkAddressPool{{Base: h.NetworkPool.String(), Size: network.BlockBits}}
	}
	if httpx.SinceVersion(r, "1.49") && h.Redirect != "" {
		info.FirewallBackend = &system.FirewallInfo{Driver: h.Redirect}
	}
	for _, c := range h.Containers.List() {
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
	ctx, cancel := context.WithTimeout(r.Context(), httpx.ControlTimeout)
	defer cancel()
	info.Swarm = h.swarmInfo(ctx)
	info.Warnings = info.Swarm.Warnings
	for _, w := range h.Warnings() {
		info.Warnings = append(info.Warnings, "WARNING: "+w)
	}
	if problems := h.TrafficStatus(); problems != "" {
		info.Warnings = append(info.Warnings, "WARNING: published ports: "+problems)
	}
	info.Warnings = escape.Lines(info.Warnings)
	return httpx.WriteJSON(w, http.StatusOK, &info)
}

// swarmInfo describes the cluster as this node sees it.
func (h *Handler) swarmInfo(ctx context.Context) swarm.Info {
	c := h.Cluster
	if !c.Active() {
		return swarm.Info{LocalNodeState: swarm.LocalNodeStateInactive}
	}
	if c.Locked() {
		return swarm.Info{NodeID: c.NodeID(), LocalNodeState: swarm.LocalNodeStateLocked, Error: fault.Text(cluster.ErrLocked)}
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
	nodes := objects.Nodes(c)
	info.Nodes = len(nodes)
	for _, n := range nodes {
		if n.Role == api.NodeRoleManager {
			info.Managers++
		}
	}
	object, err := objects.ClusterObject(ctx, c)
	if err == nil {
		err = access.Within(ctx, 0, c.Ready)
	}
	if err != nil {
		info.Error = fault.Text(err)
	}
	if object == nil {
		return info
	}
	info.Cluster = new(objects.Swarm(object).ClusterInfo)
	if object.Spec.EncryptionConfig.AutoLockManagers && !c.UsesUnlockKey() {
		info.Warnings = append(info.Warnings, "WARNING: autolock has no effect until the unlock key has been read: run `docker swarm unlock-key`. "+
			"If you have, this manager cannot write its key file: see the log")
	}
	if info.Managers == 2 {
		info.Warnings = append(info.Warnings, "WARNING: Running Swarm in a two-manager configuration. This configuration provides no fault tolerance, and poses a high risk to lose control over the cluster.")
	}
	return info
}

// proxyEnv returns a proxy setting of the daemon's environment without its password.
func proxyEnv(name string) string {
	v := os.Getenv(name)
	if u, err := url.Parse(v); err == nil && u.User != nil {
		return u.Redacted()
	}
	return v
}

// authTimeout bounds a check of credentials with a registry.
const authTimeout = 15 * time.Second

// authenticate checks credentials with their registry, for `docker login`. It stores
// nothing: clients send credentials with each request that needs them.
func (h *Handler) authenticate(w http.ResponseWriter, r *http.Request, auth registry.AuthConfig) error {
	ctx, cancel := context.WithTimeout(r.Context(), authTimeout)
	defer cancel()
	err := h.Registries.Login(ctx, auth.ServerAddress, credentials.FromDocker(auth))
	return httpx.Result(w, &registry.AuthenticateOKBody{Status: "Login Succeeded"}, err)
}

// Usage measures each kind of object for /system/df.
type Usage struct {
	Images     func(*http.Request) (layersSize int64, images []*imagetypes.Summary)
	Containers func(context.Context) []*container.Summary
	Volumes    func(context.Context) []*volumetypes.Volume
	BuildCache func(context.Context) ([]*buildtypes.CacheRecord, error)
}

// usage returns the sizes of images, containers, volumes and the build cache.
// Objects that were not requested are null.
func (h *Handler) usage(w http.ResponseWriter, r *http.Request) error {
	requested := map[types.DiskUsageObject]bool{}
	values, filtered := r.URL.Query()["type"]
	for _, v := range values {
		switch o := types.DiskUsageObject(v); o {
		case types.ContainerObject, types.ImageObject, types.VolumeObject, types.BuildCacheObject:
			requested[o] = true
		default:
			return fault.Invalid("unknown object type: %s", v)
		}
	}
	all := !filtered || !httpx.SinceVersion(r, "1.42")
	var out types.DiskUsage
	if all || requested[types.ImageObject] {
		out.LayersSize, out.Images = h.Usage.Images(r)
	}
	if all || requested[types.ContainerObject] {
		out.Containers = h.Usage.Containers(r.Context())
	}
	if all || requested[types.VolumeObject] {
		out.Volumes = h.Usage.Volumes(r.Context())
	}
	if all || requested[types.BuildCacheObject] {
		var err error
		if out.BuildCache, err = h.Usage.BuildCache(r.Context()); err != nil {
			return err
		}
	}
	return httpx.WriteJSON(w, http.StatusOK, &out)
}
