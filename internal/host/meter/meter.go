// SPDX-License-Identifier: BSD-2-Clause

// Package meter measures the free space of file systems.
package meter

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"satld/internal/host/command"
	"satld/internal/model/diskspace"
)

// Stat returns what the file system or the quota of dir leaves to users. A read-only one has no size.
func Stat(dir string) (diskspace.Usage, error) {
	const readOnly = 1 // ST_RDONLY and MNT_RDONLY
	var st unix.Statfs_t
	if err := unix.Statfs(dir, &st); err != nil {
		return diskspace.Usage{}, &os.PathError{Op: "statfs", Path: dir, Err: err}
	}
	if st.Flags&readOnly != 0 {
		return diskspace.Usage{}, nil
	}
	//nolint:gosec,unconvert // the types differ between the systems
	return diskspace.Usage{
		Size: int64(st.Blocks) * int64(st.Bsize), Free: max(int64(st.Bavail), 0) * int64(st.Bsize),
		Inodes: int64(st.Files), FreeInodes: int64(st.Ffree), Pooled: isZFS(&st),
	}, nil
}

// How long a Meter relies on what zfs(8) has said.
const (
	lineageKept = 5 * time.Minute // unless the free space changes much
	largestKept = time.Minute     // finding it takes a list of the whole pool
)

// Meter measures a directory. It is safe for concurrent use.
type Meter struct {
	dir  string
	log  *slog.Logger
	run  command.Runner
	stat func(dir string) (diskspace.Usage, error)

	mu        sync.Mutex
	lineage   lineage // empty if zfs(8) fails, as in a jail
	lineageAt time.Time
	statFree  int64 // what statfs(2) said at that time
	largest   diskspace.Holder
	largestOf string // the pool or quota
	largestAt time.Time
}

// New returns the Meter of a directory.
func New(dir string, log *slog.Logger) *Meter {
	return &Meter{dir: dir, log: log, run: command.Run, stat: Stat}
}

// Usage is like Stat, but on ZFS it returns the space of the pool or quota. statfs(2) leaves out what
// snapshots and other datasets take, and counts reserved space as free.
func (m *Meter) Usage(ctx context.Context) (diskspace.Usage, error) {
	u, err := m.stat(m.dir)
	if err != nil || !u.Pooled {
		return u, err
	}
	ctx = context.WithoutCancel(ctx)
	u = m.lineageFor(ctx, u).apply(u)
	mayBeShort := diskspace.Disk{Level: diskspace.Low}.Next(u).Level != diskspace.Enough
	if mayBeShort && u.Pool.Name != "" {
		u.Pool.Largest = m.largestIn(ctx, u.Pool.Name)
	}
	return u, nil
}

// VolumeUsage is Usage for a volume's dataset. Most share the space of the state directory, and need no process of their own.
func (m *Meter) VolumeUsage(ctx context.Context, state *Meter) (diskspace.Usage, error) {
	own, err := m.stat(m.dir)
	if err != nil || !own.Pooled {
		return own, err
	}
	for _, meter := range []*Meter{state, m} {
		shared, err := meter.Usage(ctx)
		if err != nil {
			return own, err
		}
		if shared.Pool.Name != "" && !differs(own.Free, shared.Free, shared.Free/100) {
			return shared, nil
		}
	}
	return own, nil // it has a limit or reserved space of its own
}

// differs reports whether two sizes are further apart than margin, and than ordinary writes explain.
func differs(a, b, margin int64) bool { return max(a-b, b-a) > max(margin, 1<<20) }

// Settle waits until Usage counts the space of what was deleted. ZFS and btrfs free it in the background.
func (m *Meter) Settle(ctx context.Context) error {
	u, err := m.stat(m.dir)
	if err != nil {
		return err
	}
	if !u.Pooled {
		return commit(m.dir)
	}
	sets := m.lineageFor(context.WithoutCancel(ctx), u)
	if len(sets) == 0 {
		return fmt.Errorf("the ZFS pool of %s is unknown", m.dir)
	}
	// This writes several transaction groups, each of which also frees blocks of destroyed datasets.
	_, err = m.run(ctx, command.New("zpool", "sync", sets[0].name))
	m.mu.Lock()
	defer m.mu.Unlock()
	m.lineageAt = time.Time{}
	return err
}

// lineageFor returns the datasets that match a result of statfs(2).
func (m *Meter) lineageFor(ctx context.Context, u diskspace.Usage) lineage {
	m.mu.Lock()
	defer m.mu.Unlock()
	changed := differs(u.Free, m.statFree, m.lineage.apply(u).Free/10)
	if !changed && time.Since(m.lineageAt) < lineageKept {
		return m.lineage
	}
	m.lineageAt, m.statFree = time.Now(), u.Free
	if found, err := readLineage(ctx, m.run, m.dir); err != nil {
		m.log.Debug("cannot read the space of the pool", "dir", m.dir, "err", err)
	} else {
		m.lineage = found
	}
	return m.lineage
}

// largestIn returns what takes the most space at or below a dataset, or zero if that is unknown.
func (m *Meter) largestIn(ctx context.Context, name string) diskspace.Holder {
	m.mu.Lock()
	defer m.mu.Unlock()
	if name == m.largestOf && time.Since(m.largestAt) < largestKept {
		return m.largest
	}
	all, err := listDatasets(ctx, m.run, "-r", name)
	if err != nil {
		m.log.Debug("cannot list what takes the space", "dataset", name, "err", err)
	}
	m.largest, m.largestOf, m.largestAt = largest(all), name, time.Now()
	return m.largest
}
