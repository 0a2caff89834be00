// SPDX-License-Identifier: BSD-2-Clause

package image

import (
	"bufio"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"io"
	"slices"
	"sync"

	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/partial"
	"github.com/google/go-containerregistry/pkg/v1/remote"
	"github.com/google/go-containerregistry/pkg/v1/stream"
	"github.com/google/go-containerregistry/pkg/v1/types"
	"github.com/klauspost/compress/gzip"
)

// upload is a layer that is compressed while it is uploaded, and only then has a digest. The library
// therefore treats it as a stream, but can repeat it.
type upload struct {
	layer
	dir  string
	ctx  context.Context //nolint:containedctx // of the push; the library's Compressed has none
	tell Progress

	mu   sync.Mutex
	blob *v1.Descriptor // nil until everything was read
}

func (u *upload) descriptor() (v1.Descriptor, error) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.blob == nil {
		return v1.Descriptor{}, stream.ErrNotComputed
	}
	return *u.blob, nil
}

// Digest implements v1.Layer.
func (u *upload) Digest() (v1.Hash, error) {
	d, err := u.descriptor()
	return d.Digest, err
}

// Size implements v1.Layer.
func (u *upload) Size() (int64, error) {
	d, err := u.descriptor()
	return d.Size, err
}

// DiffID implements v1.Layer.
func (u *upload) DiffID() (v1.Hash, error) { return v1.NewHash(u.layer.DiffID) }

// MediaType implements v1.Layer.
func (u *upload) MediaType() (types.MediaType, error) { return types.DockerLayer, nil }

// Uncompressed implements v1.Layer.
func (u *upload) Uncompressed() (io.ReadCloser, error) {
	r, w := io.Pipe()
	go func() { w.CloseWithError(writeCheckedLayer(u.dir, u.layer.DiffID, w)) }() // ends when r is closed
	return r, nil
}

// Compressed implements v1.Layer.
func (u *upload) Compressed() (io.ReadCloser, error) {
	r, w := io.Pipe()
	go func() { w.CloseWithError(u.compress(w)) }() // ends when r is closed
	return r, nil
}

func (u *upload) compress(w io.Writer) error {
	archive, err := u.Uncompressed()
	if err != nil {
		return err
	}
	defer archive.Close()
	sum := sha256.New()
	out := &counter{ctx: u.ctx, w: io.MultiWriter(w, sum)}
	buffered := bufio.NewWriterSize(out, 128<<10)
	zip, err := gzip.NewWriterLevel(buffered, gzip.BestSpeed)
	if err != nil {
		return err
	}
	shown := &progressReader{r: archive, status: "Pushing", id: shortID(u.layer.DiffID), total: u.layer.Size, tell: u.tell}
	if _, err := io.CopyBuffer(zip, shown, make([]byte, 128<<10)); err != nil {
		return err
	}
	if err := errors.Join(zip.Close(), buffered.Flush()); err != nil {
		return err
	}
	u.mu.Lock()
	defer u.mu.Unlock()
	u.blob = &v1.Descriptor{MediaType: types.DockerLayer, Size: out.n, Digest: v1.Hash{Algorithm: "sha256", Hex: hex.EncodeToString(sum.Sum(nil))}}
	return nil
}

// uploadLayer makes sure that a repository has a layer, which is held, and returns its description there.
func (s *layerStore) uploadLayer(ctx context.Context, to name.Repository, diffID string, tell Progress, opts []remote.Option) (v1.Descriptor, error) {
	l := s.get(diffID)
	for _, blob := range l.Blobs {
		there, err := remote.Layer(to.Digest(blob.Digest.String()), opts...)
		if err != nil {
			return blob, err
		}
		if ok, err := partial.Exists(there); ok || err != nil {
			tell("Layer already exists", shortID(diffID), 0, 0)
			return blob, err
		}
	}
	u := &upload{layer: l, dir: s.path(diffID), ctx: ctx, tell: tell}
	if err := remote.WriteLayer(to, u, opts...); err != nil {
		return v1.Descriptor{}, err
	}
	tell("Pushed", shortID(diffID), 0, 0)
	blob, err := u.descriptor()
	if err == nil {
		s.addBlob(diffID, blob)
	}
	return blob, err
}

// addBlob records a compressed form in which a registry has a layer.
func (s *layerStore) addBlob(diffID string, blob v1.Descriptor) {
	s.mu.Lock()
	defer s.mu.Unlock()
	l, ok := s.layers[diffID]
	if !ok || !slices.Contains([]types.MediaType{types.DockerLayer, types.OCILayer}, blob.MediaType) ||
		slices.ContainsFunc(l.Blobs, func(b v1.Descriptor) bool { return b.Digest == blob.Digest }) {
		return
	}
	l.Blobs = append(slices.Clone(l.Blobs), v1.Descriptor{MediaType: types.DockerLayer, Size: blob.Size, Digest: blob.Digest})
	s.layers[diffID] = l
	if err := l.write(s.path(diffID)); err != nil {
		s.log.Warn("cannot record the digest of a layer; after a restart, a push uploads it again", "layer", diffID, "err", err)
	}
}
