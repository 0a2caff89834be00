// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"sync"
	"time"

	cerrdefs "github.com/containerd/errdefs"
	registrytypes "github.com/docker/docker/api/types/registry"
	"github.com/moby/swarmkit/v2/agent/exec"

	"satld/image"
	"satld/internal/model/credentials"
	"satld/internal/model/reason"
	"satld/swarmspec"
)

const (
	// transferReport is the time between a task's reports that its image is still on its way.
	transferReport = time.Minute
	// pullRetry is the time between a temporary failure of a task's transfer and its next one.
	pullRetry = 10 * time.Second
	// maxPullError bounds the characters of an error in a task's condition, because registries write parts of it.
	maxPullError = 500
	// maxCheckedTags bounds the memory for checks of tags. Forgetting one only repeats it.
	maxCheckedTags = 4096
)

// imageRequest names an image. platform can be "". auth is the X-Registry-Auth header that came with
// the spec, or FromCluster.
type imageRequest struct {
	ref, platform, auth string
	// version identifies a service's spec. For each one, the registry is asked once whether the tag has
	// moved, so that restarts neither wait for it nor change the image. With "" it is not asked.
	version string
}

// imageSource gets the images of tasks. Those that need the same one share a transfer.
type imageSource struct {
	images Images
	leader Leader
	log    logger
	bg     *background

	mu        sync.Mutex
	transfers map[imageRequest]*transfer
	checked   map[imageRequest]bool
}

func newImageSource(images Images, leader Leader, bg *background, log logger) *imageSource {
	return &imageSource{images: images, leader: leader, log: log, bg: bg, transfers: make(map[imageRequest]*transfer), checked: make(map[imageRequest]bool)}
}

// EnsureImage returns the image of a task. If this node does not have it, it comes from its registry or, if the
// registry cannot send it and its content is known by a digest, from another node. platform can be "". encodedAuth
// is the X-Registry-Auth header that came with the spec, or FromCluster.
func (e *taskExecutor) EnsureImage(ctx context.Context, ref, platform, encodedAuth string) (image.Image, error) {
	return e.source.ensure(ctx, imageRequest{ref: ref, platform: platform, auth: encodedAuth})
}

func (s *imageSource) ensure(ctx context.Context, r imageRequest) (image.Image, error) {
	t, leave := s.join(r)
	defer leave()
	return t.wait(ctx)
}

// transfer gets an image for as long as someone needs it. Without progress it fails by itself.
type transfer struct {
	begun  time.Time
	cancel context.CancelFunc
	users  int // guarded by imageSource.mu
	done   chan struct{}
	ended  time.Time
	img    image.Image
	err    error
}

// join returns the transfer for a request, and starts it if there is none.
func (s *imageSource) join(r imageRequest) (t *transfer, leave func()) {
	if r.pinned() {
		r.version = ""
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	forget := func() {
		t.cancel()
		if s.transfers[r] == t {
			delete(s.transfers, r)
		}
	}
	if t = s.transfers[r]; t == nil {
		ctx, cancel := context.WithCancel(s.bg.ctx)
		t = &transfer{begun: time.Now(), cancel: cancel, done: make(chan struct{})}
		s.transfers[r] = t
		ask := r.version != "" && !s.checked[r]
		s.bg.Go(func() {
			t.img, t.err = s.obtain(ctx, r, ask)
			t.ended = time.Now()
			s.mu.Lock()
			defer s.mu.Unlock()
			if ask && t.err == nil {
				if len(s.checked) == maxCheckedTags {
					clear(s.checked)
				}
				s.checked[r] = true
			}
			forget()
			close(t.done)
		})
	}
	t.users++
	return t, sync.OnceFunc(func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		if t.users--; t.users == 0 {
			forget()
		}
	})
}

// wait returns the image.
func (t *transfer) wait(ctx context.Context) (image.Image, error) {
	select {
	case <-t.done:
		return t.img, t.err
	case <-ctx.Done():
		return image.Image{}, ctx.Err()
	}
}

// failedPull is a transfer that has ended with a temporary error.
type failedPull struct {
	transfer *transfer
	text     string
}

