// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/netip"
	"os"
	"path/filepath"
	"runtime/debug"
	"sync/atomic"
	"time"

	"github.com/containerd/errdefs"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"golang.org/x/sync/errgroup"

	"satld/api"
	"satld/api/apps"
	"satld/api/history"
	"satld/api/satl"
	"satld/build"
	"satld/cluster"
	"satld/cluster/imagecopy"
	"satld/cluster/networkops"
	"satld/cluster/peers"
	"satld/cluster/storeevents"
	"satld/cluster/volumeops"
	"satld/cmd/satld/internal/filterlimits"
	"satld/cmd/satld/internal/reclaim"
	"satld/executor"
	"satld/gateway"
	"satld/healthcheck"
	"satld/internal/host/command"
	"satld/internal/host/dnssockets"
	"satld/internal/host/imageuse"
	"satld/internal/host/platform"
	"satld/internal/host/porthealth"
	"satld/internal/model/events"
	"satld/internal/model/nodefault"
	"satld/internal/model/shutdown"
	"satld/internal/util/fault"
	"satld/internal/util/loop"
	"satld/internal/util/release"
	"satld/network/senders"
	"satld/network/wireguard"
	"satld/swarmspec"
	"satld/traffic"
	"satld/traffic/redirect"
	"satld/traffic/resolver"
	"satld/volume"
)

// settleRemote is the longest time after its start that the daemon keeps the previous
// daemon's redirects to tasks on other nodes. Meanwhile the cluster reports which of these tasks serve.
const settleRemote = 5 * time.Second

// daemon holds the parts of a running satld, in the order in which they are
// opened.
type daemon struct {
	cfg      Config
	log      *slog.Logger
	begun    time.Time
	hostname string
	self     string // path of this program
	systemd  notifySocket

	level          *slog.LevelVar // of log
	reloader       *reloader
	redescribe     chan struct{} // gets a value when this node's labels may have changed
	shutdownLimits atomic.Pointer[shutdown.Limits]
	servesApps     atomic.Bool

	host     *host
	socket   *api.Socket
	metrics  *prometheus.Registry
	history  history.Recorder
	deploys  history.Deploys
	monitor  *healthcheck.Monitor
	traffic  *traffic.Table
	gateway  *gateway.Keeper
	names    *resolver.Resolver
	networks *announcedNetworks
	peers    *overlayPeers
	senders  *senders.List
	claims   *claimKeeper
	mesh     *wireguard.Mesh
	events   *events.Log
	volumes  *volume.Store
	exec     *executor.Executor
	builder  *build.Builder

	imageUse  *imageuse.Ledger
	collector *reclaim.Collector

	// Nil until they are open. The parts above may need them before that.
	cluster atomic.Pointer[cluster.Node]
	api     atomic.Pointer[served]

	apps     *apps.Cache
	ports    *porthealth.Checker
	shutdown *shutdown.Node
	checks   *recentFindings

	repairFailures fault.Streak // of networkRepair
}

// served holds the API and the parts below it, which need the cluster.
type served struct {
	*api.Server
	networks *networkops.Operator
	copier   *imagecopy.Copier
}

