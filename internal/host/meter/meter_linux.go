// SPDX-License-Identifier: BSD-2-Clause

package meter

import (
	"golang.org/x/sys/unix"

	"satld/internal/host/atomicfile"
)

const zfsMagic = 0x2fc12fc1

func isZFS(st *unix.Statfs_t) bool { return st.Type == zfsMagic }

// commit ends the current transaction of the file system that has dir.
func commit(dir string) error { return atomicfile.SyncTree(dir) }
