// SPDX-License-Identifier: BSD-2-Clause

package image

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/distribution/reference"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/remote"
	ocispec "github.com/opencontainers/image-spec/specs-go/v1"
	"golang.org/x/sync/errgroup"
	"golang.org/x/sys/unix"

	"satld/internal/fault"
	"satld/internal/loop"
)

// pullParallel is how many layers are fetched at once, as in Docker.
const pullParallel = 3

// layerTries is how often a layer is requested when the connection breaks.
const layerTries = 3

// Pull fetches ref from its registry, unpacks it once and tags it. platform selects the image of
// a multi-platform one; with "" it is the best one for this node. A failed pull leaves nothing
// behind.
func (s *Store) Pull(ctx context.Context, ref, platform string, auth Auth, progress Progress) (Image, error) {
	named, err := parseName(ref)
	if err != nil {
		return Image{}, err
	}
	wanted, err := ParsePlatform(platform)
	if err != nil {
		return Image{}, err
	}
	tell := serial(progress)
	desc, err := s.registries.describe(ctx, named, auth)
	if err != nil {
		return Image{}, err
	}
	tell("Pulling from "+reference.FamiliarName(named), identifier(named), 0, 0)
	source, err := platformImage(ctx, named, desc, wanted)
	if err != nil {
		return Image{}, err
	}
	c, blobs, err := fetchConfig(ctx, named, source)
	if err == nil {
		err = checkPlatform(c.parsed, reference.FamiliarString(named), platform)
	}
	if err != nil {
		return Image{}, err
	}
	s.layers.hold(c.layerIDs())
	defer s.release(c.layerIDs())
	p := &pull{image: source, layers: s.layers, tell: tell}
	if err := p.fetch(ctx, c.layerIDs(), blobs); err != nil {
		return Image{}, registryError(ctx, named, err)
	}
	img := namedImage{config: c, digests: []string{canonicalName(named, desc.Digest)}}
	if _, ok := named.(reference.Tagged); ok {
		img.tags = []string{named.String()}
	}
	status := "Status: Downloaded newer image for "
	if old, err := s.Get(named.String()); err == nil && old.ID == c.id {
		status = "Status: Image is up to date for "
	}
	if err := s.images.add([]namedImage{img}); err != nil {
		return Image{}, fmt.Errorf("pulling %s: %w", reference.FamiliarString(named), err)
	}
	tell("Digest: "+desc.Digest.String(), "", 0, 0)
	tell(status+reference.FamiliarString(named), "", 0, 0)
	return s.Get(c.id)
}

// platformImage returns the image that a registry described, or from a list the one for the first
// of the wanted platforms that has one.
func platformImage(ctx context.Context, named reference.Named, desc *remote.Descriptor, wanted []ocispec.Platform) (v1.Image, error) {
	if !desc.MediaType.IsIndex() {
		img, err := desc.Image()
		if err != nil {
			return nil, fault.AsInvalid(fmt.Errorf("pulling %s: %w", reference.FamiliarString(named), err))
		}
		return img, nil
	}
	list, err := manifestList(named, desc)
	if err != nil {
		return nil, err
	}
	chosen, ok := choose(list.Manifests, wanted)
	if !ok {
		return nil, fault.NotFound("no matching manifest for %s in the manifest list entries of %s", describe(wanted), reference.FamiliarString(named))
	}
	index, err := desc.ImageIndex()
	if err != nil {
		return nil, registryError(ctx, named, err)
	}
	img, err := index.Image(chosen.Digest)
	if err != nil {
		return nil, registryError(ctx, named, err)
	}
	return img, nil
}

// fetchConfig fetches an image's config and the descriptors of its layers, lowest
// first.
func fetchConfig(ctx context.Context, named reference.Named, img v1.Image) (config, []v1.Descriptor, error) {
	raw, err := img.RawConfigFile()
	if err != nil {
		return config{}, nil, registryError(ctx, named, err)
	}
	id, err := img.ConfigName()
	if err != nil {
		return config{}, nil, registryError(ctx, named, err)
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
		return config{}, nil, registryError(ctx, named, err)
	}
	if n := len(c.layerIDs()); n != len(manifest.Layers) {
		return config{}, nil, fault.Invalid("invalid image %s: its config has %d layers, its manifest %d", reference.FamiliarString(named), n, len(manifest.Layers))
	}
	return c, manifest.Layers, nil
}

// pull fetches the layers of one image.
type pull struct {
	image  v1.Image
	layers *layerStore
	tell   Progress
}

// fetch fetches the missing layers, which are held. blobs describes them.
func (p *pull) fetch(ctx context.Context, diffIDs []string, blobs []v1.Descriptor) error {
	for _, b := range blobs {
		p.tell("Pulling fs layer", shortID(b.Digest.String()), 0, 0)
	}
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(pullParallel)
	for i, b := range blobs {
		group.Go(func() error { return p.layer(ctx, diffIDs[i], b) })
	}
	return group.Wait()
}

// layer fetches and unpacks a layer, with retries if the connection breaks.
func (p *pull) layer(ctx context.Context, diffID string, desc v1.Descriptor) error {
	show := shortID(desc.Digest.String())
	blob, err := p.image.LayerByDigest(desc.Digest)
	if err != nil {
		return err
	}
	for try := 1; ; try++ {
		existed, err := p.layers.ensure(ctx, diffID, func(ctx context.Context) (io.ReadCloser, error) {
			body, err := blob.Compressed() // verifies the digest while reading
			if err != nil {
				return nil, err
			}
			return &download{
				progressReader: progressReader{r: body, status: "Downloading", id: show, total: desc.Size, tell: p.tell},
				body:           body,
				stop:           context.AfterFunc(ctx, func() { body.Close() }), // unblocks a Read
			}, nil
		})
		switch {
		case err == nil && existed:
			p.tell("Already exists", show, 0, 0)
			return nil
		case err == nil:
			p.layers.addBlob(diffID, desc)
			p.tell("Pull complete", show, 0, 0)
			return nil
		case try == layerTries || ctx.Err() != nil || !brokenConnection(err):
			return err
		}
		p.tell(fmt.Sprintf("Retrying in %d second%s", try, map[bool]string{true: "s"}[try > 1]), show, 0, 0)
		if !loop.Sleep(ctx, time.Duration(try)*time.Second) {
			return err
		}
	}
}

// brokenConnection reports whether a retry may help.
func brokenConnection(err error) bool {
	return errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, errStalled) || errors.Is(err, unix.ECONNRESET)
}

// download is a layer that is unpacked while it arrives.
type download struct {
	progressReader
	body io.ReadCloser
	stop func() bool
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

func (d *download) Close() error {
	d.stop()
	return d.body.Close()
}
