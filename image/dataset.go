// SPDX-License-Identifier: BSD-2-Clause

package image

import (
	"context"
	"crypto/rand"
	"strings"

	"satld/internal/host/command"
	"satld/internal/host/zfs"
	"satld/internal/util/fault"
)

// The datasets that satld keeps for images below its root dataset:
//
//	layers/<hex of the chain ID>   a stack of layers, with the snapshot "final"
//	containers/<container ID>      a container's root, a clone of such a snapshot
const (
	layersSet     = "layers"
	finalSnapshot = "final"
)

// datasets are the layers and containers below a root dataset.
type datasets struct{ zfs.Datasets }

func newDatasets(root, state string, run command.Runner) datasets {
	return datasets{zfs.Datasets{Root: root, Parts: []string{layersSet, zfs.Containers}, State: state, Run: run}}
}

func (d datasets) layer(chain string) string  { return d.Root + "/" + layersSet + "/" + chain }
func (d datasets) container(id string) string { return d.Root + "/" + zfs.Containers + "/" + id }

// create creates a dataset with the given mount point, as a clone of origin
// unless that is empty. It does not mount it.
func (d datasets) create(ctx context.Context, name, origin, point string) error {
	if err := d.Check(name); err != nil {
		return err
	}
	args := []string{"create", "-o", "canmount=noauto", "-o", "mountpoint=" + point}
	if origin != "" {
		args[0] = "clone"
		args = append(args, origin)
	}
	_, err := d.Call(ctx, append(args, name)...)
	return err
}

// destroy defers the destruction of layers that others have cloned.
func (d datasets) destroy(ctx context.Context, name string) error {
	return d.Destroy(ctx, name, strings.HasPrefix(name, d.layer("")))
}

// vacate frees the name of an incomplete layer. If a backup tool holds the dataset, it gets a name that
// no image needs, and a later sweep destroys it.
func (d datasets) vacate(ctx context.Context, name string) error {
	if err := d.destroy(ctx, name); !zfs.IsHeld(err) {
		return err
	}
	if err := d.Unmount(ctx, name); err != nil {
		return err
	}
	_, err := d.Call(ctx, "rename", name, d.layer("held-"+rand.Text()))
	return err
}

func (d datasets) snapshot(ctx context.Context, name string) error {
	if err := d.Check(name); err != nil {
		return err
	}
	_, err := d.Call(ctx, "snapshot", name+"@"+finalSnapshot)
	return err
}

// used returns the bytes that a dataset does not share with its origin.
func (d datasets) used(ctx context.Context, name string) (int64, error) {
	found, ok, err := d.One(ctx, name)
	if err == nil && !ok {
		err = fault.NotFound("dataset %s does not exist", name)
	}
	return found.Used, err
}
