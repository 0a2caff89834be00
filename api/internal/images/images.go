// SPDX-License-Identifier: BSD-2-Clause

// Package images serves /images and /distribution.
package images

import (
	"context"
	"encoding/json"
	"io"
	"log/slog"
	"net/http"
	"strings"

	"github.com/containerd/platforms"
	dockerevents "github.com/docker/docker/api/types/events"
	imagetypes "github.com/docker/docker/api/types/image"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	ocispec "github.com/opencontainers/image-spec/specs-go/v1"

	"satld/api/internal/admit"
	"satld/api/internal/httpx"
	"satld/cluster/imageops"
	"satld/executor"
	"satld/image"
	"satld/internal/model/credentials"
	"satld/internal/model/events"
	"satld/internal/util/fault"
)

// Backend manages the images of this node.
type Backend interface {
	imageops.Images
	// Driver returns Docker's name for the storage driver of a container's root, or
	// with "" that of new containers.
	Driver(containerID string) string
	// Pull fetches an image from its registry and tags it. With platform "" it chooses
	// the best one for this node.
	Pull(ctx context.Context, ref, platform string, auth credentials.Registry, progress image.Progress) (image.Image, error)
	// RemoteTags lists the tags of a repository in its registry.
	RemoteTags(ctx context.Context, repository string, auth credentials.Registry) ([]string, error)
	// Push uploads an image to its registry, and returns the digest and size of its
	// manifest.
	Push(ctx context.Context, ref string, auth credentials.Registry, progress image.Progress) (v1.Descriptor, error)
	// Load reads an archive of `docker save`, or an OCI archive: the images of the chosen platforms, or all if none is chosen.
	Load(ctx context.Context, archive io.Reader, chosen []string, progress image.Progress) ([]image.Image, error)
	// Save writes an archive as `docker save` does.
	Save(ctx context.Context, refs []string, w io.Writer) error
	// Import creates an image from a root file system archive; changes are
	// Dockerfile instructions.
	Import(ctx context.Context, archive io.Reader, ref, platform, message string, changes []string) (image.Image, error)
	Tag(ref, target string) error
	// Digest asks a registry for the digest and the platforms of an image.
	Digest(ctx context.Context, ref string, auth credentials.Registry) (v1.Descriptor, []v1.Platform, error)
}

// Handler serves the images of this node.
type Handler struct {
	Images     Backend
	Containers interface{ List() []executor.Snapshot }
	Logins     Logins
	Remover    *imageops.Remover
	Events     *events.Log
	Log        *slog.Logger
}

// Routes registers the routes. Images are local to this node, so they work while the store is loading and
// without a quorum.
func (h *Handler) Routes(r httpx.Router) {
	local := r.WhileLoading()
	local.Get("/images/json", h.list)
	local.Get("/images/search", func(http.ResponseWriter, *http.Request) error {
		return fault.NotSupported("searching a registry is not supported")
	})
	local.Get("/images/get", h.save)
	local.Get("/images/{name:.*}/get", h.save)
	local.Get("/images/{name:.*}/history", h.history)
	local.Get("/images/{name:.*}/json", h.inspect)
	local.Post("/images/load", h.load)
	local.Post("/images/create", h.create)
	local.Post("/images/prune", h.prune)
	local.Post("/images/{name:.*}/push", h.push)
	local.Post("/images/{name:.*}/tag", h.tag)
	local.Delete("/images/{name:.*}", h.remove)
	local.Get("/distribution/{name:.*}/json", h.distribution)
}

// publish publishes an image event as Docker does.
func (h *Handler) publish(action dockerevents.Action, id, name string, labels map[string]string) {
	h.Events.Publish(events.Image(action, id, name, labels))
}

func (h *Handler) list(w http.ResponseWriter, r *http.Request) error {
	q, err := h.query(r)
	if err != nil {
		return err
	}
	inUse := imageops.Uses(h.Containers.List())
	all, out := h.Images.List(), []*imagetypes.Summary{}
	var shared map[string]int64 // nil unless the client asks
	if httpx.SinceVersion(r, "1.42") && httpx.QueryBool(r, "shared-size") {
		shared = sharedSizes(all)
	}
	for _, sum := range q.choose(all) {
		if httpx.SinceVersion(r, "1.51") {
			sum.Containers = inUse[sum.ID]
		}
		if shared != nil {
			sum.SharedSize = shared[sum.ID]
		}
		forVersion(r, sum)
		out = append(out, sum)
	}
	return httpx.WriteJSON(w, http.StatusOK, out)
}

// Usage returns the size of all layers, and lists all images with the number of containers that use them.
func (h *Handler) Usage(r *http.Request) (int64, []*imagetypes.Summary) {
	inUse := imageops.Uses(h.Containers.List())
	all, out := h.Images.List(), []*imagetypes.Summary{}
	shared := sharedSizes(all)
	for _, sum := range new(imageQuery).choose(all) {
		sum.Containers, sum.SharedSize = inUse[sum.ID], shared[sum.ID]
		forVersion(r, sum)
		out = append(out, sum)
	}
	return h.Images.LayersSize(), out
}

