// SPDX-License-Identifier: BSD-2-Clause

package image

import (
	"context"
	"errors"
	"slices"
	"sync"

	"github.com/distribution/reference"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/remote"

	"satld/internal/host/registries"
	"satld/internal/model/reason"
)

// lookUp returns the digest of a name, and the platforms that it has images for. It fetches the manifest only if
// this node does not know the digest, because Docker Hub counts that as a pull.
func (s *Store) lookUp(ctx context.Context, source registries.Source, named reference.Named) (v1.Descriptor, []v1.Platform, error) {
	head, err := source.Head(ctx)
	if err == nil {
		if platforms, known := s.knownPlatforms(ctx, source, canonicalName(named, head.Digest)); known {
			return *head, platforms, nil
		}
	} else if errors.Is(err, registries.ErrBroken) || reason.RateLimited.Caused(registryError(ctx, named, err)) {
		return v1.Descriptor{}, nil, err // a second request would wait as long again
	}
	// After other errors too: some registries refuse HEAD, and its answer has no message.
	desc, err := source.Manifest(ctx)
	if err != nil {
		return v1.Descriptor{}, nil, err
	}
	platforms, err := fetchPlatforms(ctx, source, desc)
	if err != nil {
		return v1.Descriptor{}, nil, err
	}
	s.lookedUp.put(canonicalName(named, desc.Digest), platforms)
	return desc.Descriptor, platforms, nil
}

// knownPlatforms returns the platforms of a name with a digest that this node has looked up, pulled or pushed.
func (s *Store) knownPlatforms(ctx context.Context, source registries.Source, ref string) (platforms []v1.Platform, known bool) {
	if platforms, known = s.lookedUp.get(ref); known {
		return platforms, true
	}
	kept, err := s.Manifests(ref)
	if err != nil { // the registry has them
		return nil, false
	}
	if hasList := len(kept) > 1; !hasList {
		c, _, err := s.images.find(ref)
		return configPlatforms(c.parsed), err == nil
	}
	if platforms, err = listPlatforms(listAt(ctx, source, kept[0])); err != nil {
		return nil, false
	}
	s.lookedUp.put(ref, platforms) // nested lists have cost requests
	return platforms, true
}

// fetchPlatforms returns the platforms of a manifest or a list.
func fetchPlatforms(ctx context.Context, source registries.Source, desc *remote.Descriptor) ([]v1.Platform, error) {
	if desc.MediaType.IsIndex() {
		return listPlatforms(listAt(ctx, source, desc.Manifest))
	}
	img, err := desc.Image()
	if err != nil {
		return nil, err
	}
	c, err := img.ConfigFile()
	if err != nil {
		return nil, err
	}
	return configPlatforms(*c), nil
}

func configPlatforms(c v1.ConfigFile) []v1.Platform {
	return []v1.Platform{{Architecture: c.Architecture, OS: c.OS, OSVersion: c.OSVersion, Variant: c.Variant}}
}

func listPlatforms(list manifestList) (platforms []v1.Platform, err error) {
	entries, err := list.entries(nil)
	for _, e := range entries {
		if e.Platform != nil {
			platforms = append(platforms, *e.Platform)
		}
	}
	return platforms, err
}

// maxCachedNames bounds a platformCache. Forgetting a name only costs a request.
const maxCachedNames = 1024

// platformCache has the platforms of names with a digest, which never change. The zero value is empty.
type platformCache struct {
	mu     sync.Mutex
	byName map[string][]v1.Platform
}

func (c *platformCache) get(ref string) ([]v1.Platform, bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	platforms, ok := c.byName[ref]
	return slices.Clone(platforms), ok
}

func (c *platformCache) put(ref string, platforms []v1.Platform) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.byName == nil || len(c.byName) == maxCachedNames {
		c.byName = make(map[string][]v1.Platform)
	}
	c.byName[ref] = slices.Clone(platforms)
}
