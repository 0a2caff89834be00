// SPDX-License-Identifier: BSD-2-Clause

package hostdir

import "golang.org/x/sys/unix"

// onFileServer reports whether a directory is in a file system that several machines can mount.
func onFileServer(dir string) (bool, error) {
	var st unix.Statfs_t
	if err := unix.Statfs(dir, &st); err != nil {
		return false, err
	}
	name := unix.ByteSliceToString(st.Fstypename[:])
	return name == "nfs" || name == "smbfs", nil
}
