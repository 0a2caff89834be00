// SPDX-License-Identifier: BSD-2-Clause

package image

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"satld/internal/host/atomicfile"
	"satld/internal/host/fstree"
	"satld/internal/host/mounttable"
	"satld/internal/util/fault"
	"satld/internal/util/loop"
)

// newOverlay returns the overlay, or the full copy if the file system of the
// directory tmp does not support overlays.
func newOverlay(tmp string, log *slog.Logger) rootMaker {
	o := overlay{log: log}
	err := o.try(tmp)
	if slices.ContainsFunc(unsupported, func(e error) bool { return errors.Is(err, e) }) {
		log.Warn("overlay mounts are not supported; containers get full copies of their images", "dir", tmp, "err", err)
		return copier{}
	}
	if err != nil { // such as a full disk
		log.Warn("cannot test overlay mounts; using them all the same", "dir", tmp, "err", err)
	}
	return o
}

// unsupported are the errors of overlay.try where the kernel, its file system or our
// privileges allow no overlay.
var unsupported = []error{unix.ENODEV, unix.EINVAL, unix.EPERM, unix.EACCES, unix.EOPNOTSUPP, unix.ENOSYS}

// makerOfKind returns the rootMaker for existing roots of a kind, or nil.
func makerOfKind(kind string, log *slog.Logger) rootMaker {
	for _, m := range []rootMaker{overlay{log: log}, copier{}} {
		if m.kind() == kind {
			return m
		}
	}
	return nil
}

// overlay mounts roots as overlays of the layers and the container's own
// directory. It keeps in a container's directory
//
//	upper, work  the container's changes, and the kernel's scratch space
//	l/N          symbolic links to the layers, 0 being the lowest
//
// The mount is made from within that directory with these short relative names,
// because all options together are limited to one page.
type overlay struct {
	log      *slog.Logger
	volatile bool // see withoutSync
}

// withoutSync returns m for roots that need not survive a power failure. Normally, unmounting an
// overlay writes everything on the file system below it to disk. A volatile one does not, and
// ignores fsync(2) (Linux, filesystems/overlayfs.rst, "Volatile mount").
func withoutSync(m rootMaker) rootMaker {
	if o, ok := m.(overlay); ok {
		o.volatile = true
		return o
	}
	return m
}

const (
	upperName = "upper"
	workName  = "work"
	linksName = "l"
	emptyName = "l/empty" // stands for the layers of an image without any
)

// overlayNames are the names that a root uses in its container's directory.
var overlayNames = []string{rootName, upperName, workName, linksName}

func (overlay) kind() string                                        { return overlayKind }
func (overlay) kept(context.Context) (int64, error)                 { return 0, nil }
func (overlay) sweep(context.Context, func() map[string]bool) error { return nil }
func (overlay) remove(_ context.Context, dir string) error {
	return fstree.RemoveIn(dir, overlayNames...)
}

// try mounts an overlay below tmp, with the kinds of files that layers need.
func (o overlay) try(tmp string) error {
	dir, err := os.MkdirTemp(tmp, "try-")
	if err != nil {
		return err
	}
	layer := filepath.Join(dir, "layer")
	err = errors.Join(os.Mkdir(layer, 0o755), unix.Lsetxattr(layer, fstree.OpaqueAttr, []byte("y"), 0), fstree.Mknodat(unix.AT_FDCWD, filepath.Join(layer, "gone"), unix.S_IFCHR, 0, 0))
	if err == nil {
		err = o.mount(context.Background(), dir, []tree{{dir: layer}})
	}
	return errors.Join(err, o.unmount(context.Background(), dir), fstree.Remove(dir))
}

func (o overlay) mount(_ context.Context, dir string, layers []tree) error {
	if o.mounted(dir) {
		return nil
	}
	for _, name := range overlayNames {
		if err := makeDir(filepath.Join(dir, name), name == rootName || name == upperName); err != nil {
			return err
		}
	}
	lower, err := linkLayers(dir, layers)
	if err != nil {
		return err
	}
	options := "lowerdir=" + strings.Join(lower, ":") + ",upperdir=" + upperName + ",workdir=" + workName
	if _, err := os.Stat("/sys/module/overlay/parameters/index"); err == nil {
		options += ",index=off" // an index ties the upper directory to its layers' file handles
	}
	const volatile = ",volatile"
	if len(options+volatile) >= os.Getpagesize() {
		return fault.Invalid("the image has %d layers, more than an overlay mount can name", len(layers))
	}
	if o.volatile {
		// An earlier volatile mount has left a mark with which the kernel refuses another.
		if err := os.RemoveAll(filepath.Join(dir, workName, "work", "incompat")); err != nil {
			return err
		}
		if err := mountFrom(dir, options+volatile); !errors.Is(err, unix.EINVAL) { // unknown before Linux 5.10
			return err
		}
	}
	return mountFrom(dir, options)
}

// makeDir creates a directory with exactly this mode, whatever the umask. The
// container's / is open to all users, everything else is private. An existing
// directory is left unchanged.
func makeDir(path string, isOpen bool) error {
	mode := os.FileMode(0o700)
	if isOpen {
		mode = 0o755
	}
	err := os.Mkdir(path, mode)
	if errors.Is(err, os.ErrExist) {
		return nil
	}
	if err != nil {
		return err
	}
	return os.Chmod(path, mode)
}

