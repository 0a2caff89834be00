// SPDX-License-Identifier: BSD-2-Clause

package registries

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"time"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/remote/transport"
	"github.com/opencontainers/go-digest"

	"satld/internal/util/loop"
)

// blobTries is how many requests in a row may fail without a new byte, as in Docker.
const blobTries = 5

// Blob returns the content of a blob, and verifies it before io.EOF. If the download breaks, it calls
// retrying, waits, and continues where it stopped.
func (s Source) Blob(ctx context.Context, desc v1.Descriptor, retrying func(wait time.Duration)) (io.ReadCloser, error) {
	want, err := digest.Parse(desc.Digest.String())
	if err != nil {
		return nil, err
	}
	b := &blob{source: s, digest: want, size: desc.Size, verifier: want.Verifier(), retrying: retrying}
	b.ctx, b.cancel = context.WithCancel(ctx)
	return b, nil
}

type blob struct {
	source   Source
	digest   digest.Digest
	size     int64
	verifier digest.Verifier
	retrying func(time.Duration)
	ctx      context.Context //nolint:containedctx // Read has none
	cancel   context.CancelFunc

	body   io.ReadCloser // nil between requests
	offset int64
}

// Close may be called during a Read.
func (b *blob) Close() error {
	b.cancel()
	return nil
}

func (b *blob) Read(p []byte) (int, error) {
	if b.offset >= b.size {
		if !b.verifier.Verified() {
			return 0, fmt.Errorf("the registry sent other content than %s", b.digest)
		}
		return 0, io.EOF
	}
	p = p[:min(int64(len(p)), b.size-b.offset)]
	for try := 1; ; try++ {
		n, err := b.receive(p)
		if n > 0 || err == nil { // the body returns its error again
			b.offset += int64(n)
			return b.verifier.Write(p[:n])
		}
		b.hangUp()
		if b.ctx.Err() != nil || final(err) {
			return 0, err
		}
		if try == blobTries { // not %w: callers would take an EOF for the end of the blob
			return 0, fmt.Errorf("%w after %d of %d bytes: %s", ErrBroken, b.offset, b.size, err.Error())
		}
		wait := time.Duration(try) * time.Second
		b.retrying(wait)
		if !loop.Sleep(b.ctx, wait) {
			return 0, b.ctx.Err()
		}
	}
}

// final reports whether a failed request would fail again.
func final(err error) bool {
	var answer *transport.Error
	if errors.As(err, &answer) {
		// The library calls a rate limit temporary, but rateLimited has done the retries that can help.
		return !answer.Temporary() || answer.StatusCode == http.StatusTooManyRequests
	}
	return errors.Is(err, errReferral)
}

func (b *blob) hangUp() {
	if b.body != nil {
		_ = b.body.Close() // it has failed already
		b.body = nil
	}
}

func (b *blob) receive(p []byte) (int, error) {
	if b.body == nil {
		if err := b.request(); err != nil {
			return 0, err
		}
	}
	return b.body.Read(p)
}

// request asks for the rest of the blob. It starts at the registry each time, because tokens and
// the URLs of redirects expire.
func (b *blob) request() error {
	repo := b.source.ref.Context()
	req, err := http.NewRequestWithContext(b.ctx, http.MethodGet,
		fmt.Sprintf("%s://%s/v2/%s/blobs/%s", repo.Scheme(), repo.RegistryStr(), repo.RepositoryStr(), b.digest), nil)
	if err != nil {
		return err
	}
	if b.offset > 0 {
		req.Header.Set("Range", fmt.Sprintf("bytes=%d-%d", b.offset, b.size-1))
	}
	resp, err := (&http.Client{Transport: b.source.transport}).Do(req) //nolint:bodyclose // by hangUp, or when b.ctx ends
	if failed := new(url.Error); errors.As(err, &failed) {
		return failed.Err // the URL of a redirect can contain a signature
	} else if err != nil {
		return err
	}
	b.body = resp.Body
	if err := transport.CheckError(resp, http.StatusOK, http.StatusPartialContent); err != nil {
		return err
	}
	if resp.StatusCode == http.StatusOK { // the registry does not support ranges
		_, err = io.CopyN(io.Discard, resp.Body, b.offset)
	} else if got := resp.Header.Get("Content-Range"); !strings.HasPrefix(got, fmt.Sprintf("bytes %d-", b.offset)) {
		err = fmt.Errorf("got the range %q instead of the bytes from %d", got, b.offset)
	}
	return err
}