// sharedSizes returns the bytes of each image, by its ID, that are in layers with more than one use.
func sharedSizes(all []image.Image) map[string]int64 {
	uses := make(map[v1.Hash]int)
	for _, img := range all {
		for _, layer := range img.Config.RootFS.DiffIDs {
			uses[layer]++
		}
	}
	shared := make(map[string]int64)
	for _, img := range all {
		for i, size := range img.LayerSizes {
			if uses[img.Config.RootFS.DiffIDs[i]] > 1 {
				shared[img.ID] += size
			}
		}
	}
	return shared
}

// inspect ignores the parameter manifests, as Docker does without a
// multi-platform image store. Compose sets it for every image.
func (h *Handler) inspect(w http.ResponseWriter, r *http.Request) error {
	img, err := h.findChosen(r, inspectPlatform, httpx.PathVar(r, "name"))
	if err != nil {
		return err
	}
	out, err := imageJSON(img, h.Images.Driver(""), httpx.Version(r))
	return httpx.Result(w, out, err)
}

func (h *Handler) history(w http.ResponseWriter, r *http.Request) error {
	img, err := h.findChosen(r, imagePlatform, httpx.PathVar(r, "name"))
	if err != nil {
		return err
	}
	out := history(img)
	for i := 1; i < len(out) && img.Parent != ""; i++ {
		parent, err := h.Images.Get(img.Parent)
		if err != nil || len(parent.Config.History) != len(out)-i {
			break
		}
		out[i].ID, out[i].Tags, img = parent.ID, parent.RepoTags, parent
	}
	return httpx.WriteJSON(w, http.StatusOK, out)
}

func (h *Handler) tag(w http.ResponseWriter, r *http.Request) error {
	target, err := admit.RepoTag(r.URL.Query().Get("repo"), r.URL.Query().Get("tag"))
	if err != nil {
		return err
	}
	img, err := admit.Image(h.Images, httpx.PathVar(r, "name"))
	if err != nil {
		return err
	}
	if err := h.Images.Tag(img.ID, target); err != nil {
		return err
	}
	h.publish(dockerevents.ActionTag, img.ID, target, img.Config.Config.Labels)
	w.WriteHeader(http.StatusCreated)
	return nil
}

// remove serves `docker rmi`.
func (h *Handler) remove(w http.ResponseWriter, r *http.Request) error {
	name := httpx.PathVar(r, "name")
	if strings.TrimSpace(name) == "" {
		return fault.Invalid("image name cannot be blank")
	}
	img, err := h.findChosen(r, removePlatforms, name)
	if err != nil {
		return err
	}
	removed, err := h.Remover.Remove(r.Context(), img, name, httpx.QueryBool(r, "force"), httpx.QueryBool(r, "noprune"))
	return httpx.Result(w, removed, err)
}

// prune removes untagged images, or with dangling=false all unused ones.
func (h *Handler) prune(w http.ResponseWriter, r *http.Request) error {
	args, until, err := httpx.PruneFilters(r, "dangling", "label", "label!", "until")
	if err != nil {
		return err
	}
	dangling, err := args.GetBoolOrDefault("dangling", true)
	if err != nil {
		return err
	}
	report := h.Remover.Prune(r.Context(), func(img image.Image) bool {
		return (!dangling || len(img.RepoTags) == 0) && (until.IsZero() || !img.Created.After(until)) &&
			httpx.MatchesPrune(args, img.Config.Config.Labels)
	})
	return httpx.WriteJSON(w, http.StatusOK, &report)
}

// platformParam is a query parameter that chooses platforms, with the version of the API that added it.
type platformParam struct{ name, since string }

var (
	pushPlatform    = platformParam{"platform", "1.46"}
	imagePlatform   = platformParam{"platform", "1.48"}
	inspectPlatform = platformParam{"platform", "1.49"}
	removePlatforms = platformParam{"platforms", "1.50"}
)

// read returns the platforms that a request chooses, such as linux/amd64.
func (p platformParam) read(r *http.Request) (chosen []string, err error) {
	if !httpx.SinceVersion(r, p.since) {
		return nil, nil
	}
	for _, text := range r.URL.Query()[p.name] {
		if text == "" {
			continue
		}
		var spec ocispec.Platform
		if err := json.Unmarshal([]byte(text), &spec); err != nil || spec.OS == "" || spec.Architecture == "" {
			return nil, fault.Invalid(`invalid platform %q: must be JSON such as {"os":"linux","architecture":"amd64"}`, text)
		}
		chosen = append(chosen, platforms.Format(spec))
	}
	return chosen, nil
}

// findChosen finds an image. A name stands for the image of one platform, so a request that chooses only others
// finds nothing.
func (h *Handler) findChosen(r *http.Request, param platformParam, ref string) (image.Image, error) {
	chosen, err := param.read(r)
	if err != nil {
		return image.Image{}, err
	}
	img, err := admit.Image(h.Images, ref)
	if err != nil {
		return img, err
	}
	for _, p := range chosen {
		if err = img.CheckPlatform(ref, p); err == nil {
			break
		}
	}
	return img, err
}
