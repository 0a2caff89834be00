// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"context"
	"maps"
	"reflect"
	"runtime"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	cerrdefs "github.com/containerd/errdefs"
	"github.com/containerd/platforms"
	"github.com/moby/swarmkit/v2/api"

	"satld/executor/internal/record"
	"satld/image"
	"satld/internal/host/oom"
	"satld/internal/host/platform"
	"satld/internal/model/diskspace"
	"satld/internal/model/volumeapi"
	"satld/internal/util/keylock"
	"satld/swarmspec"
)

// taskExecutor runs the tasks that the cluster assigns to this node. It implements SwarmKit's
// exec.Executor.
type taskExecutor struct {
	*supervisor
	hostname      string
	version       string
	labels        map[string]string
	runsLinux     atomic.Bool                    // see platforms
	filterProblem func() string                  // see Config.FilterProblem
	otherFaults   func(labels map[string]string) // see Config.ReportFaults
	source        *imageSource
	operator      *operatorState
	containers    *containerAPI
	dependencies  *dependencies
	preparing     keylock.Locks // by container ID
}

// Describe describes this node to the cluster. It implements exec.Executor.
func (e *taskExecutor) Describe(ctx context.Context) (*api.NodeDescription, error) {
	d := e.description()
	if d.Engine.Labels == nil {
		d.Engine.Labels = make(map[string]string)
	}
	if short := diskspace.Encode(e.volumes.store.Disks()); short != "" {
		d.Engine.Labels[diskspace.Label] = short
	}
	if since := e.shortage.Describe(time.Now()); since != "" {
		d.Engine.Labels[oom.Label] = since
	}
	if failing := e.failingSnapshots(); failing != "" {
		d.Engine.Labels[volumeapi.FailingLabel] = failing
	}
	e.reportFaults(d.Engine.Labels)
	if platform.OS == "freebsd" {
		d.Engine.Labels[platform.NodeLabel] = e.platforms(ctx)
		if held := e.remover.held.describe(); held != "" {
			d.Engine.Labels[volumeapi.HeldLabel] = held
		}
		if e.filterProblem != nil {
			if problem := e.filterProblem(); problem != "" {
				d.Engine.Labels[platform.FilterLabel] = problem
			}
		}
	}
	return d, nil
}

// failingSnapshots returns the value of volumeapi.FailingLabel.
func (e *taskExecutor) failingSnapshots() string {
	var names []string
	for _, v := range e.volumes.store.List() {
		if v.ScheduleError != nil && len(names) < volumeapi.MaxFailing {
			names = append(names, v.Name)
		}
	}
	return strings.Join(names, ",")
}

// platforms lists the platforms that a FreeBSD node runs now, as platform.NodeLabel. While the
// system's tools do not answer, the last result counts.
func (e *taskExecutor) platforms(ctx context.Context) string {
	switch err := e.runtime.RunsLinux(ctx); {
	case err == nil:
		e.runsLinux.Store(true)
	case cerrdefs.IsNotImplemented(err):
		e.runsLinux.Store(false)
	default:
		e.log.Warn("cannot find out whether this node runs Linux images", "err", err)
	}
	var names []string
	for _, p := range image.Platforms() {
		if p.OS != "linux" || e.runsLinux.Load() {
			names = append(names, platforms.Format(p))
		}
	}
	return strings.Join(names, " ")
}

func (e *taskExecutor) description() *api.NodeDescription {
	d := &api.NodeDescription{
		Hostname: e.hostname,
		Platform: &api.Platform{Architecture: Machine(), OS: platform.OS},
		Resources: &api.Resources{
			NanoCPUs:    int64(runtime.NumCPU()) * 1e9,
			MemoryBytes: platform.TotalMemory(),
		},
		Engine: &api.EngineDescription{EngineVersion: e.version, Labels: maps.Clone(e.labels)},
	}
	// The scheduler requires these built-in drivers. Their order is fixed: the agent begins a
	// new session, with writes to the store, whenever the description changes.
	for _, kind := range slices.Sorted(maps.Keys(Plugins)) {
		for _, name := range Plugins[kind] {
			d.Engine.Plugins = append(d.Engine.Plugins, api.PluginDescription{Type: kind, Name: name})
		}
	}
	return d
}

