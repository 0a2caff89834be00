// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"path/filepath"
	"slices"

	"github.com/moby/swarmkit/v2/agent/exec"

	"satld/executor/internal/files"
	"satld/executor/internal/record"
	"satld/healthcheck"
	"satld/healthcheck/probe"
	"satld/internal/host/unreadable"
	"satld/internal/model/events"
	"satld/internal/util/loop"
)

// Config configures an Executor.
type Config struct {
	StateDir string
	Hostname string
	// JSONLogDir is where package jsonlog writes the output of containers, or "" if it does not run.
	JSONLogDir string
	Version    string // of the engine, shown in the node's description
	// FilterProblem returns why the packet filter ignores its rules, or "", for the node's description. It may be nil.
	FilterProblem func() string
	// ReportFaults adds what other parts of the daemon keep failing at to the labels of the node. It may be nil.
	ReportFaults func(labels map[string]string)
	Labels       map[string]string
	Boot         string // identifies the last boot of the machine; "" if unknown
	// APISocket is the path of the daemon's socket, which is already open. Containers that mount it
	// keep their access to it under the next daemon.
	APISocket string

	// JailFirst means that containers are jails: a jail exists before it is attached to
	// networks, may take long to die, and its name is not reused.
	JailFirst bool

	Runtime  Runtime
	Images   Images
	Networks Networks
	Volumes  Volumes
	Traffic  Traffic
	Resolver files.Resolver // nil: containers ask the gateway of their network
	Monitor  *healthcheck.Monitor
	NewProbe func(healthcheck.Settings, probe.Target) probe.Probe
	Leader   Leader
	Events   *events.Log
	Logger   *slog.Logger

	write func(dir string, r Record) error // record.Save by default; tests replace it
}

// Executor runs containers on this machine. It implements SwarmKit's exec.Executor for tasks,
// and the operations on containers for the API.
type Executor struct {
	*taskExecutor
	*containerAPI
	*containerFiles
	*volumeSnapshots
	*shutdown
	bg *background
}

var (
	_ exec.Executor        = (*Executor)(nil)
	_ exec.SecretsProvider = (*Executor)(nil)
	_ exec.ConfigsProvider = (*Executor)(nil)
)

// Open takes over the containers of an earlier daemon without disturbing them. Running
// containers are supervised again and keep their traffic, the end of others is recorded, and
// strays are removed.
func Open(ctx context.Context, cfg Config) (*Executor, error) {
	e, adoption := newExecutor(cfg)
	if err := e.operator.load(); err != nil {
		e.taskExecutor.log.Warn("cannot load readiness of this node", "err", err)
	}
	if err := adoption.run(ctx); err != nil {
		e.bg.stop()
		return nil, fmt.Errorf("take over containers: %w", err)
	}
	adoption.renewSockets()
	e.bg.Go(adoption.watchStarvation)
	e.bg.Go(adoption.watchTasks)
	return e, nil
}

// newExecutor creates the parts of an Executor and connects them.
func newExecutor(cfg Config) (*Executor, *adoption) {
	cfg.Logger = cmp.Or(cfg.Logger, slog.Default())
	if cfg.write == nil {
		cfg.write = record.Save
	}
	dir, log, containerEvents := filepath.Join(cfg.StateDir, "executor"), logger{cfg.Logger}, eventLog{cfg.Events}
	bg, containers := newBackground(), newRegistry()
	records := &recordStore{dir: dir, write: cfg.write, bg: bg, log: log}
	operator := newOperatorState(dir)
	backends := &backends{traffic: cfg.Traffic, networks: cfg.Networks, operator: operator, log: log}
	probes := &probes{monitor: cfg.Monitor, newProbe: cfg.NewProbe, runtime: cfg.Runtime, networks: cfg.Networks, jailFirst: cfg.JailFirst, bg: bg, log: log}
	reports := &reporter{
		dir: dir, runtime: cfg.Runtime, leader: cfg.Leader, probes: probes, bg: bg, log: log,
		volumes: cfg.Volumes, traffic: cfg.Traffic,
	}
	networkSetup := &networkSetup{networks: cfg.Networks, leader: cfg.Leader, registry: containers, records: records, bg: bg, log: log}
	volumes := &containerVolumes{store: cfg.Volumes, images: cfg.Images, leader: cfg.Leader, records: records, events: containerEvents, log: log}
	dns := files.DNS{Resolver: cfg.Resolver, Jails: cfg.JailFirst}
	specs := &specWriter{dir: dir, hostname: cfg.Hostname, networks: cfg.Networks, networkSetup: networkSetup, dns: dns, socket: files.APISocket{Path: cfg.APISocket, Jails: cfg.JailFirst}}
	remover := &remover{
		runtime: cfg.Runtime, images: cfg.Images, networks: cfg.Networks, dns: dns, jailFirst: cfg.JailFirst,
		registry: containers, records: records, networkSetup: networkSetup, volumes: volumes, bg: bg, events: containerEvents, log: log,
	}
	supervisor := &supervisor{
		runtime: cfg.Runtime, images: cfg.Images, networks: cfg.Networks, leader: cfg.Leader, jailFirst: cfg.JailFirst, boot: cfg.Boot,
		registry: containers, records: records, backends: backends, probes: probes, reports: reports, specs: specs, networkSetup: networkSetup, remover: remover,
		volumes: volumes, restarts: make(chan struct{}, restartsAtATime), bg: bg, events: containerEvents, log: log,
	}
	contents := &containerFiles{
		images: cfg.Images, jailFirst: cfg.JailFirst, registry: containers, remover: remover,
		volumes: volumes, bg: bg, events: containerEvents, log: log, uses: map[string]int{},
	}
	clients := &containerAPI{supervisor: supervisor, files: contents, jsonLogDir: cfg.JSONLogDir}
	snapshots := &volumeSnapshots{store: cfg.Volumes, runtime: cfg.Runtime, registry: containers, records: records, containers: clients, bg: bg, log: log}
	tasks := &taskExecutor{
		supervisor: supervisor, hostname: cfg.Hostname, version: cfg.Version, labels: cfg.Labels, filterProblem: cfg.FilterProblem,
		source: newImageSource(cfg.Images, cfg.Leader, bg, log), operator: operator, containers: clients, dependencies: newDependencies(),
		otherFaults: cfg.ReportFaults,
	}
	return &Executor{taskExecutor: tasks, containerAPI: clients, containerFiles: contents, volumeSnapshots: snapshots, shutdown: &shutdown{supervisor: supervisor}, bg: bg}, &adoption{supervisor: supervisor, snapshots: snapshots}
}

// Warnings names the records of containers that cannot be read.
func (e *Executor) Warnings() (warnings []string) {
	for _, c := range e.taskExecutor.registry.all() {
		if rec := c.record(); rec.Unreadable != nil {
			warnings = append(warnings, unreadable.Warning(rec.Unreadable, "container "+rec.Name+" cannot be started or changed"))
		}
	}
	slices.Sort(warnings)
	return warnings
}

// Close ends the supervision of containers and leaves them running. It waits for unfinished
// work, but not longer than closeTimeout, because a disk may hang.
func (e *Executor) Close() {
	e.bg.stop()
	if !loop.Wait(context.Background(), e.bg.finished(), closeTimeout) {
		e.taskExecutor.log.Warn("stopping with unfinished work; the next daemon continues it", "waited", closeTimeout.String())
	}
}
