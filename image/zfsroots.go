// SPDX-License-Identifier: BSD-2-Clause

package image

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"satld/internal/host/fstree"
	"satld/internal/host/meter"
	"satld/internal/host/mounttable"
	"satld/internal/host/zfs"
	"satld/internal/util/keylock"
)

// zfsRoots creates roots as clones of ZFS datasets. Each stack of layers that a
// container was created from has a dataset, named by its OCI chain ID: a clone
// of the next lower stack with one more layer copied over it, and a snapshot of
// the result. It is created when a container first needs it, so an image that
// never ran does not take its space twice. A container's root is a clone of the
// uppermost snapshot.
//
// All state is in the names. A dataset without its snapshot is incomplete and
// is created again; one that no image or container needs is deleted. The system
// itself mounts none of them at boot (canmount=noauto).
type zfsRoots struct {
	sets datasets
	tmp  string // where datasets of layers are mounted while they are filled
	log  *slog.Logger

	chains keylock.Locks // by chain ID; held to create, clone or destroy one

	atOpen map[string]bool // containers whose roots were mounted at Open
}

func (z *zfsRoots) kind() string { return "zfs" }

// open prepares the datasets and deletes incomplete ones.
func (z *zfsRoots) open(ctx context.Context) error {
	if err := z.sets.Prepare(ctx); err != nil {
		return err
	}
	roots, err := z.sets.Below(ctx, z.sets.Root+"/"+zfs.Containers)
	if err != nil {
		return err
	}
	z.atOpen = map[string]bool{}
	for _, r := range roots {
		id, ok := strings.CutPrefix(r.Name, z.sets.container(""))
		if !ok || !containerID.MatchString(id) {
			continue
		}
		if !exists(filepath.Join(z.sets.State, "containers", id)) && !exists(filepath.Join(z.sets.State, buildsName, id)) {
			z.log.Warn("keeping the dataset of an unknown container; destroy it if it is not needed", "dataset", r.Name)
		}
		z.atOpen[id] = r.Mounted
	}
	layers, err := z.layerSets(ctx)
	if err != nil {
		return err
	}
	for _, l := range layers {
		if l.final {
			continue
		}
		z.log.Info("destroying the incomplete dataset of a layer", "dataset", l.Name)
		if err := z.sets.destroy(ctx, l.Name); err != nil {
			z.log.Warn("cannot destroy the incomplete dataset of a layer; will retry", "err", err)
		}
	}
	return nil
}

// layers returns none: a clone does not need the layers' directories.
func (z *zfsRoots) layers(string) ([]string, error) { return nil, nil }

func (z *zfsRoots) mounted(dir string) bool { return z.atOpen[filepath.Base(dir)] }

// minRootSpace is what a new root needs for the mount points of its jail.
const minRootSpace = 1 << 20

// mount draws on the reserve of a full pool, except for builds.
func (z *zfsRoots) mount(ctx context.Context, dir string, layers []tree) error {
	if filepath.Base(filepath.Dir(dir)) == buildsName {
		return z.mountDataset(ctx, dir, layers)
	}
	point := filepath.Join(dir, rootName)
	isNew := !exists(point)
	if err := z.sets.WithRoom(ctx, func() error { return z.mountDataset(ctx, dir, layers) }); err != nil {
		return err
	}
	if !hasLessThan(point, zfs.Room/2) {
		return nil
	}
	if err := z.sets.MakeRoom(ctx); err != nil {
		z.log.Warn("cannot release the reserve of a full pool", "err", err)
	}
	if isNew && hasLessThan(point, minRootSpace) { // fail before another task is stopped for this one
		return fmt.Errorf("dataset %s: %w: free space in the pool, or add a disk", z.sets.Root, syscall.ENOSPC)
	}
	return nil
}

// hasLessThan reports whether the dataset at dir is known to have less free space than so many bytes.
func hasLessThan(dir string, bytes int64) bool {
	u, err := meter.Stat(dir)
	return err == nil && u.Pooled && u.Free < bytes
}

