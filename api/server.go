// SPDX-License-Identifier: BSD-2-Clause

// Package api serves the Docker Engine API, and satld's own below /satl/v1, on a
// unix socket. It decodes a request, checks it, adds defaults and warnings, passes
// it on to the cluster or to this node's containers, and renders the result. Other
// packages decide about health, traffic and placement.
//
// There is a handler type for each resource. The HTTP status of every error comes
// from the tables in errors.go.
package api

import (
	"cmp"
	"context"
	"log/slog"
	"net/http"
	"os"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"satld/api/satl"
	"satld/cluster/imagecopy"
	"satld/cluster/peers"
	"satld/cluster/volumeops"
	"satld/internal/events"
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
	Networks   Networks
	Volumes    Volumes
	Builder    Builder
	Events     *events.Log // nil is a new log

	Apps Apps // nil: application health is not available on this daemon

	// PeerHealth asks another node for its LocalHealth of a service. If it is
	// nil, the health of tasks on other nodes is unknown.
	PeerHealth func(ctx context.Context, nodeID, serviceID string) ([]satl.TaskHealth, error)
	// Observed returns what this node knows about a task of another node, or
	// "". It may be nil.
	Observed func(taskID string) peers.Verdict

	Version   string // satld's own, "0.1.0"; "" is "dev"
	Commit    string // git commit, may be empty
	BuildTime string // RFC 3339, may be empty

	Root     string // the state directory, absolute
	NodeName string // "" is the hostname
	// NetworkName is the name of the node's own default network, which is also
	// called "bridge" as in Docker; "" is "satl0".
	NetworkName string
	Runtime     string // the OCI runtime, by name or path: "runc", "ocijail"
	Redirect    string // name of the redirector: "nft", "pf", "off"

	// Shown by `docker info`.
	Debug           bool
	SecurityOptions []string        // the security features that confine containers, such as seccomp
	Warnings        func() []string // unsupported or missing features of this host; may be nil
	TrafficStatus   func() string   // why published ports or names may fail, "" if they work; may be nil

	Metrics       prometheus.Registerer // nil registers no metrics
	Logger        *slog.Logger          // nil is slog.Default()
	ReadyTimeout  time.Duration         // how long a request waits for the store; 0 is 10 s
	LeaderTimeout time.Duration         // how long a change waits for a leader; 0 is 5 s

	portBusy func(proto string, port uint32) bool // replaced by tests
}

// Server serves the API. It is safe for concurrent use.
type Server struct {
	router     *router
	handler    http.Handler // router, with metrics
	nodeAPI    *nodeAPI
	copier     *imagecopy.Copier
	cluster    Cluster
	containers containerLister
	networks   *networkHandler
	watcher    *storeWatcher
	log        *slog.Logger
}

