// SPDX-License-Identifier: BSD-2-Clause

package images

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"sync"

	dockerevents "github.com/docker/docker/api/types/events"
	imagetypes "github.com/docker/docker/api/types/image"

	"satld/api/internal/admit"
	"satld/api/internal/httpx"
	"satld/cluster"
	"satld/internal/fault"
)

// remove serves `docker rmi`.
func (h *Handler) remove(w http.ResponseWriter, r *http.Request) error {
	name := httpx.PathVar(r, "name")
	if strings.TrimSpace(name) == "" {
		return fault.Invalid("image name cannot be blank")
	}
	if _, err := h.findChosen(r, removePlatforms, name); err != nil {
		return err
	}
	needed := sync.OnceValues(func() (map[string]bool, error) { return h.neededImages(r.Context()) })
	removed, err := h.removeWithParents(r, name, httpx.QueryBool(r, "force"), func(parent string) bool {
		if httpx.QueryBool(r, "noprune") {
			return true
		}
		ids, err := needed()
		if err != nil {
			h.Log.Warn("keeping parent image", "image", parent, "err", err)
		}
		return err != nil || ids[parent]
	})
	if err != nil {
		return err
	}
	return httpx.WriteJSON(w, http.StatusOK, removed)
}

// removeWithParents removes an image or one of its tags. With an image go the untagged ones
// that it was made from, unless others were made from them, too, or keep is true for their ID.
func (h *Handler) removeWithParents(r *http.Request, name string, force bool, keep func(id string) bool) ([]imagetypes.DeleteResponse, error) {
	img, err := admit.Image(h.Images, name)
	if err != nil {
		return nil, err
	}
	removed, err := h.removeNamed(r, name, force)
	if err != nil {
		return nil, err
	}
	for {
		if _, err := h.Images.Get(img.ID); err == nil || img.Parent == "" {
			return removed, nil
		}
		parent, err := h.Images.Get(img.Parent)
		if err != nil || !isUntagged(parent) || parentsOf(h.Images.List())[parent.ID] || keep(parent.ID) {
			return removed, nil
		}
		more, err := h.removeNamed(r, parent.ID, false)
		if err != nil {
			return removed, nil // a container uses it
		}
		removed, img = append(removed, more...), parent
	}
}

// removeNamed removes an image or one of its tags, and publishes the events.
func (h *Handler) removeNamed(r *http.Request, name string, force bool) ([]imagetypes.DeleteResponse, error) {
	img, err := admit.Image(h.Images, name)
	if err != nil {
		return nil, err
	}
	untagged, deleted, err := h.Images.Remove(r.Context(), name, force)
	if err != nil {
		return nil, err
	}
	removed := []imagetypes.DeleteResponse{}
	for _, tag := range untagged {
		removed = append(removed, imagetypes.DeleteResponse{Untagged: tag})
		h.publish(dockerevents.ActionUnTag, img.ID, img.ID, img.Config.Config.Labels)
	}
	for _, id := range deleted {
		removed = append(removed, imagetypes.DeleteResponse{Deleted: id})
		if id == img.ID {
			h.publish(dockerevents.ActionDelete, id, id, nil)
		}
	}
	return removed, nil
}

// leaderImages is the part of cluster.Node with which a worker finds out which images the services name.
type leaderImages interface {
	AskServiceImages(ctx context.Context, digests []string) ([]string, error)
}

var _ leaderImages = (*cluster.Node)(nil)

// neededImages returns the IDs of this node's images that a service needs to scale up or to roll back. An image
// that was built or loaded may exist nowhere else.
func (h *Handler) neededImages(ctx context.Context) (map[string]bool, error) {
	var refs []string
	var err error
	switch node := h.Gate.Cluster; {
	case !node.Active():
	case node.Manager() || node.Locked():
		if err = h.Gate.Loaded(ctx); err == nil {
			refs, err = cluster.ServiceImages(h.Cluster.Store())
		}
	default:
		refs = h.askLeader(ctx)
	}
	needed := make(map[string]bool)
	for _, ref := range refs {
		if img, err := h.Images.Get(ref); err == nil { // most images are on other nodes only
			needed[img.ID] = true
		}
	}
	return needed, err
}

// askLeader returns the images of services on a worker. Its images are copies, unless it was a manager or their
// source is gone, so it can still free its disk while the leader does not answer.
func (h *Handler) askLeader(ctx context.Context) []string {
	leader, ok := h.Cluster.(leaderImages)
	if !ok {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, h.Gate.LeaderTimeout)
	defer cancel()
	var digests []string
	for _, img := range h.Images.List() {
		digests = append(digests, img.ID)
		for _, ref := range img.RepoDigests {
			_, digest, _ := strings.Cut(ref, "@")
			digests = append(digests, digest)
		}
	}
	refs, err := leader.AskServiceImages(ctx, digests)
	if err != nil {
		h.Log.Warn("removing images without knowing those of services", "err", err)
	}
	return refs
}

// prune removes untagged images, or with dangling=false all unused ones. It keeps those of services.
func (h *Handler) prune(w http.ResponseWriter, r *http.Request) error {
	args, until, err := httpx.PruneFilters(r, "dangling", "label", "label!", "until")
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
	before := h.Images.LayersSize()
	inUse := imageUses(h.Containers.List())
	list := h.Images.List()
	parents := parentsOf(list)
	for _, img := range list {
		if isUntagged(img) && parents[img.ID] {
			continue // removed with the last image that was made from it
		}
		if dangling && len(img.RepoTags) > 0 || inUse[img.ID] > 0 || needed[img.ID] || !until.IsZero() && img.Created.After(until) ||
			!httpx.MatchesPrune(args, img.Config.Config.Labels) {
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
				h.Log.Warn("cannot prune image", "image", name, "err", err)
				continue
			}
			report.ImagesDeleted = append(report.ImagesDeleted, removed...)
		}
	}
	if freed := before - h.Images.LayersSize(); freed > 0 {
		report.SpaceReclaimed = uint64(freed)
	}
	h.Events.Publish(dockerevents.Message{Type: dockerevents.ImageEventType, Action: dockerevents.ActionPrune,
		Actor: dockerevents.Actor{Attributes: map[string]string{"reclaimed": fmt.Sprint(report.SpaceReclaimed)}}})
	return httpx.WriteJSON(w, http.StatusOK, &report)
}
