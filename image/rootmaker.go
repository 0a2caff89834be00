// SPDX-License-Identifier: BSD-2-Clause

package image

import (
	"context"

	"satld/internal/host/command"
	"satld/internal/host/fstree"
	"satld/internal/host/platform"
)

// rootMaker creates the root of a container from layers, in the container's
// directory. Calls for one container never overlap.
type rootMaker interface {
	// kind identifies the rootMaker in image.json. Only it can use the root.
	kind() string
	// mount provides a root of the layers, lowest first, at dir/rootfs. An
	// existing root is kept with its changes.
	mount(ctx context.Context, dir string, layers []tree) error
	// unmount unmounts the root and keeps the changes.
	unmount(ctx context.Context, dir string) error
	// mounted reports whether there is something to unmount, or a container
	// could be running in the root.
	mounted(dir string) bool
	// layers returns the diff IDs of the layers whose files the root uses, lowest
	// first and each once, as far as this can be seen without the root's record.
	layers(dir string) ([]string, error)
	// remove deletes the unmounted root and everything that was created for it.
	remove(ctx context.Context, dir string) error
	// usage returns the bytes in which the root differs from its layers.
	usage(ctx context.Context, dir string, layers []tree) (int64, error)
	// changes returns where the changes of a mounted root can be read.
	changes(dir string) fstree.Source
	// kept returns the bytes that the rootMaker stores for layers itself.
	kept(ctx context.Context) (int64, error)
	// sweep deletes what the rootMaker stores for layers that are no longer
	// needed. needed returns the chain IDs to keep, and is called again before
	// each deletion.
	sweep(ctx context.Context, needed func() map[string]bool) error
}

// newRootMaker selects how roots are made on this host. tmp is a directory on
// the file system of the layers.
func newRootMaker(c Config, tmp string) (rootMaker, error) {
	switch {
	case c.Copy:
		return copier{}, nil
	case c.tools != nil:
		return newJailRoots(c, tmp, c.tools)
	case platform.OS == "freebsd":
		return newJailRoots(c, tmp, command.Run)
	}
	return newOverlay(tmp, c.Logger), nil
}
