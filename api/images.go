// SPDX-License-Identifier: BSD-2-Clause

package api

import (
	"context"
	"io"
	"log/slog"
	"net/http"
	"strings"
	"sync"

	"github.com/distribution/reference"
	"github.com/docker/docker/api/types/events"
	imagetypes "github.com/docker/docker/api/types/image"
	v1 "github.com/google/go-containerregistry/pkg/v1"

	"satld/cluster/imagecopy"
	"satld/executor"
	"satld/image"
	nodeevents "satld/internal/events"
)

// Images manages the images of this node.
type Images interface {
	imageFinder
	imageDigester
	imagePinner
	imagecopy.Images
	List() []image.Image
	// Driver returns Docker's name for the storage driver of a container's root, or
	// with "" that of new containers.
	Driver(containerID string) string
	// LayersSize returns the total size of all layers in bytes.
	LayersSize() int64
	// Pull fetches an image from its registry and tags it. With platform "" it chooses
	// the best one for this node.
	Pull(ctx context.Context, ref, platform string, auth image.Auth, progress image.Progress) (image.Image, error)
	// RemoteTags lists the tags of a repository in its registry.
	RemoteTags(ctx context.Context, repository string, auth image.Auth) ([]string, error)
	// Push uploads an image to its registry, and returns the digest and size of its
	// manifest.
	Push(ctx context.Context, ref string, auth image.Auth, progress image.Progress) (v1.Descriptor, error)
	// Load reads an archive of `docker save`, or an OCI archive.
	Load(ctx context.Context, archive io.Reader, progress image.Progress) ([]image.Image, error)
	// Save writes an archive as `docker save` does.
	Save(ctx context.Context, refs []string, w io.Writer) error
	// Import creates an image from a root file system archive; changes are
	// Dockerfile instructions.
	Import(ctx context.Context, archive io.Reader, ref, platform, message string, changes []string) (image.Image, error)
	Tag(ref, target string) error
	// Remove removes a tag, and the image with its last tag. It fails with
	// ErrConflict while a container uses the image, unless forced.
	Remove(ctx context.Context, ref string, force bool) (untagged, deleted []string, err error)
}

// imageFinder finds an image by reference, ID or unique prefix of its ID.
type imageFinder interface {
	Get(ref string) (image.Image, error)
}

// imageHandler serves /images.
type imageHandler struct {
	images     Images
	containers containerLister
	events     *nodeevents.Log
	log        *slog.Logger
	services   serviceImages
}

// Images are local to this node, so their routes work while the store is loading and
// without a quorum. Only a prune needs the store.
func (h *imageHandler) routes(r routes) {
	local := r.whileLoading()
	local.get("/images/json", h.list)
	local.get("/images/search", func(http.ResponseWriter, *http.Request) error {
		return errNotSupported("searching a registry is not supported")
	})
	local.get("/images/get", h.save)
	local.get("/images/{name:.*}/get", h.save)
	local.get("/images/{name:.*}/history", h.history)
	local.get("/images/{name:.*}/json", h.inspect)
	local.post("/images/load", h.load)
	local.post("/images/create", h.create)
	local.post("/images/prune", h.prune)
	local.post("/images/{name:.*}/push", h.push)
	local.post("/images/{name:.*}/tag", h.tag)
	local.del("/images/{name:.*}", h.remove)
}

// findImage finds an image. If it is missing, the error has Docker's text, because the
// CLI looks for that text.
func findImage(images imageFinder, ref string) (image.Image, error) {
	img, err := images.Get(ref)
	if err != nil && statusOf(err) == http.StatusNotFound {
		return img, errNotFound("No such image: %s", familiarTagged(ref))
	}
	return img, err
}

// publish publishes an image event as Docker does.
func (h *imageHandler) publish(action events.Action, id, name string, labels map[string]string) {
	h.events.Publish(nodeevents.Image(action, id, name, labels))
}

func (h *imageHandler) list(w http.ResponseWriter, r *http.Request) error {
	q, err := h.query(r)
	if err != nil {
		return err
	}
	inUse := imageUses(h.containers.List())
	out := []*imagetypes.Summary{}
	for _, sum := range q.choose(h.images.List()) {
		sum.Containers = -1
		if sinceVersion(r, "1.51") {
			sum.Containers = inUse[sum.ID]
		}
		if sinceVersion(r, "1.42") && queryBool(r, "shared-size") {
			sum.SharedSize = 0 // every image is charged for all its layers
		}
		forVersion(r, sum)
		out = append(out, sum)
	}
	return writeJSON(w, http.StatusOK, out)
}

// imageUses returns the number of containers by image ID.
func imageUses(containers []executor.Snapshot) map[string]int64 {
	uses := map[string]int64{}
	for _, c := range containers {
		uses[c.ImageID]++
	}
	return uses
}

