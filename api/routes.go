// SPDX-License-Identifier: BSD-2-Clause

package api

import (
	"net/http"
	"time"

	"satld/api/internal/admit"
	"satld/api/internal/builds"
	"satld/api/internal/containers"
	"satld/api/internal/deploywatch"
	"satld/api/internal/diagnosis"
	"satld/api/internal/hostfacts"
	"satld/api/internal/httpx"
	"satld/api/internal/images"
	"satld/api/internal/logs"
	"satld/api/internal/monitoring"
	"satld/api/internal/networks"
	"satld/api/internal/nodes"
	"satld/api/internal/notifications"
	"satld/api/internal/notify"
	"satld/api/internal/oneoffs"
	"satld/api/internal/processes"
	"satld/api/internal/routing"
	"satld/api/internal/secrets"
	"satld/api/internal/services"
	"satld/api/internal/swarm"
	"satld/api/internal/system"
	"satld/api/internal/trials"
	"satld/api/internal/volumes"
	"satld/cluster/access"
	"satld/cluster/imagecopy"
	"satld/cluster/imageops"
	"satld/cluster/networkops"
	"satld/cluster/objects"
	"satld/cluster/swarmops"
	"satld/cluster/volumeops"
	"satld/internal/util/fault"
)

// routes mounts the handlers of all resources. It returns the handler for clients, and that for the
// requests of managers to this node. It gives the notifier and the watcher their source of diagnoses.
func routes(cfg Config, notifier *notify.Notifier, watcher *deploywatch.Watcher) (clients, managers http.Handler) {
	c, log, events := cfg.Cluster, cfg.Logger, cfg.Events
	gate := access.Gate{Cluster: c, LoadTimeout: cfg.ReadyTimeout, LeaderTimeout: cfg.LeaderTimeout}
	joiner := networkops.Joiner{Catalog: cfg.NetworkOps.Catalog, Gate: gate}
	writer := objects.ServiceWriter{Cluster: c, Pin: cfg.Images.Pin}
	checker := &admit.Checker{
		Cluster: c, Writer: writer, Networks: cfg.NetworkOps, Joiner: joiner, Images: cfg.Images, Containers: cfg.Containers,
		NodeID: c.NodeID, NodeName: cfg.NodeName, Runtime: cfg.Runtime, PortBusy: cfg.PortBusy,
	}

	b := &builds.Handler{Builder: cfg.Builder, Joiner: joiner}
	ct := &containers.Handler{Containers: cfg.Containers, Images: cfg.Images, Networks: joiner.Catalog, Admit: checker, Events: events, Log: log}
	remover := &imageops.Remover{Images: cfg.Images, Containers: cfg.Containers, Cluster: c, Gate: gate, Ledger: cfg.ImageUse, Events: events, Log: log}
	i := &images.Handler{Images: cfg.Images, Containers: cfg.Containers, Logins: images.Logins{Cluster: c, Gate: gate}, Remover: remover, Events: events, Log: log}
	v := &volumes.Handler{
		Volumes: cfg.Volumes, Containers: cfg.Containers, Cluster: c, Catalog: cfg.VolumeCatalog, Operator: cfg.VolumeOps, Events: events, Log: log,
	}
	examiner := diagnosis.Examiner{
		Cluster: c, Observed: cfg.Observed, FilterProblem: cfg.FilterProblem, Containers: cfg.Containers, Disks: cfg.Volumes.Disks,
		IgnoredLabels: admit.IgnoredLabels, VirtualIPs: joiner.Catalog.VirtualIPs, Log: log,
	}
	notifier.Status, notifier.Failures = examiner.Status, examiner.Failures
	hooks := &notifications.Handler{Notifier: notifier}
	lg := &logs.Handler{Cluster: c, Gate: gate, Containers: cfg.Containers, Events: events, Log: log}
	filters := &routing.Handler{Cluster: c, Table: cfg.Routes, Gateway: cfg.Gateway, Ruleset: cfg.Ruleset, Log: log}
	svc := &services.Handler{
		Cluster: c, Writer: writer, Networks: joiner.Catalog, Admit: checker,
		Containers: cfg.Containers, Apps: cfg.Apps, AskPeer: cfg.PeerHealth, Observed: cfg.Observed, Choice: cfg.Choice, Examiner: examiner, Evidence: cfg.Evidence, Log: log,
		DeletedTask: lg.Sources.Deleted, Annotate: notifier.Annotate, Obstacles: filters.Known,
	}
	watcher.Tasks, watcher.Status = svc.TasksOf, examiner.Status
	mon := &monitoring.Handler{Cluster: c, Containers: cfg.Containers, Recorder: cfg.History, Deploys: cfg.Deploys, Examiner: examiner, Log: log}
	try := &trials.Handler{Cluster: c, Gate: gate, Admit: checker, Try: cfg.TryProbes}
	once := &oneoffs.Handler{
		Cluster: c, Gate: gate, Admit: checker, Writer: writer, CopyImage: cfg.VolumeOps.CopyImage, Create: cfg.CreateOneOff, Grant: cfg.GrantAddress,
	}
	procs := &processes.Handler{Cluster: c, Containers: cfg.Containers, OverrideStop: cfg.OverrideStop}
	networkUsers := networks.Users{Cluster: c, Containers: cfg.Containers, Log: log}
	sys := &system.Handler{
		Cluster: c, Containers: cfg.Containers, Images: cfg.Images, Registries: cfg.Registries, Events: events,
		Usage:   system.Usage{Images: i.Usage, Containers: ct.Usage, Volumes: v.Usage, BuildCache: b.Usage},
		Version: cfg.Version, EngineVersion: cfg.EngineVersion, Commit: cfg.Commit, BuildTime: cfg.BuildTime, Debug: cfg.Debug,
		Root: cfg.Root, NodeName: cfg.NodeName, Runtime: cfg.Runtime, Redirect: cfg.Redirect, SecurityOptions: cfg.SecurityOptions,
		Warnings: cfg.Warnings, TrafficStatus: cfg.TrafficStatus,
		NetworkPool: cfg.NetworkPool, Host: hostfacts.Read(), Started: time.Now(), LoadTimeout: cfg.ReadyTimeout,
	}

	r := httpx.NewRouter(gate, cfg.Version, log)
	for _, h := range []interface{ Routes(httpx.Router) }{
		&system.Machine{Ports: cfg.Ports, Shutdown: cfg.Shutdown, Progress: cfg.ShutdownProgress, Reload: cfg.Reload},
		svc, sys, ct, i, b, v, mon, lg, hooks, try, once, procs, filters, // sys takes the OPTIONS requests of all later ones
		&networks.Handler{Networks: cfg.NetworkOps, Joiner: joiner, Containers: cfg.Containers, Users: networkUsers, Admit: checker, Log: log},
		&nodes.Handler{Cluster: c, Volumes: cfg.VolumeCatalog},
		&secrets.Handler{Cluster: c},
		&swarm.Handler{Cluster: c, Operator: swarmops.Operator{Cluster: c, Gate: gate, Admit: admit.Swarm}, Gate: gate},
	} {
		h.Routes(r)
	}
	unsupportedRoutes(r)

	node := httpx.NewRouter(gate, cfg.Version, log)
	v.NodeRoutes(node)
	svc.NodeRoutes(node)
	mon.NodeRoutes(node)
	hooks.NodeRoutes(node)
	try.NodeRoutes(node)
	once.NodeRoutes(node)
	procs.NodeRoutes(node)
	filters.NodeRoutes(node)
	networkUsers.NodeRoutes(node)
	if cfg.Metrics == nil {
		return r, nodeAPI(cfg, node)
	}
	cfg.Metrics.MustRegister(sys, mon, notifier)
	return system.CountRequests(cfg.Metrics, r), nodeAPI(cfg, node)
}

