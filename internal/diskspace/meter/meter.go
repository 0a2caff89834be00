// SPDX-License-Identifier: BSD-2-Clause

// Package meter measures the free space of file systems.
package meter

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"strconv"
	"strings"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"satld/internal/command"
	"satld/internal/diskspace"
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

// datasetKept is how long a Meter relies on what zfs(8) has said.
const datasetKept = 5 * time.Minute

// Meter measures the state directory. It is safe for concurrent use.
type Meter struct {
	dir string
	log *slog.Logger

	mu    sync.Mutex
	known dataset
	asked time.Time
}

// dataset describes the ZFS dataset that has a directory. It is empty if zfs(8) fails, as in a jail.
type dataset struct {
	pool  string
	quota int64 // 0 without one
}

// New returns the Meter of a directory.
func New(dir string, log *slog.Logger) *Meter { return &Meter{dir: dir, log: log} }

// Usage is like Stat, but the size of a ZFS dataset with a quota is that quota. statfs(2) leaves out what
// its snapshots and the datasets below it take.
func (m *Meter) Usage(ctx context.Context) (diskspace.Usage, error) {
	u, err := Stat(m.dir)
	if err != nil || !u.Pooled {
		return u, err
	}
	if quota := m.dataset(ctx).quota; quota > 0 {
		u.Size, u.Pooled = max(u.Size, quota), false
	}
	return u, nil
}

// Settle waits until Usage counts the space of what was deleted. ZFS and btrfs free it in the background.
func (m *Meter) Settle(ctx context.Context) error {
	u, err := Stat(m.dir)
	if err != nil {
		return err
	}
	if !u.Pooled {
		return commit(m.dir)
	}
	pool := m.dataset(ctx).pool
	if pool == "" {
		return fmt.Errorf("the ZFS pool of %s is unknown", m.dir)
	}
	// This writes several transaction groups, each of which also frees blocks of destroyed datasets.
	_, err = command.Run(ctx, command.New("zpool", "sync", pool))
	return err
}

func (m *Meter) dataset(ctx context.Context) dataset {
	m.mu.Lock()
	defer m.mu.Unlock()
	if time.Since(m.asked) < datasetKept {
		return m.known
	}
	m.asked = time.Now()
	if found, err := readDataset(context.WithoutCancel(ctx), m.dir); err != nil {
		m.log.Debug("cannot read the quota of the state directory", "err", err)
	} else {
		m.known = found
	}
	return m.known
}

func readDataset(ctx context.Context, dir string) (d dataset, err error) {
	out, err := command.Run(ctx, command.New("zfs", "list", "-Hp", "-o", "name,quota", dir))
	if err != nil {
		return d, err
	}
	name, quota, _ := strings.Cut(strings.TrimSpace(out), "\t")
	d.pool, _, _ = strings.Cut(name, "/")
	d.quota, err = strconv.ParseInt(quota, 10, 64)
	return d, err
}
