// SPDX-License-Identifier: BSD-2-Clause

package ocijail

import (
	"context"
	"errors"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"satld/internal/host/bsdsys"
	"satld/internal/host/mounttable"
	"satld/jail/internal/oci"
	"satld/jail/shim"
)

// Reconcile implements oci.Host. It removes jails and mounts that remain from a crash and belong
// to no container. The others are removed with their container. After an error, the next start
// tries again.
func (h *freebsdHost) Reconcile(ctx context.Context) {
	if err := h.tryReconcile(ctx); err != nil {
		h.log.Warn("cannot remove all remains of an earlier daemon", "err", err)
	}
}

func (h *freebsdHost) tryReconcile(ctx context.Context) error {
	if err := h.repairRecords(); err != nil {
		return err
	}
	records, err := h.records.all()
	if err != nil {
		return err
	}
	all, err := bsdsys.Host.Jails(ctx)
	if err != nil {
		return err
	}
	// If a jail's root is missing, this is not the state directory that the jail was
	// created in: it is not mounted, or something is mounted over it. Such a jail
	// is in use.
	visible := func(path string) bool { return oci.MayExist(path) && h.inside(path) }
	var errs []error
	for _, name := range strays(all, records, visible) {
		state, err := h.states.read(name)
		if err != nil {
			return err
		}
		if root, known := state.root(); known { // its creation was completed
			h.log.Error("record of jail lost: restoring it", "jail", name)
			records[name] = jailRecord{Rootfs: root, Limits: h.limits}
			errs = append(errs, h.records.write(name, records[name]))
			continue
		}
		h.log.Warn("removing jail of unknown container", "jail", name)
		errs = append(errs, bsdsys.Host.RemoveJail(ctx, name))
	}
	hasContainer := func(name string) bool { return oci.MayExist(h.dir.Container(name)) }
	for _, name := range abandoned(records, hasContainer) {
		h.records.markDeleted(name, records[name], h.log) // the sweeper removes it
	}
	errs = append(errs, h.unmountOrphans(ctx, records), h.memory.reconcile(ctx, records), h.rulesets.reconcile(ctx, records))
	return errors.Join(errs...)
}

// unmountOrphans unmounts what is mounted in roots that exist and belong to no jail.
func (h *freebsdHost) unmountOrphans(ctx context.Context, records map[string]jailRecord) error {
	mounts, err := bsdsys.Host.Mounts(ctx)
	if err != nil {
		return err
	}
	known := make(map[string]bool)
	for _, r := range records {
		known[r.Rootfs] = true
	}
	orphans := orphanPoints(mounts, h.roots, func(id string) bool {
		root := filepath.Join(h.roots, id, rootName)
		return known[root] || !oci.MayExist(root)
	})
	for _, p := range orphans {
		h.log.Warn("unmounting file system of unknown container", "path", p)
	}
	return h.tool.unmount(ctx, orphans)
}

// repairRecords restores damaged records from ocijail's state, and removes those of jails that
// ocijail does not know. A damaged record must not stay: it could refer to any root, so none
// could be unmounted.
func (h *freebsdHost) repairRecords() error {
	names, err := h.records.names()
	errs := []error{err}
	for _, name := range names {
		_, _, damage := h.records.read(name)
		if !errors.Is(damage, shim.ErrDamaged) {
			continue
		}
		state, err := h.states.read(name)
		if err != nil {
			errs = append(errs, err)
			continue
		}
		if root, known := state.root(); known {
			h.log.Error("record of jail damaged: restoring it", "jail", name, "err", damage)
			errs = append(errs, h.records.write(name, jailRecord{Rootfs: root, Limits: h.limits}))
		} else {
			h.log.Error("record of jail damaged: removing it", "jail", name, "err", damage)
			errs = append(errs, h.records.remove(name))
		}
	}
	return errors.Join(errs...)
}

// strays returns our jails without a record. ocijail leaves one if its create command dies
// after it has created the jail and before it has written its state. Its delete command then
// does nothing. inside reports whether a path is ours.
func strays(all []bsdsys.Jail, records map[string]jailRecord, inside func(path string) bool) (names []string) {
	for _, j := range all {
		if _, known := records[j.Name]; !known && !j.Dying && inside(j.Path) {
			names = append(names, j.Name)
		}
	}
	return names
}

// abandoned returns the jails that have a record but no container.
func abandoned(records map[string]jailRecord, hasContainer func(name string) bool) (names []string) {
	for _, name := range slices.Sorted(maps.Keys(records)) {
		if records[name].Deleted.IsZero() && !hasContainer(name) {
			names = append(names, name)
		}
	}
	return names
}

// jailTypes are the types of file system that bundles mount.
var jailTypes = []string{"devfs", "fdescfs", "tmpfs", "nullfs", "linprocfs", "linsysfs"}

// orphanPoints returns the mount points in the roots of unknown containers, which are
// at ROOTS/ID/rootfs, in the order in which they can be unmounted. It ignores types of
// file system that bundles do not mount.
func orphanPoints(mounts []mounttable.Mount, roots string, known func(id string) bool) []string {
	var orphans []mounttable.Mount
	for _, m := range mounts {
		rest, ok := strings.CutPrefix(m.On, roots+"/")
		if !ok || !slices.Contains(jailTypes, m.Type) {
			continue
		}
		id, below, _ := strings.Cut(rest, "/")
		if strings.HasPrefix(below, rootName+"/") && !known(id) {
			orphans = append(orphans, m)
		}
	}
	return mounttable.Below(orphans, roots)
}

// rootName is the name that package image gives a container's root.
const rootName = "rootfs"
