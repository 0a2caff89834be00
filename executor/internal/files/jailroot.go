// SPDX-License-Identifier: BSD-2-Clause

package files

import (
	"context"
	"fmt"
	"io/fs"

	"satld/internal/host/bsdsys"
)

// JailRoot returns the directory of the host that is a live jail's "/", with its mounts. root is the one that the jail was
// created from. ocijail puts the mounts of a read-only jail into a view of that.
func JailRoot(ctx context.Context, name, root string, readOnly bool) (string, error) {
	if !readOnly {
		return root, nil
	}
	j, found, err := bsdsys.FindJail(ctx, bsdsys.Host, name)
	if err != nil {
		return "", fmt.Errorf("find the root of jail %s: %w", name, err)
	}
	if !found || j.Dying {
		return "", fmt.Errorf("jail %s: %w", name, fs.ErrNotExist)
	}
	return j.Path, nil
}
