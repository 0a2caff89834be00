// SPDX-License-Identifier: BSD-2-Clause

package image

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/containerd/errdefs"

	"satld/internal/host/atomicfile"
	"satld/internal/host/fstree"
	"satld/internal/host/mounttable"
	"satld/internal/host/unreadable"
	"satld/internal/util/fault"
	"satld/internal/util/keylock"
)

// BuildRoots has the files of builds. A root begins as a stack of layers. Steps of a build
// change it, and Commit makes it a stack with one more layer, on which other roots can begin.
// These stacks are the build cache: they keep their layers, with or without an image, until
// Remove.
//
// StateDir/builds/ID has the root's record, stack.json, and until Commit the names of its
// rootMaker. Builds do not wait for the disk: see Begin.
type BuildRoots struct {
	dir   string // StateDir/builds
	store *Store

	busy keylock.Locks // by ID; held while a root is mounted, changed or deleted

	mu       sync.Mutex
	records  map[string]buildRoot // by ID; each holds its layers
	unsynced bool                 // the file unsyncedName exists
}

// buildRoot describes a root; stack.json holds it.
type buildRoot struct {
	Layers    []string `json:"layers"`              // diff IDs, lowest first
	Kind      string   `json:"kind"`                // of rootMaker
	Committed bool     `json:"committed,omitempty"` // Layers has the root's changes

	damaged bool
	users   int  // how many calls of Mount are not released
	held    bool // it is still mounted, because a dying jail holds it
	removed bool // Remove was called meanwhile
}

const (
	buildsName    = "builds"
	buildRootMeta = "stack.json"
	solverName    = "solver"   // the builder's own files
	unsyncedName  = "unsynced" // has the ID of the boot in which builds wrote without waiting for the disk
)

// BuildRoots returns the files of builds.
func (s *Store) BuildRoots() *BuildRoots { return s.builds }

func (b *BuildRoots) path(id string) string { return filepath.Join(b.dir, id) }

func (b *BuildRoots) get(id string) (buildRoot, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	r, ok := b.records[id]
	if !ok {
		return r, fault.NotFound("no root %s of a build", id)
	}
	return r, nil
}

// set replaces a record in memory, and holds the new layers instead of the old ones.
func (b *BuildRoots) set(id string, r buildRoot) {
	b.store.layers.hold(r.Layers)
	b.mu.Lock()
	old := b.records[id]
	b.records[id] = r
	b.mu.Unlock()
	b.store.layers.release(old.Layers)
}

// write replaces a record on disk. If the daemon is killed, the system still writes it.
func (b *BuildRoots) write(id string, r buildRoot) error {
	data, err := json.Marshal(r)
	if err != nil {
		return err
	}
	return atomicfile.Write(filepath.Join(b.path(id), buildRootMeta), data, fileMode)
}

// maker returns the rootMaker of a root, also if new ones have another.
func (b *BuildRoots) maker(r buildRoot) rootMaker {
	return withoutSync(b.store.containers.makerOf(container{Kind: r.Kind}))
}

// Create creates a root of layers that the store has, lowest first.
func (b *BuildRoots) Create(id string, layers []string) error {
	return b.add(id, buildRoot{Layers: layers})
}

// Keep creates a stack of layers that the store has, as if a root had been committed.
func (b *BuildRoots) Keep(id string, layers []string) error {
	return b.add(id, buildRoot{Layers: layers, Committed: true})
}

func (b *BuildRoots) add(id string, r buildRoot) error {
	if !containerID.MatchString(id) || id == solverName || id == unsyncedName {
		return fault.Invalid("invalid ID %q for a root", id)
	}
	defer b.busy.Lock(id)()
	if _, err := b.get(id); err == nil {
		return fault.Conflict("root %s of a build exists", id)
	}
	if _, err := b.Begin(); err != nil {
		return err
	}
	r.Layers, r.Kind = slices.Clone(r.Layers), b.store.containers.maker.kind()
	b.set(id, r)
	err := os.MkdirAll(b.path(id), 0o700)
	for _, l := range r.Layers {
		if err == nil && !b.store.layers.has(l) {
			err = fault.NotFound("no layer %s", l)
		}
	}
	if err == nil {
		err = b.write(id, r)
	}
	if err != nil {
		return fmt.Errorf("creating root %s of a build: %w", id, errors.Join(err, b.discard(context.Background(), id)))
	}
	return nil
}

// Layers returns the layers of a stack, or those on which a root began, lowest first. It returns
// ErrNotFound if that is damaged.
func (b *BuildRoots) Layers(id string) ([]string, error) {
	r, err := b.get(id)
	if err == nil && r.damaged {
		err = fault.NotFound("root %s of a build is damaged", id)
	}
	return slices.Clone(r.Layers), err
}

