// SPDX-License-Identifier: BSD-2-Clause

package images

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"net/http"

	"github.com/containerd/errdefs"
	"github.com/distribution/reference"
	dockerevents "github.com/docker/docker/api/types/events"
	"github.com/docker/docker/api/types/registry"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/opencontainers/go-digest"
	ocispec "github.com/opencontainers/image-spec/specs-go/v1"

	"satld/api/internal/admit"
	"satld/api/internal/httpx"
	"satld/image"
	"satld/internal/model/credentials"
	"satld/internal/model/reason"
	"satld/internal/util/fault"
)

// create pulls an image (fromImage) or imports one (fromSrc).
func (h *Handler) create(w http.ResponseWriter, r *http.Request) error {
	q := r.URL.Query()
	platform := ""
	if httpx.SinceVersion(r, "1.32") {
		platform = q.Get("platform")
	}
	if _, err := image.ParsePlatform(platform); err != nil {
		return err
	}
	switch {
	case q.Get("fromImage") != "":
		return h.pull(w, r, q.Get("fromImage"), q.Get("tag"), platform)
	case q.Get("fromSrc") != "":
		return h.importRoot(w, r, platform)
	}
	return fault.Invalid("fromImage or fromSrc is required")
}

// pull pulls an image, or without a tag all images of a repository. Errors after the
// first progress message are sent as the last line of the stream.
func (h *Handler) pull(w http.ResponseWriter, r *http.Request, name, tag, platform string) error {
	named, err := admit.PullReference(name, tag)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(r.Context())
	defer cancel()
	out := httpx.NewProgress(w, cancel)
	if reference.IsNameOnly(named) {
		return out.End(h.pullAll(ctx, named, platform, httpx.RequestAuth(r), out))
	}
	return out.End(h.pullImage(ctx, named, platform, httpx.RequestAuth(r), out.Report))
}

// pullImage pulls an image whose name has a tag or a digest.
func (h *Handler) pullImage(ctx context.Context, named reference.Named, platform string, auth credentials.Registry, progress image.Progress) error {
	ref, name := reference.FamiliarString(named), reference.FamiliarName(named)
	img, err := h.Images.Pull(ctx, ref, platform, auth, progress)
	if errdefs.IsUnauthorized(err) {
		// Use Docker's text and status. On a 401 the CLI would ask for a password, even
		// without a terminal.
		err = fault.NotFound("pull access denied for %s, repository does not exist or may require 'docker login': %v", name, err)
	}
	if err != nil {
		return err
	}
	h.publish(dockerevents.ActionPull, ref, name, img.Config.Config.Labels)
	return nil
}

// push uploads an image to its registry, or without a tag all tags of a repository.
// Errors are sent in the stream.
func (h *Handler) push(w http.ResponseWriter, r *http.Request) error {
	if _, err := pushPlatform.read(r); err != nil {
		return err
	}
	named, err := reference.ParseNormalizedNamed(httpx.PathVar(r, "name"))
	if err != nil {
		return fault.Invalid("%v", err)
	}
	tag := r.URL.Query().Get("tag")
	if tag != "" {
		if named, err = reference.WithTag(reference.TrimNamed(named), tag); err != nil {
			return fault.Invalid("%v", err)
		}
	}
	ctx, cancel := context.WithCancel(r.Context())
	defer cancel()
	out := httpx.NewProgress(w, cancel)
	out.Status("", fmt.Sprintf("The push refers to repository [%s]", named.Name()))
	refs := h.localTags(named)
	if len(refs) == 0 {
		return out.End(fault.NotFound("An image does not exist locally with the tag: %s", reference.FamiliarName(named)))
	}
	for _, ref := range refs {
		if _, err := h.findChosen(r, pushPlatform, reference.FamiliarString(ref)); err != nil {
			return out.End(err)
		}
	}
	for _, ref := range refs {
		if err := h.pushTag(ctx, ref, httpx.RequestAuth(r), out); err != nil {
			return out.End(err)
		}
	}
	return out.End(nil)
}

// localTags returns the names of local images with a repository's name, or only the one
// with named's tag.
func (h *Handler) localTags(named reference.Named) (refs []reference.NamedTagged) {
	for _, img := range h.Images.List() {
		for _, name := range img.RepoTags {
			ref, err := reference.ParseNormalizedNamed(name)
			if err != nil || ref.Name() != named.Name() {
				continue
			}
			if tagged, ok := ref.(reference.NamedTagged); ok && (reference.IsNameOnly(named) || ref.String() == named.String()) {
				refs = append(refs, tagged)
			}
		}
	}
	return refs
}

func (h *Handler) pushTag(ctx context.Context, ref reference.NamedTagged, auth credentials.Registry, out *httpx.Progress) error {
	familiar := reference.FamiliarString(ref)
	desc, err := h.Images.Push(ctx, familiar, auth, out.Report)
	if err != nil {
		return err
	}
	out.Status("", fmt.Sprintf("%s: digest: %s size: %d", ref.Tag(), desc.Digest, desc.Size))
	out.Aux("", pushResult{Tag: ref.Tag(), Digest: desc.Digest.String(), Size: desc.Size})
	if img, err := h.Images.Get(familiar); err == nil {
		h.publish(dockerevents.ActionPush, familiar, reference.FamiliarName(ref), img.Config.Config.Labels)
	}
	return nil
}

// pushResult is how the stream of a push describes the result.
type pushResult struct {
	Tag, Digest string
	Size        int64
}

