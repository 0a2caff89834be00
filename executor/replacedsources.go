// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"os"
	"path/filepath"
	"syscall"

	"github.com/docker/docker/api/types/mount"
	"github.com/moby/sys/symlink"
)

// ReplacedSources returns the paths of the host that a running container has mounted, and that lead to another file or
// directory by now. A mount keeps the one that it was made of, so the container sees the new one only after a restart.
// It can block on a file server that hangs.
func (s Snapshot) ReplacedSources() (replaced []string) {
	if s.Root == "" {
		return nil
	}
	for _, m := range s.Mounts {
		if m.Type != mount.TypeBind {
			continue
		}
		inside, err := symlink.FollowSymlinkInScope(filepath.Join(s.Root, m.Destination), s.Root)
		if err != nil {
			continue // the container has just ended
		}
		mounted, isMounted := inodeOf(inside)
		current, exists := inodeOf(m.Source)
		if isMounted && exists && mounted != current {
			replaced = append(replaced, m.Source)
		}
	}
	return replaced
}

// inodeOf returns the number of a regular file or a directory. Devices cannot be compared, because nullfs has its own.
func inodeOf(path string) (inode uint64, ok bool) {
	info, err := os.Stat(path)
	if err != nil || !info.Mode().IsRegular() && !info.IsDir() {
		return 0, false
	}
	st, ok := info.Sys().(*syscall.Stat_t)
	if !ok {
		return 0, false
	}
	return st.Ino, true
}
