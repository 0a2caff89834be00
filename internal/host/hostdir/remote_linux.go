// SPDX-License-Identifier: BSD-2-Clause

package hostdir

import (
	"path/filepath"
	"slices"

	"github.com/moby/sys/mountinfo"
	"golang.org/x/sys/unix"

	"satld/internal/host/mounttable"
)

// remoteFUSE are the FUSE file systems that keep their data on servers. Others, such as mergerfs, are local.
var remoteFUSE = []string{"fuse.glusterfs", "fuse.ceph-fuse", "fuse.sshfs", "fuse.juicefs", "fuse.s3fs"}

// onFileServer reports whether a directory is in a file system that several machines can mount.
func onFileServer(dir string) (bool, error) {
	var st unix.Statfs_t
	if err := unix.Statfs(dir, &st); err != nil {
		return false, err
	}
	switch uint32(st.Type) {
	case unix.NFS_SUPER_MAGIC, unix.CIFS_SUPER_MAGIC, unix.SMB2_SUPER_MAGIC, unix.CEPH_SUPER_MAGIC, unix.OCFS2_SUPER_MAGIC:
		return true, nil
	case unix.FUSE_SUPER_MAGIC:
		name, err := fileSystemOf(dir)
		return slices.Contains(remoteFUSE, name), err
	}
	return false, nil
}

// fileSystemOf returns the type of the mount that has a directory.
func fileSystemOf(dir string) (name string, err error) {
	if dir, err = filepath.EvalSymlinks(dir); err != nil {
		return "", err
	}
	mounts, err := mountinfo.GetMounts(nil)
	longest := 0
	for _, m := range mounts {
		if mounttable.IsBelow(m.Mountpoint, dir) && len(m.Mountpoint) >= longest {
			name, longest = m.FSType, len(m.Mountpoint)
		}
	}
	return name, err
}