// linkLayers creates the links to the layers in dir and returns their names,
// uppermost first.
func linkLayers(dir string, layers []tree) ([]string, error) {
	if len(layers) == 0 {
		return []string{emptyName}, makeDir(filepath.Join(dir, emptyName), true)
	}
	var names []string
	for i, l := range layers {
		name := linksName + "/" + strconv.Itoa(i)
		target, err := filepath.Rel(filepath.Join(dir, linksName), l.dir)
		if err != nil {
			return nil, err
		}
		if err := os.Symlink(target, filepath.Join(dir, name)); err != nil && !errors.Is(err, os.ErrExist) {
			return nil, err
		}
		names = append(names, name)
	}
	slices.Reverse(names)
	return names, nil
}

// layers reads the links that linkLayers created.
func (overlay) layers(dir string) (ids []string, err error) {
	for i := 0; ; i++ {
		target, err := os.Readlink(filepath.Join(dir, linksName, strconv.Itoa(i)))
		if errors.Is(err, os.ErrNotExist) {
			return ids, nil
		}
		if err != nil {
			return nil, err
		}
		id := "sha256:" + filepath.Base(filepath.Dir(target)) // layers/<hex>/diff
		if !isID(id) {
			return nil, fmt.Errorf("%s links to %s, which is not a layer", dir, target)
		}
		ids = append(ids, id)
	}
}

// mountFrom mounts an overlay at dir/rootfs with dir as the working directory,
// so that the paths in the options are relative to it. After unshare(CLONE_FS)
// a thread has a working directory of its own. It stays locked to its goroutine
// and ends with it.
func mountFrom(dir, options string) error {
	done := make(chan error)
	go func() {
		runtime.LockOSThread()
		err := unix.Unshare(unix.CLONE_FS)
		if err == nil {
			err = unix.Chdir(dir)
		}
		if err == nil {
			err = unix.Mount("overlay", rootName, "overlay", 0, options)
			_ = unix.Chdir("/") // or the thread keeps dir's file system busy until it ends
		}
		done <- err
	}()
	if err := <-done; err != nil {
		return fmt.Errorf("mount -t overlay -o %s overlay %s: %w", options, filepath.Join(dir, rootName), err)
	}
	return nil
}

// mounted reports whether an overlay is mounted at dir/rootfs.
func (overlay) mounted(dir string) bool {
	var fs unix.Statfs_t
	var outer, inner unix.Stat_t
	root := filepath.Join(dir, rootName)
	return unix.Statfs(root, &fs) == nil && fs.Type == unix.OVERLAYFS_SUPER_MAGIC &&
		unix.Stat(dir, &outer) == nil && unix.Stat(root, &inner) == nil && outer.Dev != inner.Dev
}

// How long unmount waits for a busy root, and between two attempts.
const (
	busyWait  = time.Second
	busyRetry = 50 * time.Millisecond
)

// unmount unmounts the overlay. If other file systems are mounted in it, it refuses
// and lists them: their owner must unmount them.
//
// A process on the host can also keep the root busy, with its working directory or
// an open file. (Containers have mount namespaces of their own and do not.) Then
// unmount waits a second and detaches the mount: the process keeps its open files,
// and the directory becomes free.
func (o overlay) unmount(ctx context.Context, dir string) error {
	root := filepath.Join(dir, rootName)
	deadline, pause := time.Now().Add(busyWait), time.Duration(0)
	for o.mounted(dir) {
		err := unix.Unmount(root, unix.UMOUNT_NOFOLLOW)
		if err == nil || errors.Is(err, unix.EINVAL) { // EINVAL: no longer mounted
			continue
		}
		if !errors.Is(err, unix.EBUSY) {
			return fmt.Errorf("umount %s: %w", root, err)
		}
		if time.Now().Before(deadline) {
			if pause = loop.Double(pause, time.Millisecond, busyRetry); !loop.Sleep(ctx, pause) {
				return fmt.Errorf("umount %s: %w: %w", root, err, ctx.Err())
			}
			continue
		}
		if err := o.detach(root); err != nil {
			return err
		}
	}
	return nil
}

func (o overlay) detach(root string) error {
	mounts, err := mounttable.MountedBelow(root)
	if err != nil {
		return fmt.Errorf("umount %s: %w", root, err)
	}
	within := slices.DeleteFunc(mounts, func(m string) bool { return m == root })
	if len(within) > 0 {
		return &mounttable.BusyError{What: root, Mounts: within}
	}
	o.log.Warn("root is in use by a process on the host; detaching its mount", "root", root)
	if err := unix.Unmount(root, unix.UMOUNT_NOFOLLOW|unix.MNT_DETACH); err != nil {
		return fmt.Errorf("umount --lazy %s: %w", root, err)
	}
	return nil
}

func (overlay) usage(_ context.Context, dir string, _ []tree) (int64, error) {
	return fstree.Size(filepath.Join(dir, upperName))
}

// changes returns the upper directory, or the whole root if the kernel stores renamed
// directories or changed attributes by reference to the layers (Linux,
// filesystems/overlayfs.rst, "redirect_dir" and "metadata only copy up").
func (overlay) changes(dir string) fstree.Source {
	for _, feature := range []string{"redirect_dir", "metacopy"} {
		if value, err := os.ReadFile("/sys/module/overlay/parameters/" + feature); err == nil && value[0] == 'Y' {
			return fstree.Source{Dir: filepath.Join(dir, rootName)}
		}
	}
	return fstree.Source{Dir: filepath.Join(dir, upperName), Upper: true}
}

// protect makes a mounted root read-only. It has no effect on one that is a copy.
func protect(root string) error {
	err := unix.Mount("", root, "", unix.MS_REMOUNT|unix.MS_BIND|unix.MS_RDONLY, "")
	if err != nil && err != unix.EINVAL { // not a mount point
		return &os.PathError{Op: "remount", Path: root, Err: err}
	}
	return nil
}

// syncFS writes the cached data of dir's file system to disk and reports write errors.
func syncFS(dir string) error { return atomicfile.SyncTree(dir) }
