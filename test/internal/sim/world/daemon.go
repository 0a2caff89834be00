// SPDX-License-Identifier: BSD-2-Clause

package world

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"strconv"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"satld/api"
	"satld/api/apps"
	"satld/api/history"
	"satld/api/satl"
	"satld/cluster"
	"satld/cluster/imagecopy"
	"satld/cluster/networkops"
	"satld/cluster/storeevents"
	"satld/cluster/volumeops"
	"satld/executor"
	"satld/healthcheck"
	"satld/internal/host/imageuse"
	"satld/internal/host/registries"
	"satld/internal/model/events"
	"satld/internal/model/route"
	"satld/internal/util/loop"
	"satld/network"
	"satld/test/internal/memnet"
	"satld/test/internal/operator"
	"satld/traffic"
	"satld/volume"
)

var errKilled = errors.New("the daemon was killed")

// daemon is one run of satld, wired as in cmd/satld/daemon.go.
type daemon struct {
	m       *machine
	sockets *memnet.Process
	monitor *healthcheck.Monitor
	table   *traffic.Table
	keeper  *keeper
	volumes *volume.Store
	exec    *executor.Executor
	node    *cluster.Node
	api     *api.Server
	apps    *apps.Cache
	bridges *networkops.Operator
	changes *storeevents.Watcher
	metrics *prometheus.Registry
	opened  chan struct{} // closed when node and api are set
	stop    func()        // as after SIGTERM; it waits for the end

	thawed chan struct{} // nil unless it is frozen
	dead   bool
}

func (m *machine) startDaemon() (err error) {
	d := &daemon{m: m, sockets: m.w.net.Process(m.addr), metrics: prometheus.NewRegistry(), opened: make(chan struct{})}
	<-loop.Go(func() {
		d.sockets.Enter()
		if err = d.open(context.Background()); err == nil {
			d.run()
		}
	})
	if err != nil {
		return fmt.Errorf("start satld on %v: %w", m.name, err)
	}
	m.w.locked(func() { m.daemon = d })
	return nil
}

func (d *daemon) open(ctx context.Context) (err error) {
	dir, name, log, events, networks := d.m.dir, d.m.name.String(), d.logger(), new(events.Log), fakeNetworks{d}
	d.monitor = healthcheck.NewMonitor(healthcheck.Options{Logger: log})
	d.keeper = newKeeper(d)
	d.table = traffic.New(traffic.Config{
		Redirector: fakeFilter{d}, Addresses: fakeClaims{d}, Logger: log, SettleRemote: 5 * time.Second, Subnets: networks.subnets, Network: networks.named, Lost: d.lose,
		Gateway: d.keeper.flush,
		Peers: func(ctx context.Context) error {
			if !loop.Closed(d.opened) {
				return nil
			}
			return d.node.ConfirmTraffic(ctx)
		},
	})
	if d.volumes, err = volume.Open(volume.Config{StateDir: dir, Events: events, Logger: log}); err != nil {
		return err
	}
	d.exec, err = executor.Open(ctx, executor.Config{
		StateDir: dir, Hostname: name, Boot: strconv.Itoa(d.m.boots), Runtime: fakeRuntime{d: d}, Images: fakeImages{d: d}, Networks: networks,
		Volumes: measuredVolumes{d.volumes, d.m}, Traffic: d.table, Monitor: d.monitor, NewProbe: d.m.newProbe, Leader: leader{d}, Events: events, Logger: log,
		ReportFaults: func(labels map[string]string) { labels[route.EngineLabel] = "80 443" },
	})
	if err != nil {
		return err
	}
	d.table.Settled()
	d.node, err = cluster.Open(ctx, cluster.Config{
		StateDir: dir, Hostname: name, ListenAddr: "0.0.0.0:2377", Sockets: d.sockets, Routes: d.sockets,
		Executor: d.exec, Volumes: d.volumes, Traffic: d.table, Reach: fakeClaims{d}.update, Tunnels: networks, Gateway: d.keeper, Logger: log,
		Health:  func(serviceID string) any { return d.api.LocalHealth(serviceID) },
		NodeAPI: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { d.api.NodeAPI().ServeHTTP(w, r) }),
		Overlay: func(id string) bool { return networks.named(id).Overlay },
		CopyImage: func(context.Context, string, string) error {
			return status.Error(codes.Unimplemented, "the leader copies no images")
		},
	})
	if err != nil {
		return err
	}
	d.bridges = networkops.New(d.node, networks, d.exec, network.DefaultName, log)
	d.changes = &storeevents.Watcher{Cluster: d.node, Events: events, Log: log}
	d.apps = apps.New(apps.Options{
		List: apps.FromNode(d.exec.List), OnPass: d.exec.SetAppHealth, Logger: log,
		Declared: func() map[string]apps.Declared { return nil }, OutOfService: func() string { return "" },
	})
	d.api = api.New(api.Config{
		NetworkOps: d.bridges, VolumeOps: &volumeops.Operator{Cluster: d.node, CopyImage: imagecopy.New(d.node, log).Copy},
		VolumeCatalog: &volumeops.Catalog{Cluster: d.node, Volumes: measuredVolumes{d.volumes, d.m}, Containers: d.exec, NodeName: name, Log: log},
		Cluster:       d.node, Containers: d.exec, Images: apiImages{own: fakeImages{d: d}}, Volumes: measuredVolumes{d.volumes, d.m}, Events: events,
		Observed: d.node.Verdict, Choice: d.table.Choice, Routes: d.table, Evidence: d.exec.Evidence, TryProbes: d.exec.TryProbes, Root: dir, NodeName: name, Metrics: d.metrics, Logger: log,
		PortBusy: func(string, uint32) bool { return false }, Webhooks: webhook{d},
		CreateOneOff: d.exec.CreateOneOff, GrantAddress: d.node.GrantAddress, OverrideStop: d.exec.OverrideStop, Apps: d.apps, Version: "dev",
		History: new(history.Recorder), Deploys: new(history.Deploys), ImageUse: new(imageuse.Ledger), Registries: registries.New(registries.Config{}),
		Warnings: func() []string { return nil }, FilterProblem: func() string { return "" }, TrafficStatus: func() string { return "" },
		PeerHealth: func(ctx context.Context, nodeID, serviceID string) (health []satl.TaskHealth, err error) {
			err = d.node.AskHealth(ctx, nodeID, serviceID, &health)
			return health, err
		},
	})
	close(d.opened)
	return nil
}

