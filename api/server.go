// SPDX-License-Identifier: BSD-2-Clause

// Package api serves the Docker Engine API, and satld's own below /satl/v1, on a unix socket.
//
// The handlers are in a package for each resource below internal, which routes.go mounts. Each lists
// its paths in its method Routes. A handler decodes a request, has internal/admit check it, passes it to
// the cluster or to this node's containers, and renders the result. The HTTP status of every error comes
// from the tables in internal/httpx. Locks, compensation and background loops are below the API, in
// cluster/networkops, cluster/volumeops, cluster/objects and cluster/storeevents.
package api

import (
	"cmp"
	"context"
	"log/slog"
	"net/http"
	"net/netip"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"golang.org/x/sync/errgroup"

	"satld/api/history"
	"satld/api/internal/admit"
	"satld/api/internal/builds"
	"satld/api/internal/deploywatch"
	"satld/api/internal/notify"
	"satld/api/internal/routing"
	"satld/api/internal/services"
	"satld/api/satl"
	"satld/cluster/networkops"
	"satld/cluster/peers"
	"satld/cluster/volumeops"
	"satld/executor"
	"satld/healthcheck"
	"satld/internal/host/imageuse"
	"satld/internal/host/platform"
	"satld/internal/host/porthealth"
	"satld/internal/host/registries"
	"satld/internal/model/condition"
	"satld/internal/model/events"
	"satld/internal/model/oneoff"
	"satld/internal/model/shutdown"
)

const (
	// defaultReadyTimeout is shorter than the timeouts of clients, and long
	// enough for an election after a restart.
	defaultReadyTimeout = 10 * time.Second
	// defaultLeaderTimeout is longer than an election takes where a majority
	// of the managers is up.
	defaultLeaderTimeout = 5 * time.Second
)

// Config holds the dependencies and settings of a Server. Fields are required unless
// their comments say otherwise.
type Config struct {
	Cluster    Cluster
	Containers Containers
	Images     Images
	Volumes    Volumes
	Builder    builds.Backend
	Events     *events.Log

	// The parts below the API. The caller runs NetworkOps.
	NetworkOps    *networkops.Operator
	VolumeOps     *volumeops.Operator
	VolumeCatalog *volumeops.Catalog

	Apps services.Apps
	// Ports judges published ports for load balancers, and Shutdown prepares this node for the shutdown of its machine.
	Ports    *porthealth.Checker
	Shutdown func(ctx context.Context, r shutdown.Request) error
	// Reload applies the daemon's configuration again.
	Reload func(ctx context.Context) error
	// ShutdownProgress says how far the shutdown has come.
	ShutdownProgress func() satl.ShutdownProgress

	// PeerHealth asks another node for its LocalHealth of a service.
	PeerHealth func(ctx context.Context, nodeID, serviceID string) ([]satl.TaskHealth, error)
	// Observed returns what this node knows about a task of another node, or "".
	Observed func(taskID string) peers.Verdict
	// Choice is traffic.Table.Choice.
	Choice func(containerID string) (c condition.Choice, known bool)

	// Routes and Ruleset tell commands whether this node's packet filter holds their rules.
	Routes  routing.Table
	Ruleset Ruleset         // nil unless pf redirects
	Gateway routing.Gateway // likewise for the routes of services; may be nil

	// Evidence returns what this node knows about why its tasks fail.
	Evidence func(ctx context.Context, taskIDs []string) map[string]healthcheck.Evidence
	// TryProbes runs the probes of a spec once against a task of this node.
	TryProbes func(ctx context.Context, taskID string, spec healthcheck.Spec) ([]healthcheck.Trial, error)
	// CreateOneOff creates the container of a one-off command on this node, and GrantAddress gives that of any node
	// an address in an overlay network.
	CreateOneOff func(ctx context.Context, o oneoff.Order) (oneoff.Container, error)
	GrantAddress func(ctx context.Context, nodeID, networkID, containerID string) error
	// OverrideStop changes how a task of this node is stopped.
	OverrideStop func(containerID string, o executor.StopOverride) error

	// History and Deploys have the last hour of services. The caller runs them.
	History *history.Recorder
	Deploys *history.Deploys
	// ImageUse tells a prune what services need while the cluster cannot be asked. The caller keeps it up to date.
	ImageUse *imageuse.Ledger

	// Webhooks carries the requests of notifications; nil is the network.
	Webhooks http.RoundTripper

	// Registries checks logins.
	Registries *registries.Client

	Version   string // satld's own, "0.1.0"
	Commit    string // git commit, may be empty
	BuildTime string // RFC 3339, may be empty

	EngineVersion string // what /version and /info report in place of Version; "" is Version

	Root        string // the state directory, absolute
	NodeName    string
	NetworkPool netip.Prefix // of the node's own networks
	Runtime     string       // the OCI runtime, by name or path: "runc", "ocijail"
	Redirect    string       // name of the redirector: "nft", "pf", "off"

	// Shown by `docker info`.
	Debug           bool
	SecurityOptions []string        // the security features that confine containers, such as seccomp
	Warnings        func() []string // unsupported or missing features of this host
	FilterProblem   func() string   // why the packet filter ignores its rules, "" if it does not
	TrafficStatus   func() string   // why published ports or names may fail, "" if they work

	Metrics       prometheus.Registerer // nil registers no metrics
	Logger        *slog.Logger          // nil is slog.Default()
	ReadyTimeout  time.Duration         // how long a request waits for the store; 0 is 10 s
	LeaderTimeout time.Duration         // how long a change waits for a leader; 0 is 5 s

	// PortBusy reports whether a process of this host holds a port; nil tries to listen on it.
	PortBusy func(proto string, port uint32) bool
}

