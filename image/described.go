// SPDX-License-Identifier: BSD-2-Clause

package image

import (
	"encoding/json"
	"fmt"
	"path"
	"slices"

	"github.com/distribution/reference"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/types"
	ocispec "github.com/opencontainers/image-spec/specs-go/v1"

	"satld/internal/util/fault"
)

// described is an image as its archive describes it.
type described struct {
	config string   // member with the config
	digest string   // expected digest of the config, or "" for any
	tags   []string // as given in the archive
	layers []string // members, lowest first
}

func (d described) String() string {
	if len(d.tags) > 0 {
		return d.tags[0]
	}
	return path.Base(d.config)
}

// images returns the images of the archive for the wanted platforms, or all if none is wanted.
func (a *archiveFile) images(wanted []ocispec.Platform) (images []described, err error) {
	if len(wanted) == 0 {
		return a.describedImages(Platforms())
	}
	all, err := a.describedImages(wanted)
	if err != nil {
		return nil, err
	}
	for _, d := range all {
		c, err := a.config(d)
		if err != nil {
			return nil, fmt.Errorf("loading image %s: %w", d, err)
		}
		if slices.ContainsFunc(wanted, func(want ocispec.Platform) bool { return matches(want, platformOf(c.parsed)) }) {
			images = append(images, d)
		}
	}
	if len(images) == 0 {
		return nil, fault.NotFound("the archive has no image for %s", describe(wanted))
	}
	return images, nil
}

// describedImages returns the images that the archive describes, and of a list of images that for the first
// possible one of the platforms. If it has both descriptions, as archives of newer versions of Docker do, that of
// `docker save` is used.
func (a *archiveFile) describedImages(preferred []ocispec.Platform) ([]described, error) {
	switch {
	case a.has("manifest.json"):
		return a.dockerImages()
	case a.has("index.json"):
		return a.ociImages(preferred)
	}
	return nil, fault.Invalid("invalid image archive: it has neither manifest.json (docker save) nor index.json (OCI image layout)")
}

func (a *archiveFile) config(d described) (config, error) {
	raw, err := a.read(d.config)
	if err != nil {
		return config{}, err
	}
	return parseConfig(raw, d.digest)
}

// image reads the config and the names of an image that can run here.
func (a *archiveFile) image(d described) (namedImage, error) {
	c, err := a.config(d)
	if err != nil {
		return namedImage{}, err
	}
	if err := runsHere(c.parsed); err != nil {
		return namedImage{}, err
	}
	if n := len(c.layerIDs()); n != len(d.layers) {
		return namedImage{}, fault.Invalid("invalid image archive: the image has %d layers, the archive names %d", n, len(d.layers))
	}
	img := namedImage{config: c}
	for _, tag := range d.tags {
		name, err := parseTag(tag)
		if err != nil {
			return namedImage{}, err
		}
		if !slices.Contains(img.tags, name.String()) {
			img.tags = append(img.tags, name.String())
		}
	}
	return img, nil
}

// savedImage is an image in the manifest.json of a `docker save` archive.
type savedImage struct {
	Config   string
	RepoTags []string
	Layers   []string
}

func (a *archiveFile) dockerImages() ([]described, error) {
	data, err := a.read("manifest.json")
	if err != nil {
		return nil, err
	}
	manifest, err := parseManifest[[]savedImage](data)
	if err != nil {
		return nil, err
	}
	var images []described
	for _, m := range manifest {
		images = append(images, described{config: m.Config, tags: m.RepoTags, layers: m.Layers})
	}
	if len(images) == 0 {
		return nil, fault.Invalid("invalid image archive: manifest.json names no image")
	}
	return images, nil
}

// Annotations that name an image in an OCI layout. containerd's is the full
// name; the other one is either that or only a tag.
const (
	annotationName = "io.containerd.image.name"
	annotationRef  = "org.opencontainers.image.ref.name"
)

func (a *archiveFile) ociImages(preferred []ocispec.Platform) ([]described, error) {
	data, err := a.read("index.json")
	if err != nil {
		return nil, err
	}
	index, err := parseManifest[v1.IndexManifest](data)
	if err != nil {
		return nil, err
	}
	var images []described
	for _, desc := range index.Manifests {
		d, err := a.ociImage(desc, preferred, 0)
		if err != nil {
			return nil, err
		}
		if name := desc.Annotations[annotationName]; name != "" {
			d.tags = []string{name}
		} else if name := desc.Annotations[annotationRef]; hasTag(name) {
			d.tags = []string{name}
		}
		images = append(images, d)
	}
	if len(images) == 0 {
		return nil, fault.Invalid("invalid image archive: index.json names no image")
	}
	return images, nil
}

// hasTag reports whether name is a name with a tag, rather than only a tag.
func hasTag(name string) bool {
	named, err := reference.ParseNormalizedNamed(name)
	if err != nil {
		return false
	}
	_, ok := named.(reference.Tagged)
	return ok
}

// maxIndexDepth bounds the nesting of image lists that have no media type.
const maxIndexDepth = 4

// ociImage follows a descriptor to the image for a preferred platform.
func (a *archiveFile) ociImage(desc v1.Descriptor, preferred []ocispec.Platform, depth int) (described, error) {
	data, err := a.blob(desc.Digest)
	if err != nil {
		return described{}, err
	}
	if isIndex(desc.MediaType, data) {
		entries, err := manifestList{data, a.blob}.entries(preferred)
		if err != nil {
			return described{}, err
		}
		chosen, ok := choose(entries, preferred)
		if !ok || depth == maxIndexDepth {
			return described{}, fault.Invalid("invalid image archive: it has no image for %s", describe(preferred))
		}
		return a.ociImage(chosen.Descriptor, preferred, depth+1)
	}
	manifest, err := parseManifest[v1.Manifest](data)
	if err != nil {
		return described{}, err
	}
	d := described{config: blobPath(manifest.Config.Digest), digest: manifest.Config.Digest.String()}
	for _, l := range manifest.Layers {
		d.layers = append(d.layers, blobPath(l.Digest))
	}
	return d, nil
}

func blobPath(h v1.Hash) string { return path.Join("blobs", h.Algorithm, h.Hex) }

// blob reads a small blob and verifies its digest.
func (a *archiveFile) blob(h v1.Hash) ([]byte, error) {
	data, err := a.read(blobPath(h))
	if err != nil {
		return nil, err
	}
	if digestOf(data) != h.String() {
		return nil, fault.Invalid("invalid image archive: the content of %s is %s", blobPath(h), digestOf(data))
	}
	return data, nil
}

func isIndex(t types.MediaType, data []byte) bool {
	if t != "" {
		return t.IsIndex()
	}
	var probe struct{ Manifests []json.RawMessage }
	return json.Unmarshal(data, &probe) == nil && probe.Manifests != nil
}

func parseManifest[T any](data []byte) (T, error) {
	var m T
	if err := json.Unmarshal(data, &m); err != nil {
		return m, fault.Invalid("invalid image archive: %v", err)
	}
	return m, nil
}