// Mount mounts a root until every caller has called release. Nothing may change a stack: on Linux, it is read-only.
func (b *BuildRoots) Mount(ctx context.Context, id string) (root string, release func() error, err error) {
	unlock, err := b.busy.LockContext(ctx, id)
	if err != nil {
		return "", nil, err
	}
	defer unlock()
	r, err := b.get(id)
	if err != nil {
		return "", nil, err
	}
	root = filepath.Join(b.path(id), rootName)
	if r.users == 0 {
		if r.damaged {
			return "", nil, fault.NotFound("root %s of a build is damaged", id)
		}
		if err := b.reserve().create(); err != nil {
			return "", nil, fmt.Errorf("reserving space for the build cache: %w", err)
		}
		if err := b.maker(r).mount(ctx, b.path(id), b.store.layers.trees(r.Layers)); err != nil {
			b.MakeRoom()
			return "", nil, fmt.Errorf("mounting root %s of a build: %w", id, err)
		}
		// Layers do not contain the root itself. Copies of it must not depend on when it was mounted.
		if err := fstree.ResetTimes(root); err != nil {
			return "", nil, errors.Join(err, b.unmount(ctx, id, r))
		}
	}
	if r.Committed { // perhaps since it was mounted
		if err := protect(root); err != nil {
			if r.users == 0 {
				err = errors.Join(err, b.unmount(ctx, id, r))
			}
			return "", nil, err
		}
	}
	r.users++
	r.held = false
	b.set(id, r)
	return root, sync.OnceValue(func() error { return b.release(context.WithoutCancel(ctx), id) }), nil
}

// release undoes one Mount.
func (b *BuildRoots) release(ctx context.Context, id string) error {
	b.MakeRoom() // the step may have filled the disk
	defer b.busy.Lock(id)()
	r, err := b.get(id)
	if err != nil {
		return err
	}
	r.users--
	b.set(id, r)
	if r.users > 0 {
		return nil
	}
	return b.vacate(ctx, id, r)
}

// vacate unmounts a root that nothing uses, or leaves that to UnmountHeld.
func (b *BuildRoots) vacate(ctx context.Context, id string, r buildRoot) error {
	err := b.unmount(ctx, id, r)
	r.held = errdefs.IsFailedPrecondition(err)
	b.set(id, r)
	if r.held {
		b.store.log.Info("root of a build is still in use", "id", id, "err", err)
		return nil
	}
	return err
}

// UnmountHeld tries again to unmount or delete the roots that dying jails held. Remove and Sweep do so, too.
func (b *BuildRoots) UnmountHeld(ctx context.Context) error {
	b.mu.Lock()
	var held []string
	for id, r := range b.records {
		if r.held {
			held = append(held, id)
		}
	}
	b.mu.Unlock()
	var errs []error
	for _, id := range held {
		errs = append(errs, b.unmountHeld(ctx, id))
	}
	return errors.Join(errs...)
}

func (b *BuildRoots) unmountHeld(ctx context.Context, id string) error {
	unlock, err := b.busy.LockContext(ctx, id)
	if err != nil {
		return err
	}
	defer unlock()
	r, err := b.get(id)
	if err != nil || !r.held { // removed or mounted again
		return nil
	}
	if r.removed {
		return b.remove(ctx, id, r)
	}
	return b.vacate(ctx, id, r)
}

// unmount unmounts a root, and deletes its files if they are in a layer.
func (b *BuildRoots) unmount(ctx context.Context, id string, r buildRoot) error {
	err := b.maker(r).unmount(ctx, b.path(id))
	if err == nil && r.Committed {
		err = b.maker(r).remove(ctx, b.path(id))
	}
	if err != nil {
		return fmt.Errorf("unmounting root %s of a build: %w", id, err)
	}
	return nil
}

// Commit adds a layer with the changes of a root, which may be empty, and returns its size in
// bytes. Others may still read the root, but nothing may change it any longer. Commit is idempotent.
func (b *BuildRoots) Commit(ctx context.Context, id string) (size int64, err error) {
	committed, err := b.take(ctx, id)
	if err == nil && !committed {
		err = b.copyChanges(ctx, id)
	}
	if err != nil {
		return 0, fmt.Errorf("committing root %s of a build: %w", id, err)
	}
	return b.Usage(ctx, id)
}

// begin returns when a root was created, which is when its record was written.
func (b *BuildRoots) begin(id string) (time.Time, error) {
	record, err := os.Stat(filepath.Join(b.path(id), buildRootMeta))
	if err != nil {
		return time.Time{}, err
	}
	return record.ModTime(), nil
}

// copyChanges commits a root by writing its changes to a new layer.
func (b *BuildRoots) copyChanges(ctx context.Context, id string) (err error) {
	_, release, err := b.Mount(ctx, id)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, release()) }()
	unlock, err := b.busy.LockContext(ctx, id)
	if err != nil {
		return err
	}
	defer unlock()
	r, err := b.get(id)
	if err != nil || r.Committed {
		return err
	}
	layer := ""
	begin, err := b.begin(id)
	if err == nil {
		layer, err = b.store.layers.commit(ctx, b.maker(r).changes(b.path(id)), r.Layers, begin)
	}
	if err == nil && layer == "" {
		layer, err = b.store.layers.unpack(ctx, strings.NewReader(emptyArchive))
	}
	if err != nil {
		return err
	}
	defer b.store.layers.release([]string{layer})
	r.Layers, r.Committed = append(slices.Clone(r.Layers), layer), true
	if err := b.write(id, r); err != nil {
		return err
	}
	b.set(id, r)
	return nil
}