// mountDataset keeps an existing dataset, which has the container's changes. A new
// clone is created in one step, so it is complete or missing.
func (z *zfsRoots) mountDataset(ctx context.Context, dir string, layers []tree) error {
	root := z.sets.container(filepath.Base(dir))
	point := filepath.Join(dir, rootName)
	if exists(point) {
		if mounts, err := mounttable.MountedBelow(point); err != nil || slices.Contains(mounts, point) {
			return err
		}
	} else if z.cloneExisting(ctx, root, point, layers) {
		return z.sets.Mount(ctx, root, point)
	}
	found, ok, err := z.sets.One(ctx, root)
	if err != nil {
		return err
	}
	if !ok {
		if err := z.clone(ctx, root, point, layers); err != nil {
			return err
		}
	}
	if found.Mounted {
		return nil
	}
	return z.sets.Mount(ctx, root, point)
}

// cloneExisting is the short way for a new container of an image that has run before. If it fails, the long
// one finds out why.
func (z *zfsRoots) cloneExisting(ctx context.Context, root, point string, layers []tree) (ok bool) {
	if len(layers) == 0 {
		return false
	}
	chain := chainID(layers)
	unlock, err := z.chains.LockContext(ctx, chain)
	if err != nil {
		return false
	}
	defer unlock()
	return z.sets.create(ctx, root, z.sets.layer(chain)+"@"+finalSnapshot, point) == nil
}

func (z *zfsRoots) clone(ctx context.Context, root, point string, layers []tree) error {
	if len(layers) == 0 {
		return z.sets.create(ctx, root, "", point)
	}
	origin, unlock, err := z.stack(ctx, layers)
	if err != nil {
		return err
	}
	defer unlock()
	return z.sets.create(ctx, root, origin, point)
}

// stack returns the snapshot of a stack of layers, which it creates if
// necessary and which stays until unlock. Locks are taken from the top of a
// stack downwards.
func (z *zfsRoots) stack(ctx context.Context, layers []tree) (snapshot string, unlock func(), err error) {
	chain := chainID(layers)
	unlock, err = z.chains.LockContext(ctx, chain)
	if err != nil {
		return "", nil, err
	}
	name := z.sets.layer(chain)
	snapshot = name + "@" + finalSnapshot
	if err := z.ensure(ctx, name, snapshot, chain, layers); err != nil {
		unlock()
		return "", nil, fmt.Errorf("creating the dataset of layer %s: %w", layers[len(layers)-1].diffID, err)
	}
	return snapshot, unlock, nil
}

// ensure creates the dataset of a stack if necessary. The caller holds its
// lock.
func (z *zfsRoots) ensure(ctx context.Context, name, snapshot, chain string, layers []tree) error {
	found, err := z.sets.Below(ctx, name)
	if err != nil || slices.ContainsFunc(found, func(d zfs.Dataset) bool { return d.Name == snapshot }) {
		return err
	}
	if len(found) > 0 { // incomplete
		if err := z.sets.vacate(ctx, name); err != nil {
			return err
		}
	}
	point := filepath.Join(z.tmp, "chain-"+chain[:16])
	if err = z.build(ctx, name, point, layers); err != nil {
		err = errors.Join(err, z.sets.destroy(context.WithoutCancel(ctx), name))
	}
	return errors.Join(err, fstree.Remove(point))
}

// build creates the dataset of a stack: the stack below it, the uppermost
// layer, the snapshot. After an error the caller destroys what is left.
func (z *zfsRoots) build(ctx context.Context, name, point string, layers []tree) error {
	last := len(layers) - 1
	origin := ""
	if last > 0 {
		below, unlock, err := z.stack(ctx, layers[:last])
		if err != nil {
			return err
		}
		defer unlock()
		origin = below
	}
	if err := z.sets.create(ctx, name, origin, point); err != nil {
		return err
	}
	if err := z.sets.Mount(ctx, name, point); err != nil {
		return err
	}
	err := fstree.Apply(ctx, layers[last].dir, point)
	if err == nil {
		err = z.sets.snapshot(ctx, name)
	}
	return errors.Join(err, z.sets.Unmount(context.WithoutCancel(ctx), name))
}

// chainID returns the OCI chain ID of a stack of layers in hex, lowest first
// (OCI image-spec, "Layer ChainID").
func chainID(layers []tree) string {
	chains := chainsOf(layers)
	return chains[len(chains)-1]
}

// chainsOf returns the chain IDs of a stack and of each one below it in hex,
// lowest first.
func chainsOf(layers []tree) []string {
	var chains []string
	for i, l := range layers {
		id := hexOf(l.diffID)
		if i > 0 {
			id = hexOf(digestOf([]byte("sha256:" + chains[i-1] + " " + l.diffID)))
		}
		chains = append(chains, id)
	}
	return chains
}

