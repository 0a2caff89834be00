// SPDX-License-Identifier: BSD-2-Clause

package image

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"sync"

	"github.com/containerd/errdefs"
	"golang.org/x/sys/unix"

	"satld/internal/host/atomicfile"
	"satld/internal/host/fstree"
	"satld/internal/host/unreadable"
	"satld/internal/util/fault"
	"satld/internal/util/keylock"
)

// containerRoots gives each container a root file system, and records which image
// it was made from. A root outlives the daemon and a reboot.
//
// A container's directory is StateDir/containers/<ID>. This package uses the names
// rootfs, those of its rootMaker, and image.json, which is written first and
// deleted last. Other packages may keep files beside them.
type containerRoots struct {
	dir    string // StateDir/containers
	log    *slog.Logger
	maker  rootMaker // of new roots
	images *catalog
	layers *layerStore

	unreadable *unreadableFiles // has the directories of unreadable records

	busy keylock.Locks // by container ID; held while a root is mounted, unmounted or deleted

	mu      sync.Mutex
	records map[string]container // by container ID; each holds its layers
}

const (
	rootName      = "rootfs"
	containerMeta = "image.json"
	overlayKind   = "overlay"
)

// container describes a container's root; image.json holds it. It lists the
// layers, because the root needs them even after its image was deleted.
type container struct {
	Image  string   `json:"image"`
	Layers []string `json:"layers"` // diff IDs, lowest first
	Kind   string   `json:"kind"`   // of rootMaker

	mounted bool
	// unrecorded marks a root without a record, which satld may not have
	// created.
	unrecorded bool
	damaged    bool // the record is unreadable; at most Layers is known, from the root itself
}

// user is a container that uses an image.
type user struct {
	container string
	mounted   bool
}

var containerID = regexp.MustCompile(`^[a-zA-Z0-9][a-zA-Z0-9_.-]{0,127}$`)

func (r *containerRoots) path(id string) string { return filepath.Join(r.dir, id) }

func (r *containerRoots) get(id string) (container, bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	c, ok := r.records[id]
	return c, ok
}

// set replaces a container's record in memory, and holds the new layers instead
// of the old ones.
func (r *containerRoots) set(id string, c container) {
	r.layers.hold(c.Layers)
	r.mu.Lock()
	old := r.records[id]
	r.records[id] = c
	r.mu.Unlock()
	r.layers.release(old.Layers)
}

func (r *containerRoots) setMounted(id string, mounted bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if c, ok := r.records[id]; ok {
		c.mounted = mounted
		r.records[id] = c
	}
}

// recorded returns the IDs of the containers whose roots have a record, damaged
// or not. satld may not have created the others.
func (r *containerRoots) recorded() (ids []string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for id, c := range r.records {
		if !c.unrecorded {
			ids = append(ids, id)
		}
	}
	slices.Sort(ids)
	return ids
}

// users returns the containers that use an image, ordered by ID.
func (r *containerRoots) users(imageID string) (users []user) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, id := range slices.Sorted(maps.Keys(r.records)) {
		if c := r.records[id]; c.Image == imageID {
			users = append(users, user{id, c.mounted})
		}
	}
	return users
}

// stacks returns the layers of each container, lowest first.
func (r *containerRoots) stacks() (stacks [][]string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, c := range r.records {
		stacks = append(stacks, c.Layers)
	}
	return stacks
}

// kind returns the kind of a container's root or, if it has none, of new roots.
func (r *containerRoots) kind(id string) string {
	if c, ok := r.get(id); ok && !c.damaged {
		return c.Kind
	}
	return r.maker.kind()
}

// makerOf returns the rootMaker of an existing root. That is another one than r.maker if
// the configuration or the file system has changed since the root was created.
func (r *containerRoots) makerOf(c container) rootMaker {
	if c.Kind != "" && c.Kind != r.maker.kind() {
		if m := makerOfKind(c.Kind, r.log); m != nil {
			return m
		}
	}
	return r.maker
}

