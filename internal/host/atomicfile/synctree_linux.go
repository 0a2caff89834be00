// SPDX-License-Identifier: BSD-2-Clause

package atomicfile

import (
	"errors"
	"os"

	"golang.org/x/sys/unix"
)

// SyncTree writes everything in a directory to the disk, and whatever else is on its file system.
func SyncTree(path string) error {
	dir, err := os.Open(path)
	if err != nil {
		return err
	}
	if err := unix.Syncfs(int(dir.Fd())); err != nil {
		return errors.Join(&os.PathError{Op: "syncfs", Path: path, Err: err}, dir.Close())
	}
	return dir.Close()
}
