// SPDX-License-Identifier: BSD-2-Clause

package image

import (
	"context"
	"io"
	"sync/atomic"

	"satld/internal/host/imageuse"
)

// Observe tells o from now on how images arrive and are used.
func (s *Store) Observe(o imageuse.Observer) { s.layers.observer.to.Store(&o) }

// observer calls the store's imageuse.Observer, if there is one.
type observer struct {
	to atomic.Pointer[imageuse.Observer]
}

func (o *observer) claim(id string) {
	if to := o.to.Load(); to != nil {
		(*to).Claim(id)
	}
}

func (o *observer) use(id string) {
	if to := o.to.Load(); to != nil {
		(*to).Use(id)
	}
}

func (o *observer) makeRoom(ctx context.Context) {
	if to := o.to.Load(); to != nil {
		(*to).MakeRoom(ctx)
	}
}

// pace returns a reader of an archive that does not fill the disk faster than room is made.
func (o *observer) pace(ctx context.Context, archive io.Reader) io.Reader {
	return &pacedReader{r: archive, pause: func() { o.makeRoom(ctx) }}
}

// paceBytes is how much a pacedReader reads between two pauses.
const paceBytes = 256 << 10

type pacedReader struct {
	r     io.Reader
	pause func()
	left  int // bytes until the next pause
}

func (r *pacedReader) Read(p []byte) (int, error) {
	if r.left <= 0 {
		r.pause()
		r.left = paceBytes
	}
	n, err := r.r.Read(p)
	r.left -= n
	return n, err
}

// claim tells the observer that the image ref is wanted. If there is none, the caller's own look-up reports that.
func (s *Store) claim(ref string) {
	if c, _, err := s.images.find(ref); err == nil {
		s.layers.observer.claim(c.id)
	}
}

// ClaimBase tells the store's observer that a build is about to start from the image ref.
func (b *BuildRoots) ClaimBase(ref string) { b.store.claim(ref) }