// failureOf returns nil unless a transfer that has ended is worth another attempt. While attempts fail in the same way,
// the text stays: it may have a random port, and each change is a write to the store.
func failureOf(t *transfer, before *failedPull) *failedPull {
	if !exec.IsTemporary(t.err) {
		return nil
	}
	f := &failedPull{t, fmt.Sprintf("%.*s", maxPullError, t.err)}
	if before != nil {
		_, was := reason.OfLookup(before.text)
		if _, is := reason.OfLookup(f.text); is == was {
			f.text = before.text
		}
	}
	return f
}

// obtain returns an image. With ask, a tag that this node has from a registry is pulled again.
func (s *imageSource) obtain(ctx context.Context, r imageRequest, ask bool) (image.Image, error) {
	img, err := s.find(r)
	switch {
	case cerrdefs.IsNotFound(err):
		return s.get(ctx, r)
	case err == nil && ask && img.FromRegistry(r.ref):
		return s.refresh(ctx, r, img)
	}
	return img, err
}

// find finds an image of this node. Its name may stand for an image of another platform.
func (s *imageSource) find(r imageRequest) (image.Image, error) {
	img, err := s.images.Get(r.ref)
	if err == nil {
		err = img.CheckPlatform(r.ref, r.platform)
	}
	return img, err
}

func (r imageRequest) pinned() bool { return strings.Contains(r.ref, "@") }

// refresh pulls a tag again. If that fails, this node's image stays in use.
func (s *imageSource) refresh(ctx context.Context, r imageRequest, local image.Image) (image.Image, error) {
	limited, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	unanswered := time.AfterFunc(image.TagTimeout, func() { cancel(fmt.Errorf("no answer within %s", image.TagTimeout)) })
	defer unanswered.Stop()
	img, err := s.pull(limited, r, func(string, string, int64, int64) { unanswered.Stop() })
	if err == nil || ctx.Err() != nil {
		return img, err
	}
	s.log.Warn("cannot update image from its registry; using this node's", "image", r.ref, "err", cmp.Or(context.Cause(limited), err))
	return local, nil
}

// get gets an image that this node lacks.
func (s *imageSource) get(ctx context.Context, r imageRequest) (image.Image, error) {
	if r.auth == swarmspec.FromCluster {
		img, err := s.fetch(ctx, r)
		return img, s.withOtherDigest(err, r, true)
	}
	img, err := s.pull(ctx, r, nil)
	if err == nil || ctx.Err() != nil || !r.pinned() {
		return img, err
	}
	img, fetchErr := s.fetch(ctx, r)
	if fetchErr != nil {
		return img, s.withOtherDigest(fmt.Errorf("%w; %w", err, fetchErr), r, cerrdefs.IsNotFound(err))
	}
	s.log.Warn("registry did not send image; another node did", "image", r.ref, "err", err)
	return img, nil
}

// withOtherDigest adds to the error for a pinned image that this node has another image under its name, as after a
// rebuild. unpublished means that no registry has the pinned one.
func (s *imageSource) withOtherDigest(err error, r imageRequest, unpublished bool) error {
	if err == nil || !r.pinned() {
		return err
	}
	name, _, _ := strings.Cut(r.ref, "@")
	other, lookupErr := s.images.Get(name)
	if lookupErr != nil {
		return err
	}
	if other.FromRegistry(name) && !unpublished { // it is only the version before, and the pull is what has failed
		return err
	}
	return fmt.Errorf("%w; %son this node, %s is image %s", err, reason.OtherDigest, name, other.ID)
}

func (s *imageSource) pull(ctx context.Context, r imageRequest, progress image.Progress) (image.Image, error) {
	auth, err := registrytypes.DecodeAuthConfig(r.auth)
	if err != nil {
		return image.Image{}, fmt.Errorf("decode registry credentials for image %s: %w", r.ref, err)
	}
	s.log.Info("pulling image", "image", r.ref)
	img, err := s.images.Pull(ctx, r.ref, r.platform, credentials.FromDocker(*auth), progress)
	if err != nil { // errors of registries and proxies do not always name the image
		return image.Image{}, fmt.Errorf("pull image %s: %w", r.ref, err)
	}
	return img, nil
}

// fetch gets an image from another node.
func (s *imageSource) fetch(ctx context.Context, r imageRequest) (image.Image, error) {
	s.log.Info("getting image from another node", "image", r.ref)
	if err := s.leader.FetchImage(ctx, r.ref); err != nil {
		return image.Image{}, fmt.Errorf("get image %s from another node: %w", r.ref, err)
	}
	return s.find(r)
}
