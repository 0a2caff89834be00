// SPDX-License-Identifier: BSD-2-Clause

package image

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"

	"golang.org/x/sys/unix"

	"satld/internal/host/command"
	"satld/internal/host/fstree"
	"satld/internal/host/mounttable"
	"satld/internal/host/registries"
	"satld/internal/util/fault"
)

// Config configures a Store.
type Config struct {
	StateDir string       // the daemon's; holds images/ and containers/
	Logger   *slog.Logger // nil selects the default logger
	// Copy gives every container a full copy of its image, even if overlay
	// mounts or clones would work: for tests and unusual file systems.
	Copy bool
	// ZFSRoot is the dataset on FreeBSD below which roots are clones. ""
	// selects the dataset that is mounted at StateDir, if any; "off" selects
	// none.
	ZFSRoot string
	// Registries connects to registries; nil selects a client with no settings.
	Registries *registries.Client

	// tools replaces the tools of a FreeBSD host in tests.
	tools command.Runner
}

// Store stores the images of this node, and gives containers their roots. It is
// safe for concurrent use. Errors are typed with containerd/errdefs (ErrNotFound,
// ErrConflict, ErrInvalidArgument, ErrFailedPrecondition, ErrUnauthenticated,
// ErrUnavailable).
//
// On disk, the roots are in StateDir/containers, those of builds in StateDir/builds, and
// StateDir/images has the files of
// catalog and
//
//	layers/  see layerStore
//	tmp/     work in progress; emptied by Open
//	lock     held while a Store is open
//
// A crash or a power cut at any moment leaves the state from before or after a
// change: layers are on disk before the index names their image, and are deleted
// after it has stopped naming it. Open deletes what nothing needs.
type Store struct {
	log        *slog.Logger
	lock       *os.File
	registries *registries.Client
	images     *catalog
	layers     *layerStore
	containers *containerRoots
	builds     *BuildRoots
	unreadable *unreadableFiles
	tmp        string
	lookedUp   platformCache
}

// fileMode is the mode of the store's own files.
const fileMode = 0o600

// Open opens the store below c.StateDir, creates it if necessary, and cleans up
// after a crash. Only one Store at a time can use a state directory; others get
// ErrConflict until it is closed.
func Open(c Config) (*Store, error) {
	if c.StateDir == "" {
		return nil, fault.Invalid("opening image store: no state directory given")
	}
	state, err := filepath.Abs(c.StateDir)
	if err != nil {
		return nil, fmt.Errorf("opening image store: %w", err)
	}
	if err := os.MkdirAll(state, 0o700); err != nil {
		return nil, fmt.Errorf("opening image store: %w", err)
	}
	if c.StateDir, err = filepath.EvalSymlinks(state); err != nil { // mount tables name real paths
		return nil, fmt.Errorf("opening image store: %w", err)
	}
	c.Logger = cmp.Or(c.Logger, slog.Default())
	if c.Registries == nil {
		c.Registries = registries.New(registries.Config{})
	}
	dir := filepath.Join(c.StateDir, "images")
	s := &Store{log: c.Logger, registries: c.Registries, tmp: filepath.Join(dir, "tmp")}
	s.unreadable = &unreadableFiles{log: c.Logger, errs: map[string]error{}}
	s.layers = &layerStore{
		dir: filepath.Join(dir, "layers"), tmp: s.tmp, format: fstree.PlatformFormat(), log: c.Logger,
		layers: map[string]layer{}, holds: map[string]int{}, unreadable: s.unreadable,
	}
	s.images = &catalog{
		dir: dir, log: c.Logger, layers: s.layers, reserve: reserve{filepath.Join(dir, "reserve"), indexReserve, c.Logger},
		configs: map[string]config{}, unreadable: s.unreadable,
	}
	s.containers = &containerRoots{
		dir: filepath.Join(c.StateDir, "containers"), log: c.Logger, images: s.images, layers: s.layers,
		records: map[string]container{}, unreadable: s.unreadable,
	}
	s.builds = &BuildRoots{dir: filepath.Join(c.StateDir, buildsName), store: s, records: map[string]buildRoot{}}
	for _, d := range []string{dir, s.images.path("configs"), s.images.path("manifests"), s.layers.dir, s.tmp, s.containers.dir, s.builds.dir} {
		if err := os.MkdirAll(d, 0o700); err != nil {
			return nil, fmt.Errorf("opening image store: %w", err)
		}
	}
	if s.lock, err = lockFile(filepath.Join(dir, "lock")); err != nil {
		return nil, err
	}
	if err := s.restore(c); err != nil {
		s.lock.Close()
		return nil, fmt.Errorf("opening image store %s: %w", dir, err)
	}
	return s, nil
}

// Close lets another Store open the state directory. Roots stay mounted.
func (s *Store) Close() error {
	s.layers.deleting.Wait()
	return errors.Join(s.builds.sync(), s.lock.Close())
}

// lockFile takes the lock that keeps other processes out.
func lockFile(path string) (*os.File, error) {
	f, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE, fileMode)
	if err != nil {
		return nil, fmt.Errorf("locking image store: %w", err)
	}
	if err := unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB); err != nil {
		f.Close()
		if errors.Is(err, unix.EWOULDBLOCK) {
			return nil, fault.Conflict("image store %s is in use by another process", filepath.Dir(path))
		}
		return nil, fmt.Errorf("locking %s: %w", path, err)
	}
	return f, nil
}