// emptyArchive is a tar archive without files: the end of an archive is two blocks of zeros.
var emptyArchive = string(make([]byte, 1024))

// Usage returns the bytes by which a root differs from the layers on which it began.
func (b *BuildRoots) Usage(ctx context.Context, id string) (int64, error) {
	r, err := b.get(id)
	if err != nil {
		return 0, err
	}
	if r.Committed {
		if len(r.Layers) == 0 {
			return 0, nil
		}
		return b.store.layers.sizes(r.Layers[len(r.Layers)-1:])[0], nil
	}
	if !exists(filepath.Join(b.path(id), rootName)) { // never mounted
		return 0, nil
	}
	return b.maker(r).usage(ctx, b.path(id), b.store.layers.trees(r.Layers))
}

// Remove deletes a root or a stack, and the layers that nothing else needs. It is idempotent. While
// the root is mounted, it deletes nothing and returns ErrFailedPrecondition.
func (b *BuildRoots) Remove(ctx context.Context, id string) error {
	unlock, err := b.busy.LockContext(ctx, id)
	if err != nil {
		return err
	}
	defer unlock()
	r, err := b.get(id)
	if err != nil {
		return nil
	}
	if r.users > 0 {
		return &mounttable.BusyError{What: b.path(id), Mounts: []string{filepath.Join(b.path(id), rootName)}}
	}
	return b.remove(ctx, id, r)
}

func (b *BuildRoots) remove(ctx context.Context, id string, r buildRoot) error {
	if err := b.discard(ctx, id); err != nil {
		if errdefs.IsFailedPrecondition(err) {
			r.held, r.removed = true, true
			b.set(id, r)
		}
		return fmt.Errorf("deleting root %s of a build: %w", id, err)
	}
	b.store.collect()
	return nil
}

// discard deletes a root. The record is deleted last, so that another attempt can continue.
func (b *BuildRoots) discard(ctx context.Context, id string) error {
	r, err := b.get(id)
	if err != nil {
		return err
	}
	dir := b.path(id)
	if err := errors.Join(b.maker(r).unmount(ctx, dir), b.maker(r).remove(ctx, dir), fstree.Remove(dir)); err != nil {
		return err
	}
	b.mu.Lock()
	delete(b.records, id)
	b.mu.Unlock()
	b.store.layers.release(r.Layers)
	return nil
}

// Sweep unmounts what an earlier daemon has left mounted, and removes all roots that are not in
// keep. Nothing may use a root then. It continues after failures and returns all of them.
func (b *BuildRoots) Sweep(ctx context.Context, keep map[string]bool) error {
	b.mu.Lock()
	records := maps.Clone(b.records)
	b.mu.Unlock()
	var roots []string
	for id := range records {
		roots = append(roots, filepath.Join(b.path(id), rootName))
	}
	errs := []error{unmountCopies(ctx, roots)}
	for id, r := range records {
		if !keep[id] {
			errs = append(errs, b.Remove(ctx, id))
			continue
		}
		if files, err := os.ReadDir(b.path(id)); err != nil || len(files) > 1 { // more than the record
			errs = append(errs, err, b.unmount(ctx, id, r))
		}
	}
	return errors.Join(errs...)
}

// stacks returns the layers of each root, lowest first.
func (b *BuildRoots) stacks() (stacks [][]string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, r := range b.records {
		stacks = append(stacks, r.Layers)
	}
	return stacks
}

// restore reads the records of an earlier daemon.
func (b *BuildRoots) restore() error {
	if err := b.checkSynced(); err != nil {
		return err
	}
	dirs, err := os.ReadDir(b.dir)
	if err != nil {
		return err
	}
	for _, d := range dirs {
		id := d.Name()
		if !d.IsDir() || id == solverName {
			continue
		}
		r := buildRoot{Kind: b.store.containers.maker.kind()}
		data, err := os.ReadFile(filepath.Join(b.path(id), buildRootMeta))
		if err != nil && !errors.Is(err, fs.ErrNotExist) && !unreadable.Is(err) {
			return fmt.Errorf("reading root %s of a build: %w", id, err)
		}
		if err == nil {
			err = json.Unmarshal(data, &r)
		}
		isMissing := func(l string) bool { return !b.store.layers.has(l) }
		if err != nil || slices.ContainsFunc(r.Layers, isMissing) {
			b.store.log.Warn("root of a build is damaged", "id", id, "err", err)
			r = buildRoot{Kind: r.Kind, damaged: true}
		}
		b.set(id, r)
	}
	return nil
}
