// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	cerrdefs "github.com/containerd/errdefs"
	registrytypes "github.com/docker/docker/api/types/registry"
	"github.com/moby/swarmkit/v2/agent/exec"
	"github.com/moby/swarmkit/v2/api"
	"github.com/opencontainers/go-digest"

	"satld/image"
	"satld/internal/model/condition"
	"satld/internal/model/credentials"
	"satld/internal/model/reason"
	"satld/internal/util/fault"
	"satld/internal/util/loop"
	"satld/swarmspec"
)

// storedImages has the images that were pulled or fetched.
type storedImages struct {
	Images
	pull  error // nil: the registry has every image
	mu    sync.Mutex
	have  map[string]bool
	pulls int

	digests []string // of every image
}

func (s *storedImages) Get(ref string) (image.Image, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.have[ref] {
		return image.Image{}, cerrdefs.ErrNotFound.WithMessage("No such image: " + ref)
	}
	return image.Image{ID: ref, RepoDigests: s.digests}, nil
}

func (s *storedImages) Pull(_ context.Context, ref, _ string, _ credentials.Registry, _ image.Progress) (image.Image, error) {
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

func testSource(images Images, leader Leader) *imageSource {
	return newImageSource(images, leader, newBackground(), logger{slog.New(slog.DiscardHandler)})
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
			e := &taskExecutor{source: testSource(images, leader)}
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

func TestRebuiltImageHasOtherDigest(t *testing.T) {
	refused, missing := errors.New("connection refused"), cerrdefs.ErrNotFound
	pulled := []string{"shop@sha256:" + strings.Repeat("b", 64)}
	for name, c := range map[string]struct {
		auth    string
		pull    error
		digests []string
		differs bool
	}{
		"built on a node":           {auth: swarmspec.FromCluster, differs: true},
		"built, without a registry": {pull: refused, differs: true},
		"replaced in its registry":  {pull: missing, digests: pulled, differs: true},
		"its registry is only down": {pull: refused, digests: pulled},
	} {
		images := &storedImages{pull: c.pull, have: map[string]bool{"shop:1": true}, digests: c.digests}
		source := testSource(images, &fakeLeader{fetch: func(string) error { return missing }})
		_, err := source.ensure(t.Context(), imageRequest{ref: "shop:1@sha256:" + strings.Repeat("a", 64), auth: c.auth})
		if err == nil || reason.OtherDigest.Caused(err) != c.differs {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// TestSharedFetch checks that the tasks of a node share a transfer.
func TestSharedFetch(t *testing.T) {
	images := &storedImages{have: map[string]bool{}}
	var fetches atomic.Int32
	e := &taskExecutor{source: testSource(images, &fakeLeader{fetch: func(ref string) error {
		fetches.Add(1)
		images.add(ref)
		return nil
	}})}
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

// slowRegistry has a newer image for each tag. It answers after one delay, and sends it after another.
type slowRegistry struct {
	Images
	local        image.Image
	answer, send time.Duration
	err          error
	pulls        atomic.Int32
}

func (s *slowRegistry) Get(string) (image.Image, error) { return s.local, nil }

func (s *slowRegistry) Pull(ctx context.Context, _, _ string, _ credentials.Registry, progress image.Progress) (image.Image, error) {
	s.pulls.Add(1)
	if loop.Sleep(ctx, s.answer) {
		progress("Pulling", "", 0, 0)
		loop.Sleep(ctx, s.send)
	}
	return image.Image{ID: "new"}, cmp.Or(ctx.Err(), s.err)
}

var pulled = image.Image{ID: "old", RepoDigests: []string{"shop@" + digest.FromString("shop").String()}}

// The tasks of one version of a service ask once whether their tag has moved.
func TestMovedTag(t *testing.T) {
	for name, c := range map[string]struct {
		ref      string
		registry *slowRegistry
		want     string
		pulls    int32
		took     time.Duration
	}{
		"moved":              {"shop:1", &slowRegistry{local: pulled, answer: time.Second, send: time.Hour}, "new", 1, time.Hour + time.Second},
		"refused":            {"shop:1", &slowRegistry{local: pulled, answer: time.Second, err: errors.New("refused")}, "old", 1, time.Second},
		"no answer":          {"shop:1", &slowRegistry{local: pulled, answer: time.Hour}, "old", 1, image.TagTimeout},
		"pinned":             {"shop:1@sha256:1", &slowRegistry{local: pulled}, "old", 0, 0},
		"another repository": {"other:1", &slowRegistry{local: pulled}, "old", 0, 0},
		"built here":         {"shop:1", &slowRegistry{local: image.Image{ID: "old"}}, "old", 0, 0},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := testSource(c.registry, nil)
				start := func(version string) string {
					img, err := s.ensure(t.Context(), imageRequest{ref: c.ref, version: version})
					if err != nil {
						t.Error(err)
					}
					return img.ID
				}
				begun := time.Now()
				var tasks sync.WaitGroup
				for range 20 {
					tasks.Go(func() {
						if got := start("1"); got != c.want {
							t.Errorf("got the %s image", got)
						}
					})
				}
				tasks.Wait()
				start("1") // a restart
				if n, took := c.registry.pulls.Load(), time.Since(begun); n != c.pulls || took != c.took {
					t.Errorf("%d pulls in %s", n, took)
				}
				start("2")
				if n := c.registry.pulls.Load(); n != 2*c.pulls {
					t.Errorf("%d pulls after an update", n)
				}
			})
		})
	}
}

// A long pull reports each minute that it goes on, and survives the calls of Prepare, but not the task.
func TestLongPull(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		images := &slowRegistry{local: pulled, send: 30*time.Minute + time.Second}
		e := &taskExecutor{source: testSource(images, nil), supervisor: &supervisor{registry: newRegistry()}}
		spec := api.TaskSpec{Runtime: &api.TaskSpec_Container{Container: &api.ContainerSpec{Image: "shop:1"}}}
		c := &controller{executor: e}
		c.latest.Store(&api.Task{ServiceID: "a", Spec: spec})
		pull := func(ctx context.Context) error { _, err := c.awaitImage(ctx); return err }
		if withTimeout(t.Context(), time.Millisecond, pull) == nil {
			t.Fatal("the pull has ended at once")
		}
		pulled := make(chan error)
		go func() { pulled <- pull(t.Context()) }()
		for minute := range time.Duration(30) {
			time.Sleep(time.Minute)
			synctest.Wait()
			if got, text, _ := c.Condition(api.TaskStatePreparing); got.Cause != condition.GettingImage || text != fmt.Sprint("still getting the image after ", (minute+1)*time.Minute) {
				t.Fatalf("in minute %d: %+v, %q", minute, got, text)
			}
		}
		if err := <-pulled; err != nil || images.pulls.Load() != 1 {
			t.Errorf("got %v after %d pulls", err, images.pulls.Load())
		}
		c = &controller{executor: e}
		c.latest.Store(&api.Task{ServiceID: "b", Spec: spec})
		if withTimeout(t.Context(), time.Minute, pull) == nil {
			t.Fatal("the pull has ended too early")
		}
		if err := c.Close(); err != nil {
			t.Fatal(err)
		}
		if _, err := c.transfer.wait(t.Context()); !errors.Is(err, context.Canceled) {
			t.Errorf("the pull of a closed task ended with %v", err)
		}
	})
}