// runDaemon runs satld until ctx ends. It leaves tasks, redirects and NAT in
// place, so that clients do not notice a restart or an upgrade. read returns the
// configuration again, for a reload.
func runDaemon(ctx context.Context, cfg Config, logs *logs, read func() (Config, error), hup <-chan os.Signal) (err error) {
	log := logs.Logger
	slog.SetDefault(log)
	begun, systemd := time.Now(), takeNotifySocket()
	if err := checkAddresses(ctx, cfg); err != nil {
		return err
	}
	start, err := withPassword(cfg)
	if err != nil {
		return err
	}
	hostname := cfg.NodeName
	if hostname == "" {
		if hostname, err = os.Hostname(); err != nil {
			return fmt.Errorf("read the hostname: %w", err)
		}
	}
	self, err := os.Executable()
	if err != nil {
		return fmt.Errorf("find this program: %w", err)
	}
	host, err := openHost(ctx, cfg, log, newRedirector)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, host.close()) }()

	// The socket exists for as long as containers can start: `run -v` would otherwise create a
	// directory in its place.
	socket, err := api.Listen(ctx, cfg.Socket, 0o660, cfg.SocketGroup)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, socket.Close()) }()

	d := &daemon{cfg: cfg, log: log, begun: begun, hostname: hostname, self: self, systemd: systemd, host: host, socket: socket, events: new(events.Log)}
	d.level, d.redescribe = logs.level, make(chan struct{}, 1)
	d.reloader = newReloader(start, read, hup, d.redescribe, log)
	d.shutdownLimits.Store(cfg.shutdownLimits())
	d.checks = &recentFindings{check: d.findings, log: log}
	d.openTraffic(ctx)
	if err := d.openGateway(); err != nil {
		return err
	}
	if err := d.openExecutor(ctx); err != nil {
		return err
	}
	defer d.exec.Close()
	if err := d.openCluster(ctx); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, d.cluster.Load().Close()) }()
	d.builder = build.New(build.Config{
		Images: d.host.images, Registries: d.host.registries, Runtime: d.host.runtime, Networks: d.host.networks, Events: d.events, Logger: log,
	})
	defer func() { err = errors.Join(err, d.builder.Close()) }()
	d.openCollector()
	d.openAPI()

	if err := d.run(ctx); err != nil {
		log.Error("satld failed, tasks keep running", "err", err)
		return err
	}
	if d.shutdown.Begun() {
		log.Info("satld stopped")
	} else {
		log.Info("satld stopped, tasks keep running")
	}
	return nil
}

// openTraffic opens what decides which tasks get traffic: probes, pools, names
// and networks.
func (d *daemon) openTraffic(ctx context.Context) {
	d.metrics = prometheus.NewRegistry()
	d.metrics.MustRegister(collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}), command.Failures, filterlimits.Metrics)
	d.monitor = healthcheck.NewMonitor(healthcheck.Options{Logger: d.log, Registerer: d.metrics, Probed: d.history.Probed})
	services := &resolver.Services{Find: func(name string) []traffic.Backend {
		if c := d.cluster.Load(); c != nil {
			return c.ServicesNamed(name)
		}
		return nil
	}}
	d.claims = newClaimKeeper(d.host.networks, d.log)
	var addresses traffic.Addresses
	if d.cfg.Redirect != "off" && d.cfg.Redirect != pfCheck {
		addresses = d.claims
	}
	hasTunnels := len(d.host.networks.Inlets().VNIs) > 0
	d.senders = senders.Open(filepath.Join(d.cfg.StateDir, "network", "senders.json"), hasTunnels, func() { d.traffic.Nudge() }, d.log)
	d.traffic = traffic.New(traffic.Config{
		Addresses: addresses, WatchDraining: d.cfg.Redirect == "pf",
		Redirector: d.host.redirect, Forwarder: d.host.forwarder(), Drops: d.host.drops, Logger: d.log, Registerer: d.metrics, SettleRemote: settleRemote,
		Subnets: func() []redirect.Subnet { return subnetsOf(d.host.networks.List()) },
		Tunnels: func() redirect.Tunnels { return tunnelRules(d.host.networks.Inlets(), d.senders) },
		Network: func(id string) traffic.Network { return namedNetwork(d.host.networks, id) },
		Known:   services.Named,
		Lost:    func(addrs []netip.Addr) { d.exec.ResetConnections(addrs) },
		Gateway: func(ctx context.Context) error { return d.gateway.Flush(ctx) },
		Peers: func(ctx context.Context) error {
			if c := d.cluster.Load(); c != nil {
				return c.ConfirmTraffic(ctx)
			}
			return nil
		},
	})
	d.names = resolver.New(ctx, resolver.Config{
		Table: d.traffic, Services: services, Networks: d.host.networks, Shims: d.host.runtime, Self: []string{d.self, dnssockets.JailCommand},
		NoHostRules: d.cfg.Redirect == "off", Logger: d.log, Registerer: d.metrics,
	})
	d.networks = &announcedNetworks{Manager: d.host.networks, names: d.names, table: d.traffic, log: d.log}
	d.claims.changed = d.traffic.ClaimsChanged
	d.claims.report = func(ctx context.Context, used map[string][]netip.Addr) error {
		return d.cluster.Load().ReportUsed(ctx, used)
	}
	d.peers = newOverlayPeers(d.host.networks.SetPeers, d.host.networks.SetEncryptedPeers, d.host.networks.UpdatePeers, d.host.networks.SetFreeBSDHosts, d.log)
	d.peers.applied = d.traffic.Nudge
	d.networks.joined = func() { d.peers.repeat(); d.claims.repeat() }
	d.mesh = wireguard.New(wireguard.Config{
		Underlay: d.host.networks.Underlay(), Self: []string{d.self, wireGuardCommand}, Logger: d.log,
		ProcessLog: filepath.Join(d.cfg.StateDir, "network", "wireguard.log"),
		Report: func(ctx context.Context, keys []wireguard.Key, links wireguard.Links) error {
			return d.cluster.Load().ReportKeys(ctx, keys, links)
		},
	})
}

