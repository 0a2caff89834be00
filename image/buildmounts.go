// SPDX-License-Identifier: BSD-2-Clause

package image

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"satld/internal/host/bsdsys"
	"satld/internal/host/mounttable"
	"satld/internal/host/platform"
)

// copyPrefix begins the names of the temporary directories where BuildKit mounts a root again to read it.
const copyPrefix = "buildkit-mount"

// unmountCopies removes BuildKit's own mounts of the roots, which remain if satld is killed during a build.
func unmountCopies(ctx context.Context, roots []string) error {
	places, err := findCopies(ctx, roots)
	for _, p := range places {
		err = errors.Join(err, unix.Unmount(p, 0), os.Remove(p))
	}
	return err
}

func findCopies(ctx context.Context, roots []string) ([]string, error) {
	places, err := filepath.Glob(filepath.Join(os.TempDir(), copyPrefix+"*"))
	if len(places) == 0 {
		return nil, err
	}
	if platform.OS == "freebsd" {
		mounts, err := bsdsys.Host.Mounts(ctx)
		return nullfsCopies(mounts, roots), err
	}
	return boundCopies(places, roots)
}

// nullfsCopies returns where BuildKit has mounted the roots on FreeBSD. nullfs(5) has its own device number, so
// only the mount table knows the source.
func nullfsCopies(mounts []mounttable.Mount, roots []string) (copies []string) {
	for _, m := range mounts {
		if strings.HasPrefix(filepath.Base(m.On), copyPrefix) && slices.Contains(roots, m.From) {
			copies = append(copies, m.On)
		}
	}
	return copies
}

// boundCopies returns the places that are bind mounts of the roots.
func boundCopies(places, roots []string) (copies []string, failed error) {
	for _, root := range roots {
		source, err := os.Stat(root)
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			failed = errors.Join(failed, err)
			continue
		}
		for _, p := range places {
			if at, err := os.Stat(p); err == nil && os.SameFile(at, source) {
				copies = append(copies, p)
			}
		}
	}
	return copies, failed
}