// Plugins holds the built-in drivers by their kind in Docker.
var Plugins = map[string][]string{
	"Log":     LogDrivers(),
	"Network": {"bridge", "host", "macvlan", "null", "overlay"},
	"Volume":  {"local"},
}

// Machine returns the machine's hardware name, as uname(1) prints it. Docker clients expect it
// as the architecture.
func Machine() string {
	switch runtime.GOARCH {
	case "amd64":
		return "x86_64"
	case "arm64":
		return "aarch64"
	}
	return runtime.GOARCH
}

// SetNetworkBootstrapKeys does nothing: there are no encrypted overlay networks.
func (e *taskExecutor) SetNetworkBootstrapKeys([]*api.EncryptionKey) error { return nil }

// updateLabels applies the labels of a task and its service, which may change while the task
// runs. It reports whether the container must be published again.
func (e *taskExecutor) updateLabels(c *Container, t *api.Task) bool {
	hostname := swarmspec.Hostname(t, e.description())
	c.mu.Lock()
	before := c.rec
	c.rec.TaskHostname = hostname // records of earlier releases lack it
	err := c.rec.SetServiceLabels(t.ServiceAnnotations.Labels)
	c.rec.SetTaskLabels(t.Annotations.Labels)
	c.rec.Alone.Assign(t)
	same := reflect.DeepEqual(before, c.rec)
	if !same {
		c.changed.Notify()
	}
	rec := c.rec
	c.mu.Unlock()
	log := e.log.with(rec)
	if err != nil {
		log.Warn("ignoring invalid service label", "err", err)
	}
	if same {
		return false
	}
	if before.Unready != rec.Unready {
		log.Info("operator changed readiness of task", "ready", !rec.Unready)
	}
	e.records.saveAsync(c)
	before.Alone = rec.Alone // which does not concern its traffic
	return rec.State.Live() && !reflect.DeepEqual(before, rec)
}

// Sweep stops and removes the containers of tasks that are not assigned to this node, in the background.
func (e *taskExecutor) Sweep(assigned func(taskID string) bool) {
	for _, c := range e.registry.all() {
		if rec := c.record(); rec.TaskID != "" && !rec.Discarded && !assigned(rec.TaskID) {
			e.log.with(rec).Info("removing task that is no longer assigned to this node")
			e.records.updateAsync(c, func(r *Record) { r.Discarded = true })
			e.bg.Go(func() { e.supervisor.resumeDiscard(c) })
		}
	}
}

// Configure applies this node's object from the store: the overlay networks that it is in, and
// whether an operator has drained it or withdrawn its tasks from traffic.
func (e *taskExecutor) Configure(ctx context.Context, node *api.Node) error {
	e.networkSetup.configure(ctx, node)
	unready := node.Spec.Annotations.Labels[record.LabelReady] == "false"
	drained := node.Spec.Availability == api.NodeAvailabilityDrain
	wasUnready, wasDrained := e.operator.unready.Swap(unready), e.operator.drained.Swap(drained)
	if unready != wasUnready || drained != wasDrained {
		e.bg.Go(func() { // traffic does not wait for the disk
			if err := e.operator.save(); err != nil {
				e.log.Warn("cannot save readiness of this node", "err", err)
			}
		})
	}
	if unready == wasUnready {
		return nil
	}
	e.log.Info("operator changed readiness of this node", "ready", !unready)
	for _, c := range e.registry.all() {
		if rec := c.record(); rec.State.Live() && rec.TaskID != "" {
			e.bg.Go(func() {
				c.changed.Notify()
				e.backends.update(context.WithoutCancel(e.bg.ctx), c)
			})
		}
	}
	return nil
}

// LogDrivers are the log drivers that satld has. They all keep the output in files of its own; see
// docs/guides/disk-and-logs.md.
func LogDrivers() []string { return []string{"json-file", "local", "none", "syslog"} }
