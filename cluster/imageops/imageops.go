// SPDX-License-Identifier: BSD-2-Clause

// Package imageops removes the images of this node, and keeps those that containers and services need.
package imageops

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"sync"

	"github.com/containerd/errdefs"
	dockerevents "github.com/docker/docker/api/types/events"
	imagetypes "github.com/docker/docker/api/types/image"

	"satld/cluster/access"
	"satld/cluster/objects"
	"satld/executor"
	"satld/image"
	"satld/internal/host/imageuse"
	"satld/internal/model/events"
)

// Images has the images of this node.
type Images interface {
	Get(ref string) (image.Image, error)
	List() []image.Image
	// LayersSize returns the total size of all layers in bytes.
	LayersSize() int64
	// Remove removes a tag, and the image with its last tag. It fails with
	// ErrConflict while a container uses the image, unless forced.
	Remove(ctx context.Context, ref string, force bool) (untagged, deleted []string, err error)
}

// Cluster has the services, whose images are kept.
type Cluster interface {
	objects.Store
	// AskImageNeeds asks the leader which images the cluster needs.
	AskImageNeeds(ctx context.Context, names []string) (imageuse.Needs, error)
}

// Remover removes images, and publishes the events.
type Remover struct {
	Images     Images
	Containers interface{ List() []executor.Snapshot }
	Cluster    Cluster
	Gate       access.Gate
	Events     *events.Log
	Log        *slog.Logger
	Ledger     *imageuse.Ledger
}

// Remove removes img, or its tag name. Unless keepParents is set, its untagged parents that nothing needs go with it.
func (o *Remover) Remove(ctx context.Context, img image.Image, name string, force, keepParents bool) ([]imagetypes.DeleteResponse, error) {
	prunable := sync.OnceValue(func() map[string]bool { return o.prunable(ctx) })
	return o.removeWithParents(ctx, img, name, force, func(parent string) bool { return keepParents || !prunable()[parent] })
}

// removeWithParents removes an image or one of its tags. With an image go the untagged ones
// that it was made from, unless others were made from them, too, or keep is true for their ID.
func (o *Remover) removeWithParents(ctx context.Context, img image.Image, name string, force bool, keep func(id string) bool) ([]imagetypes.DeleteResponse, error) {
	removed, err := o.removeNamed(ctx, img, name, force)
	if err != nil {
		return nil, err
	}
	for {
		if _, err := o.Images.Get(img.ID); err == nil || img.Parent == "" {
			return removed, nil
		}
		parent, err := o.Images.Get(img.Parent)
		if err != nil || !Untagged(parent) || Parents(o.Images.List())[parent.ID] || keep(parent.ID) {
			return removed, nil
		}
		more, err := o.removeNamed(ctx, parent, parent.ID, false)
		if err != nil {
			return removed, nil // a container uses it
		}
		removed, img = append(removed, more...), parent
	}
}

// removeNamed removes an image or one of its tags, and publishes the events.
func (o *Remover) removeNamed(ctx context.Context, img image.Image, name string, force bool) ([]imagetypes.DeleteResponse, error) {
	untagged, deleted, err := o.Images.Remove(ctx, name, force)
	if err != nil {
		return nil, err
	}
	removed := []imagetypes.DeleteResponse{}
	for _, tag := range untagged {
		removed = append(removed, imagetypes.DeleteResponse{Untagged: tag})
		o.Events.Publish(events.Image(dockerevents.ActionUnTag, img.ID, img.ID, img.Config.Config.Labels))
	}
	for _, id := range deleted {
		removed = append(removed, imagetypes.DeleteResponse{Deleted: id})
		if id == img.ID {
			o.Events.Publish(events.Image(dockerevents.ActionDelete, id, id, nil))
		}
	}
	return removed, nil
}

// Prune removes the images that match and that no container or service needs.
func (o *Remover) Prune(ctx context.Context, match func(image.Image) bool) (report imagetypes.PruneReport) {
	prunable := o.prunable(ctx)
	before := o.Images.LayersSize()
	inUse := Uses(o.Containers.List())
	list := o.Images.List()
	parents := Parents(list)
	for _, img := range list {
		if Untagged(img) && parents[img.ID] {
			continue // removed with the last image that was made from it
		}
		if inUse[img.ID] > 0 || !prunable[img.ID] || !match(img) {
			continue
		}
		removed, err := o.removeWhole(ctx, img, func(id string) bool { return !prunable[id] })
		if err != nil {
			o.Log.Warn("cannot prune image", "image", img.ID, "err", err)
		}
		report.ImagesDeleted = append(report.ImagesDeleted, removed...)
	}
	if freed := before - o.Images.LayersSize(); freed > 0 {
		report.SpaceReclaimed = uint64(freed)
	}
	o.Events.Publish(dockerevents.Message{Type: dockerevents.ImageEventType, Action: dockerevents.ActionPrune,
		Actor: dockerevents.Actor{Attributes: map[string]string{"reclaimed": fmt.Sprint(report.SpaceReclaimed)}}})
	return report
}

// removeWhole removes an image name by name, which needs no force. keep is that of removeWithParents.
func (o *Remover) removeWhole(ctx context.Context, img image.Image, keep func(id string) bool) (removed []imagetypes.DeleteResponse, _ error) {
	names := slices.Concat(img.RepoTags, img.RepoDigests)
	if len(names) == 0 {
		names = []string{img.ID}
	}
	for _, name := range names {
		named, err := o.Images.Get(name)
		if ctx.Err() != nil || errdefs.IsNotFound(err) { // a digest goes with its tag
			continue
		}
		if err != nil {
			return removed, err
		}
		if named.ID != img.ID { // the tag has moved
			continue
		}
		more, err := o.removeWithParents(ctx, named, name, false, keep)
		removed = append(removed, more...)
		if err != nil {
			return removed, err
		}
	}
	return removed, nil
}

// Uses returns the number of containers by image ID.
func Uses(containers []executor.Snapshot) map[string]int64 {
	uses := map[string]int64{}
	for _, c := range containers {
		uses[c.ImageID]++
	}
	return uses
}

// Parents returns the IDs of the images that others were made from.
func Parents(list []image.Image) map[string]bool {
	ids := map[string]bool{}
	for _, img := range list {
		ids[img.Parent] = true
	}
	return ids
}

// Untagged reports whether an image has neither a tag nor a digest.
func Untagged(img image.Image) bool { return len(img.RepoTags)+len(img.RepoDigests) == 0 }
