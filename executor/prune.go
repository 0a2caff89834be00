// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"context"
	"log/slog"

	"github.com/docker/docker/api/types/container"

	"satld/executor/internal/record"
)

// Prunable is the part of an Executor that Prune needs.
type Prunable interface {
	List() []Snapshot
	Size(ctx context.Context, nameOrID string) (written, root int64, err error)
	Remove(ctx context.Context, nameOrID string, force, volumes bool) error
}

// Prune removes the selected containers that are stopped, until ctx ends. It keeps those of tasks: the
// node's agent may not have read yet how they ended, and removes them itself. It also keeps those whose
// record cannot be read.
func Prune(ctx context.Context, from Prunable, log *slog.Logger, selected func(Snapshot) bool) (report container.PruneReport) {
	toTheEnd := context.WithoutCancel(ctx)
	for _, c := range from.List() {
		if c.State.Up() || c.TaskID != "" || c.unreadable || !selected(c) || ctx.Err() != nil {
			continue
		}
		size, _, sizeErr := from.Size(toTheEnd, c.ID)
		if err := from.Remove(toTheEnd, c.ID, false, false); err != nil {
			log.Warn("cannot prune container", "container", record.ShortID(c.ID), "err", err)
			continue
		}
		if sizeErr == nil && size > 0 {
			report.SpaceReclaimed += uint64(size)
		}
		report.ContainersDeleted = append(report.ContainersDeleted, c.ID)
	}
	return report
}
