// SPDX-License-Identifier: BSD-2-Clause

package image

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http/httputil"
	"slices"
	"strings"

	"github.com/containerd/platforms"
	"github.com/distribution/reference"
	"github.com/klauspost/compress/zstd"

	"satld/internal/host/fstree"
	"satld/internal/util/fault"
)

// Nodes exchange images as a sequence of parts: the image's config, and the layers that the receiver
// lacks, compressed. A part is a line with its digest, and the content in chunks as in HTTP, because the
// length of a layer's archive is unknown until it has been written.

// RawConfig returns the config of an image as it came. Its digest is the image's ID.
func (s *Store) RawConfig(ref string) ([]byte, error) {
	c, _, err := s.images.find(ref)
	return c.raw, err
}

// Missing returns the diff IDs of the layers that this store lacks of the image with a config.
func (s *Store) Missing(rawConfig []byte) ([]string, error) {
	c, err := parseConfig(rawConfig, "")
	if err != nil {
		return nil, err
	}
	if err := runsHere(c.parsed); err != nil {
		return nil, err
	}
	return slices.DeleteFunc(c.layerIDs(), s.layers.has), nil
}

// Send writes an image with some of its layers for Receive.
func (s *Store) Send(ctx context.Context, ref string, layers []string, w io.Writer) error {
	images, err := s.images.hold(ref)
	if err != nil {
		return err
	}
	defer s.release(layersOf(images))
	img := images[0]
	err = sendPart(w, img.id, func(w io.Writer) error {
		_, err := w.Write(img.raw)
		return err
	})
	for _, id := range layers {
		if err == nil && !slices.Contains(img.layerIDs(), id) {
			err = fault.Invalid("image %s has no layer %s", img.id, id)
		}
		if err == nil {
			err = sendPart(w, id, func(w io.Writer) error { return writeLayer(s.layers.path(id), &counter{ctx: ctx, w: w}) })
		}
	}
	if err != nil {
		return fmt.Errorf("sending image %s: %w", ref, err)
	}
	return nil
}

func sendPart(w io.Writer, digest string, write func(io.Writer) error) error {
	if _, err := io.WriteString(w, digest+"\n"); err != nil {
		return err
	}
	chunks := httputil.NewChunkedWriter(w)
	zip, err := zstd.NewWriter(chunks, zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithEncoderConcurrency(1))
	if err != nil {
		return err
	}
	if err := write(zip); err != nil {
		return err
	}
	if err := errors.Join(zip.Close(), chunks.Close()); err != nil {
		return err
	}
	_, err = io.WriteString(w, "\r\n") // ends the trailer, which is empty
	return err
}

// Receive adds the image with an ID, which Send has written, under a name with a digest. Everything is
// verified, except that a registry has the image under that name. A failed Receive leaves nothing behind.
func (s *Store) Receive(ctx context.Context, ref, id string, r io.Reader) (Image, error) {
	named, err := parseName(ref)
	if err != nil {
		return Image{}, err
	}
	digested, ok := named.(reference.Canonical)
	if !ok {
		return Image{}, fault.Invalid("receiving image %s: its name has no digest", ref)
	}
	c, err := s.receive(ctx, id, digested.Digest().String(), bufio.NewReaderSize(r, 64<<10))
	if err != nil {
		return Image{}, fmt.Errorf("receiving image %s: %w", ref, err)
	}
	defer s.release(c.layerIDs())
	if err := s.images.add([]namedImage{{config: c, digests: []string{named.String()}}}); err != nil {
		return Image{}, fmt.Errorf("receiving image %s: %w", ref, err)
	}
	return s.Get(c.id)
}

// receive reads an image and stores its layers, which are held unless there is an error. digest is that of the
// image's name.
func (s *Store) receive(ctx context.Context, id, digest string, r *bufio.Reader) (c config, err error) {
	_, part, err := nextPart(r)
	if err != nil {
		return c, noEOF(err)
	}
	raw, err := readConfig(ctx, part)
	if err != nil {
		return c, err
	}
	if c, err = parseConfig(raw, id); err != nil {
		return c, err
	}
	if err := runsHere(c.parsed); err != nil {
		return c, err
	}
	if have := (Image{Config: c.parsed}); digest != id && !have.Native() { // the registry may have another one for this node
		return c, fault.Invalid("the image is for %s, and this node runs %s", platforms.Format(have.Platform()), describe(Platforms()))
	}
	layers := c.layerIDs()
	s.layers.hold(layers)
	defer func() {
		if err != nil {
			s.release(layers)
		}
	}()
	for {
		id, part, err := nextPart(r)
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			return c, err
		}
		if !slices.Contains(layers, id) {
			return c, fault.Invalid("the image has no layer %s", id)
		}
		if _, err := s.layers.ensure(ctx, id, func(context.Context) (io.ReadCloser, error) { return io.NopCloser(part), nil }); err != nil {
			return c, fmt.Errorf("layer %s: %w", id, err)
		}
		// Something else may have added the layer meanwhile.
		if err := part.end(); err != nil {
			return c, err
		}
	}
	for _, id := range layers {
		if !s.layers.has(id) {
			return c, fault.AsUnavailable(fmt.Errorf("layer %s was deleted meanwhile", id))
		}
	}
	return c, nil
}

// part is the content of a part.
type part struct {
	io.Reader // of the chunks
	from      *bufio.Reader
}

// nextPart reads the digest of the next part. After the last one it returns io.EOF.
func nextPart(r *bufio.Reader) (digest string, p part, err error) {
	line, err := r.ReadSlice('\n')
	if err != nil && len(line) > 0 {
		return "", part{}, noEOF(err)
	}
	if err != nil {
		return "", part{}, err
	}
	digest = strings.TrimSuffix(string(line), "\n")
	if !isID(digest) {
		return "", part{}, fault.Invalid("invalid digest %q", digest)
	}
	return digest, part{httputil.NewChunkedReader(r), r}, nil
}

// end reads the rest of a part.
func (p part) end() error {
	if _, err := io.Copy(io.Discard, p); err != nil {
		return err
	}
	_, err := p.from.Discard(len("\r\n"))
	return noEOF(err)
}

// readConfig reads a part that is an image's config.
func readConfig(ctx context.Context, p part) ([]byte, error) {
	plain, err := fstree.Decompress(ctx, p)
	if err != nil {
		return nil, archiveFault(err)
	}
	defer plain.Close()
	raw, err := io.ReadAll(io.LimitReader(plain, maxConfig+1))
	if err != nil {
		return nil, archiveFault(err)
	}
	if len(raw) > maxConfig {
		return nil, fault.Invalid("invalid image config: it has more than %d bytes", maxConfig)
	}
	return raw, p.end()
}

// noEOF returns io.ErrUnexpectedEOF for io.EOF.
func noEOF(err error) error {
	if errors.Is(err, io.EOF) {
		return io.ErrUnexpectedEOF
	}
	return err
}
