// SPDX-License-Identifier: BSD-2-Clause

package image

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"github.com/distribution/reference"
	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/partial"
	"github.com/google/go-containerregistry/pkg/v1/remote"
	"github.com/google/go-containerregistry/pkg/v1/remote/transport"
	"github.com/google/go-containerregistry/pkg/v1/static"
	"github.com/google/go-containerregistry/pkg/v1/types"
	"golang.org/x/sync/errgroup"

	"satld/internal/model/credentials"
)

// pushParallel is how many layers are uploaded at once, as in Docker.
const pushParallel = 5

// Push uploads the image with the name ref to its registry, with the layers that the
// registry lacks. It returns the digest and size of the manifest.
func (s *Store) Push(ctx context.Context, ref string, auth credentials.Registry, progress Progress) (v1.Descriptor, error) {
	named, err := parseTag(ref)
	if err != nil {
		return v1.Descriptor{}, err
	}
	images, err := s.images.hold(named.String())
	if err != nil {
		return v1.Descriptor{}, err
	}
	defer s.release(layersOf(images))
	target, err := s.registries.Reference(ctx, named)
	if err != nil {
		return v1.Descriptor{}, err
	}
	tell := serial(progress)
	layers := images[0].layerIDs()
	for _, id := range layers {
		tell("Preparing", shortID(id), 0, 0)
	}
	config := static.NewLayer(images[0].raw, types.DockerConfigJSON)
	manifest := v1.Manifest{SchemaVersion: 2, MediaType: types.DockerManifestSchema2, Layers: make([]v1.Descriptor, len(layers))}
	group, groupCtx := errgroup.WithContext(ctx)
	group.SetLimit(pushParallel)
	opts := s.registries.Options(groupCtx, target, auth)
	for i, id := range layers {
		group.Go(func() (err error) {
			manifest.Layers[i], err = s.layers.uploadLayer(groupCtx, target.Context(), id, tell, opts)
			return err
		})
	}
	group.Go(func() error { return remote.WriteLayer(target.Context(), config, opts...) })
	err = group.Wait()
	var desc *v1.Descriptor
	var raw []byte
	if err == nil {
		desc, err = partial.Descriptor(config)
	}
	if err == nil {
		manifest.Config = *desc
		raw, err = json.Marshal(manifest)
	}
	if err == nil {
		desc, err = putManifest(target, raw, s.registries.Options(ctx, target, auth))
	}
	if err != nil {
		return v1.Descriptor{}, pushError(ctx, named, err)
	}
	digest := canonicalName(named, desc.Digest)
	if err := s.images.notePush(images[0].id, named.String(), digest); err != nil {
		return v1.Descriptor{}, fmt.Errorf("pushing %s: %w", reference.FamiliarString(named), err)
	}
	s.noteManifests(digest, Manifests{raw})
	return *desc, nil
}

// notePush records the tag and digest under which a registry has an image, unless the image
// was removed.
func (c *catalog) notePush(id, tag, digest string) error {
	c.edit.Lock()
	defer c.edit.Unlock()
	x := c.index
	if !x.Images[id] {
		return c.update(x)
	}
	if x.Tags[tag] == id {
		x = x.withSupplied([]string{tag}, true)
	}
	return c.update(x.add(id, nil, []string{digest}))
}

// putManifest uploads an image's manifest and returns its description.
func putManifest(ref name.Reference, raw []byte, opts []remote.Option) (*v1.Descriptor, error) {
	if err := remote.Put(ref, rawManifest(raw), opts...); err != nil {
		return nil, err
	}
	return partial.Descriptor(static.NewLayer(raw, types.DockerManifestSchema2))
}

// rawManifest implements remote.Taggable.
type rawManifest []byte

func (m rawManifest) RawManifest() ([]byte, error) { return m, nil }

// pushError converts a registry's refusal of a push to Docker's message.
func pushError(ctx context.Context, named reference.Named, err error) error {
	var answer *transport.Error
	if ctx.Err() != nil || !errors.As(err, &answer) || len(answer.Errors) == 0 {
		return registryError(ctx, named, err)
	}
	code, message := string(answer.Errors[0].Code), answer.Errors[0].Message
	said := strings.ToLower(strings.ReplaceAll(code, "_", " "))
	if message != "" {
		said += ": " + message
	}
	if answer.Errors[0].Code == transport.UnauthorizedErrorCode {
		return errUnauthenticated("%s", said)
	}
	return fmt.Errorf("pushing %s: %s", reference.FamiliarString(named), said)
}

// RemoteTags lists the tags of a repository in its registry.
func (s *Store) RemoteTags(ctx context.Context, repository string, auth credentials.Registry) ([]string, error) {
	named, err := parseName(repository)
	if err != nil {
		return nil, err
	}
	ref, err := s.registries.Reference(ctx, named)
	if err != nil {
		return nil, err
	}
	tags, err := remote.List(ref.Context(), s.registries.Options(ctx, ref, auth)...)
	if err != nil {
		return nil, registryError(ctx, named, err)
	}
	return tags, nil
}
