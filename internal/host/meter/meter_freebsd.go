// SPDX-License-Identifier: BSD-2-Clause

package meter

import "golang.org/x/sys/unix"

func isZFS(st *unix.Statfs_t) bool { return unix.ByteSliceToString(st.Fstypename[:]) == "zfs" }

// commit has nothing to do: UFS counts the blocks that it is about to free.
func commit(string) error { return nil }
