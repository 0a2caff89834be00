// SPDX-License-Identifier: BSD-2-Clause

package ocijail

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"satld/internal/util/fault"
	"satld/jail/internal/oci"
)

// mountedRoot returns the view of a jail's root that has its mounts.
func (h *freebsdHost) mountedRoot(spec oci.Spec) string {
	if spec.ReadOnly { // ocijail mounts in a read-only view of the root
		return filepath.Join(h.states.driver.root, spec.ID, "readonly_root")
	}
	return spec.Rootfs
}

// createSymlinks creates the links of a jail whose mounts exist.
func (h *freebsdHost) createSymlinks(spec oci.Spec) error {
	for _, l := range spec.Symlinks {
		if err := createSymlink(l, spec, h.mountedRoot(spec)); err != nil {
			return fmt.Errorf("create link %s in container %s: %w", l.Path, spec.ID, err)
		}
	}
	return nil
}

// createSymlink creates the link. mounted is the view of the root that has the mounts.
func createSymlink(l oci.Symlink, spec oci.Spec, mounted string) error {
	dir, err := resolveIn(mounted, filepath.Dir(l.Path))
	if err != nil {
		return err
	}
	base, inMount := spec.Rootfs, false
	for _, m := range spec.Mounts {
		target, err := resolveIn(mounted, m.Target)
		if err != nil {
			return err
		}
		if strings.HasPrefix(dir+"/", target+"/") {
			base, inMount = mounted, true
		}
	}
	if err := makeDir(base, dir); err != nil {
		return err
	}
	root, err := os.OpenRoot(base)
	if err != nil {
		return err
	}
	defer root.Close()
	name := filepath.Join(".", dir, filepath.Base(l.Path))
	if to, err := root.Readlink(name); err == nil && to == l.To {
		return nil
	}
	switch st, err := root.Lstat(name); {
	case errors.Is(err, fs.ErrNotExist):
	case err != nil:
		return err
	case st.IsDir():
		return fault.Invalid("it is a directory")
	case inMount:
		return fault.Invalid("it would replace a file of a volume or of the host")
	default:
		if err := root.Remove(name); err != nil {
			return err
		}
	}
	return root.Symlink(l.To, name)
}