// unmount does not use force. A dying jail holds its root for a while, and the
// caller retries (mounttable.BusyError).
func (z *zfsRoots) unmount(ctx context.Context, dir string) error {
	err := z.sets.Unmount(ctx, z.sets.container(filepath.Base(dir)))
	if busy := new(*mounttable.BusyError); errors.As(err, busy) {
		root := filepath.Join(dir, rootName)
		mounts, listErr := mounttable.MountedBelow(root)
		if listErr != nil {
			return errors.Join(err, listErr)
		}
		(*busy).Mounts = slices.DeleteFunc(mounts, func(m string) bool { return m == root })
	}
	return err
}

// remove deletes the dataset, and a root of another kind from before the host
// had a dataset.
func (z *zfsRoots) remove(ctx context.Context, dir string) error {
	if err := z.sets.destroy(ctx, z.sets.container(filepath.Base(dir))); err != nil {
		return err
	}
	return copier{}.remove(ctx, dir)
}

func (z *zfsRoots) usage(ctx context.Context, dir string, _ []tree) (int64, error) {
	return z.sets.used(ctx, z.sets.container(filepath.Base(dir)))
}

func (z *zfsRoots) changes(dir string) fstree.Source { return copier{}.changes(dir) }

func (z *zfsRoots) kept(ctx context.Context) (int64, error) {
	return z.sets.used(ctx, z.sets.Root+"/"+layersSet)
}

// layerSet is the dataset of a stack of layers.
type layerSet struct {
	zfs.Dataset
	chain string
	final bool // has its snapshot, so it is complete
}

func (z *zfsRoots) layerSets(ctx context.Context) ([]layerSet, error) {
	parent := z.sets.Root + "/" + layersSet
	all, err := z.sets.Below(ctx, parent)
	if err != nil {
		return nil, err
	}
	var layers []layerSet
	for _, d := range all {
		if chain, ok := strings.CutPrefix(d.Name, z.sets.layer("")); ok && containerID.MatchString(chain) {
			whole := slices.ContainsFunc(all, func(s zfs.Dataset) bool { return s.Name == d.Name+"@"+finalSnapshot })
			layers = append(layers, layerSet{Dataset: d, chain: chain, final: whole})
		}
	}
	return layers, nil
}

// sweep continues after failures and returns all of them. It never destroys a
// container's root; Release does that.
func (z *zfsRoots) sweep(ctx context.Context, needed func() map[string]bool) error {
	roots, err := z.sets.Below(ctx, z.sets.Root+"/"+zfs.Containers)
	if err != nil {
		return err
	}
	layers, err := z.layerSets(ctx)
	if err != nil {
		return err
	}
	now := needed() // read after the lists, which miss what was created since
	layers = slices.DeleteFunc(layers, func(l layerSet) bool { return now[l.chain] })
	// Clones keep their origins, including those whose record is lost.
	for _, r := range roots {
		layers = withoutOrigins(layers, r.Origin)
	}
	var errs []error
	// Clones go before their origins.
	for len(layers) > 0 {
		top := slices.IndexFunc(layers, func(l layerSet) bool {
			return !slices.ContainsFunc(layers, func(above layerSet) bool { return above.Origin == l.Name+"@"+finalSnapshot })
		})
		if top < 0 {
			break // cannot happen: no clone is its own origin
		}
		errs = append(errs, z.drop(ctx, layers[top], needed))
		layers = slices.Delete(layers, top, top+1)
	}
	return errors.Join(errs...)
}

// withoutOrigins returns layers without the one that has the snapshot origin
// and those below it.
func withoutOrigins(layers []layerSet, origin string) []layerSet {
	for {
		i := slices.IndexFunc(layers, func(l layerSet) bool { return l.Name+"@"+finalSnapshot == origin })
		if i < 0 {
			return layers
		}
		origin = layers[i].Origin
		layers = slices.Delete(layers, i, i+1)
	}
}

// drop destroys the dataset of a stack unless it is needed by now. It checks this
// under the lock: a container that needs the stack is recorded before its mount takes
// the lock.
func (z *zfsRoots) drop(ctx context.Context, l layerSet, needed func() map[string]bool) error {
	unlock, err := z.chains.LockContext(ctx, l.chain)
	if err != nil {
		return err
	}
	defer unlock()
	if needed()[l.chain] {
		return nil
	}
	return z.sets.destroy(ctx, l.Name)
}