// reach passes on how this node reaches the others.
func (d *daemon) reach(r peers.Reach) {
	if !r.SameKeys {
		d.mesh.Update(r.Self, r.Keys)
	}
	d.peers.update(r)
	if !r.SameClaims {
		d.claims.update(r.Claims)
	}
}

// openExecutor opens the executor, which adopts the last daemon's containers. Only then
// may traffic write pools: before, it knows no containers and would empty them.
func (d *daemon) openExecutor(ctx context.Context) (err error) {
	d.volumes, err = volume.Open(volume.Config{StateDir: d.cfg.StateDir, ZFSRoot: d.host.images.ZFSRoot(), Events: d.events, Logger: d.log})
	if err != nil {
		return err
	}
	d.exec, err = executor.Open(ctx, executor.Config{
		StateDir: d.cfg.StateDir, Hostname: d.hostname, Version: version, Labels: map[string]string{swarmspec.PoolLabel: d.host.networks.Pools().Network.String()},
		JailFirst: platform.OS == "freebsd", Boot: platform.BootID(), JSONLogDir: d.cfg.jsonLogDir(), APISocket: d.cfg.Socket,
		Runtime: d.host.runtime, Images: d.host.images, Networks: d.networks, Volumes: d.volumes, Traffic: d.traffic, Monitor: d.monitor, NewProbe: healthcheck.NewProbe,
		Resolver: d.names, Leader: leader{&d.cluster}, FilterProblem: d.host.filterProblem, ReportFaults: d.reportFaults, Events: d.events, Logger: d.log,
	})
	if err != nil {
		return err
	}
	d.traffic.Settled()
	return nil
}

// reportFaults adds the lasting failures of DNS, networks and the gateway, the settings that are not applied, and what pf has found, to the labels of this node.
func (d *daemon) reportFaults(labels map[string]string) {
	nodefault.Config.Report(labels, d.reloader.unapplied())
	nodefault.DNS.Report(labels, d.names.Problem())
	nodefault.Network.Report(labels, d.repairFailures.Lasting())
	d.gateway.AddLabels(labels)
	if filter := d.host.pf(); filter != nil {
		filter.AddLabels(labels)
	}
}

// openCluster opens this node's part of the cluster, and then the gateways' DNS.
func (d *daemon) openCluster(ctx context.Context) error {
	var volumes cluster.Volumes = d.volumes
	if d.volumes.Missing() != nil {
		volumes = nil // so that the cluster keeps what it knows about them
	}
	c, err := cluster.Open(ctx, cluster.Config{
		Health: func(serviceID string) any {
			if server := d.api.Load(); server != nil {
				return server.LocalHealth(serviceID)
			}
			return nil
		},
		Volumes: volumes,
		NodeAPI: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			server := d.api.Load()
			if server == nil {
				http.Error(w, "this node is starting: try again", http.StatusServiceUnavailable)
				return
			}
			server.NodeAPI().ServeHTTP(w, r)
		}),
		CopyImage: func(ctx context.Context, nodeID, ref string) error {
			server := d.api.Load()
			if server == nil {
				return errdefs.ErrUnavailable.WithMessage("the leader is starting: try again")
			}
			return server.copier.Copy(ctx, nodeID, ref)
		},
		StateDir: d.cfg.StateDir, ListenAddr: d.cfg.ListenAddr, AdvertiseAddr: d.cfg.AdvertiseAddr, OwnAddress: d.host.networks.Owns,
		Hostname: d.hostname, Executor: d.exec, Redescribe: d.redescribe, Logger: d.log, ForceNewCluster: d.cfg.ForceNewCluster, StartInactive: d.cfg.StartInactive,
		Traffic: d.traffic, Reach: d.reach, Tunnels: d.host.networks, Senders: d.senders, KeyRotation: d.cfg.keyRotation(), NodeHealth: d.cfg.NodeHealth.settings(),
		Gateway: d.gateway, ACMEDirectory: d.cfg.acmeDirectory(),
		Overlay:     func(id string) bool { return namedNetwork(d.host.networks, id).Overlay },
		OverlayPool: d.host.networks.Pools().Overlay, CertValidity: d.cfg.certValidity(),
	})
	if err != nil {
		return err
	}
	d.cluster.Store(c)
	d.networks.announce(ctx)
	return nil
}