// pullAll pulls all tags of a repository, for `docker pull -a`.
func (h *Handler) pullAll(ctx context.Context, named reference.Named, platform string, auth credentials.Registry, out *httpx.Progress) error {
	tags, err := h.Images.RemoteTags(ctx, reference.FamiliarName(named), auth)
	if err != nil {
		return err
	}
	for _, tag := range tags {
		tagged, err := reference.WithTag(named, tag)
		if err != nil {
			return err
		}
		if err := h.pullImage(ctx, tagged, platform, auth, out.Report); err != nil {
			return err
		}
	}
	return nil
}

// importRoot creates an image from the root file system in the request body.
func (h *Handler) importRoot(w http.ResponseWriter, r *http.Request, platform string) error {
	q := r.URL.Query()
	if q.Get("fromSrc") != "-" {
		return fault.NotSupported("importing from a URL is not supported: fetch it and send it as the body (fromSrc=-)")
	}
	ref := ""
	if q.Get("repo") != "" {
		target, err := admit.RepoTag(q.Get("repo"), q.Get("tag"))
		if err != nil {
			return err
		}
		ref = target
	}
	message := cmp.Or(q.Get("message"), "Imported from -")
	ctx, cancel := context.WithCancel(r.Context())
	defer cancel()
	out := httpx.NewProgress(w, cancel)
	img, err := h.Images.Import(ctx, r.Body, ref, platform, message, q["changes"])
	if err != nil {
		return out.End(err)
	}
	h.publish(dockerevents.ActionImport, img.ID, img.ID, img.Config.Config.Labels)
	out.Status("", img.ID)
	return out.End(nil)
}

// load serves `docker load`.
func (h *Handler) load(w http.ResponseWriter, r *http.Request) error {
	chosen, err := imagePlatform.read(r)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(r.Context())
	defer cancel()
	out := httpx.NewProgress(w, cancel)
	var progress image.Progress
	if !httpx.QueryBoolDefault(r, "quiet", true) {
		progress = out.Report
	}
	images, err := h.Images.Load(ctx, r.Body, chosen, progress)
	for _, img := range images {
		h.publish(dockerevents.ActionLoad, img.ID, img.ID, img.Config.Config.Labels)
		for _, tag := range img.RepoTags {
			out.Text("Loaded image: " + tag + "\n")
		}
		if len(img.RepoTags) == 0 {
			out.Text("Loaded image ID: " + img.ID + "\n")
		}
	}
	if err == nil && len(images) == 0 {
		err = fault.Invalid("the archive contains no images")
	}
	if err != nil {
		return out.Fail(err) // with status 200, as in Docker: clients read errors from the stream
	}
	return out.End(nil)
}

// save serves `docker save`, with one name in the path or several in the query.
func (h *Handler) save(w http.ResponseWriter, r *http.Request) error {
	names := r.URL.Query()["names"]
	if name := httpx.PathVar(r, "name"); name != "" {
		names = []string{name}
	}
	if len(names) == 0 {
		return fault.Invalid("no images specified")
	}
	for _, name := range names {
		if _, err := h.findChosen(r, imagePlatform, name); err != nil {
			return err
		}
	}
	err := httpx.SendArchive(w, r, h.Log.With("images", names), func(out io.Writer) error {
		w.Header().Set("Content-Type", "application/x-tar")
		return h.Images.Save(r.Context(), names, out)
	})
	if err != nil {
		return err
	}
	for _, name := range names {
		if img, err := h.Images.Get(name); err == nil {
			h.publish(dockerevents.ActionSave, img.ID, img.ID, img.Config.Config.Labels)
		}
	}
	return nil
}

// distribution returns the registry's descriptor of an image, or that of this node's image if
// it is in no registry. The CLI uses it to pin a service's image to a digest.
func (h *Handler) distribution(w http.ResponseWriter, r *http.Request) error {
	name := httpx.PathVar(r, "name")
	ref, err := reference.ParseAnyReference(name)
	if err != nil {
		return fault.Invalid("%v", err)
	}
	named, ok := ref.(reference.Named)
	if !ok {
		return fault.Invalid("unknown image reference format: %s", name)
	}
	desc, platforms, err := h.lookUp(r.Context(), named, httpx.RequestAuth(r))
	if err != nil {
		return err
	}
	out := registry.DistributionInspect{
		Descriptor: ocispec.Descriptor{MediaType: string(desc.MediaType), Digest: digest.Digest(desc.Digest.String()), Size: desc.Size},
		Platforms:  []ocispec.Platform{},
	}
	for _, p := range platforms {
		out.Platforms = append(out.Platforms, ocispec.Platform{Architecture: p.Architecture, OS: p.OS, OSVersion: p.OSVersion,
			OSFeatures: p.OSFeatures, Variant: p.Variant})
	}
	return httpx.WriteJSON(w, http.StatusOK, &out)
}

// lookUp asks a registry about an image. If that refuses a client without a login, it uses the one that services
// have for the repository: their updates keep it, so nodes will pull with it too.
func (h *Handler) lookUp(ctx context.Context, named reference.Named, auth credentials.Registry) (v1.Descriptor, []v1.Platform, error) {
	ref := reference.FamiliarString(reference.TagNameOnly(named))
	desc, platforms, err := h.Images.Digest(ctx, ref, auth)
	refused := errdefs.IsUnauthorized(err) || errdefs.IsNotFound(err) || reason.RateLimited.Caused(err)
	if refused && auth == (credentials.Registry{}) {
		if stored, ok := h.Logins.For(ctx, named); ok {
			return h.Images.Digest(ctx, ref, stored)
		}
	}
	return desc, platforms, err
}
