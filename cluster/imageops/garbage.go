// SPDX-License-Identifier: BSD-2-Clause

package imageops

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/containerd/errdefs"

	"satld/image"
	"satld/internal/host/imageuse"
)

// Garbage returns the images that satld may delete by itself after a review, least recently used first. Those
// of older revisions come last.
func (o *Remover) Garbage(r imageuse.Review) []image.Image {
	inUse := Uses(o.Containers.List())
	list := o.Images.List()
	parents := Parents(list)
	list = slices.DeleteFunc(list, func(img image.Image) bool {
		held := inUse[img.ID] > 0 || parents[img.ID] || img.UserTagged
		return held || !o.Ledger.Get(img.ID).Collectable(pullable(img), r, time.Now())
	})
	slices.SortFunc(list, func(a, b image.Image) int {
		x, y := o.Ledger.Get(a.ID), o.Ledger.Get(b.ID)
		return cmp.Or(cmp.Compare(x.Need, y.Need), x.Used.Compare(y.Used), a.Created.Compare(b.Created))
	})
	return list
}

// Collect deletes an image that Garbage has returned, unless it has been claimed or used since.
func (o *Remover) Collect(ctx context.Context, r imageuse.Review, img image.Image) error {
	defer o.Ledger.Lock(img.ID)()
	img, err := o.Images.Get(img.ID) // it may have got a tag
	if errdefs.IsNotFound(err) {
		return nil
	}
	if err != nil {
		return err
	}
	entry := o.Ledger.Get(img.ID)
	if img.UserTagged || !entry.Collectable(pullable(img), r, time.Now()) || Uses(o.Containers.List())[img.ID] > 0 {
		return nil
	}
	o.Log.Info("deleting unused image to free space", "image", img.ID, "names", slices.Concat(img.RepoTags, img.RepoDigests), "last_used", entry.Used)
	// A tag may move to a new image at any time, so it goes by its ID. With several names, that takes force.
	_, err = o.removeNamed(ctx, img, img.ID, true)
	return err
}
