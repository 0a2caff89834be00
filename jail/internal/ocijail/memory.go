// SPDX-License-Identifier: BSD-2-Clause

package ocijail

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strconv"

	"satld/internal/host/bsdsys"
	"satld/internal/host/mounttable"
	"satld/internal/util/fault"
	"satld/jail/internal/oci"
)

// jailMemory checks and unmounts the file systems of memoryFiles on FreeBSD.
type jailMemory struct {
	dir  string // see memoryFiles
	tool tool
	log  *slog.Logger
}

// MountMemory implements oci.Host.
func (h *freebsdHost) MountMemory(ctx context.Context, dir string, size int64) error {
	_, err := h.tool(ctx, "mount", "-t", "tmpfs", "-o", "nosuid,mode=0700,size="+strconv.FormatInt(size, 10), "tmpfs", dir)
	return err
}

// SealMemory implements oci.Host. It does nothing: the jail's mounts are already read-only, and
// need the tmpfs.
func (h *freebsdHost) SealMemory(context.Context, string) error { return nil }

// checkMounted returns an error unless all files are mounted in the jail. Before FreeBSD 14
// the kernel cannot mount a single file, and ocijail copies it into the root instead, which
// may be on a disk. The files are still empty at this point.
func (m jailMemory) checkMounted(ctx context.Context, spec oci.Spec) error {
	if len(spec.Files) == 0 {
		return nil
	}
	mounts, err := bsdsys.Host.Mounts(ctx)
	if err != nil {
		return fmt.Errorf("check the files of container %s: %w", spec.ID, err)
	}
	for i, path := range oci.MemoryPaths(filepath.Join(m.dir, spec.ID), spec.Files) {
		if !slices.ContainsFunc(mounts, func(l mounttable.Mount) bool { return l.From == path }) {
			return fault.NotSupported("secrets and configs are not supported: this system cannot mount single files, and would copy %s to a disk", spec.Files[i].Target)
		}
	}
	return nil
}

// unmount unmounts and removes a container's tmpfs. It returns an error while files of the
// tmpfs are mounted in the jail.
func (m jailMemory) unmount(ctx context.Context, id string) error {
	dir := filepath.Join(m.dir, id)
	if _, err := os.Lstat(dir); errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	mounts, err := bsdsys.Host.Mounts(ctx)
	if err != nil {
		return err
	}
	if err := m.tool.unmount(ctx, mounttable.Below(mounts, dir)); err != nil {
		return err
	}
	if err := os.Remove(dir); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("remove %s: %w", dir, err)
	}
	return nil
}

// reconcile unmounts every tmpfs that belongs to no jail.
func (m jailMemory) reconcile(ctx context.Context, records map[string]jailRecord) error {
	entries, err := os.ReadDir(m.dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	errs := []error{err}
	for _, e := range entries {
		if _, known := records[e.Name()]; !known {
			m.log.Warn("unmounting files of unknown container", "container", e.Name())
			errs = append(errs, m.unmount(ctx, e.Name()))
		}
	}
	return errors.Join(errs...)
}