// Server serves the API. It is safe for concurrent use.
type Server struct {
	cfg              Config
	handler, nodeAPI http.Handler
	notifier         *notify.Notifier
	watcher          *deploywatch.Watcher
}

// New returns a server. ServeSocket makes it answer on a socket.
func New(cfg Config) *Server {
	cfg.setDefaults()
	s := &Server{cfg: cfg}
	s.notifier = &notify.Notifier{Cluster: cfg.Cluster, NodeName: cfg.NodeName, StateDir: cfg.Root, Boot: platform.BootID(), Transport: cfg.Webhooks, Log: cfg.Logger}
	s.watcher = &deploywatch.Watcher{Cluster: cfg.Cluster, Log: cfg.Logger}
	s.handler, s.nodeAPI = routes(cfg, s.notifier, s.watcher)
	return s
}

func (cfg *Config) setDefaults() {
	cfg.ReadyTimeout = cmp.Or(cfg.ReadyTimeout, defaultReadyTimeout)
	cfg.LeaderTimeout = cmp.Or(cfg.LeaderTimeout, defaultLeaderTimeout)
	cfg.Logger = cmp.Or(cfg.Logger, slog.Default())
	if cfg.PortBusy == nil {
		cfg.PortBusy = admit.PortInUse
	}
}

// ServeHTTP implements http.Handler.
func (s *Server) ServeHTTP(w http.ResponseWriter, r *http.Request) { s.handler.ServeHTTP(w, r) }

// LocalHealth returns what this node knows about the health of its tasks of a
// service, for other nodes that ask. Only ID, traffic and health are set.
func (s *Server) LocalHealth(serviceID string) []satl.TaskHealth {
	return services.LocalHealth(s.cfg.Containers.List(), serviceID)
}

// Run carries out deploys, and sends the cluster's notifications and heartbeats, until ctx is done.
func (s *Server) Run(ctx context.Context) error {
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error { return s.notifier.Run(ctx) })
	g.Go(func() error { return s.watcher.Run(ctx) })
	return g.Wait()
}

// NodeAPI returns the handler for the requests of managers, see cluster.Config.NodeAPI.
func (s *Server) NodeAPI() http.Handler { return s.nodeAPI }

// Ruleset is the operator's part of the packet filter.
type Ruleset = routing.Ruleset
