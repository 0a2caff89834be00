// SPDX-License-Identifier: BSD-2-Clause

package image

import (
	"archive/tar"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"time"

	"satld/internal/util/fault"
)

// Save writes the named images as a `docker save` archive: the config and layers of
// each image, exactly as they came, and manifest.json. As in Docker, an image that
// was asked for by name carries that name, and one asked for by ID none.
func (s *Store) Save(ctx context.Context, refs []string, w io.Writer) error {
	if len(refs) == 0 {
		return fault.Invalid("saving images: no image was named")
	}
	images, err := s.images.hold(refs...)
	if err != nil {
		return err
	}
	defer s.release(layersOf(images))
	tw := tar.NewWriter(w)
	written := map[string]bool{}
	var manifest []savedImage
	for _, img := range images {
		m := savedImage{Config: blobName(img.id), RepoTags: familiars(img.tags), Layers: []string{}}
		if err := writeMember(tw, m.Config, img.raw); err != nil {
			return fmt.Errorf("saving image %s: %w", img.id, err)
		}
		for _, id := range img.layerIDs() {
			m.Layers = append(m.Layers, blobName(id))
			if written[id] {
				continue
			}
			written[id] = true
			if err := saveLayer(ctx, tw, s.layers.path(id), id); err != nil {
				return fmt.Errorf("saving layer %s: %w", id, err)
			}
		}
		manifest = append(manifest, m)
	}
	data, err := json.Marshal(manifest)
	if err != nil {
		return err
	}
	if err := writeMember(tw, "manifest.json", data); err != nil {
		return fmt.Errorf("saving images: %w", err)
	}
	if err := tw.Close(); err != nil {
		return fmt.Errorf("saving images: %w", err)
	}
	return nil
}

func blobName(id string) string { return "blobs/sha256/" + hexOf(id) }

// saveLayer writes the archive of the layer in dir. The archive's length must be
// known first, so it is generated twice; the first pass also detects changed files.
func saveLayer(ctx context.Context, tw *tar.Writer, dir, diffID string) error {
	count := &counter{ctx: ctx, w: io.Discard}
	if err := writeCheckedLayer(dir, diffID, count); err != nil {
		return err
	}
	if err := tw.WriteHeader(memberHeader(blobName(diffID), count.n)); err != nil {
		return err
	}
	return writeLayer(dir, &counter{ctx: ctx, w: tw})
}

// counter counts the bytes written to it until its context is done.
type counter struct {
	ctx context.Context
	w   io.Writer
	n   int64
}

func (c *counter) Write(p []byte) (int, error) {
	if err := c.ctx.Err(); err != nil {
		return 0, err
	}
	n, err := c.w.Write(p)
	c.n += int64(n)
	return n, err
}

func memberHeader(name string, size int64) *tar.Header {
	return &tar.Header{Name: name, Typeflag: tar.TypeReg, Mode: 0o644, Size: size, ModTime: time.Unix(0, 0)}
}

func writeMember(tw *tar.Writer, name string, data []byte) error {
	if err := tw.WriteHeader(memberHeader(name, int64(len(data)))); err != nil {
		return err
	}
	_, err := tw.Write(data)
	return err
}
