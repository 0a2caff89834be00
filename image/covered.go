// SPDX-License-Identifier: BSD-2-Clause

package image

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"satld/internal/host/mounttable"
)

// HasState reports whether dir holds the state of a daemon that was started
// there, or of a restored cluster.
func HasState(dir string) (bool, error) {
	for _, name := range []string{"images", "certificates", "raft", "executor"} {
		_, err := os.Lstat(filepath.Join(dir, name))
		if err == nil {
			return true, nil
		}
		if !errors.Is(err, os.ErrNotExist) {
			return false, err
		}
	}
	return false, nil
}

// Covered looks for state below the mounts that cover dir, a state directory that
// seems to be new. It returns the mount point that hides the state, or "" if there is
// none. The error names the mounts that it could not look below.
func Covered(dir string) (point string, err error) {
	if dir, err = realPath(dir); err != nil {
		return "", err
	}
	points, err := mounttable.MountedBelow("/")
	if err != nil {
		return "", fmt.Errorf("listing mounts: %w", err)
	}
	var errs []error
	for at := dir; at != "/"; at = filepath.Dir(at) {
		if !slices.Contains(points, at) {
			continue
		}
		parent := filepath.Dir(at)
		below, err := filepath.Rel(parent, dir)
		if err != nil {
			return "", err
		}
		var found bool
		err = mounttable.WithoutMounts(parent, func(view string) (err error) {
			found, err = HasState(filepath.Join(view, below))
			return err
		})
		if found {
			return at, nil
		}
		if err != nil {
			errs = append(errs, fmt.Errorf("looking below the mount at %s: %w", at, err))
		}
	}
	return "", errors.Join(errs...)
}

// realPath resolves the symbolic links in a path whose last elements need not
// exist.
func realPath(path string) (string, error) {
	real, err := filepath.EvalSymlinks(path)
	if !errors.Is(err, os.ErrNotExist) || path == "/" {
		return real, err
	}
	parent, err := realPath(filepath.Dir(path))
	return filepath.Join(parent, filepath.Base(path)), err
}
