// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"cmp"
	"context"
	"time"

	cerrdefs "github.com/containerd/errdefs"
	v1 "github.com/google/go-containerregistry/pkg/v1"

	"satld/image"
	"satld/internal/host/fstree"
	"satld/internal/model/credentials"
)

type fakeImages struct {
	swept bool // Sweep was called
	Images
	j    *journal // nil: calls are not recorded
	busy func() error
	only string // the container whose root is busy; "": all
	root string // "": /root

	mountErr func() error // nil: Mount succeeds

	startPeriod, interval time.Duration // of every image's HEALTHCHECK
	noHealthcheck         bool

	labels  map[string]string   // of every image
	volumes map[string]struct{} // of every image
}

func (f *fakeImages) Get(ref string) (image.Image, error) {
	if ref == "missing:1" {
		return image.Image{}, cerrdefs.ErrNotFound.WithMessage("No such image: " + ref)
	}
	probe := &v1.HealthConfig{Test: []string{"CMD", "/image-probe"}, StartPeriod: f.startPeriod, Interval: f.interval}
	if f.noHealthcheck {
		probe = nil
	}
	return image.Image{ID: "sha256:1", Config: v1.ConfigFile{Config: v1.Config{
		Cmd: []string{"/app"}, Env: []string{"PATH=/bin", "A=1"}, WorkingDir: "/srv", User: "web", Labels: f.labels, Volumes: f.volumes,
		Healthcheck: probe,
	}}}, nil
}
func (*fakeImages) Pull(context.Context, string, string, credentials.Registry, image.Progress) (image.Image, error) {
	return image.Image{}, cerrdefs.ErrNotFound.WithMessage("No such image: missing:1")
}
func (f *fakeImages) Mount(context.Context, string, string) (string, error) {
	f.j.add("mount")
	if f.mountErr != nil {
		return "", f.mountErr()
	}
	return cmp.Or(f.root, "/nonexistent/root"), nil
}
func (f *fakeImages) Unmount(context.Context, string) error {
	f.j.add("unmount")
	return f.held()
}
func (f *fakeImages) Release(_ context.Context, id string) error {
	f.j.add("release")
	if f.only != "" && id != f.only {
		return nil
	}
	return f.held()
}
func (f *fakeImages) held() error {
	if f.busy == nil {
		return nil
	}
	return f.busy()
}
func (f *fakeImages) Sweep(context.Context, map[string]bool) error {
	f.swept = true
	return nil
}

func (*fakeImages) Layers(string) (fstree.Stack, error) { return nil, nil }
