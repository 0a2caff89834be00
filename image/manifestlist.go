// SPDX-License-Identifier: BSD-2-Clause

package image

import (
	"cmp"
	"encoding/json"
	"slices"

	"github.com/containerd/platforms"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	ocispec "github.com/opencontainers/image-spec/specs-go/v1"

	"satld/internal/util/fault"
)

// maxNestedLists bounds how many manifest lists are read below the first one.
const maxNestedLists = 16

// listEntry is an entry of a manifest list, which the OCI calls an image index.
type listEntry struct {
	v1.Descriptor
	lists Manifests // those that lead to it, outermost first
}

// platform returns the entry's normalized platform, or a zero one.
func (e listEntry) platform() ocispec.Platform {
	if e.Platform == nil {
		return ocispec.Platform{}
	}
	return platforms.Normalize(ocispec.Platform{OS: e.Platform.OS, Architecture: e.Platform.Architecture, Variant: e.Platform.Variant})
}

// children parses the list that an entry stands for. Its entries without a platform inherit that of e.
func (e listEntry) children(raw []byte) (entries []listEntry, err error) {
	var list v1.IndexManifest
	if err := json.Unmarshal(raw, &list); err != nil {
		return nil, fault.Invalid("invalid manifest list: %v", err)
	}
	lists := append(slices.Clone(e.lists), raw)
	for _, m := range list.Manifests {
		m.Platform = cmp.Or(m.Platform, e.Platform)
		entries = append(entries, listEntry{m, lists})
	}
	return entries, nil
}

// manifestList is a list in a registry or an archive.
type manifestList struct {
	raw  []byte
	read func(v1.Hash) ([]byte, error) // returns a nested list, and verifies its digest
}

// entries returns the entries of the list, and of the nested lists that name a wanted platform or none. It reads
// no further list once it has an image for the first wanted platform.
func (l manifestList) entries(wanted []ocispec.Platform) ([]listEntry, error) {
	entries, err := listEntry{}.children(l.raw)
	if err != nil {
		return nil, err
	}
	worthReading := func(e listEntry) bool {
		suits := slices.ContainsFunc(wanted, func(want ocispec.Platform) bool { return satisfies(want, e.platform()) })
		return e.MediaType.IsIndex() && (e.Platform == nil || suits)
	}
	for nested := 0; ; nested++ {
		i := slices.IndexFunc(entries, worthReading)
		hasPreferred := len(wanted) > 0 && len(imagesFor(entries, wanted[0])) > 0
		if i < 0 || hasPreferred {
			return entries, nil
		}
		if nested == maxNestedLists {
			return nil, fault.Invalid("invalid manifest list: it has more than %d nested lists", maxNestedLists)
		}
		raw, err := l.read(entries[i].Digest)
		if err != nil {
			return nil, err
		}
		children, err := entries[i].children(raw)
		if err != nil {
			return nil, err
		}
		entries = slices.Replace(entries, i, i+1, children...)
	}
}

// imagesFor returns the entries that are images for a platform.
func imagesFor(entries []listEntry, want ocispec.Platform) (images []listEntry) {
	for _, e := range entries {
		isImage := e.MediaType == "" || e.MediaType.IsImage()
		if isImage && satisfies(want, e.platform()) {
			images = append(images, e)
		}
	}
	return images
}

// choose returns the image for the first of the platforms that has one, or else the first that names no platform.
// It takes the lowest variant, because nodes with older CPUs may copy the image from this one.
func choose(entries []listEntry, wanted []ocispec.Platform) (listEntry, bool) {
	for _, want := range wanted {
		if images := imagesFor(entries, want); len(images) > 0 {
			return slices.MinFunc(images, func(a, b listEntry) int { return cmp.Compare(a.platform().Variant, b.platform().Variant) }), true
		}
	}
	for _, e := range entries {
		if e.Platform == nil && e.MediaType.IsImage() {
			return e, true
		}
	}
	return listEntry{}, false
}

// offered names the platforms of a list in messages.
func offered(entries []listEntry) string {
	var all []ocispec.Platform
	for _, e := range entries {
		if e.Platform != nil && e.Platform.OS != "unknown" { // attestations have that
			all = append(all, e.platform())
		}
	}
	return cmp.Or(describe(all), "no platform")
}
