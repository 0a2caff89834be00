// SPDX-License-Identifier: BSD-2-Clause

package image

import (
	"context"
	"fmt"
	"io"

	"github.com/containerd/platforms"

	"satld/internal/util/fault"
)

// Load reads a `docker save` or OCI archive. It loads all images in it or, after
// an error, none. RepoTags of the returned images are the names given in the
// archive. If platforms such as linux/amd64 are chosen, it loads only the images for these,
// and the error is ErrNotFound if the archive has none.
func (s *Store) Load(ctx context.Context, archive io.Reader, chosen []string, progress Progress) ([]Image, error) {
	wanted, err := platforms.ParseAll(chosen)
	if err != nil {
		return nil, fault.Invalid("%v", err)
	}
	a, err := spool(ctx, s.tmp, s.layers.observer.pace(ctx, archive))
	if err != nil {
		return nil, fmt.Errorf("loading images: %w", err)
	}
	defer a.Close()
	list, err := a.images(wanted)
	if err != nil {
		return nil, err
	}
	tell := serial(progress)
	var loaded []namedImage // their layers are held
	defer func() { s.release(layersOf(loaded)) }()
	for _, d := range list {
		img, err := a.image(d)
		if err == nil {
			s.layers.hold(img.layerIDs())
			loaded = append(loaded, img)
			err = s.loadLayers(ctx, a, d, img.layerIDs(), tell)
		}
		if err != nil {
			return nil, fmt.Errorf("loading image %s: %w", d, err)
		}
	}
	if err := s.images.add(loaded); err != nil {
		return nil, fmt.Errorf("loading images: %w", err)
	}
	var images []Image
	for _, l := range loaded {
		img, err := s.Get(l.id)
		if err != nil {
			return nil, err // it was removed meanwhile
		}
		img.RepoTags = familiars(l.tags)
		images = append(images, img)
	}
	return images, nil
}

// loadLayers unpacks the missing layers of one image, which are held.
func (s *Store) loadLayers(ctx context.Context, a *archiveFile, d described, diffIDs []string, tell Progress) error {
	for i, id := range diffIDs {
		_, err := s.layers.ensure(ctx, id, func(context.Context) (io.ReadCloser, error) {
			r, err := a.open(d.layers[i])
			if err != nil {
				return nil, err
			}
			return io.NopCloser(&progressReader{r: r, status: "Loading layer", id: shortID(id), total: r.Size(), tell: tell}), nil
		})
		if err != nil {
			return fmt.Errorf("layer %d: %w", i, truncatedIsInvalid(err))
		}
	}
	return nil
}
