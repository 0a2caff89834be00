// SPDX-License-Identifier: BSD-2-Clause

package volume

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"unsafe"

	"github.com/containerd/errdefs"
	"golang.org/x/sys/unix"

	"satld/internal/host/atomicfile"
	"satld/internal/host/command"
	"satld/internal/host/fstree"
)

// btrfs stores the data of a volume as a subvolume, with these directories beside it.
type btrfs struct{ run command.Runner }

// btrfs runs btrfs(8). Its commands take seconds while a transaction waits for a slow disk.
func (b btrfs) btrfs(ctx context.Context, args ...string) (string, error) {
	return b.run(ctx, command.Command{Argv: append([]string{"btrfs"}, args...), Timeout: 5 * mountTimeout})
}

func (b btrfs) create(ctx context.Context, path string) error {
	if _, err := os.Lstat(path); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	_, err := b.btrfs(ctx, "subvolume", "create", path)
	return err
}

// configure limits the data that is visible in the volume, regardless of what snapshots share
// with it. Properties of the top directory are inherited by what is created in it.
func (b btrfs) configure(ctx context.Context, path string, p properties) error {
	if v := p.native["compression"]; v != "" && p.native["nodatacow"] != "on" { // which excludes both values
		if _, err := b.btrfs(ctx, "property", "set", path, "compression", strings.Replace(v, "off", "no", 1)); err != nil {
			return err
		}
	}
	if p.native["nodatacow"] == "on" {
		if err := atomicfile.OverwriteInPlace(path); err != nil {
			return fmt.Errorf("set nodatacow of %s: %w", path, err)
		}
	}
	if p.size == 0 && !p.noLimit {
		return nil
	}
	if err := requireSubvolume(path); p.noLimit && err != nil { // there is none to remove
		return nil
	} else if err != nil {
		return err
	}
	size := "none"
	if p.size > 0 {
		size = strconv.FormatInt(p.size, 10)
	}
	limit := []string{"qgroup", "limit", size, path}
	_, err := b.btrfs(ctx, limit...)
	if errors.Is(err, errNoQuota) {
		if p.noLimit {
			return nil
		}
		if _, err = b.btrfs(ctx, "quota", "enable", path); err == nil {
			_, err = b.btrfs(ctx, limit...)
		}
	}
	return err
}

func (b btrfs) mount(ctx context.Context, path string) error {
	if err := (directories{}).undoRollback(path); err != nil {
		return err
	}
	if err := b.check(ctx, path); err != nil {
		return err
	}
	return b.sweep(ctx, path)
}

// check also finds the empty directory that a snapshot of the file system has in place of a subvolume.
func (btrfs) check(ctx context.Context, path string) error {
	if st, err := os.Stat(path); err == nil && inode(st) == emptySubvolume {
		return errdefs.ErrFailedPrecondition.WithMessage(fmt.Sprintf("the subvolume %s is missing, because btrfs leaves subvolumes out of snapshots: "+
			"run rmdir %s, and move the original there or restore a backup; or remove the volume", path, path))
	}
	return directories{}.check(ctx, path)
}

func (btrfs) unmount(context.Context, string) error { return nil }

// sweep deletes what interrupted calls have left beside the data.
func (b btrfs) sweep(ctx context.Context, path string) error {
	return errors.Join(b.remove(ctx, beside(path, btrfsNext)), b.removeAll(ctx, beside(path, btrfsReceiving)))
}

func (b btrfs) destroy(ctx context.Context, path string) error {
	if err := checkUnmounted(filepath.Dir(path)); err != nil {
		return err
	}
	if err := errors.Join(b.sweep(ctx, path), b.removeAll(ctx, beside(path, btrfsSnapshots))); err != nil {
		return err
	}
	return b.remove(ctx, path)
}

// remove deletes a subvolume if it exists, with those that containers have created in it. It also
// deletes a plain directory, as which an administrator may have restored the data.
func (b btrfs) remove(ctx context.Context, path string) error {
	info, err := os.Lstat(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}
	if err := checkUnmounted(path); err != nil { // btrfs-subvolume(8) would unmount, and subvolumes look through mounts
		return err
	}
	if isSubvolume(info) {
		if _, err := b.btrfs(ctx, "subvolume", "delete", path); !errors.Is(err, errHasSubvolumes) {
			return err
		}
	}
	all, err := subvolumes(path)
	if err != nil {
		return err
	}
	for i := range all { // inner ones first
		if _, err := b.btrfs(ctx, "subvolume", "delete", all[len(all)-1-i]); err != nil {
			return err
		}
	}
	return fstree.Remove(path)
}