// openAPI creates the API server, the parts below it, and the verdicts on applications and ports.
func (d *daemon) openAPI() {
	c := d.cluster.Load()
	d.apps = apps.New(apps.Options{
		List:         apps.FromNode(d.exec.List),
		Declared:     func() map[string]apps.Declared { return api.DeclaredApps(c.Store()) },
		OutOfService: d.exec.OutOfService,
		OnPass:       d.exec.SetAppHealth,
		Logger:       d.log,
	})
	d.ports = &porthealth.Checker{OutOfService: d.exec.OutOfService, Endpoints: d.portEndpoints}
	d.shutdown = &shutdown.Node{Containers: d.exec, Cluster: c, Connections: d.openConnections, StopGateway: d.gateway.ShutDown, Log: d.log}
	s := &served{networks: networkops.New(c, d.networks, d.exec, d.cfg.NetworkName, d.log), copier: imagecopy.New(c, d.log)}
	volumes := &volumeops.Catalog{Cluster: c, Volumes: d.volumes, Containers: d.exec, NodeName: d.hostname, Log: d.log}
	s.Server = api.New(api.Config{
		Routes: d.traffic, Ruleset: d.host.ruleset(), Gateway: d.gateway,
		NetworkOps: s.networks, VolumeOps: &volumeops.Operator{Cluster: c, CopyImage: s.copier.Copy}, VolumeCatalog: volumes,
		Apps: d.apps, Cluster: c, Containers: d.exec, Images: d.host.images, Volumes: d.volumes, Events: d.events,
		Builder: d.builder, ImageUse: d.imageUse, Registries: d.host.registries, Ports: d.ports, Shutdown: d.shutDown, ShutdownProgress: d.shutdownProgress, Reload: d.reloader.request,
		TrafficStatus: func() string { return d.host.trafficStatus(d.traffic) }, Warnings: d.warnings, FilterProblem: d.host.filterProblem,
		SecurityOptions: d.host.runtime.SecurityOptions(), Observed: c.Verdict, Choice: d.traffic.Choice, Evidence: d.exec.Evidence, TryProbes: d.exec.TryProbes,
		CreateOneOff: d.exec.CreateOneOff, GrantAddress: c.GrantAddress, OverrideStop: d.exec.OverrideStop,
		Version: version, EngineVersion: d.cfg.EngineVersion, Commit: cmp.Or(commit, release.Commit()), Root: d.cfg.StateDir, NodeName: d.hostname,
		NetworkPool: d.host.networks.Pools().Network, Runtime: d.cfg.Runtime, Redirect: d.cfg.Redirect,
		Debug: d.cfg.LogLevel == "debug", Metrics: d.metrics, History: &d.history, Deploys: &d.deploys, Logger: d.log,
		PeerHealth: func(ctx context.Context, nodeID, serviceID string) (health []satl.TaskHealth, err error) {
			err = c.AskHealth(ctx, nodeID, serviceID, &health)
			return health, err
		},
	})
	d.api.Store(s)
}

