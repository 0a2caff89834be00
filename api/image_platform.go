// SPDX-License-Identifier: BSD-2-Clause

package api

import (
	"context"
	"encoding/json"
	"io"
	"net/http"

	"github.com/containerd/platforms"
	ocispec "github.com/opencontainers/image-spec/specs-go/v1"

	"satld/image"
)

// platformParam is a query parameter that chooses platforms, with the version of the API that added it.
type platformParam struct{ name, since string }

var (
	pushPlatform    = platformParam{"platform", "1.46"}
	imagePlatform   = platformParam{"platform", "1.48"}
	inspectPlatform = platformParam{"platform", "1.49"}
	removePlatforms = platformParam{"platforms", "1.50"}
)

// read returns the platforms that a request chooses, such as linux/amd64.
func (p platformParam) read(r *http.Request) (chosen []string, err error) {
	if !sinceVersion(r, p.since) {
		return nil, nil
	}
	for _, text := range r.URL.Query()[p.name] {
		if text == "" {
			continue
		}
		var spec ocispec.Platform
		if err := json.Unmarshal([]byte(text), &spec); err != nil || spec.OS == "" || spec.Architecture == "" {
			return nil, errInvalid(`invalid platform %q: must be JSON such as {"os":"linux","architecture":"amd64"}`, text)
		}
		chosen = append(chosen, platforms.Format(spec))
	}
	return chosen, nil
}

// findChosen finds an image. A name stands for the image of one platform, so a request that chooses only others
// finds nothing.
func (h *imageHandler) findChosen(r *http.Request, param platformParam, ref string) (image.Image, error) {
	chosen, err := param.read(r)
	if err != nil {
		return image.Image{}, err
	}
	img, err := findImage(h.images, ref)
	if err != nil {
		return img, err
	}
	for _, p := range chosen {
		if err = img.CheckPlatform(ref, p); err == nil {
			break
		}
	}
	return img, err
}

// platformLoader is the part of image.Store that loads the images of some platforms.
type platformLoader interface {
	LoadPlatforms(ctx context.Context, archive io.Reader, chosen []string, progress image.Progress) ([]image.Image, error)
}

var _ platformLoader = (*image.Store)(nil)

// loadChosen loads the images of the chosen platforms from an archive, or all if none is chosen.
func (h *imageHandler) loadChosen(ctx context.Context, archive io.Reader, chosen []string, progress image.Progress) ([]image.Image, error) {
	if len(chosen) == 0 {
		return h.images.Load(ctx, archive, progress)
	}
	loader, ok := h.images.(platformLoader)
	if !ok {
		return nil, errNotSupported("this image store cannot load the images of one platform")
	}
	return loader.LoadPlatforms(ctx, archive, chosen, progress)
}
