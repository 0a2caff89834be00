// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"net/netip"
	"path/filepath"
	"slices"

	"github.com/moby/swarmkit/v2/agent/exec"

	"satld/executor/internal/files"
	"satld/executor/internal/record"
	"satld/healthcheck"
	"satld/image"
	"satld/internal/host/fstree"
	"satld/internal/host/unreadable"
	"satld/internal/model/events"
	"satld/internal/util/loop"
	"satld/jail"
	"satld/network"
	"satld/traffic"
)

// Prober probes containers. *healthcheck.Monitor implements it.
type Prober interface {
	Watch(w healthcheck.Watch)
	Remove(ctx context.Context, id string) error
	Get(id string) (healthcheck.Health, bool)
	Pause(id string)
	Resume(id string)
}

// Images has the node's images, and gives containers their roots. *image.Store
// implements it.
type Images interface {
	Get(ref string) (image.Image, error)
	Pull(ctx context.Context, ref, platform string, auth image.Auth, progress image.Progress) (image.Image, error)
	// Mount returns the path of a container's root, which it creates if necessary.
	Mount(ctx context.Context, imageID, containerID string) (root string, err error)
	// Unmount keeps the root's changes; Release deletes them.
	Unmount(ctx context.Context, containerID string) error
	Release(ctx context.Context, containerID string) error
	// Sweep releases the roots of all containers that are not in keep.
	Sweep(ctx context.Context, keep map[string]bool) error
	// Usage returns the size of a container's own changes in bytes.
	Usage(ctx context.Context, containerID string) (int64, error)
	// Changes returns how a container's root, which is mounted, differs from its image.
	Changes(ctx context.Context, containerID string) ([]fstree.Change, error)
	// Commit creates an image from a container, whose root is mounted.
	Commit(ctx context.Context, containerID string, c image.Commit) (image.Image, error)
}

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

	Runtime  jail.Runtime
	Images   Images
	Networks Networks
	Volumes  Volumes
	Traffic  traffic.Traffic
	Resolver Resolver // nil: containers ask the gateway of their network
	Prober   Prober
	Leader   Leader // nil: unhealthy tasks are replaced without permission, reports are not kept, and no images come from other nodes
	Events   *events.Log
	Logger   *slog.Logger

	write func(dir string, r Record) error // record.Save by default; tests replace it
}

// Networks is the part of package network that this package uses.
type Networks interface {
	Ensure(ctx context.Context, n network.Network) (network.Network, error)
	Remove(ctx context.Context, id string) error
	Get(id string) (network.Network, bool)
	List() []network.Network

	Lease(ctx context.Context, containerID string, places []network.Place) ([]network.Attachment, error)
	Attach(ctx context.Context, containerID string, places []network.Place) (netns string, at []network.Attachment, err error)
	Attachments(containerID string) []network.Attachment
	Leave(ctx context.Context, containerID, networkID string) error
	Detach(ctx context.Context, containerID string) error
	Sweep(ctx context.Context, keep map[string]bool) error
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
	e.bg.Go(func() { adoption.watchTasks(optional[oomCounter](cfg.Runtime), optional[fileCounter](cfg.Runtime)) })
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
	backends := &backends{traffic: cfg.Traffic, table: optional[table](cfg.Traffic), networks: cfg.Networks, operator: operator, log: log}
	probes := &probes{prober: cfg.Prober, judge: optional[reconsiderer](cfg.Prober), maker: optional[probeMaker](cfg.Prober), runtime: cfg.Runtime, networks: cfg.Networks, sampler: optional[sampler](cfg.Networks), jailFirst: cfg.JailFirst, bg: bg, log: log}
	probes.dialer = optional[insideDialer](cfg.Networks)
	reports := &reporter{
		dir: dir, runtime: cfg.Runtime, leader: cfg.Leader, probes: probes, bg: bg, log: log,
		space: optional[spaceMeter](cfg.Volumes), owners: optional[addressBook](cfg.Traffic), cpu: optional[cpuMeter](cfg.Runtime),
	}
	networkSetup := &networkSetup{networks: cfg.Networks, keeper: optional[addressKeeper](cfg.Networks), leader: cfg.Leader, registry: containers, records: records, bg: bg, log: log}
	volumes := &containerVolumes{store: cfg.Volumes, lister: optional[volumeLister](cfg.Volumes), images: cfg.Images, leader: cfg.Leader, records: records, events: containerEvents, log: log}
	dns := files.DNS{Resolver: cfg.Resolver, Jails: cfg.JailFirst}
	specs := &specWriter{dir: dir, hostname: cfg.Hostname, networks: cfg.Networks, networkSetup: networkSetup, dns: dns, socket: files.APISocket{Path: cfg.APISocket, Jails: cfg.JailFirst}}
	remover := &remover{
		runtime: cfg.Runtime, jails: optional[jailRuntime](cfg.Runtime), images: cfg.Images, networks: cfg.Networks, dns: dns, jailFirst: cfg.JailFirst,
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
		supervisor: supervisor, hostname: cfg.Hostname, version: cfg.Version, labels: cfg.Labels, filterProblem: cfg.FilterProblem, space: reports.space,
		volumeList: volumes.lister, source: newImageSource(cfg.Images, cfg.Leader, bg, log), operator: operator, containers: clients, dependencies: newDependencies(),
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

// Leader sends requests to the leader of the cluster, which may be any manager.
type Leader interface {
	// MayReplace reports whether an unhealthy task may be stopped and replaced now. The caller
	// asks again until it may, or until the task recovers. After an error the task stays
	// withdrawn, and the caller asks again.
	//
	// Only the service label satl.health.replace-parallelism limits replacements. An empty taskID takes no
	// turn, and only asks whether there is a leader.
	MayReplace(ctx context.Context, taskID string) (bool, error)
	// KeepReport stores why a task of a rollout failed, with the version of the service
	// that it belongs to. Only the first report of a task is kept.
	KeepReport(ctx context.Context, taskID string, report []byte) error
	// AttachContainer returns the address of a container of `run` in an overlay network.
	// Repeated calls return the same address. wanted is invalid if any will do. The error is
	// PermissionDenied if containers may not join the network.
	AttachContainer(ctx context.Context, networkID, containerID string, wanted netip.Addr) (netip.Addr, error)
	// DetachContainer frees that address. Repeated calls are allowed.
	DetachContainer(ctx context.Context, networkID, containerID string) error
	// ReportVolumes tells the leader about new volumes on this node, so that a task's successor
	// returns to them.
	ReportVolumes(ctx context.Context) error
	// FetchImage copies the image of a task to this node from another one that has it. ref has a digest.
	FetchImage(ctx context.Context, ref string) error
}
