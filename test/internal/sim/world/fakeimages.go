// SPDX-License-Identifier: BSD-2-Clause

package world

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/containerd/errdefs"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/opencontainers/go-digest"

	"satld/api"
	"satld/executor"
	"satld/image"
	"satld/internal/host/fstree"
	"satld/internal/model/credentials"
	"satld/internal/util/loop"
	"satld/test/internal/schedule"
)

const (
	missingImage = "registry.invalid/missing"
	pullTime     = 2 * time.Second
)

func imageOf(s schedule.Service) string {
	if s[schedule.App] == schedule.Missing {
		return fmt.Sprint(missingImage, ":", s[schedule.Version])
	}
	return fmt.Sprint("registry.invalid/app:", s[schedule.Version])
}

// fakeImages has the images of a machine. Calls that no task needs panic.
type fakeImages struct {
	executor.Images
	d *daemon
}

func (f fakeImages) Get(ref string) (image.Image, error) {
	time.Sleep(time.Millisecond) // or else a rejected task and its successor have the same age
	id := ref
	if !strings.HasPrefix(ref, "sha256:") {
		id = digest.FromString(ref).String()
	}
	return image.Image{ID: id, Config: v1.ConfigFile{Config: v1.Config{Cmd: []string{"/app"}}}}, f.d.act(func(m *machine) error {
		if !m.images[id] {
			return errdefs.ErrNotFound.WithMessage("No such image: " + ref)
		}
		return nil
	})
}

func (f fakeImages) Pull(ctx context.Context, ref, _ string, _ credentials.Registry, _ image.Progress) (image.Image, error) {
	for stalled := true; stalled; {
		if !loop.Sleep(ctx, pullTime) {
			return image.Image{}, ctx.Err()
		}
		if err := f.d.m.write(); err != nil {
			return image.Image{}, err
		}
		f.d.m.w.locked(func() {
			if stalled = within(0, f.d.m.pullsStall); !stalled && !strings.HasPrefix(ref, missingImage) {
				f.d.m.images[digest.FromString(ref).String()] = true
			}
		})
	}
	return f.Get(ref)
}

func (f fakeImages) Mount(_ context.Context, _, id string) (string, error) {
	if err := f.d.m.write(); err != nil {
		f.d.m.w.locked(func() {
			if p := f.d.m.processes[id]; p != nil {
				p.refusedRestart = true
			}
		})
		return "", err
	}
	root := filepath.Join(f.d.m.w.Dir, "root")
	if err := os.MkdirAll(root, 0o700); err != nil {
		return "", err
	}
	// The executor looks for the program before a start, and passes what is in /dev.
	if err := os.Symlink("/dev/app", filepath.Join(root, "app")); err != nil && !errors.Is(err, fs.ErrExist) {
		return "", err
	}
	return root, nil
}

func (fakeImages) Layers(string) (fstree.Stack, error)          { return nil, nil }
func (fakeImages) Unmount(context.Context, string) error        { return nil }
func (fakeImages) Release(context.Context, string) error        { return nil }
func (fakeImages) Sweep(context.Context, map[string]bool) error { return nil }

// apiImages is what the admission of services needs.
type apiImages struct {
	api.Images
	own fakeImages
}

func (a apiImages) Get(ref string) (image.Image, error) { return a.own.Get(ref) }
func (apiImages) Pin(string) (string, bool)             { return "", false }
func (apiImages) Driver(string) string                  { return "fake" }

func (apiImages) Layers(string) (fstree.Stack, error)         { return nil, errors.ErrUnsupported }
func (apiImages) Manifests(string) (image.Manifests, error)   { return nil, errdefs.ErrNotImplemented }
func (apiImages) KeepManifests(string, image.Manifests) error { return errdefs.ErrNotImplemented }
