// SPDX-License-Identifier: BSD-2-Clause

package image

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/distribution/reference"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/types"
	"github.com/opencontainers/go-digest"

	"satld/internal/host/registries"
	"satld/internal/model/credentials"
)

// Pin returns ref with the ID of its image as the digest, if the image was built, loaded or imported and
// is in no registry as far as this node knows. ref may have that digest already.
func (s *Store) Pin(ref string) (pinned string, ok bool) {
	s.claim(ref)
	_, pinned, ok = s.pin(ref)
	return pinned, ok
}

func (s *Store) pin(ref string) (c config, pinned string, ok bool) {
	named, err := reference.ParseNormalizedNamed(ref)
	if err != nil {
		return c, "", false
	}
	c, digests, err := s.images.find(ref)
	if err != nil {
		return c, "", false
	}
	if digested, ok := named.(reference.Digested); ok {
		return c, ref, digested.Digest().String() == c.id
	}
	if fromRegistry(named, c.id, digests) {
		return c, "", false
	}
	withDigest, err := reference.WithDigest(reference.TagNameOnly(named), digest.Digest(c.id))
	if err != nil {
		return c, "", false
	}
	return c, reference.FamiliarString(withDigest), true
}

// FromRegistry reports whether an image was pulled from the repository of ref, or pushed to it.
func (img Image) FromRegistry(ref string) bool {
	named, err := reference.ParseNormalizedNamed(ref)
	return err == nil && fromRegistry(named, img.ID, img.RepoDigests)
}

func fromRegistry(named reference.Named, id string, digests []string) bool {
	return slices.ContainsFunc(digests, func(d string) bool {
		return repository(d) == named.Name() && !strings.HasSuffix(d, "@"+id)
	})
}

// TagTimeout is how long a node waits for a registry to say what a tag stands for, if it has an image of that name.
const TagTimeout = 5 * time.Second

// Digest asks the registry for the digest and platforms of ref. If the registry does not have the image,
// or does not answer, but Pin knows ref, they are those of the image's config, whose digest is the ID.
func (s *Store) Digest(ctx context.Context, ref string, auth credentials.Registry) (v1.Descriptor, []v1.Platform, error) {
	named, err := parseName(ref)
	if err != nil {
		return v1.Descriptor{}, nil, err
	}
	var desc v1.Descriptor
	var platforms []v1.Platform
	c, _, local := s.pin(ref)
	asking := ctx
	if local { // or each deploy on a host without internet would wait for all retries
		var cancel context.CancelFunc
		asking, cancel = context.WithTimeout(ctx, TagTimeout)
		defer cancel()
	}
	err = s.registries.Read(asking, named, auth, s.log, func(source registries.Source) (err error) {
		desc, platforms, err = s.lookUp(asking, source, named)
		return err
	})
	if err == nil {
		return desc, platforms, nil
	}
	if !local || ctx.Err() != nil {
		return desc, platforms, registryError(ctx, named, err)
	}
	return v1.Descriptor{MediaType: types.DockerConfigJSON, Digest: v1.Hash{Algorithm: "sha256", Hex: hexOf(c.id)}, Size: int64(len(c.raw))},
		[]v1.Platform{{OS: c.parsed.OS, Architecture: c.parsed.Architecture, Variant: c.parsed.Variant}}, nil
}
