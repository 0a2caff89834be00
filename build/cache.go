// SPDX-License-Identifier: BSD-2-Clause

package build

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/moby/buildkit/client"
	"github.com/moby/buildkit/util/disk"
)

// Usage returns the records of the build cache. Neither it nor Prune starts the solver if there never was
// a build.
func (b *Builder) Usage(ctx context.Context) ([]*client.UsageInfo, error) {
	if !b.cfg.Images.BuildRoots().Used() {
		return nil, nil
	}
	e, err := b.get()
	if err != nil {
		return nil, err
	}
	list, err := e.worker.DiskUsage(ctx, client.DiskUsageInfo{})
	if err != nil {
		return nil, fmt.Errorf("measuring build cache: %w", err)
	}
	return list, nil
}

// Prune selects what to delete from the build cache.
type Prune struct {
	All     bool          // also what images need
	Unused  time.Duration // only what has not been used for so long
	Keep    int64         // bytes to keep
	Filters []string      // BuildKit's, such as "type==regular"
}

// Prune deletes unused records of the build cache and returns them.
func (b *Builder) Prune(ctx context.Context, p Prune) (deleted []client.UsageInfo, err error) {
	if !b.cfg.Images.BuildRoots().Used() {
		return nil, nil
	}
	e, err := b.get()
	if err != nil {
		return nil, err
	}
	found := make(chan client.UsageInfo)
	done := make(chan error, 1)
	go func() {
		defer close(found)
		done <- e.worker.Prune(ctx, found, client.PruneInfo{All: p.All, KeepDuration: p.Unused, ReservedSpace: p.Keep, Filter: p.Filters})
	}()
	for u := range found {
		deleted = append(deleted, u)
	}
	if err := <-done; err != nil {
		return deleted, fmt.Errorf("pruning build cache: %w", err)
	}
	return deleted, nil
}

// dropContexts deletes the files that are kept of clients' contexts. If satld was killed during a transfer, they
// no longer match their recorded checksums, and builds would get the cached results of other files.
func (e *engine) dropContexts(ctx context.Context) error {
	return e.worker.Prune(ctx, nil, client.PruneInfo{All: true, Filter: []string{"type==" + string(client.UsageRecordTypeLocalSource)}})
}

// almostFull is the free space, in bytes, below which unused files are deleted at once.
const almostFull = 64 << 20

// collectWhenFull deletes the files of failed steps as soon as they are released, if the disk of dir is almost full.
// BuildKit does that only once a minute, and the cluster's store needs the space, too.
func (e *engine) collectWhenFull(ctx context.Context, dir string) {
	var running sync.Mutex
	var waiting atomic.Bool // a collection has not begun yet, and so will see the latest change
	e.stores.names.RegisterMutationCallback(func(released bool) {
		if !released {
			return
		}
		if space, err := disk.GetDiskStat(dir); err == nil && space.Available > almostFull || waiting.Swap(true) || !e.beginCall() {
			return
		}
		go func() { // the caller holds a lock that the collection needs
			defer e.calls.Done()
			running.Lock()
			defer running.Unlock()
			waiting.Store(false)
			if _, err := e.stores.names.GarbageCollect(ctx); err != nil && ctx.Err() == nil {
				e.Logger.Warn("cannot delete unused files of builds yet", "err", err)
			}
		}()
	})
}