// mount mounts the root of a container and creates it if necessary.
func (r *containerRoots) mount(ctx context.Context, imageID, id string) (root string, err error) {
	if !containerID.MatchString(id) {
		return "", fault.Invalid("invalid container ID %q", id)
	}
	unlock, err := r.busy.LockContext(ctx, id)
	if err != nil {
		return "", err
	}
	defer unlock()

	old, exists := r.get(id)
	c, isRecorded := old, exists && !old.damaged
	if isRecorded {
		err = r.checkRecord(id, c, imageID)
	} else {
		c, err = r.claim(id, old, imageID)
	}
	if err != nil {
		return "", err
	}
	dir := r.path(id)
	if !isRecorded {
		err = writeContainer(dir, c)
	}
	if err == nil {
		err = r.makerOf(c).mount(ctx, dir, r.layers.trees(c.Layers))
	}
	if err == nil {
		r.setMounted(id, true)
		r.unreadable.remove(dir)
		return filepath.Join(dir, rootName), nil
	}
	err = fmt.Errorf("mounting root of container %s: %w", id, err)
	switch {
	case !exists:
		err = errors.Join(err, r.discard(context.WithoutCancel(ctx), id))
	case old.damaged:
		r.set(id, old)
	}
	return "", err
}

// checkRecord returns an error if a recorded root cannot be mounted for this
// image.
func (r *containerRoots) checkRecord(id string, c container, imageID string) error {
	if c.Image != imageID {
		return fault.Conflict("the root of container %s belongs to image %s, not %s", id, shortID(c.Image), shortID(imageID))
	}
	if r.makerOf(c).kind() != c.Kind {
		return errdefs.ErrFailedPrecondition.WithMessage(fmt.Sprintf("container %s has a root of kind %q, which this host no longer supports", id, c.Kind))
	}
	return nil
}

// claim creates a container's record in memory. old is the damaged one, if any:
// the root's layers must then be those of the image.
func (r *containerRoots) claim(id string, old container, imageID string) (container, error) {
	if !isID(imageID) {
		return container{}, fault.NotFound("No such image: %s", imageID)
	}
	images, err := r.images.hold(imageID)
	if err != nil {
		return container{}, err
	}
	layers := layersOf(images)
	defer r.layers.release(layers) // the record holds them by then
	isSame := func(t tree, id string) bool { return t.diffID == id }
	if len(old.Layers) > 0 && !slices.EqualFunc(r.layers.trees(layers), old.Layers, isSame) {
		return container{}, fault.Conflict("the root of container %s has other layers than image %s", id, shortID(imageID))
	}
	c := container{Image: imageID, Layers: layers, Kind: r.maker.kind(), mounted: old.mounted}
	r.set(id, c)
	return c, nil
}

// writeContainer writes the record of a new root. A root that survives a reboot without its
// record would count as foreign and stay forever, so it waits for the disk, except for an overlay.
// That is created later in the same directory, so a power failure can only damage its record, and
// restore then reads the layers from the root.
func writeContainer(dir string, c container) error {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	data, err := json.Marshal(c)
	if err != nil {
		return err
	}
	write := atomicfile.WriteDurably
	if c.Kind == overlayKind {
		write = atomicfile.Write
	}
	return write(filepath.Join(dir, containerMeta), data, fileMode)
}

func (r *containerRoots) unmount(ctx context.Context, id string) error {
	unlock, err := r.busy.LockContext(ctx, id)
	if err != nil {
		return err
	}
	defer unlock()
	c, ok := r.get(id)
	if !ok {
		return nil
	}
	if err := r.makerOf(c).unmount(ctx, r.path(id)); err != nil {
		return fmt.Errorf("unmounting root of container %s: %w", id, err)
	}
	r.setMounted(id, false)
	return nil
}

// remove unmounts and deletes a root. existed reports whether there was one.
func (r *containerRoots) remove(ctx context.Context, id string) (existed bool, err error) {
	unlock, err := r.busy.LockContext(ctx, id)
	if err != nil {
		return false, err
	}
	defer unlock()
	if _, ok := r.get(id); !ok {
		return false, nil
	}
	if err := r.discard(ctx, id); err != nil {
		return true, fmt.Errorf("deleting root of container %s: %w", id, err)
	}
	return true, nil
}

