// SPDX-License-Identifier: BSD-2-Clause

package volume

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"strings"

	"github.com/docker/go-units"
	"golang.org/x/sys/unix"

	"satld/internal/host/atomicfile"
	"satld/internal/host/fstree"
	"satld/internal/util/fault"
	"satld/volume/mirror"
)

// arrival is what the record of an incoming volume says about its data.
type arrival struct {
	Passes   int  // how many have arrived
	Complete bool // no other pass has begun since then
}

// Receive reads a pass of a volume that comes to this node. When it returns nil, the data is on the
// disk. Until Finish, the volume is not visible. An existing volume is never replaced, not even an empty
// one: that is an errdefs.ErrConflict before anything is read. ctx does not interrupt r.Read.
func (s *Store) Receive(ctx context.Context, name, moveID string, r io.Reader) error {
	if err := cmp.Or(CheckName(name), checkMoveID(moveID)); err != nil {
		return err
	}
	unlock, err := s.lockMove(ctx, moveID)
	if err != nil {
		return err
	}
	defer unlock()
	if err := s.checkFree(name, moveID); err != nil {
		return err
	}
	in := newPartReader(r)
	h, err := in.header()
	if err == nil {
		err = s.receive(ctx, name, moveID, h, in)
	}
	if err != nil {
		return fmt.Errorf("receive volume %s: %w", name, err)
	}
	return nil
}

// checkFree returns an error if a volume with another history has the name.
func (s *Store) checkFree(name, moveID string) error {
	if s.get(name) != nil {
		return fault.Conflict("receive volume %s: the node has another volume with this name: remove that first", name)
	}
	if e := s.arrival(name); e != nil && e.move != moveID {
		return fault.Conflict("receive volume %s: another volume with this name is moving to the node", name)
	}
	return nil
}

func (s *Store) receive(ctx context.Context, name, moveID string, h passHeader, in *partReader) error {
	e, err := s.beginPass(ctx, name, moveID, h)
	if err != nil {
		return err
	}
	store, path := s.storage(e), s.data(name)
	for _, step := range h.Steps {
		if step != "" {
			if err := checkStep(step); err != nil {
				return err
			}
			if err := store.removeSnapshot(ctx, path, step); err != nil { // of a pass that was not complete
				return err
			}
		}
		if h.Format == formatFiles {
			if err = mirror.Apply(ctx, path, in); err == nil && step != "" {
				err = store.snapshot(ctx, path, step, func(context.Context) (func(), error) { return func() {}, nil })
			}
		} else {
			err = store.receive(ctx, path, in)
		}
		if err := errors.Join(err, in.end()); err != nil {
			return err
		}
	}
	exist, err := s.keepSnapshots(ctx, e, path, h.Keep)
	if err != nil {
		return err
	}
	if h.Format != kindZFS { // which has done that
		if err := atomicfile.SyncTree(path); err != nil {
			return err
		}
	}
	snapshots := slices.DeleteFunc(h.Record.Snapshots, func(snap Snapshot) bool { return !slices.Contains(exist, snap.Name) })
	return s.rewrite(name, e, func(r *record) {
		r.Labels, r.Snapshots = h.Record.Labels, snapshots
		r.Arrival = &arrival{Passes: h.Number, Complete: true}
	})
}

// checkStep accepts the names of snapshots, also those of passes.
func checkStep(name string) error {
	return checkSnapshotName(strings.TrimPrefix(name, temporaryPrefix))
}

// keepSnapshots deletes the snapshots that the original no longer has, and returns the others.
func (s *Store) keepSnapshots(ctx context.Context, e *entry, path string, keep []string) (exist []string, err error) {
	all, err := s.storage(e).snapshots(ctx, path)
	for _, snapshot := range all {
		if slices.Contains(keep, snapshot) {
			exist = append(exist, snapshot)
		} else {
			err = errors.Join(err, s.storage(e).removeSnapshot(ctx, path, snapshot))
		}
	}
	return exist, err
}

// beginPass returns the entry of an incoming volume. The first pass creates it, or starts again.
func (s *Store) beginPass(ctx context.Context, name, moveID string, h passHeader) (e *entry, err error) {
	err = s.exclusively(ctx, name, func() error {
		if err := s.checkFree(name, moveID); err != nil {
			return err
		}
		e = s.arrival(name)
		if h.Base == 0 {
			if e != nil {
				if err := s.discard(ctx, name, e); err != nil {
					return err
				}
			}
			e, err = s.arrive(ctx, name, moveID, h)
			return err
		}
		if e == nil || e.damaged != nil || e.removing || e.Arrival.Passes < h.Base {
			return fault.Conflict("the node does not have pass %d of the data, which this one continues", h.Base)
		}
		if !maps.Equal(h.Record.Options, e.Options) { // they were changed after the last pass
			_, p, err := s.plan(h.Record.Options)
			if err == nil {
				err = s.storage(e).configure(ctx, s.data(name), p)
			}
			if err != nil {
				return err
			}
			e.properties = p
		}
		return s.rewrite(name, e, func(r *record) { r.Options, r.Arrival = h.Record.Options, &arrival{Passes: r.Arrival.Passes} })
	})
	return e, err
}

// arrive creates an incoming volume.
func (s *Store) arrive(ctx context.Context, name, moveID string, h passHeader) (*entry, error) {
	r := record{Labels: h.Record.Labels, Options: h.Record.Options, Created: h.Record.Created, move: moveID, Arrival: &arrival{}}
	kind, p, err := s.plan(r.Options)
	if err != nil {
		return nil, err
	}
	if r.Storage = kind; kind == kindDevice || h.Format != formatFiles && h.Format != kind {
		return nil, fault.Invalid("the node stores it as %q, and does not understand the format %q", kind, h.Format)
	}
	if err := s.checkRoom(kind, h); err != nil {
		return nil, err
	}
	dir := s.path(name)
	if err := s.makeDir(name); errors.Is(err, os.ErrExist) {
		return nil, fault.Conflict("%s exists, but is no volume: move it away", dir)
	} else if err != nil {
		return nil, err
	}
	e := newEntry(r, p, nil)
	s.mu.Lock()
	s.arriving[name] = e
	s.mu.Unlock()
	if err = writeRecord(dir, r); err == nil {
		err = s.keepDir(name)
	}
	if err == nil && h.Format == formatFiles {
		if err = s.storage(e).create(ctx, s.data(name)); err == nil {
			err = s.storage(e).configure(ctx, s.data(name), p)
		}
	}
	if err != nil {
		return nil, errors.Join(err, s.discard(context.WithoutCancel(ctx), name, e))
	}
	return e, nil
}

// checkRoom returns an error if a volume would fill the disk, which other volumes need, too. Snapshots
// of plain directories are copies. ZFS may store its data on another disk than the records, and
// receives all or nothing.
func (s *Store) checkRoom(kind string, h passHeader) error {
	if kind == kindZFS {
		return nil
	}
	size, copies := max(0, h.Space), len(h.Steps)-1
	if kind == kindDirectory && copies > 0 && !fstree.SharesBlocks(s.dir) {
		size += size * int64(copies)
	}
	free, err := freeSpace(s.dir)
	if err != nil || size <= free {
		return err
	}
	return fmt.Errorf("its data and %d snapshots take %s, but only %s are free on the node: free some space, or remove snapshots: %w",
		copies, units.BytesSize(float64(size)), units.BytesSize(float64(free)), unix.ENOSPC)
}
