// SPDX-License-Identifier: BSD-2-Clause

package api

import (
	"context"
	"fmt"
	"net/http"
	"strings"

	"github.com/docker/docker/api/types/events"
	imagetypes "github.com/docker/docker/api/types/image"

	"satld/cluster"
)

// serviceImages finds out which images the services of the cluster name.
type serviceImages struct {
	store  clusterStore
	access clusterAccess
}

// leaderImages is the part of cluster.Node with which a worker finds that out.
type leaderImages interface {
	AskServiceImages(ctx context.Context, digests []string) ([]string, error)
}

var _ leaderImages = (*cluster.Node)(nil)

// neededImages returns the IDs of this node's images that a service needs to scale up or to roll back. An image
// that was built or loaded may exist nowhere else.
func (h *imageHandler) neededImages(ctx context.Context) (map[string]bool, error) {
	var refs []string
	var err error
	switch node := h.services.access.cluster; {
	case !node.Active():
	case node.Manager() || node.Locked():
		if err = h.services.access.wait(ctx, storeLoaded); err == nil {
			refs, err = cluster.ServiceImages(h.services.store.Store())
		}
	default:
		refs = h.askLeader(ctx)
	}
	needed := make(map[string]bool)
	for _, ref := range refs {
		if img, err := h.images.Get(ref); err == nil { // most images are on other nodes only
			needed[img.ID] = true
		}
	}
	return needed, err
}

// askLeader returns the images of services on a worker. Its images are copies, unless it was a manager or their
// source is gone, so it can still free its disk while the leader does not answer.
func (h *imageHandler) askLeader(ctx context.Context) []string {
	leader, ok := h.services.store.(leaderImages)
	if !ok {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, h.services.access.leaderTimeout)
	defer cancel()
	var digests []string
	for _, img := range h.images.List() {
		digests = append(digests, img.ID)
		for _, ref := range img.RepoDigests {
			_, digest, _ := strings.Cut(ref, "@")
			digests = append(digests, digest)
		}
	}
	refs, err := leader.AskServiceImages(ctx, digests)
	if err != nil {
		h.log.Warn("removing images without knowing those of services", "err", err)
	}
	return refs
}

// prune removes untagged images, or with dangling=false all unused ones. It keeps those of services.
func (h *imageHandler) prune(w http.ResponseWriter, r *http.Request) error {
	args, until, err := pruneFilters(r, "dangling", "label", "label!", "until")
	if err != nil {
		return err
	}
	dangling, err := args.GetBoolOrDefault("dangling", true)
	if err != nil {
		return err
	}
	needed, err := h.neededImages(r.Context())
	if err != nil {
		return fmt.Errorf("cannot tell which images services need, so none was pruned ('image rm' removes single ones): %w", err)
	}
	report := imagetypes.PruneReport{}
	before := h.images.LayersSize()
	inUse := imageUses(h.containers.List())
	list := h.images.List()
	parents := parentsOf(list)
	for _, img := range list {
		if isUntagged(img) && parents[img.ID] {
			continue // removed with the last image that was made from it
		}
		if dangling && len(img.RepoTags) > 0 || inUse[img.ID] > 0 || needed[img.ID] || !until.IsZero() && img.Created.After(until) ||
			!matchesPrune(args, img.Config.Config.Labels) {
			continue
		}
		names := img.RepoTags
		if len(names) == 0 {
			names = []string{img.ID}
		}
		for _, name := range names {
			if r.Context().Err() != nil {
				break
			}
			removed, err := h.removeWithParents(r, name, false, func(id string) bool { return needed[id] })
			if err != nil {
				h.log.Warn("cannot prune image", "image", name, "err", err)
				continue
			}
			report.ImagesDeleted = append(report.ImagesDeleted, removed...)
		}
	}
	if freed := before - h.images.LayersSize(); freed > 0 {
		report.SpaceReclaimed = uint64(freed)
	}
	h.events.Publish(events.Message{Type: events.ImageEventType, Action: events.ActionPrune,
		Actor: events.Actor{Attributes: map[string]string{"reclaimed": fmt.Sprint(report.SpaceReclaimed)}}})
	return writeJSON(w, http.StatusOK, &report)
}
