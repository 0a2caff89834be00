// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	cerrdefs "github.com/containerd/errdefs"
	registrytypes "github.com/docker/docker/api/types/registry"

	"satld/image"
	"satld/swarmspec"
)

// storedImages has the images that were pulled or fetched.
type storedImages struct {
	Images
	pull  error // nil: the registry has every image
	mu    sync.Mutex
	have  map[string]bool
	pulls int
}

func (s *storedImages) Get(ref string) (image.Image, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.have[ref] {
		return image.Image{}, cerrdefs.ErrNotFound.WithMessage("No such image: " + ref)
	}
	return image.Image{ID: ref}, nil
}

func (s *storedImages) Pull(_ context.Context, ref, _ string, _ image.Auth, _ image.Progress) (image.Image, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.pulls++
	return image.Image{ID: ref}, s.pull
}

func (s *storedImages) add(ref string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.have[ref] = true
}

// TestEnsureImage checks where the image of a task comes from.
func TestEnsureImage(t *testing.T) {
	refused, nowhere := errors.New("connection refused"), cerrdefs.ErrNotFound.WithMessage("no other node has the image")
	pinned := "shop:1@sha256:" + strings.Repeat("a", 64)
	for name, c := range map[string]struct {
		ref, auth      string
		have           bool
		pull, fetch    error
		pulls, fetches int
		want           string // the error
	}{
		"stored":                     {ref: pinned, have: true},
		"in a registry":              {ref: pinned, pulls: 1},
		"on another node only":       {ref: pinned, auth: swarmspec.FromCluster, fetches: 1},
		"on no node":                 {ref: pinned, auth: swarmspec.FromCluster, fetch: nowhere, fetches: 1, want: "get image " + pinned + " from another node: no other node has the image"},
		"the registry is down":       {ref: pinned, pull: refused, pulls: 1, fetches: 1},
		"without a digest":           {ref: "shop:1", pull: refused, pulls: 1, want: "pull image shop:1: connection refused"},
		"neither registry nor nodes": {ref: pinned, pull: refused, fetch: nowhere, pulls: 1, fetches: 1, want: "pull image " + pinned + ": connection refused; get image " + pinned + " from another node: no other node has the image"},
	} {
		t.Run(name, func(t *testing.T) {
			images := &storedImages{pull: c.pull, have: map[string]bool{c.ref: c.have}}
			fetches := 0
			leader := &fakeLeader{fetch: func(ref string) error {
				fetches++
				if c.fetch == nil {
					images.add(ref)
				}
				return c.fetch
			}}
			e := &taskExecutor{images: images, leader: leader, log: logger{slog.New(slog.DiscardHandler)}}
			img, err := e.EnsureImage(t.Context(), c.ref, "", c.auth)
			if c.want == "" && (err != nil || img.ID != c.ref) || c.want != "" && (err == nil || err.Error() != c.want) {
				t.Errorf("returned %q, %v", img.ID, err)
			}
			if images.pulls != c.pulls || fetches != c.fetches {
				t.Errorf("pulled %d times, fetched %d times", images.pulls, fetches)
			}
		})
	}
}

// TestSharedFetch checks that the tasks of a node share a transfer.
func TestSharedFetch(t *testing.T) {
	images := &storedImages{have: map[string]bool{}}
	var fetches atomic.Int32
	e := &taskExecutor{images: images, log: logger{slog.New(slog.DiscardHandler)}, leader: &fakeLeader{fetch: func(ref string) error {
		fetches.Add(1)
		images.add(ref)
		return nil
	}}}
	var wg sync.WaitGroup
	for range 20 {
		wg.Go(func() {
			if _, err := e.EnsureImage(t.Context(), "shop@sha256:a", "", swarmspec.FromCluster); err != nil {
				t.Error(err)
			}
		})
	}
	wg.Wait()
	if n := fetches.Load(); n != 1 {
		t.Errorf("fetched %d times", n)
	}
}

// TestFromCluster checks what an older satld makes of it: a pull without credentials.
func TestFromCluster(t *testing.T) {
	a, err := registrytypes.DecodeAuthConfig(swarmspec.FromCluster)
	if err != nil || *a != (registrytypes.AuthConfig{ServerAddress: "cluster"}) {
		t.Errorf("decoded to %+v, %v", a, err)
	}
}
