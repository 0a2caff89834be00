// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"satld/executor/internal/files"
	"satld/executor/internal/record"
	"satld/internal/util/loop"
)

const (
	// purgeTimeout is how long Purge retries after the last success. Most jails die within
	// 4 s, some take much longer (docs/reference/freebsd.md, "Dying jails").
	purgeTimeout     = 15 * time.Second
	concurrentPurges = 8
)

// errDying means that the jail of a container is still dying.
var errDying = errors.New("its jail is still dying and holds its root and interfaces")

// Purge kills and removes all containers in a state directory that no daemon uses, and then
// the roots without a container. A container that cannot be removed does not delay the others.
// The error names it, and its record and root remain for the next Purge.
// network.Manager.Destroy removes the interfaces of containers without a record.
func Purge(ctx context.Context, stateDir string, rt Runtime, images Images, networks Networks) error {
	r := &remover{registry: newRegistry(), runtime: rt, images: images, networks: networks, records: &recordStore{dir: filepath.Join(stateDir, "executor")}, bg: &background{ctx: ctx}}
	remaining, listErr := r.purgeable(ctx)
	var failures map[string]error
	progress := time.Now()
	for range loop.Attempts(ctx, jailPollMin, jailPollMax) {
		before := len(remaining)
		failures = r.purgeAll(remaining)
		maps.DeleteFunc(remaining, func(id, _ string) bool { return failures[id] == nil })
		if len(remaining) < before {
			progress = time.Now()
		}
		if len(remaining) == 0 || time.Since(progress) >= purgeTimeout {
			break
		}
	}
	keep := make(map[string]bool)
	errs := []error{listErr}
	for id, err := range failures {
		keep[id] = true
		errs = append(errs, fmt.Errorf("container %s: %w", record.ShortID(id), err))
	}
	slices.SortFunc(errs[1:], func(a, b error) int { return strings.Compare(a.Error(), b.Error()) })
	if listErr == nil { // otherwise a root may have a container that was not listed
		errs = append(errs, images.Sweep(ctx, keep))
	}
	return errors.Join(errs...)
}

// purgeable returns the last run of each container that still exists in part, by container ID.
// An earlier run that still exists has its own entry.
func (r *remover) purgeable(ctx context.Context) (map[string]string, error) {
	records, strays, _, err := record.LoadAll(r.records.dir)
	known, listErr := r.runtime.List(ctx)
	runs, recorded := make(map[string]string), make(map[string]bool)
	for _, r := range records {
		runs[r.ID] = r.RuntimeID()
		recorded[r.RuntimeID()] = true
	}
	for _, id := range append(strays, known...) {
		if !recorded[id] {
			runs[id] = cmp.Or(runs[id], id)
		}
	}
	return runs, errors.Join(err, listErr)
}

// purgeAll tries to remove each container once, and returns the errors by ID.
func (r *remover) purgeAll(runs map[string]string) map[string]error {
	var mu sync.Mutex
	failures := make(map[string]error)
	var work errgroup.Group
	work.SetLimit(concurrentPurges)
	for id, run := range runs {
		work.Go(func() error {
			err := r.bg.bounded(2*killTimeout, func(ctx context.Context) error {
				if dying, err := r.endLastRun(ctx, run); err != nil || dying {
					return cmp.Or(err, errDying)
				}
				return r.purge(ctx, id, run)
			})
			if err != nil {
				mu.Lock()
				defer mu.Unlock()
				failures[id] = err
			}
			return nil
		})
	}
	_ = work.Wait() // the errors are in failures
	return failures
}

// PurgeAPISocket removes what a stopped daemon has created beside its socket for jails.
func PurgeAPISocket(socket string) error { return files.PurgeAPISocket(socket) }
