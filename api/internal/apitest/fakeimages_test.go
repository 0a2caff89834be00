// SPDX-License-Identifier: BSD-2-Clause

package apitest

import (
	"cmp"
	"context"
	"errors"
	"io"
	"strings"

	"github.com/containerd/errdefs"
	v1 "github.com/google/go-containerregistry/pkg/v1"

	"satld/cluster/imagecopy"
	"satld/image"
	"satld/internal/host/fstree"
	"satld/internal/model/credentials"
)

// fakeImages implements Images. Methods whose field is nil return ErrNotFound.
type fakeImages struct {
	imagecopy.Images // nil: not used

	pull   func(context.Context, string, credentials.Registry, image.Progress) (image.Image, error)
	push   func(string, credentials.Registry, image.Progress) (v1.Descriptor, error)
	remote []string // tags in the registry, of every repository
	load   func(context.Context, io.Reader, image.Progress) ([]image.Image, error)
	save   func(context.Context, []string, io.Writer) error
	imp    func(context.Context, io.Reader, string, string, []string) (image.Image, error)
	get    func(string) (image.Image, error)
	list   func() []image.Image
	tag    func(string, string) error
	remove func(context.Context, string, bool) ([]string, []string, error)
	digest func(context.Context, string, credentials.Registry) (v1.Descriptor, []v1.Platform, error)
	pinned map[string]string // by reference
	layers int64
	// storage drivers by container; the key "" is the one of new containers
	drivers map[string]string
}

func noImage(ref string) error { return errdefs.ErrNotFound.WithMessage("No such image: " + ref) }

func (f *fakeImages) Pull(ctx context.Context, ref, _ string, auth credentials.Registry, p image.Progress) (image.Image, error) {
	if f.pull == nil {
		return image.Image{}, noImage(ref)
	}
	return f.pull(ctx, ref, auth, p)
}

func (f *fakeImages) Push(_ context.Context, ref string, auth credentials.Registry, p image.Progress) (v1.Descriptor, error) {
	if f.push == nil {
		return v1.Descriptor{}, noImage(ref)
	}
	return f.push(ref, auth, p)
}

func (f *fakeImages) RemoteTags(_ context.Context, repository string, _ credentials.Registry) ([]string, error) {
	if f.remote == nil {
		return nil, noImage(repository)
	}
	return f.remote, nil
}

// Load has an archive with bb:1 if a platform is chosen.
func (f *fakeImages) Load(ctx context.Context, r io.Reader, chosen []string, p image.Progress) ([]image.Image, error) {
	if len(chosen) > 0 {
		if err := bbImage().CheckPlatform("bb:1", chosen[0]); err != nil {
			return nil, err
		}
	}
	if f.load == nil {
		return nil, errdefs.ErrInvalidArgument
	}
	return f.load(ctx, r, p)
}

func (f *fakeImages) Save(ctx context.Context, refs []string, w io.Writer) error {
	if f.save == nil {
		return noImage(strings.Join(refs, " "))
	}
	return f.save(ctx, refs, w)
}

func (f *fakeImages) Import(ctx context.Context, r io.Reader, ref, _, message string, changes []string) (image.Image, error) {
	if f.imp == nil {
		return image.Image{}, errdefs.ErrInvalidArgument
	}
	return f.imp(ctx, r, ref, message, changes)
}

func (f *fakeImages) Get(ref string) (image.Image, error) {
	if f.get == nil {
		return image.Image{}, noImage(ref)
	}
	return f.get(ref)
}

func (f *fakeImages) Pin(ref string) (string, bool) {
	pinned, ok := f.pinned[ref]
	return pinned, ok
}

func (f *fakeImages) List() []image.Image {
	if f.list == nil {
		return nil
	}
	return f.list()
}

func (f *fakeImages) Tag(ref, target string) error {
	if f.tag == nil {
		return noImage(ref)
	}
	return f.tag(ref, target)
}

func (f *fakeImages) Remove(ctx context.Context, ref string, force bool) ([]string, []string, error) {
	if f.remove == nil {
		return nil, nil, noImage(ref)
	}
	return f.remove(ctx, ref, force)
}

func (f *fakeImages) Digest(ctx context.Context, ref string, auth credentials.Registry) (v1.Descriptor, []v1.Platform, error) {
	if f.digest == nil {
		return v1.Descriptor{}, nil, noImage(ref)
	}
	return f.digest(ctx, ref, auth)
}

func (f *fakeImages) Driver(containerID string) string {
	return cmp.Or(f.drivers[containerID], "overlay2")
}

func (f *fakeImages) LayersSize() int64 { return f.layers }

func (*fakeImages) Layers(string) (fstree.Stack, error)         { return nil, errors.ErrUnsupported }
func (*fakeImages) Manifests(string) (image.Manifests, error)   { return nil, errdefs.ErrNotImplemented }
func (*fakeImages) KeepManifests(string, image.Manifests) error { return errdefs.ErrNotImplemented }
