// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"

	"github.com/moby/swarmkit/v2/api"

	"satld/executor/internal/mounts"
	"satld/internal/host/hostdir"
	"satld/internal/model/traits"
	"satld/swarmspec"
)

// BindSources returns the sources of tasks' bind mounts that may have data, each with the IDs of the tasks that
// can have written to it. The cluster keeps their successors on this node.
func (e *taskExecutor) BindSources() map[string][]string {
	sources := make(map[string][]string)
	for _, c := range e.registry.all() {
		rec, t := c.record(), c.assignment()
		if rec.TaskID == "" {
			continue
		}
		starts := t != nil && (t.DesiredState == api.TaskStateRunning || t.DesiredState == api.TaskStateCompleted)
		mayHaveRun := starts || !rec.Started.IsZero()
		for _, m := range rec.Mounts {
			if !m.MayBindData() {
				continue
			}
			source := path.Clean(m.Source)
			writers := sources[source]
			if m.RW && mayHaveRun {
				writers = append(writers, rec.TaskID)
			}
			sources[source] = writers
		}
	}
	return sources
}

// provideSources creates the missing sources of a task that is about to start, unless they had data. The leader
// learns of them before the task can write.
func (v *containerVolumes) provideSources(ctx context.Context, c *Container) error {
	rec := c.record()
	if rec.TaskID == "" {
		return nil
	}
	for _, m := range rec.Mounts {
		if err := checkData(ctx, c, m); err != nil {
			return err
		}
		if !m.CreateSource || traits.SystemOwns(m.Source) {
			continue
		}
		if err := createSource(m.Source); err != nil {
			return err
		}
	}
	firstWrite := rec.Started.IsZero() && len(mounts.WritableSources(rec.Mounts)) > 0
	if firstWrite {
		if err := v.reportNewData(ctx); err != nil {
			if ctx.Err() != nil {
				return ctx.Err()
			}
			v.log.with(rec).Warn("cannot report bind mounts; will retry", "err", err)
		}
	}
	return nil
}

// thisHost has the sources of bind mounts.
const thisHost = mounts.Host("/")

// availableMounts returns a copy of a container's mounts, without the operating system's files that the host lacks.
func (v *containerVolumes) availableMounts(rec Record) ([]MountPoint, error) {
	for _, m := range rec.Mounts {
		if why := thisHost.Omission(m); why != "" {
			v.log.with(rec).Warn("bind mount left out", "err", why)
		}
	}
	return thisHost.Available(rec.Mounts, filepath.Join(v.records.dir, rec.ID))
}

// checkData returns an error if a task would get an empty directory in the place of its data.
func checkData(ctx context.Context, c *Container, m MountPoint) error {
	if err := checkMounted(ctx, c, m); err != nil || !m.CreateSource {
		return err
	}
	if _, err := os.Stat(m.Source); errors.Is(err, fs.ErrNotExist) && hadData(c, m) {
		return fmt.Errorf("directory %s with the task's data is missing: %s", m.Source, hostdir.AdviceIfMissing)
	}
	return nil
}

// checkMounted returns an error if the disk with the data of a bind mount is away.
func checkMounted(ctx context.Context, c *Container, m MountPoint) error {
	t, source := c.assignment(), path.Clean(m.Source)
	if t == nil || !m.MayBindData() {
		return nil
	}
	for disk := source; disk != path.Dir(disk); disk = path.Dir(disk) {
		if !swarmspec.OnDisk(t, disk) || !new(hostdir.Inspector).Inspect(ctx, []string{source})[source].Unmounted(source, disk) {
			continue
		}
		if disk == source {
			return fmt.Errorf("directory %s with the task's data is empty: %s", m.Source, hostdir.AdviceIfUnmounted)
		}
		return fmt.Errorf("directory %s with the task's data is missing: %s", m.Source, hostdir.AdviceIfMissing)
	}
	return nil
}

// hadData reports whether a task or another one has kept data in the source of a mount.
func hadData(c *Container, m MountPoint) bool {
	if t := c.assignment(); t != nil {
		return swarmspec.InUse(t, m.Source)
	}
	// The node restarts the task without a manager, so the source existed before.
	return m.MayBindData() && !hostdir.Temporary(path.Clean(m.Source))
}