// inspect ignores the parameter manifests, as Docker does without a
// multi-platform image store. Compose sets it for every image.
func (h *imageHandler) inspect(w http.ResponseWriter, r *http.Request) error {
	img, err := h.findChosen(r, inspectPlatform, pathVar(r, "name"))
	if err != nil {
		return err
	}
	out, err := imageJSON(img, h.images.Driver(""), apiVersion(r))
	if err != nil {
		return err
	}
	return writeJSON(w, http.StatusOK, out)
}

func (h *imageHandler) history(w http.ResponseWriter, r *http.Request) error {
	img, err := h.findChosen(r, imagePlatform, pathVar(r, "name"))
	if err != nil {
		return err
	}
	out := history(img)
	for i := 1; i < len(out) && img.Parent != ""; i++ {
		parent, err := h.images.Get(img.Parent)
		if err != nil || len(parent.Config.History) != len(out)-i {
			break
		}
		out[i].ID, out[i].Tags, img = parent.ID, parent.RepoTags, parent
	}
	return writeJSON(w, http.StatusOK, out)
}

// repoTag combines the repo and tag parameters. It refuses digests.
func repoTag(repo, tag string) (reference.NamedTagged, error) {
	named, err := reference.ParseNormalizedNamed(repo)
	if err != nil {
		return nil, errInvalid("%v", err)
	}
	if _, ok := named.(reference.Digested); ok {
		return nil, errInvalid("cannot import digest reference")
	}
	if tag != "" {
		if named, err = reference.WithTag(reference.TrimNamed(named), tag); err != nil {
			return nil, errInvalid("%v", err)
		}
	}
	if err := checkRepoName(named); err != nil {
		return nil, err
	}
	return reference.TagNameOnly(named).(reference.NamedTagged), nil
}

// checkRepoName refuses reserved and ambiguous names.
func checkRepoName(named reference.Named) error {
	switch reference.FamiliarName(named) {
	case "scratch":
		return errForbidden("'scratch' is a reserved name")
	case "sha256":
		return errInvalid("refusing to create an ambiguous tag using digest algorithm as name")
	}
	return nil
}

func (h *imageHandler) tag(w http.ResponseWriter, r *http.Request) error {
	target, err := repoTag(r.URL.Query().Get("repo"), r.URL.Query().Get("tag"))
	if err != nil {
		return err
	}
	img, err := findImage(h.images, pathVar(r, "name"))
	if err != nil {
		return err
	}
	familiar := reference.FamiliarString(target)
	if err := h.images.Tag(img.ID, familiar); err != nil {
		return err
	}
	h.publish(events.ActionTag, img.ID, familiar, img.Config.Config.Labels)
	w.WriteHeader(http.StatusCreated)
	return nil
}

// remove serves `docker rmi`.
func (h *imageHandler) remove(w http.ResponseWriter, r *http.Request) error {
	name := pathVar(r, "name")
	if strings.TrimSpace(name) == "" {
		return errInvalid("image name cannot be blank")
	}
	if _, err := h.findChosen(r, removePlatforms, name); err != nil {
		return err
	}
	needed := sync.OnceValues(func() (map[string]bool, error) { return h.neededImages(r.Context()) })
	removed, err := h.removeWithParents(r, name, queryBool(r, "force"), func(parent string) bool {
		if queryBool(r, "noprune") {
			return true
		}
		ids, err := needed()
		if err != nil {
			h.log.Warn("keeping parent image", "image", parent, "err", err)
		}
		return err != nil || ids[parent]
	})
	if err != nil {
		return err
	}
	return writeJSON(w, http.StatusOK, removed)
}

// removeWithParents removes an image or one of its tags. With an image go the untagged ones
// that it was made from, unless others were made from them, too, or keep is true for their ID.
func (h *imageHandler) removeWithParents(r *http.Request, name string, force bool, keep func(id string) bool) ([]imagetypes.DeleteResponse, error) {
	img, err := findImage(h.images, name)
	if err != nil {
		return nil, err
	}
	removed, err := h.removeNamed(r, name, force)
	if err != nil {
		return nil, err
	}
	for {
		if _, err := h.images.Get(img.ID); err == nil || img.Parent == "" {
			return removed, nil
		}
		parent, err := h.images.Get(img.Parent)
		if err != nil || !isUntagged(parent) || parentsOf(h.images.List())[parent.ID] || keep(parent.ID) {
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
func (h *imageHandler) removeNamed(r *http.Request, name string, force bool) ([]imagetypes.DeleteResponse, error) {
	img, err := findImage(h.images, name)
	if err != nil {
		return nil, err
	}
	untagged, deleted, err := h.images.Remove(r.Context(), name, force)
	if err != nil {
		return nil, err
	}
	removed := []imagetypes.DeleteResponse{}
	for _, tag := range untagged {
		removed = append(removed, imagetypes.DeleteResponse{Untagged: tag})
		h.publish(events.ActionUnTag, img.ID, img.ID, img.Config.Config.Labels)
	}
	for _, id := range deleted {
		removed = append(removed, imagetypes.DeleteResponse{Deleted: id})
		if id == img.ID {
			h.publish(events.ActionDelete, id, id, nil)
		}
	}
	return removed, nil
}
