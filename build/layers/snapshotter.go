// SPDX-License-Identifier: BSD-2-Clause

package layers

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"runtime"
	"sync"

	"github.com/containerd/containerd/v2/core/mount"
	"github.com/containerd/containerd/v2/core/snapshots"
	"github.com/containerd/containerd/v2/core/snapshots/storage"
	"github.com/containerd/errdefs"
	bolt "go.etcd.io/bbolt"
)

// Roots has the files of snapshots: image.BuildRoots.
type Roots interface {
	Create(id string, layers []string) error
	Keep(id string, layers []string) error
	Layers(id string) ([]string, error)
	Mount(ctx context.Context, id string) (root string, release func() error, err error)
	Commit(ctx context.Context, id string) (size int64, err error)
	Usage(ctx context.Context, id string) (int64, error)
	Remove(ctx context.Context, id string) error
	Sweep(ctx context.Context, keep map[string]bool) error
}

// labelTarget has the name that the metadata store gives the snapshot of a base image.
const labelTarget = "containerd.io/snapshot.ref"

// Snapshotter implements containerd's snapshots.Snapshotter on Roots.
type Snapshotter struct {
	cache string // its ID
	roots Roots
	names *storage.MetaStore // kinds, parents and IDs of snapshots by name
	log   *slog.Logger

	mu    sync.Mutex
	stale map[string]bool // IDs of removed snapshots whose roots were busy
}

// Open opens the snapshots in dir. cache is an ID that a new dir has not had before. It unmounts and deletes what an earlier daemon has left behind,
// so nothing may run in the roots. ErrDataLoss means that files of a snapshot are missing: the
// caller then deletes dir and everything else that refers to snapshots, and calls Open again.
func Open(ctx context.Context, dir, cache string, roots Roots, log *slog.Logger) (*Snapshotter, error) {
	names, err := storage.NewMetaStore(filepath.Join(dir, "snapshots.db"), func(o *bolt.Options) error {
		o.NoSync = true // see image.BuildRoots.Begin
		return nil
	})
	if err != nil {
		return nil, fmt.Errorf("opening snapshots of builds: %w", err)
	}
	s := &Snapshotter{cache: cache, roots: roots, names: names, log: log, stale: map[string]bool{}}
	if err := s.restore(ctx); err != nil {
		return nil, fmt.Errorf("opening snapshots of builds: %w", errors.Join(err, names.Close()))
	}
	return s, nil
}

// restore removes the roots that have no snapshot.
func (s *Snapshotter) restore(ctx context.Context) error {
	keep := map[string]bool{}
	err := s.names.WithTransaction(ctx, true, func(ctx context.Context) error {
		ids, err := storage.IDMap(ctx)
		if err != nil {
			return err
		}
		for id, name := range ids {
			_, info, _, err := storage.GetInfo(ctx, name)
			if err != nil {
				return err
			}
			if hasRoot(info) {
				keep[s.rootOf(id)] = true
			}
		}
		return nil
	})
	if err != nil && !errdefs.IsNotFound(err) { // there were never any snapshots
		return err
	}
	if err := s.roots.Sweep(ctx, keep); err != nil {
		s.log.Warn("cannot delete all remains of earlier builds; the next start retries", "err", err)
	}
	for id := range keep {
		if _, err := s.roots.Layers(id); err != nil {
			return fmt.Errorf("%w: %w", errdefs.ErrDataLoss, err)
		}
	}
	return nil
}

// rootOf returns the name of a snapshot's root. A new cache counts its snapshots from one again, while
// dying jails may still hold roots of the old one.
func (s *Snapshotter) rootOf(id string) string { return "build-" + s.cache + "-" + id }

// hasRoot reports whether a snapshot has a root of its own. A view uses its parent's.
func hasRoot(info snapshots.Info) bool { return info.Kind != snapshots.KindView || info.Parent == "" }

// get returns a snapshot and the name of the root with its files.
func (s *Snapshotter) get(ctx context.Context, key string) (root string, info snapshots.Info, err error) {
	err = s.names.WithTransaction(ctx, false, func(ctx context.Context) error {
		var id string
		id, info, _, err = storage.GetInfo(ctx, key)
		if err == nil && !hasRoot(info) {
			id, _, _, err = storage.GetInfo(ctx, info.Parent)
		}
		root = s.rootOf(id)
		return err
	})
	return root, info, err
}

// Stat implements snapshots.Snapshotter.
func (s *Snapshotter) Stat(ctx context.Context, key string) (snapshots.Info, error) {
	root, info, err := s.get(ctx, key)
	if stack, ok := ctx.Value(readStack{}).(*[]string); ok && err == nil {
		*stack, err = s.roots.Layers(root)
	}
	return info, err
}