// nodeAPI adds the operations on images and volumes to the requests of clients that managers forward.
func nodeAPI(cfg Config, forwarded http.Handler) http.Handler {
	mux := http.NewServeMux()
	mux.Handle("/", forwarded)
	mux.Handle(imagecopy.Prefix, &imagecopy.Handler{Images: cfg.Images})
	mux.Handle(volumeops.Prefix, &volumeops.Handler{
		Volumes: volumeops.Local{Store: cfg.Volumes}, Users: cfg.VolumeCatalog.Users, Image: cfg.Containers.EnsureImage,
	})
	return mux
}

// unsupportedRoutes refuses features of Docker that satld lacks, and says why.
func unsupportedRoutes(r httpx.Router) {
	r = r.WhileLoading()
	refuse := func(format string, args ...any) httpx.HandlerFunc {
		return func(http.ResponseWriter, *http.Request) error { return fault.NotSupported(format, args...) }
	}
	noCheckpoint := refuse("checkpoints are not supported")
	r.Get("/containers/{name:.*}/checkpoints", noCheckpoint)
	r.Post("/containers/{name:.*}/checkpoints", noCheckpoint)
	r.Delete("/containers/{name}/checkpoints/{checkpoint}", noCheckpoint)

	r.Get("/plugins", func(w http.ResponseWriter, r *http.Request) error {
		if _, err := httpx.ParseFilters(r, "enabled", "capability"); err != nil {
			return err
		}
		return httpx.WriteJSON(w, http.StatusOK, []struct{}{})
	})
	noPlugins := refuse("plugins are not supported")
	r.Get("/plugins/privileges", noPlugins)
	r.Post("/plugins/pull", noPlugins)
	r.Post("/plugins/create", noPlugins)
	missing := func(_ http.ResponseWriter, r *http.Request) error {
		return fault.NotFound("plugin %q not found", httpx.PathVar(r, "name"))
	}
	r.Get("/plugins/{name:.*}/json", missing)
	r.Delete("/plugins/{name:.*}", missing)
	r.Post("/plugins/{name:.*}/{action:enable|disable|push|upgrade|set}", missing)
}