func (d *daemon) run() {
	stopLower := d.start(d.monitor.Run, d.table.Run, d.keeper.run, func(ctx context.Context) error { d.volumes.Resume(ctx); return nil })
	stopUpper := d.start(d.node.Run, d.bridges.Run, d.changes.Run, d.api.Run, d.serveAPI, d.apps.Run)
	d.stop = func() {
		stopUpper()
		d.exec.Close()
		stopLower()
	}
}

// start runs parts of the daemon until stop is called.
func (d *daemon) start(parts ...func(context.Context) error) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	for _, run := range parts {
		running.Go(func() {
			if err := run(ctx); err != nil && ctx.Err() == nil && d.alive() == nil {
				d.m.w.abort(fmt.Errorf("satld on %v failed: %w", d.m.name, err))
			}
		})
	}
	return func() { cancel(); running.Wait() }
}

// detach cuts the daemon off from its machine; the caller holds the lock.
func (d *daemon) detach() {
	d.dead = true
	d.sockets.End()
}

// kill ends a frozen daemon. Goroutines cannot be killed, so it stops them in order, and then
// discards what they have written meanwhile.
func (d *daemon) kill(thaw func()) error {
	time.Sleep(time.Nanosecond) // the clock advances only when no goroutine is writing
	dir, saved := d.m.dir, d.m.dir+".saved"
	if err := os.CopyFS(saved, os.DirFS(dir)); err != nil {
		return err
	}
	d.m.w.locked(func() { d.detach(); thaw() })
	d.stop()
	time.Sleep(time.Nanosecond)
	return errors.Join(os.RemoveAll(dir), os.Rename(saved, dir))
}

// freeze holds up everything that the daemon does to others; the caller holds the lock, also for
// thaw. Unlike after SIGSTOP, its timers keep firing.
func (d *daemon) freeze() (thaw func()) {
	d.thawed = make(chan struct{})
	d.sockets.Freeze(true)
	return func() {
		close(d.thawed)
		d.thawed = nil
		d.sockets.Freeze(false)
	}
}

// act calls f with the lock held, as soon as the daemon is not frozen.
func (d *daemon) act(f func(*machine) error) error {
	w := d.m.w
	w.mu.Lock()
	defer w.mu.Unlock()
	for d.thawed != nil {
		thawed := d.thawed
		w.mu.Unlock()
		<-thawed
		w.mu.Lock()
	}
	if d.dead {
		return errKilled
	}
	return f(d.m)
}

// alive waits while the daemon is frozen, and fails if it was killed.
func (d *daemon) alive() error { return d.act(func(*machine) error { return nil }) }

func (d *daemon) logger() *slog.Logger {
	w := d.m.w
	if !w.Logs {
		return slog.New(slog.DiscardHandler)
	}
	return slog.New(slog.NewTextHandler(w.Trace, &slog.HandlerOptions{Level: slog.LevelDebug, ReplaceAttr: func(_ []string, a slog.Attr) slog.Attr {
		if a.Key == slog.TimeKey {
			return slog.String(d.m.name.String(), fmt.Sprintf("%.3f", time.Since(w.begun).Seconds()))
		}
		return a
	}}))
}

func (d *daemon) operator() *operator.Operator {
	return &operator.Operator{API: d, Image: imageOf, Disks: d.m.w.Dir}
}

// RoundTrip sends a request to the daemon's API.
func (d *daemon) RoundTrip(r *http.Request) (*http.Response, error) {
	answer := httptest.NewRecorder()
	select {
	case <-loop.Go(func() { d.sockets.Enter(); d.api.ServeHTTP(answer, r) }):
		return answer.Result(), nil
	case <-r.Context().Done():
		return nil, r.Context().Err()
	}
}

// apiAddr stands for the socket of a daemon.
const apiAddr = "127.0.0.1:2375"

// serveAPI serves the requests that take over their connection, which RoundTrip lacks.
func (d *daemon) serveAPI(ctx context.Context) error {
	l, err := d.sockets.Listen(apiAddr)
	if err != nil {
		return err
	}
	server := &http.Server{Handler: d.api, ReadHeaderTimeout: patience}
	context.AfterFunc(ctx, func() { _ = server.Close() })
	return server.Serve(l)
}
