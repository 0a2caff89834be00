// SPDX-License-Identifier: BSD-2-Clause

package image

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/distribution/reference"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/remote"
	ocispec "github.com/opencontainers/image-spec/specs-go/v1"
	"golang.org/x/sync/errgroup"

	"satld/internal/host/registries"
	"satld/internal/model/credentials"
	"satld/internal/model/reason"
	"satld/internal/util/fault"
)

// pullParallel is how many layers are fetched at once, as in Docker.
const pullParallel = 3

// Pull fetches ref from its registry, unpacks it once and tags it. platform selects the image of
// a multi-platform one; with "" it is the best one for this node. A failed pull leaves nothing
// behind.
func (s *Store) Pull(ctx context.Context, ref, platform string, auth credentials.Registry, progress Progress) (Image, error) {
	named, err := parseName(ref)
	if err != nil {
		return Image{}, err
	}
	wanted, err := ParsePlatform(platform)
	if err != nil {
		return Image{}, err
	}
	p := &pull{store: s, named: named, platform: platform, wanted: wanted, tell: serial(progress)}
	var img Image
	err = s.registries.Read(ctx, named, auth, s.log, func(source registries.Source) (err error) {
		img, err = p.from(ctx, source)
		return err
	})
	if err != nil {
		return Image{}, registryError(ctx, named, err)
	}
	return img, nil
}

// pull fetches one image.
type pull struct {
	store    *Store
	named    reference.Named
	platform string
	wanted   []ocispec.Platform
	tell     Progress
}

func (p *pull) from(ctx context.Context, source registries.Source) (Image, error) {
	s, named := p.store, p.named
	begin := func() { p.tell("Pulling from "+reference.FamiliarName(named), identifier(named), 0, 0) }
	s.claim(named.String())
	old, oldErr := s.Get(named.String())
	if oldErr == nil && satisfies(p.wanted[0], old.Platform()) {
		// Some registries refuse HEAD. Other failures occur again below.
		if head, err := source.Head(ctx); err == nil && slices.Contains(old.RepoDigests, familiar(canonicalName(named, head.Digest))) {
			begin()
			p.end(head.Digest, false)
			return old, nil
		}
	}
	desc, err := source.Manifest(ctx)
	if err != nil {
		return Image{}, err
	}
	begin()
	chosen, lists, err := p.platformImage(ctx, source, desc)
	if err != nil {
		return Image{}, err
	}
	c, blobs, err := fetchConfig(named, chosen)
	if err == nil {
		err = checkPlatform(c.parsed, reference.FamiliarString(named), p.platform)
	}
	if err != nil {
		return Image{}, err
	}
	manifest, err := chosen.RawManifest()
	if err != nil {
		return Image{}, err
	}
	s.layers.hold(c.layerIDs())
	defer s.release(c.layerIDs())
	if err := p.fetch(ctx, source, c.layerIDs(), blobs); err != nil {
		return Image{}, err
	}
	img := namedImage{config: c, digests: []string{canonicalName(named, desc.Digest)}}
	if _, ok := named.(reference.Tagged); ok {
		img.tags = []string{named.String()}
	}
	if err := s.images.add([]namedImage{img}); err != nil {
		return Image{}, err
	}
	s.noteManifests(img.digests[0], append(lists, manifest))
	p.end(desc.Digest, old.ID != c.id)
	return s.Get(c.id)
}

func (p *pull) end(digest v1.Hash, newer bool) {
	status := "Status: Image is up to date for "
	if newer {
		status = "Status: Downloaded newer image for "
	}
	p.tell("Digest: "+digest.String(), "", 0, 0)
	p.tell(status+reference.FamiliarString(p.named), "", 0, 0)
}

// platformImage returns the image that a registry described, or from a list the one for the first
// of the wanted platforms that has one, with the lists that lead to it.
func (p *pull) platformImage(ctx context.Context, source registries.Source, desc *remote.Descriptor) (img v1.Image, lists Manifests, err error) {
	name := reference.FamiliarString(p.named)
	if desc.MediaType.IsIndex() {
		entries, err := listAt(ctx, source, desc.Manifest).entries(p.wanted)
		if err != nil {
			return nil, nil, err
		}
		chosen, ok := choose(entries, p.wanted)
		if !ok {
			return nil, nil, fault.NotFound("%s for %s in the manifest list entries of %s: it is for %s",
				reason.NoMatchingManifest, describe(p.wanted), name, offered(entries))
		}
		if desc, err = source.Child(chosen.Digest).Manifest(ctx); err != nil {
			return nil, nil, err
		}
		lists = chosen.lists
	}
	if img, err = desc.Image(); err != nil {
		return nil, nil, fault.AsInvalid(fmt.Errorf("pulling %s: %w", name, err))
	}
	return img, lists, nil
}

// fetchConfig fetches an image's config and the descriptors of its layers, lowest
// first.
func fetchConfig(named reference.Named, img v1.Image) (config, []v1.Descriptor, error) {
	raw, err := img.RawConfigFile()
	if err != nil {
		return config{}, nil, err
	}
	id, err := img.ConfigName()
	if err != nil {
		return config{}, nil, err
	}
	c, err := parseConfig(raw, id.String())
	if err != nil {
		return config{}, nil, err
	}
	if err := runsHere(c.parsed); err != nil {
		return config{}, nil, err
	}
	manifest, err := img.Manifest()
	if err != nil {
		return config{}, nil, err
	}
	if n := len(c.layerIDs()); n != len(manifest.Layers) {
		return config{}, nil, fault.Invalid("invalid image %s: its config has %d layers, its manifest %d", reference.FamiliarString(named), n, len(manifest.Layers))
	}
	return c, manifest.Layers, nil
}

// fetch fetches the missing layers, which are held. blobs describes them.
func (p *pull) fetch(ctx context.Context, source registries.Source, diffIDs []string, blobs []v1.Descriptor) error {
	for _, b := range blobs {
		p.tell("Pulling fs layer", shortID(b.Digest.String()), 0, 0)
	}
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(pullParallel)
	for i, b := range blobs {
		group.Go(func() error { return p.layer(ctx, source, diffIDs[i], b) })
	}
	return group.Wait()
}

// layer fetches and unpacks a layer.
func (p *pull) layer(ctx context.Context, source registries.Source, diffID string, desc v1.Descriptor) error {
	show := shortID(desc.Digest.String())
	existed, err := p.store.layers.ensure(ctx, diffID, func(ctx context.Context) (io.ReadCloser, error) {
		body, err := source.Blob(ctx, desc, func(wait time.Duration) {
			p.tell(fmt.Sprintf("Retrying in %.0f second%s", wait.Seconds(), map[bool]string{true: "s"}[wait > time.Second]), show, 0, 0)
		})
		return &download{progressReader: progressReader{r: body, status: "Downloading", id: show, total: desc.Size, tell: p.tell}, Closer: body}, err
	})
	switch {
	case err != nil:
		return err
	case existed:
		p.tell("Already exists", show, 0, 0)
	default:
		p.store.layers.addBlob(diffID, desc)
		p.tell("Pull complete", show, 0, 0)
	}
	return nil
}

// download is a layer that is unpacked while it arrives.
type download struct {
	progressReader
	io.Closer
	done bool
}

func (d *download) Read(p []byte) (int, error) {
	n, err := d.progressReader.Read(p)
	if errors.Is(err, io.EOF) && !d.done {
		d.done = true
		d.tell("Download complete", d.id, 0, 0)
		d.tell("Extracting", d.id, d.total, d.total)
	}
	return n, err
}