// run runs all parts until ctx ends or one of them fails. It stops them in two steps:
// first the API and the cluster (upper), then probes, traffic, DNS and networks (lower).
func (d *daemon) run(ctx context.Context) error {
	lowerParent, stopLower := context.WithCancel(context.WithoutCancel(ctx))
	defer stopLower()
	lower, lowerCtx := errgroup.WithContext(lowerParent)
	lower.Go(func() error { return d.monitor.Run(lowerCtx) })
	lower.Go(func() error { return d.traffic.Run(lowerCtx) })
	lower.Go(func() error { return d.gateway.Run(lowerCtx) })
	lower.Go(func() error { return d.names.Run(lowerCtx) })
	lower.Go(func() error { return d.peers.run(lowerCtx) })
	lower.Go(func() error { return d.senders.Run(lowerCtx) })
	lower.Go(func() error { return d.claims.follow(lowerCtx) })
	lower.Go(func() error { return d.claims.reportUse(lowerCtx) })
	lower.Go(func() error { return d.mesh.Run(lowerCtx) })
	lower.Go(func() error {
		return (&networkRepair{networks: d.host.networks, peers: d.peers, changed: d.traffic.Nudge, log: d.log, failures: &d.repairFailures, passes: newPassMetrics(d.metrics)}).run(lowerCtx)
	})
	lower.Go(func() error { return d.apps.Run(lowerCtx) })
	lower.Go(func() error { d.volumes.Resume(lowerCtx); return nil })
	lower.Go(func() error { d.keepReserve(lowerCtx); return nil })
	lower.Go(func() error { d.volumes.WatchSpace(lowerCtx); return nil })
	lower.Go(func() error {
		return (&volume.Scheduler{Volumes: d.volumes, Take: d.exec.SnapshotVolume, Events: d.events, Logger: d.log}).Run(lowerCtx)
	})
	if r := d.host.serving; r != nil {
		lower.Go(func() error { return r.Run(lowerCtx) })
	}

	upper, upperCtx := errgroup.WithContext(ctx)
	upper.Go(func() error { // a failure below stops the daemon
		select {
		case <-lowerCtx.Done():
			return context.Cause(lowerCtx)
		case <-upperCtx.Done():
			return nil
		}
	})
	upper.Go(func() error { return d.reloader.run(upperCtx, d.liveSettings(upperCtx, upper)) })
	upper.Go(func() error {
		for loop.Wait(upperCtx, d.host.filterProblemChanged(), -1) {
			loop.Nudge(d.redescribe)
		}
		return nil
	})
	upper.Go(func() error { return d.collector.Run(upperCtx) })
	upper.Go(func() error { return d.runJSONLogs(upperCtx) })
	upper.Go(func() error { return d.cluster.Load().Run(upperCtx) })
	upper.Go(func() error { return d.api.Load().networks.Run(upperCtx) })
	upper.Go(func() error {
		return (&storeevents.Watcher{Cluster: d.cluster.Load(), Events: d.events, Log: d.log}).Run(upperCtx)
	})
	upper.Go(func() error { return d.history.Run(upperCtx, d.exec, d.log) })
	upper.Go(func() error { return d.deploys.Run(upperCtx, d.cluster.Load()) })
	upper.Go(func() error { return d.api.Load().Run(upperCtx) })
	upper.Go(func() error { return d.api.Load().ServeSocket(upperCtx, d.socket) })

	d.logStarted()
	if err := d.systemd.ready(ctx); err != nil {
		d.log.Warn("cannot tell systemd that satld has started", "err", err)
	}
	debug.FreeOSMemory() // what only the start needed
	upperErr := upper.Wait()
	d.exec.Close()
	stopLower()
	lowerErr := lower.Wait()
	return cmp.Or(withoutCancel(upperErr), withoutCancel(lowerErr))
}

func (d *daemon) logStarted() {
	d.checks.warnings() // logs them
	d.log.Info("satld started", "version", version, "socket", d.cfg.Socket, "state_dir", d.cfg.StateDir,
		"node_id", d.cluster.Load().NodeID(), "network_pool", d.host.networks.Pools().Network, "took", time.Since(d.begun).String())
}

func withoutCancel(err error) error {
	if errors.Is(err, context.Canceled) {
		return nil
	}
	return err
}
