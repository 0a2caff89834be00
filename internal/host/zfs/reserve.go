// SPDX-License-Identifier: BSD-2-Clause

package zfs

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strconv"
	"sync"

	"satld/internal/model/diskspace"
)

// The reserve lets tasks start on a full pool. ZFS creates datasets only from space that is not reserved at all, so
// no reservation can serve them directly. The reserve is therefore the refreservation of a dataset without
// files, and satld lowers it when it needs the space. See docs/reference/zfs.md, "A full pool".
const (
	// Containers is the part that has the roots of containers below it. It holds the reserve.
	Containers = "containers"
	// MaxReserve is the size of the reserve in a large pool.
	MaxReserve = 1 << 30
	// Room is the free space that a starting task gets once it has less than half of that.
	Room = 32 << 20
	// MaxShare is the space that the state directory keeps for itself. ZFS charges pending writes at 24 times their
	// size, so Room would not be enough for the store.
	MaxShare = 256 << 20
	// Tight is the free space below which even a large state directory gets a refreservation.
	Tight = 256 << 20

	// ownProperty repeats a refreservation that satld has set, to tell it from the operator's.
	ownProperty = "satl:refreservation"
)

// reserving is held from reading a reservation to changing it. Images and volumes share the reserve.
var reserving sync.Mutex

// ReserveFor returns the size of the reserve for a pool with so many free bytes.
func ReserveFor(free int64) int64 { return min(MaxReserve, free/10) }

// reservation is the refreservation of a dataset, in bytes.
type reservation struct {
	size    int64
	unused  int64
	written int64 // the data that counts toward size: what no snapshot has
	free    int64 // what the pool has left for the dataset beyond unused
	marked  bool  // ownProperty matches
}

func (d Datasets) reserve() string { return d.Root + "/" + Containers }

func (d Datasets) reservation(ctx context.Context, name string) (r reservation, err error) {
	values, err := d.Get(ctx, name, "refreservation", "usedbyrefreservation", "written", "available", ownProperty)
	if err != nil {
		return r, err
	}
	for i, field := range []*int64{&r.size, &r.unused, &r.written, &r.free} {
		if *field, err = strconv.ParseInt(values[i], 10, 64); err != nil {
			return r, fmt.Errorf("read the space of dataset %s: %w", name, err)
		}
	}
	r.free, r.marked = max(r.free-r.unused, 0), values[4] == values[0]
	return r, nil
}

func (d Datasets) setReserve(ctx context.Context, size int64) error {
	_, err := d.Call(ctx, "set", fmt.Sprint("refreservation=", size), d.reserve())
	return err
}

// WithRoom calls create and, if the pool is full, calls it again with space from the reserve.
func (d Datasets) WithRoom(ctx context.Context, create func() error) error {
	err := create()
	if !errors.Is(err, ErrNoSpace) && !diskspace.IsFull(err) {
		return err
	}
	if roomErr := d.MakeRoom(ctx); roomErr != nil {
		return errors.Join(err, roomErr)
	}
	return create()
}

// MakeRoom releases a part of the reserve if the pool is full. An empty reserve is no error.
func (d Datasets) MakeRoom(ctx context.Context) error {
	reserving.Lock()
	defer reserving.Unlock()
	_, err := d.release(ctx)
	return err
}

// maxReleases limits the steps of one release. A pool can be overdrawn by more than one step, but
// a program that keeps writing must not get the whole reserve.
const maxReleases = 3

// release implements MakeRoom, and returns what is left of the reserve.
func (d Datasets) release(ctx context.Context) (reservation, error) {
	for step := 0; ; step++ {
		r, err := d.reservation(ctx, d.reserve())
		if err != nil || r.free >= Room/2 {
			return r, err
		}
		if r.size == 0 || step == maxReleases {
			return r, nil
		}
		left := max(r.size-Room, 0)
		if err := d.setReserve(ctx, left); err != nil {
			return r, err
		}
		slog.Warn("pool is full: released a part of the reserve", "dataset", d.reserve(), "left", left)
	}
}

// KeepReserve fills the reserve, and keeps the dataset of the state directory writable, unless state is "".
// It reports whether the pool has less free space than Tight.
func (d Datasets) KeepReserve(ctx context.Context, state string) (tight bool, err error) {
	reserving.Lock()
	defer reserving.Unlock()
	var inherited int64
	var stateErr error
	if state != "" {
		inherited, stateErr = d.keepWritable(ctx, state)
	}
	r, err := d.reservation(ctx, d.reserve())
	if err != nil {
		return false, errors.Join(stateErr, err)
	}
	if stateErr != nil {
		inherited = 0
	}
	inherited = min(inherited, r.free-Room/2) // ZFS refuses to reserve the last bytes
	want := max(ReserveFor(r.size+r.free), min(r.size+inherited, MaxReserve))
	if want >= r.size+Room/2 {
		err = d.setReserve(ctx, want)
		r.free -= want - r.size
	}
	return r.free < Tight, errors.Join(stateErr, err)
}

// keepWritable makes the refreservation of the state's dataset follow its data, with a third of all that is reserved
// on top: for 300 MiB of data and a reserve of 450 MiB, that is 300 + 150 MiB. inherited is what goes back to the reserve.
func (d Datasets) keepWritable(ctx context.Context, state string) (inherited int64, err error) {
	r, err := d.reservation(ctx, state)
	if err != nil {
		return 0, err
	}
	if !r.marked && r.size > MaxReserve {
		return 0, nil // the operator's
	}
	reserve, err := d.reservation(ctx, d.reserve())
	if err != nil {
		return 0, err
	}
	share := min(MaxShare, (reserve.size+r.unused)/3)
	// With a refreservation, a snapshot needs as much free space again as the dataset has written.
	wanted := r.written < MaxReserve || r.free < Tight
	switch {
	case !wanted && r.size > 0:
		return r.unused, d.setShare(ctx, state, 0)
	case !wanted, share < Room: // tasks need the little that is left, as in a small quota
		return 0, nil
	case !r.marked && r.unused > share: // the fixed one of a new dataset
		return r.unused - share, d.setShare(ctx, state, r.written+share)
	case r.unused > MaxShare+Room: // files were deleted, or a snapshot has taken them over
		return 0, d.setShare(ctx, state, r.written+share)
	case r.unused < share/2:
		return 0, d.growShare(ctx, state, share-r.unused)
	}
	return 0, nil
}

// growShare reserves more bytes for the state's dataset. In a tight pool, they come from the reserve.
func (d Datasets) growShare(ctx context.Context, state string, more int64) error {
	reserve, err := d.release(ctx)
	if err != nil || reserve.free < Room/2 {
		return err
	}
	if reserve.free < Tight+more {
		if err := d.setReserve(ctx, max(reserve.size-more, 0)); err != nil {
			return err
		}
	}
	r, err := d.reservation(ctx, state) // other programs may have taken some
	if err != nil {
		return err
	}
	return d.setShare(ctx, state, r.written+r.unused+min(more, r.free*3/4))
}

func (d Datasets) setShare(ctx context.Context, state string, size int64) error {
	_, err := d.Call(ctx, "set", fmt.Sprint("refreservation=", size), fmt.Sprint(ownProperty, "=", size), state)
	return err
}