// New returns a server. Serve makes it listen, and Run does its background work.
func New(cfg Config) *Server {
	cfg.setDefaults()
	log, host := cfg.Logger, readHost()
	access := clusterAccess{cfg.Cluster, cfg.ReadyTimeout, cfg.LeaderTimeout}
	catalog := &networkCatalog{cfg.Cluster, cfg.Networks, cfg.NetworkName}
	joiner := &networkJoiner{cfg.Cluster, cfg.Networks, access, cfg.NetworkName}
	execs := new(execRegistry)
	containers := &containerHandler{cfg.Containers, cfg.Images, catalog, joiner, execs, cfg.Runtime, cfg.Events, log, deliveries{}}
	images := &imageHandler{cfg.Images, cfg.Containers, cfg.Events, log, serviceImages{cfg.Cluster, access}}
	s := &Server{
		router:     newRouter(access, cfg.Version, log),
		cluster:    cfg.Cluster,
		containers: cfg.Containers,
		copier:     imagecopy.New(cfg.Cluster, log),
		networks:   &networkHandler{cluster: cfg.Cluster, networks: cfg.Networks, containers: cfg.Containers, catalog: catalog, joiner: joiner, log: log},
		watcher:    &storeWatcher{cfg.Cluster, cfg.Events, log},
		log:        log,
	}
	local := newLocalVolumes(cfg)
	volumes := &volumeRouter{cfg.Cluster, local, cfg.Volumes, volumeops.Operator{Cluster: cfg.Cluster, CopyImage: s.CopyImage}, cfg.NodeName, log}
	s.nodeAPI = &nodeAPI{newRouter(access, cfg.Version, log), &volumeops.Handler{
		Volumes: volumeops.Local{Store: cfg.Volumes}, Users: local.users, Image: cfg.Containers.EnsureImage,
	}, &imagecopy.Handler{Images: cfg.Images}}
	dockerVolumes := &volumeHandler{cfg.Volumes, volumes, cfg.Events, log}
	volumes.nodeRoutes(routes{router: s.nodeAPI.router}, dockerVolumes)
	r := routes{router: s.router}
	for _, h := range []interface{ routes(routes) }{
		&systemHandler{
			cluster: cfg.Cluster, containers: cfg.Containers, images: cfg.Images,
			version: cfg.Version, commit: cfg.Commit, buildTime: cfg.BuildTime, debug: cfg.Debug,
			root: cfg.Root, nodeName: cfg.NodeName, runtime: cfg.Runtime, redirect: cfg.Redirect, securityOptions: cfg.SecurityOptions,
			warnings: cfg.Warnings, trafficStatus: cfg.TrafficStatus,
			host: host, started: time.Now(), loadTimeout: cfg.ReadyTimeout,
		},
		&diskUsageHandler{cfg.Containers, cfg.Images, cfg.Volumes, catalog, cfg.Builder, log},
		&eventHandler{cfg.Events},

		&swarmHandler{cfg.Cluster, access},
		&nodeHandler{cfg.Cluster},
		&serviceHandler{cfg.Cluster, catalog, cfg.Containers, cfg.Images, cfg.NodeName, cfg.portBusy, log},
		&taskHandler{cfg.Cluster},
		&taskLogHandler{cfg.Cluster, access, cfg.Containers, cfg.Events, log},
		secrets(cfg.Cluster.Control, cfg.Cluster),
		configs(cfg.Cluster.Control, cfg.Cluster),

		containers,
		&execHandler{cfg.Containers, execs, cfg.Events, log},
		images,
		&buildHandler{builder: cfg.Builder, joiner: joiner},
		&distributionHandler{cfg.Images},
		dockerVolumes,
		volumes,
		s.networks,

		&serviceHealthHandler{cfg.Cluster, cfg.Containers, cfg.PeerHealth, cfg.Observed, log},
		&serviceDetailHandler{cfg.Cluster},
		&readinessHandler{cfg.Cluster},
		&drainHandler{cfg.Cluster},
		&appHandler{cfg.Apps},
		&backupHandler{cfg.Cluster, access},
		&stackHandler{cfg.Cluster, s.networks},
	} {
		h.routes(r)
	}
	r.post("/satl/v1/health/explain", healthExplain)
	unsupportedRoutes(r)
	s.handler = s.router
	if cfg.Metrics != nil {
		cfg.Metrics.MustRegister(newNodeMetrics(cfg, host))
		s.handler = countRequests(cfg.Metrics, s.router)
	}
	return s
}

func (cfg *Config) setDefaults() {
	cfg.Version = cmp.Or(cfg.Version, "dev")
	cfg.NetworkName = cmp.Or(cfg.NetworkName, "satl0")
	cfg.ReadyTimeout = cmp.Or(cfg.ReadyTimeout, defaultReadyTimeout)
	cfg.LeaderTimeout = cmp.Or(cfg.LeaderTimeout, defaultLeaderTimeout)
	cfg.Logger = cmp.Or(cfg.Logger, slog.Default())
	cfg.Events = cmp.Or(cfg.Events, new(events.Log))
	if cfg.NodeName == "" {
		name, err := os.Hostname()
		if err != nil {
			name = "localhost"
		}
		cfg.NodeName = name
	}
	if cfg.Observed == nil {
		cfg.Observed = func(string) peers.Verdict { return "" }
	}
	if cfg.portBusy == nil {
		cfg.portBusy = portInUse
	}
}

// ServeHTTP implements http.Handler.
func (s *Server) ServeHTTP(w http.ResponseWriter, r *http.Request) { s.handler.ServeHTTP(w, r) }

// Run publishes events for changes in the cluster's store, and removes the bridges of
// deleted networks, until ctx is done.
func (s *Server) Run(ctx context.Context) error {
	if err := s.cluster.Ready(ctx); err != nil {
		if ctx.Err() != nil {
			return nil
		}
		return err
	}
	var wg sync.WaitGroup
	wg.Go(func() { s.watcher.run(ctx) })
	wg.Go(func() { s.networks.run(ctx) })
	wg.Wait()
	return nil
}

// LocalHealth returns what this node knows about the health of its tasks of a
// service, for other nodes that ask. Only ID, traffic and health are set.
func (s *Server) LocalHealth(serviceID string) []satl.TaskHealth {
	return localHealthOf(s.containers.List(), serviceID)
}
