// SPDX-License-Identifier: BSD-2-Clause

package ocijail

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	specs "github.com/opencontainers/runtime-spec/specs-go"

	"satld/internal/host/bsdsys"
	"satld/internal/host/mounttable"
	"satld/internal/util/fault"
	"satld/jail/internal/oci"
)

// addChildMounts makes bind mounts recursive, as on Linux. nullfs(5) shows a single file system, so each one
// below a source gets an entry in the bundle. It is then unmounted like all others.
func (h *freebsdHost) addChildMounts(ctx context.Context, spec oci.Spec, config *specs.Spec) error {
	if spec.BuildStep || !slices.ContainsFunc(spec.Mounts, isRecursive) {
		return nil
	}
	table, err := bsdsys.Host.Mounts(ctx)
	if err != nil {
		return err
	}
	byTarget := make(map[string]oci.Mount) // the last one counts
	for _, m := range spec.Mounts {
		byTarget[m.Target] = m
	}
	var all []specs.Mount
	for i, entry := range config.Mounts {
		all = append(all, entry)
		m := byTarget[entry.Destination]
		if m.Source != entry.Source || !isRecursive(m) {
			continue
		}
		names, err := mounttable.ChildPaths(table, m.Source, filepath.Dir(h.roots), h.log)
		if err != nil {
			return fmt.Errorf("look for file systems below %s: %w", m.Source, err)
		}
		children, err := childMounts(spec.Rootfs, m, names, config.Mounts[i+1:])
		if err != nil {
			return err
		}
		all = append(all, children...)
	}
	config.Mounts = all
	return nil
}

// isRecursive reports whether m binds a directory with the file systems below it.
func isRecursive(m oci.Mount) bool {
	if m.Type != "bind" || slices.Contains(m.Options, "bind") {
		return false
	}
	st, err := os.Stat(m.Source)
	return err == nil && st.IsDir() // ocijail reports the error
}

// childMounts returns the bundle's entries for some paths in a mount, except where a later entry covers them.
func childMounts(rootfs string, parent oci.Mount, names []string, later []specs.Mount) (entries []specs.Mount, err error) {
	if len(names) == 0 {
		return nil, nil
	}
	covered := make([]string, len(later))
	for i, entry := range later {
		if covered[i], err = resolveIn(rootfs, entry.Destination); err != nil {
			return nil, err
		}
	}
	target, err := resolveIn(rootfs, parent.Target)
	if err != nil {
		return nil, err
	}
	for _, name := range names {
		if mounttable.IsBelowAny(covered, filepath.Join(target, name)) {
			continue
		}
		child := parent
		child.Source, child.Target = filepath.Join(parent.Source, name), filepath.Join(parent.Target, name)
		child.ReadOnly = parent.ReadOnly && !parent.WritableBelow
		entry, err := jailMount(child)
		if err != nil {
			return nil, err
		}
		entries = append(entries, entry)
	}
	return entries, nil
}

// checkNoMounts returns an error if an earlier attempt has left mounts in ocijail's state of a container. Its
// create command deletes that directory, and does not stop at mount points.
func (o ocijailStates) checkNoMounts(id string) error {
	dir, err := filepath.EvalSymlinks(o.dir(id))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	points, err := mounttable.MountedBelow(dir)
	if err == nil && len(points) > 0 {
		return fault.Conflict("an earlier container %s still has mounts: %s", id, strings.Join(points, ", "))
	}
	return err
}
