// SPDX-License-Identifier: BSD-2-Clause

package image

import (
	"context"
	"fmt"

	"satld/internal/host/bsdsys"
	"satld/internal/host/command"
	"satld/internal/host/mounttable"
)

// ZFSOff is the value of Config.ZFSRoot that selects plain copies on any file
// system.
const ZFSOff = "off"

// newJailRoots returns how roots are made on a FreeBSD host: as clones of ZFS
// datasets below c.ZFSRoot, or below the dataset that is mounted at the state
// directory, or as full copies if there is none.
func newJailRoots(c Config, tmp string, run command.Runner) (rootMaker, error) {
	if c.ZFSRoot == ZFSOff {
		return copier{}, nil
	}
	ctx := context.Background()
	root := c.ZFSRoot
	if root == "" {
		var err error
		if root, err = datasetAt(ctx, c.StateDir); err != nil {
			return nil, fmt.Errorf("looking for a dataset at %s: %w", c.StateDir, err)
		}
	}
	if root == "" {
		c.Logger.Info("no ZFS dataset at the state directory; containers get full copies of their images", "dir", c.StateDir)
		return copier{}, nil
	}
	z := &zfsRoots{sets: newDatasets(root, c.StateDir, run), tmp: tmp, log: c.Logger}
	if err := z.open(ctx); err != nil {
		return nil, fmt.Errorf("using ZFS below %s: %w", root, err)
	}
	return z, nil
}

// datasetAt returns the dataset that is mounted at dir, or "".
func datasetAt(ctx context.Context, dir string) (name string, err error) {
	mounts, err := bsdsys.Host.Mounts(ctx)
	return mounttable.DatasetAt(mounts, dir), err
}

// ZFSRoot returns the dataset below which containers have their roots, or "" if they are not on
// ZFS.
func (s *Store) ZFSRoot() string {
	if z, ok := s.containers.maker.(*zfsRoots); ok {
		return z.sets.Root
	}
	return ""
}