// discard undoes mount. The record is deleted last, so that another attempt can
// continue after a crash or a failure.
func (r *containerRoots) discard(ctx context.Context, id string) error {
	dir := r.path(id)
	c, _ := r.get(id)
	maker := r.makerOf(c)
	if err := maker.unmount(ctx, dir); err != nil {
		return err
	}
	r.setMounted(id, false)
	if err := maker.remove(ctx, dir); err != nil {
		return err
	}
	if err := fstree.RemoveIn(dir, atomicfile.TempName(containerMeta), containerMeta); err != nil {
		return err
	}
	err := os.Remove(dir)
	if err != nil && !errors.Is(err, os.ErrNotExist) && !errors.Is(err, unix.ENOTEMPTY) && !errors.Is(err, unix.EEXIST) {
		return err
	}
	r.mu.Lock()
	delete(r.records, id)
	r.mu.Unlock()
	r.layers.release(c.Layers)
	r.unreadable.remove(dir)
	return nil
}

// usage returns the bytes in which a root differs from its image.
func (r *containerRoots) usage(ctx context.Context, id string) (int64, error) {
	c, ok := r.get(id)
	if !ok {
		return 0, fault.NotFound("container %s has no root", id)
	}
	n, err := r.makerOf(c).usage(ctx, r.path(id), r.layers.trees(c.Layers))
	if err != nil {
		return 0, fmt.Errorf("measuring root of container %s: %w", id, err)
	}
	return n, nil
}

// restore reads the records of existing roots.
func (r *containerRoots) restore() error {
	dirs, err := os.ReadDir(r.dir)
	if err != nil {
		return err
	}
	for _, d := range dirs {
		id, dir := d.Name(), r.path(d.Name())
		c, err := readContainer(dir)
		if errors.Is(err, os.ErrNotExist) && !hasRoot(dir) || errors.Is(err, unix.ENOTDIR) {
			// The directory belongs to others, or a crash left it empty just
			// before the record was written or just after it was deleted. Rmdir
			// only removes an empty directory.
			_ = unix.Unlink(atomicfile.TempName(filepath.Join(dir, containerMeta)))
			_ = unix.Rmdir(dir)
			continue
		}
		switch {
		case unreadable.Is(err):
			r.unreadable.add(dir, err)
			c = container{damaged: true}
		case isDamage(err):
			r.log.Error("record of a container's root is damaged; the next start rebuilds it", "container", id, "err", err)
			c = container{damaged: true, unrecorded: errors.Is(err, os.ErrNotExist)}
			if c.Layers, err = r.maker.layers(dir); err != nil {
				return fmt.Errorf("reading which layers container %s uses: %w", id, err)
			}
		case err != nil:
			return fmt.Errorf("reading which image container %s uses: %w", id, err)
		case c.Kind != r.makerOf(c).kind():
			r.log.Warn("container has a root of a kind that this host no longer supports; it can be removed, but not started",
				"container", id, "kind", c.Kind)
		}
		c.mounted = r.makerOf(c).mounted(dir)
		r.set(id, c)
	}
	return nil
}

// hasRoot reports whether a container's directory has a root, complete or not.
func hasRoot(dir string) bool {
	_, err := os.Lstat(filepath.Join(dir, rootName))
	return !errors.Is(err, os.ErrNotExist)
}

// readContainer reads the record of a container's root.
func readContainer(dir string) (container, error) {
	data, err := os.ReadFile(filepath.Join(dir, containerMeta))
	if err != nil {
		return container{}, err
	}
	var c container
	if err := json.Unmarshal(data, &c); err != nil {
		return container{}, &damageError{err}
	}
	for _, id := range append([]string{c.Image}, c.Layers...) {
		if !isID(id) { // part of a file name
			return container{}, &damageError{fmt.Errorf("%q is not a digest", id)}
		}
	}
	return c, nil
}

func exists(path string) bool {
	_, err := os.Lstat(path)
	return err == nil
}
