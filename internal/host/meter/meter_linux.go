// SPDX-License-Identifier: BSD-2-Clause

package meter

import (
	"os"

	"golang.org/x/sys/unix"
)

const zfsMagic = 0x2fc12fc1

func isZFS(st *unix.Statfs_t) bool { return st.Type == zfsMagic }

// commit ends the current transaction of the file system that has dir.
func commit(dir string) error {
	d, err := os.Open(dir)
	if err != nil {
		return err
	}
	defer d.Close()
	return os.NewSyscallError("syncfs", unix.Syncfs(int(d.Fd())))
}