// Update implements snapshots.Snapshotter.
func (s *Snapshotter) Update(ctx context.Context, info snapshots.Info, fields ...string) (out snapshots.Info, err error) {
	err = s.names.WithTransaction(ctx, true, func(ctx context.Context) error {
		out, err = storage.UpdateInfo(ctx, info, fields...)
		return err
	})
	return out, err
}

// Usage implements snapshots.Snapshotter. Layers of base images count for their images.
func (s *Snapshotter) Usage(ctx context.Context, key string) (usage snapshots.Usage, err error) {
	root, info, err := s.get(ctx, key)
	if err != nil || !hasRoot(info) || info.Labels[labelTarget] != "" {
		return usage, err
	}
	usage.Size, err = s.roots.Usage(ctx, root)
	return usage, err
}

// Prepare implements snapshots.Snapshotter.
func (s *Snapshotter) Prepare(ctx context.Context, key, parent string, opts ...snapshots.Opt) ([]mount.Mount, error) {
	if stack, ok := ctx.Value(newStack{}).([]string); ok {
		return nil, s.addStack(ctx, key, stack, opts)
	}
	return s.create(ctx, snapshots.KindActive, key, parent, opts)
}

// View implements snapshots.Snapshotter.
func (s *Snapshotter) View(ctx context.Context, key, parent string, opts ...snapshots.Opt) ([]mount.Mount, error) {
	return s.create(ctx, snapshots.KindView, key, parent, opts)
}

func (s *Snapshotter) create(ctx context.Context, kind snapshots.Kind, key, parent string, opts []snapshots.Opt) ([]mount.Mount, error) {
	var stack []string
	if parent != "" {
		root, _, err := s.get(ctx, parent)
		if err != nil {
			return nil, err
		}
		if stack, err = s.roots.Layers(root); err != nil {
			return nil, err
		}
	}
	err := s.names.WithTransaction(ctx, true, func(ctx context.Context) error {
		made, err := storage.CreateSnapshot(ctx, kind, key, parent, opts...)
		if err == nil && hasRoot(snapshots.Info{Kind: kind, Parent: parent}) {
			err = s.roots.Create(s.rootOf(made.ID), stack) // if this is the last thing that happens, restore removes it
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	return s.Mounts(ctx, key)
}

// Mounts implements snapshots.Snapshotter. The mounts work only through Counted.
func (s *Snapshotter) Mounts(ctx context.Context, key string) ([]mount.Mount, error) {
	root, _, err := s.get(ctx, key)
	return []mount.Mount{{Type: mountType, Source: root}}, err
}

// Commit implements snapshots.Snapshotter.
func (s *Snapshotter) Commit(ctx context.Context, name, key string, opts ...snapshots.Opt) error {
	root, _, err := s.get(ctx, key)
	if err != nil {
		return err
	}
	size, err := s.roots.Commit(ctx, root)
	if err != nil {
		return err
	}
	return s.names.WithTransaction(ctx, true, func(ctx context.Context) error {
		_, err := storage.CommitActive(ctx, key, name, snapshots.Usage{Size: size}, opts...)
		return err
	})
}

// Remove implements snapshots.Snapshotter. If the root is still busy, as on FreeBSD while a jail is
// dying, a later Remove or the next start deletes it.
func (s *Snapshotter) Remove(ctx context.Context, key string) error {
	var id string
	err := s.names.WithTransaction(ctx, true, func(ctx context.Context) (err error) {
		id, _, err = storage.Remove(ctx, key)
		return err
	})
	if err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.stale[s.rootOf(id)] = true
	for root := range s.stale {
		if err := s.roots.Remove(ctx, root); err != nil {
			s.log.Warn("cannot delete files of a build yet; will retry", "root", root, "err", err)
			continue
		}
		delete(s.stale, root)
	}
	return nil
}

// Walk implements snapshots.Snapshotter.
func (s *Snapshotter) Walk(ctx context.Context, fn snapshots.WalkFunc, filters ...string) error {
	return s.names.WithTransaction(ctx, false, func(ctx context.Context) error { return storage.WalkInfo(ctx, fn, filters...) })
}

// Close implements snapshots.Snapshotter.
func (s *Snapshotter) Close() error { return s.names.Close() }

// bind describes a mounted root. It has no option "ro", with which BuildKit would mount it again, below /tmp.
func bind(root string) mount.Mount {
	if runtime.GOOS == "freebsd" {
		return mount.Mount{Type: "nullfs", Source: root}
	}
	return mount.Mount{Type: "bind", Source: root, Options: []string{"rbind"}}
}
