// SPDX-License-Identifier: BSD-2-Clause

package zfs

import (
	"context"
	"fmt"
	"strings"

	"github.com/containerd/errdefs"
)

// Received reports whether a dataset has got its mount point from `zfs receive`. A backup that was sent with its
// properties has that of the original, so the system mounts both in one place, in any order.
func (d Datasets) Received(ctx context.Context, name string) (bool, error) {
	source, err := d.Call(ctx, "get", "-H", "-o", "source", "mountpoint", name)
	return strings.TrimSpace(source) == "received", err
}

// CoverError is the error for a dataset in the place of one of satld's, if only the operator can tell which has the right data.
func CoverError(cover, own, point string) error {
	return errdefs.ErrFailedPrecondition.WithMessage(fmt.Sprintf(
		"dataset %[1]s is mounted at %[3]s in place of %[2]s, and is no unchanged backup: save what you need from it, "+
			"and run zfs set canmount=noauto %[1]s && zfs unmount %[1]s", cover, own, point))
}
