// SPDX-License-Identifier: BSD-2-Clause

package ocijail

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/moby/sys/symlink"

	"satld/internal/util/fault"
	"satld/jail/internal/oci"
)

// prepareFileMounts checks and arranges what nullfs(5) requires: it mounts only directories and
// regular files, and covers only files that have a single name.
func prepareFileMounts(spec oci.Spec) error {
	var earlier []oci.Mount // with resolved targets
	for _, m := range spec.Mounts {
		isFile, err := checkSource(m)
		if err != nil {
			return err
		}
		if m.Target, err = resolveIn(spec.Rootfs, m.Target); err != nil {
			return err
		}
		if isFile {
			if err := prepareTarget(spec.Rootfs, m.Target, earlier); err != nil {
				return err
			}
		}
		earlier = append(earlier, m)
	}
	for _, f := range spec.Files {
		target, err := resolveIn(spec.Rootfs, f.Target)
		if err == nil {
			err = prepareTarget(spec.Rootfs, target, earlier)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// checkSource returns an error if the source of m cannot be mounted, and reports whether it is a
// regular file.
func checkSource(m oci.Mount) (isFile bool, err error) {
	if m.Type != "bind" {
		return false, nil
	}
	st, err := os.Stat(m.Source)
	switch {
	case err != nil:
		return false, nil // ocijail reports it
	case st.Mode()&fs.ModeSocket != 0:
		return false, fault.Invalid("cannot mount %s: FreeBSD cannot mount a socket: mount its directory, %s, instead", m.Source, filepath.Dir(m.Source))
	case st.Mode()&fs.ModeNamedPipe != 0:
		return false, fault.Invalid("cannot mount %s: FreeBSD cannot mount a named pipe: mount its directory, %s, instead", m.Source, filepath.Dir(m.Source))
	case st.Mode()&fs.ModeDevice != 0:
		return false, fault.Invalid("cannot mount %s: FreeBSD cannot mount a device, only directories and regular files", m.Source)
	}
	return !st.IsDir(), nil
}

// resolveIn follows the links in path as a process with the root directory root would. path need
// not exist.
func resolveIn(root, path string) (string, error) {
	root = filepath.Clean(root)
	full, err := symlink.FollowSymlinkInScope(filepath.Join(root, filepath.Clean(path)), root)
	if err != nil {
		return "", fmt.Errorf("resolve mount point %s: %w", path, err)
	}
	return filepath.Join("/", strings.TrimPrefix(full, root)), nil
}

// prepareTarget makes sure that the file that a mount will cover has no other names. It changes
// only the container's root, not what is mounted in it.
func prepareTarget(rootfs, target string, earlier []oci.Mount) error {
	for _, m := range slices.Backward(earlier) {
		rest, below := strings.CutPrefix(target, m.Target+"/")
		if !below {
			continue
		}
		if m.Type != "bind" {
			return nil
		}
		path := filepath.Join(m.Source, rest)
		if st, err := os.Lstat(path); err == nil && hardLinked(st) { // ocijail reports other errors
			return fault.Invalid("cannot mount a file at %s: FreeBSD cannot cover a file with hard links: replace %s by a copy", target, path)
		}
		return nil
	}
	if err := breakHardLink(rootfs, filepath.Join(".", target)); err != nil {
		return fmt.Errorf("prepare mount point %s: %w", target, err)
	}
	return nil
}

func hardLinked(st fs.FileInfo) bool {
	return st.Mode().IsRegular() && st.Sys().(*syscall.Stat_t).Nlink > 1
}

// breakHardLink replaces a file that has other names by a copy. Owner, mode and times stay, so that
// this is no change of the container.
func breakHardLink(rootfs, name string) error {
	root, err := os.OpenRoot(rootfs)
	if err != nil {
		return err
	}
	defer root.Close()
	st, err := root.Lstat(name)
	if errors.Is(err, fs.ErrNotExist) || err == nil && !hardLinked(st) {
		return nil
	}
	if err != nil {
		return err
	}
	dir := filepath.Dir(name)
	dirState, err := root.Stat(dir)
	if err != nil {
		return err
	}
	temp := filepath.Join(dir, ".satl-mount-point")
	if err := root.Remove(temp); err != nil && !errors.Is(err, fs.ErrNotExist) { // of a killed daemon
		return err
	}
	if err = copyFile(root, name, temp, st); err == nil {
		err = root.Rename(temp, name)
	}
	if err != nil {
		return errors.Join(err, root.Remove(temp))
	}
	return root.Chtimes(dir, time.Time{}, dirState.ModTime())
}

// copyFile copies the file from, whose state is st, to a new one.
func copyFile(root *os.Root, from, to string, st fs.FileInfo) error {
	src, err := root.Open(from)
	if err != nil {
		return err
	}
	defer src.Close()
	dst, err := root.OpenFile(to, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	_, err = io.Copy(dst, src)
	owner := st.Sys().(*syscall.Stat_t)
	return errors.Join(err, dst.Chown(int(owner.Uid), int(owner.Gid)), dst.Chmod(st.Mode()), dst.Close(), root.Chtimes(to, st.ModTime(), st.ModTime()))
}