// subvolumes returns the subvolume at path and those in it, outer ones first. It reads the tree,
// because the names in the output of btrfs(8) are not escaped.
func subvolumes(path string) (all []string, err error) {
	err = filepath.WalkDir(path, func(path string, d fs.DirEntry, err error) error {
		if err != nil || !d.IsDir() {
			return err
		}
		if info, err := d.Info(); err != nil {
			return err
		} else if isSubvolume(info) {
			all = append(all, path)
		}
		return nil
	})
	return all, err
}

// Failures of btrfs(8).
const (
	errNoQuota       command.Message = "quota not enabled"
	errHasSubvolumes command.Message = "Directory not empty"
)

// Inodes of directories, from linux/btrfs_tree.h.
const (
	topOfSubvolume = 256 // BTRFS_FIRST_FREE_OBJECTID
	emptySubvolume = 2   // BTRFS_EMPTY_SUBVOL_DIR_OBJECTID
)

func inode(info fs.FileInfo) uint64 {
	if st, ok := info.Sys().(*syscall.Stat_t); ok {
		return st.Ino
	}
	return 0
}

// isSubvolume reports whether a directory on btrfs is the top of a subvolume.
func isSubvolume(info fs.FileInfo) bool { return inode(info) == topOfSubvolume }

// requireSubvolume returns an error if the data was restored as a plain directory.
func requireSubvolume(path string) error {
	info, err := os.Stat(path)
	if err != nil || isSubvolume(info) {
		return err
	}
	return errdefs.ErrFailedPrecondition.WithMessage(fmt.Sprintf("%s is a directory, but must be a btrfs subvolume: "+
		"stop the containers that use it, rename it, run btrfs subvolume create %s, and copy the data there with cp -a", path, path))
}

// hasSubvolumes reports whether there are others in the subvolume at path.
func hasSubvolumes(path string) (bool, error) {
	const getReferences = 0xd000943d // BTRFS_IOC_GET_SUBVOL_ROOTREF of linux/btrfs.h
	d, err := os.Open(path)
	if err != nil {
		return false, err
	}
	defer d.Close()
	var references [4096]byte // struct btrfs_ioctl_get_subvol_rootref_args
	_, _, errno := unix.Syscall(unix.SYS_IOCTL, d.Fd(), getReferences, uintptr(unsafe.Pointer(&references)))
	if errno != 0 && errno != unix.EOVERFLOW { // more than fit in
		return false, &os.PathError{Op: "list the subvolumes in", Path: path, Err: errno}
	}
	return references[len(references)-8] > 0, nil // num_items
}