// outage is a registry whose name does not resolve for some pulls.
type outage struct {
	Images
	failures atomic.Int32
}

func (*outage) Get(ref string) (image.Image, error) {
	return image.Image{}, fault.NotFound("no %s", ref)
}

func (o *outage) Pull(context.Context, string, string, credentials.Registry, image.Progress) (image.Image, error) {
	if left := o.failures.Add(-1); left >= 0 {
		return image.Image{}, &net.OpError{Op: "dial", Net: "tcp", Err: &net.DNSError{Name: "hub", Server: fmt.Sprint(left), Err: "server misbehaving", IsTemporary: true}}
	}
	return pulled, nil
}

// After a temporary error a task pulls again, and meanwhile its condition has the error.
func TestPullIsRetried(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		images := &outage{}
		images.failures.Store(3)
		c := &controller{executor: &taskExecutor{source: testSource(images, nil), supervisor: &supervisor{registry: newRegistry()}}}
		c.latest.Store(&api.Task{Spec: api.TaskSpec{Runtime: &api.TaskSpec_Container{Container: &api.ContainerSpec{Image: "shop:1"}}}})
		begun := time.Now()
		for range 3 {
			_, err := c.awaitImage(t.Context())
			got, text, _ := c.Condition(api.TaskStatePreparing)
			if !exec.IsTemporary(err) || text != "" || got.PullError != "pull image shop:1: dial tcp: lookup hub on 2: server misbehaving" {
				t.Fatalf("after %v: %+v, %q", err, got, text)
			}
		}
		_, err := c.awaitImage(t.Context())
		if got, _, _ := c.Condition(api.TaskStatePreparing); err != nil || got.PullError != "" || time.Since(begun) != 3*pullRetry {
			t.Errorf("after %v: %v, %+v", time.Since(begun), err, got)
		}
	})
}

// TestFromCluster checks what an older satld makes of it: a pull without credentials.
func TestFromCluster(t *testing.T) {
	a, err := registrytypes.DecodeAuthConfig(swarmspec.FromCluster)
	if err != nil || *a != (registrytypes.AuthConfig{ServerAddress: "cluster"}) {
		t.Errorf("decoded to %+v, %v", a, err)
	}
}
