// SPDX-License-Identifier: BSD-2-Clause

package volume

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"

	"satld/internal/host/platform"
)

// Subpath returns a path for a file or directory in a volume that is mounted, and a function
// that releases it once the container is created. The path keeps its meaning even if a
// container replaces a directory of the volume by a link to the host's files: it is a mount of
// what was found.
func (s *Store) Subpath(name, subpath string) (path string, release func() error, err error) {
	if platform.OS != "linux" {
		return "", nil, errSubpath
	}
	inside, err := openInside(s.data(name), subpath)
	if err != nil {
		return "", nil, fmt.Errorf("subpath of volume %s: %w", name, err)
	}
	defer inside.Close()
	st, err := inside.Stat()
	if err != nil {
		return "", nil, err
	}
	private, err := os.MkdirTemp(s.dir, subpathPrefix)
	if err != nil {
		return "", nil, err
	}
	path = filepath.Join(private, "mount")
	if st.IsDir() {
		err = os.Mkdir(path, 0o700)
	} else {
		err = os.WriteFile(path, nil, 0o600)
	}
	if err == nil {
		err = unix.Mount(fmt.Sprintf("/proc/self/fd/%d", inside.Fd()), path, "", unix.MS_BIND|unix.MS_REC, "")
	}
	if err == nil {
		err = unix.Mount("", path, "", unix.MS_PRIVATE|unix.MS_REC, "")
	}
	if err != nil {
		return "", nil, errors.Join(fmt.Errorf("mount subpath %q of volume %s: %w", subpath, name, err), releaseSubpath(private))
	}
	return path, func() error { return releaseSubpath(private) }, nil
}

// openInside opens a file or directory in dir. Links must not lead out of dir. O_NONBLOCK keeps
// a FIFO from blocking.
func openInside(dir, subpath string) (*os.File, error) {
	root, err := os.OpenRoot(dir)
	if err != nil {
		return nil, err
	}
	defer root.Close()
	return root.OpenFile(subpath, os.O_RDONLY|unix.O_NONBLOCK, 0)
}

// releaseSubpath removes what Subpath created. A container that uses the mount keeps its own
// copy of it.
func releaseSubpath(private string) error {
	path := filepath.Join(private, "mount")
	if err := unix.Unmount(path, unix.MNT_DETACH|unix.UMOUNT_NOFOLLOW); err != nil && !errors.Is(err, unix.EINVAL) && !errors.Is(err, unix.ENOENT) {
		return fmt.Errorf("unmount %s: %w", path, err)
	}
	for _, p := range []string{path, private} {
		if err := os.Remove(p); err != nil && !errors.Is(err, os.ErrNotExist) {
			return err
		}
	}
	return nil
}
