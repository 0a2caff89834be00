// SPDX-License-Identifier: BSD-2-Clause

package api

import (
	"context"
	"fmt"
	"net/http"

	"github.com/distribution/reference"
	"github.com/docker/docker/api/types/events"

	"satld/image"
)

// push uploads an image to its registry, or without a tag all tags of a repository.
// Errors are sent in the stream.
func (h *imageHandler) push(w http.ResponseWriter, r *http.Request) error {
	if _, err := pushPlatform.read(r); err != nil {
		return err
	}
	named, err := reference.ParseNormalizedNamed(pathVar(r, "name"))
	if err != nil {
		return errInvalid("%v", err)
	}
	tag := r.URL.Query().Get("tag")
	if tag != "" {
		if named, err = reference.WithTag(reference.TrimNamed(named), tag); err != nil {
			return errInvalid("%v", err)
		}
	}
	ctx, cancel := context.WithCancel(r.Context())
	defer cancel()
	out := newProgressStream(w, cancel)
	out.status("", fmt.Sprintf("The push refers to repository [%s]", named.Name()))
	refs := h.localTags(named)
	if len(refs) == 0 {
		return out.end(errNotFound("An image does not exist locally with the tag: %s", reference.FamiliarName(named)))
	}
	for _, ref := range refs {
		if _, err := h.findChosen(r, pushPlatform, reference.FamiliarString(ref)); err != nil {
			return out.end(err)
		}
	}
	for _, ref := range refs {
		if err := h.pushTag(ctx, ref, requestAuth(r), out); err != nil {
			return out.end(err)
		}
	}
	return out.end(nil)
}

// localTags returns the names of local images with a repository's name, or only the one
// with named's tag.
func (h *imageHandler) localTags(named reference.Named) (refs []reference.NamedTagged) {
	for _, img := range h.images.List() {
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

func (h *imageHandler) pushTag(ctx context.Context, ref reference.NamedTagged, auth image.Auth, out *progressStream) error {
	familiar := reference.FamiliarString(ref)
	desc, err := h.images.Push(ctx, familiar, auth, out.progress)
	if err != nil {
		return err
	}
	out.status("", fmt.Sprintf("%s: digest: %s size: %d", ref.Tag(), desc.Digest, desc.Size))
	out.aux("", pushResult{Tag: ref.Tag(), Digest: desc.Digest.String(), Size: desc.Size})
	if img, err := h.images.Get(familiar); err == nil {
		h.publish(events.ActionPush, familiar, reference.FamiliarName(ref), img.Config.Config.Labels)
	}
	return nil
}

// pushResult is how the stream of a push describes the result.
type pushResult struct {
	Tag, Digest string
	Size        int64
}

// pullAll pulls all tags of a repository, for `docker pull -a`.
func (h *imageHandler) pullAll(ctx context.Context, named reference.Named, platform string, auth image.Auth, out *progressStream) error {
	tags, err := h.images.RemoteTags(ctx, reference.FamiliarName(named), auth)
	if err != nil {
		return err
	}
	for _, tag := range tags {
		tagged, err := reference.WithTag(named, tag)
		if err != nil {
			return err
		}
		if err := h.pullImage(ctx, tagged, platform, auth, out.progress); err != nil {
			return err
		}
	}
	return nil
}