// removeAll deletes a directory of subvolumes.
func (b btrfs) removeAll(ctx context.Context, dir string) error {
	entries, err := os.ReadDir(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	for _, e := range entries {
		err = errors.Join(err, b.remove(ctx, filepath.Join(dir, e.Name())))
	}
	if err != nil {
		return err
	}
	return os.Remove(dir)
}

// usage returns the size that quotas count, if they are enabled, because that is quick.
func (b btrfs) usage(ctx context.Context, path string) (int64, error) {
	if out, err := b.btrfs(ctx, "qgroup", "show", "-f", "--raw", path); err == nil {
		lines := strings.Split(strings.TrimSpace(out), "\n")
		if fields := strings.Fields(lines[len(lines)-1]); len(fields) > 1 {
			if n, err := strconv.ParseInt(fields[1], 10, 64); err == nil {
				return n, nil
			}
		}
	}
	return fstree.Size(path)
}

// snapshot refuses data with subvolumes in it: they would be empty in the snapshot, and a rollback
// would delete them.
func (b btrfs) snapshot(ctx context.Context, path, name string, _ Freeze) error {
	if err := requireSubvolume(path); err != nil {
		return err
	}
	if nested, err := hasSubvolumes(path); err != nil {
		return err
	} else if nested {
		return errdefs.ErrFailedPrecondition.WithMessage(path + " has subvolumes in it, which a snapshot would not contain: replace them by directories")
	}
	return b.copy(ctx, path, beside(path, btrfsSnapshots, name), "-r")
}

// copy creates a subvolume at to with the data of another one, unless it exists. It does that at
// one moment, so that there is never a part of it.
func (b btrfs) copy(ctx context.Context, from, to string, options ...string) error {
	if err := os.Mkdir(filepath.Dir(to), 0o700); err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	if _, err := os.Lstat(to); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	_, err := b.btrfs(ctx, append(append([]string{"subvolume", "snapshot"}, options...), from, to)...)
	return err
}

func (b btrfs) snapshots(ctx context.Context, path string) ([]string, error) {
	if err := b.sweep(ctx, path); err != nil {
		return nil, err
	}
	return snapshotsBeside(path)
}

func (b btrfs) removeSnapshot(ctx context.Context, path, name string) error {
	return b.remove(ctx, beside(path, btrfsSnapshots, name))
}

// rollback keeps the newer snapshots: each is a subvolume of its own.
func (b btrfs) rollback(ctx context.Context, path, name string, _ []string, _ bool) error {
	if err := checkUnmounted(path); err != nil {
		return err
	}
	next := beside(path, btrfsNext)
	if err := b.remove(ctx, next); err != nil {
		return err
	}
	if err := b.copy(ctx, beside(path, btrfsSnapshots, name), next); err != nil {
		return err
	}
	err := unix.Renameat2(unix.AT_FDCWD, next, unix.AT_FDCWD, path, unix.RENAME_EXCHANGE)
	if errors.Is(err, fs.ErrNotExist) { // there is no data yet
		err = os.Rename(next, path)
	}
	if err != nil {
		return fmt.Errorf("replace %s: %w", path, err)
	}
	if err := atomicfile.SyncDir(filepath.Dir(path)); err != nil {
		return err
	}
	return b.remove(ctx, next)
}

func (b btrfs) clone(ctx context.Context, path, name, to string) error {
	return b.copy(ctx, beside(path, btrfsSnapshots, name), to)
}

func (btrfs) open(ctx context.Context, path, name string) (string, func() error, error) {
	return directories{}.open(ctx, path, name)
}

func (b btrfs) send(ctx context.Context, path, name, base string, w io.Writer) error {
	argv := []string{"btrfs", "send", "--quiet"}
	if base != "" {
		argv = append(argv, "-p", beside(path, btrfsSnapshots, base))
	}
	argv = append(argv, beside(path, btrfsSnapshots, name))
	_, err := b.run(ctx, command.Command{Argv: argv, Output: w, Timeout: command.NoTimeout})
	return err
}

// receive lets btrfs-receive(8) write only below a directory of its own, whatever the stream
// contains.
func (b btrfs) receive(ctx context.Context, path string, r io.Reader) (err error) {
	dir := beside(path, btrfsReceiving)
	if err := b.sweep(ctx, path); err != nil {
		return err
	}
	if err := os.Mkdir(dir, 0o700); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, b.removeAll(context.WithoutCancel(ctx), dir)) }()
	argv := []string{"btrfs", "receive", "--quiet", "--chroot", dir}
	if _, err := b.run(ctx, command.Command{Argv: argv, Input: r, Timeout: command.NoTimeout}); err != nil {
		return err
	}
	entries, err := os.ReadDir(dir)
	if err != nil {
		return err
	}
	if len(entries) != 1 {
		return fmt.Errorf("receive %s: the stream has %d subvolumes, not 1", path, len(entries))
	}
	name := entries[0].Name()
	if err := b.removeSnapshot(ctx, path, name); err != nil { // of an earlier call
		return err
	}
	if err := b.copy(ctx, filepath.Join(dir, name), beside(path, btrfsSnapshots, name), "-r"); err != nil {
		return err
	}
	return b.rollback(ctx, path, name, nil, false)
}

// localKind returns the kind of storage for new volumes in dir.
func localKind(dir string) string {
	if _, err := exec.LookPath("btrfs"); err == nil && onBtrfs(dir) {
		return kindBtrfs
	}
	return kindDirectory
}

// kindOfData returns the kind of storage of existing data without a record.
func kindOfData(path string) string {
	if info, err := os.Stat(path); err == nil && onBtrfs(path) && isSubvolume(info) {
		return kindBtrfs
	}
	return kindDirectory
}

func onBtrfs(dir string) bool {
	var st unix.Statfs_t
	return unix.Statfs(dir, &st) == nil && st.Type == unix.BTRFS_SUPER_MAGIC
}

func newBtrfs(run command.Runner) storage { return btrfs{run} }