// restore reads the state and deletes what nothing needs. The index comes first:
// if a newer version wrote it, nothing is changed.
func (s *Store) restore(c Config) (err error) {
	if err := emptyDir(s.tmp); err != nil {
		return err
	}
	if s.containers.maker, err = newRootMaker(c, s.tmp); err != nil {
		return err
	}
	for _, restore := range []func() error{s.images.restoreIndex, s.layers.restore, s.containers.restore, s.builds.restore, s.images.restoreImages} {
		if err := restore(); err != nil {
			return err
		}
	}
	s.collect()
	s.images.sweepManifests()
	s.images.catchUp()
	return nil
}

// emptyDir deletes the content of dir, and unmounts what is mounted there.
func emptyDir(dir string) error {
	if err := mounttable.UnmountBelow(dir); err != nil { // a killed daemon may have left the mount of overlay.try, or an unfinished dataset
		return err
	}
	entries, err := os.ReadDir(dir)
	if err != nil {
		return err
	}
	for _, e := range entries {
		if err := fstree.Remove(filepath.Join(dir, e.Name())); err != nil {
			return err
		}
	}
	return nil
}

// Get finds an image by reference, ID or unique prefix of an ID.
func (s *Store) Get(ref string) (Image, error) { return s.images.get(ref) }

// Layers returns the files of an image, without mounting it. They vanish if the image is removed.
func (s *Store) Layers(ref string) (fstree.Stack, error) {
	images, err := s.images.hold(ref)
	if err != nil {
		return nil, err
	}
	layers := layersOf(images)
	defer s.layers.release(layers)
	return dirsOf(s.layers.trees(layers)), nil
}

// List returns all images, newest first.
func (s *Store) List() []Image { return s.images.list() }

// Tag adds the name target to the image ref. If another image has that name, it
// loses it.
func (s *Store) Tag(ref, target string) error {
	s.claim(ref)
	return s.images.tag(ref, target)
}

// Remove removes a name, and the image with its last name. It returns ErrConflict
// while a container uses the image; force still removes the name. deleted has the
// IDs of the image and of the layers that nothing else uses. Remove works on a full
// disk.
func (s *Store) Remove(_ context.Context, ref string, force bool) (untagged, deleted []string, err error) {
	untagged, deleted, err = s.images.remove(ref, force, s.containers.users)
	if err != nil {
		return nil, nil, err
	}
	deleted = append(deleted, s.collect()...)
	s.images.catchUp()
	return untagged, deleted, nil
}

// LayersSize returns the size of all unpacked layers in bytes, including what is
// stored for them in datasets.
func (s *Store) LayersSize() int64 {
	kept, err := s.containers.maker.kept(context.Background())
	if err != nil {
		s.log.Warn("cannot determine the size of layers", "err", err)
	}
	return kept + s.layers.totalSize()
}

// Mount gives a container its root file system and returns the path. An existing
// root is mounted again with its changes, as after a reboot or at `docker start`.
// Mount is idempotent.
func (s *Store) Mount(ctx context.Context, imageID, containerID string) (root string, err error) {
	imageID = "sha256:" + hexOf(imageID)
	s.layers.observer.use(imageID)
	return s.containers.mount(ctx, imageID, containerID)
}

// Unmount unmounts a container's root and keeps its changes. It is idempotent, and
// fails while the root is in use.
func (s *Store) Unmount(ctx context.Context, containerID string) error {
	return s.containers.unmount(ctx, containerID)
}

// Release unmounts and deletes a container's root. It is idempotent. While
// something is mounted in the root or holds it, as a dying jail does, it deletes
// nothing and returns ErrFailedPrecondition; it can then be called again.
func (s *Store) Release(ctx context.Context, containerID string) error {
	existed, err := s.containers.remove(ctx, containerID)
	if existed && err == nil {
		s.collect()
	}
	return err
}

// Sweep releases the roots of all containers that are not in keep. It keeps roots
// without any record, which satld may not have created. It continues after failures
// and returns all of them.
func (s *Store) Sweep(ctx context.Context, keep map[string]bool) error {
	var errs []error
	for _, id := range s.containers.recorded() {
		if !keep[id] {
			errs = append(errs, s.Release(ctx, id))
		}
	}
	return errors.Join(errs...)
}

// Usage returns the size of a container's own changes in bytes.
func (s *Store) Usage(ctx context.Context, containerID string) (int64, error) {
	return s.containers.usage(ctx, containerID)
}

// drivers maps the kinds of roots to Docker's names for them.
var drivers = map[string]string{overlayKind: "overlay2", "zfs": "zfs", "copy": "vfs"}

// Driver returns Docker's name for how a container's root is made: "overlay2",
// "zfs", or "vfs" for a full copy. Without a root, or for "", it returns the one
// for new containers.
func (s *Store) Driver(containerID string) string { return drivers[s.containers.kind(containerID)] }

// release ends the hold on layers, and deletes what nothing needs any longer.
func (s *Store) release(diffIDs []string) {
	s.layers.release(diffIDs)
	s.collect()
}

// collect deletes the layers that nothing needs, and returns their diff IDs.
// Failures are logged and retried, for datasets at the next collect.
func (s *Store) collect() (gone []string) {
	if len(s.Warnings()) > 0 { // see unreadableFiles
		return nil
	}
	if err := s.containers.maker.sweep(context.Background(), s.neededChains); err != nil {
		s.log.Warn("cannot delete unused datasets; will retry", "err", err)
	}
	return s.layers.collect()
}

// neededChains returns the chain IDs of all stacks of layers that images, containers
// and builds consist of.
func (s *Store) neededChains() map[string]bool {
	chains := map[string]bool{}
	for _, stack := range slices.Concat(s.images.stacks(), s.containers.stacks(), s.builds.stacks()) {
		for _, chain := range chainsOf(s.layers.trees(stack)) {
			chains[chain] = true
		}
	}
	return chains
}
