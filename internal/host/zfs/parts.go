// SPDX-License-Identifier: BSD-2-Clause

package zfs

import (
	"cmp"
	"context"
	"errors"
	"path"
	"slices"

	"satld/internal/util/keylock"
)

// preparing is held, by a part's name, while the part is created or its owner is judged. `zfs create`
// is not atomic: the dataset appears first, and gets its properties in a later transaction. In between,
// a part looks foreign.
var preparing keylock.Locks

// Prepare creates the datasets of Parts below the root, which must exist.
func (d Datasets) Prepare(ctx context.Context) error {
	if err := CheckRoot(d.Root); err != nil {
		return err
	}
	for _, part := range d.Parts {
		if err := d.preparePart(ctx, d.Root+"/"+part); err != nil {
			return err
		}
	}
	return nil
}

// PrepareFor creates the part that a dataset belongs below, and reports whether that dataset exists.
// It is safe for concurrent use.
func (d Datasets) PrepareFor(ctx context.Context, name string) (exists bool, err error) {
	if err := cmp.Or(CheckRoot(d.Root), d.Check(name)); err != nil {
		return false, err
	}
	part := path.Dir(name)
	all, err := d.list(ctx, "-t", "filesystem", "-o", listColumns, "-r", part)
	if err != nil {
		return false, err
	}
	if len(all) == 0 || all[0].State != d.State {
		// The part is missing, foreign, or being created.
		if err := d.preparePart(ctx, part); err != nil {
			return false, err
		}
	}
	return slices.ContainsFunc(all, func(found Dataset) bool { return found.Name == name }), nil
}

// preparePart creates a part if it is missing, and returns an error if it has another owner.
func (d Datasets) preparePart(ctx context.Context, name string) error {
	unlock, err := preparing.LockContext(ctx, name)
	if err != nil {
		return err
	}
	defer unlock()
	if ok, err := d.hasPart(ctx, name); ok || err != nil {
		return err
	}
	// Images hold programs, so exec must be on whatever the parent dataset says. A caller that gives
	// up must not release the lock, because the kernel would still be creating the part.
	_, err = d.Call(context.WithoutCancel(ctx), "create", "-o", "canmount=off", "-o", "mountpoint=none",
		"-o", "exec=on", "-o", "setuid=on", "-o", stateProperty+"="+d.State, name)
	if errors.Is(err, ErrExists) {
		// Another process was faster, perhaps the daemon of another state directory.
		if ok, err := d.hasPart(ctx, name); ok || err != nil {
			return err
		}
	}
	if err != nil {
		return cmp.Or(d.CheckRootExists(ctx), err)
	}
	return nil
}

// hasPart reports whether a part exists. It returns an error if the part has another owner.
func (d Datasets) hasPart(ctx context.Context, name string) (bool, error) {
	found, ok, err := d.One(ctx, name)
	if ok && found.State != d.State {
		return false, errForeign(found, d.State)
	}
	return ok, err
}
