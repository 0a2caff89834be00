// SPDX-License-Identifier: BSD-2-Clause

package image

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"time"

	v1 "github.com/google/go-containerregistry/pkg/v1"

	"satld/internal/util/fault"
)

// Import creates an image from an archive of a root file system, as `docker import`
// does. ref may be empty, and platform: see ParsePlatform. changes are Dockerfile instructions: see ApplyChanges.
func (s *Store) Import(ctx context.Context, archive io.Reader, ref, platform, message string, changes []string) (Image, error) {
	wanted, err := ParsePlatform(platform)
	if err != nil {
		return Image{}, err
	}
	var tags []string
	if ref != "" {
		name, err := parseTag(ref)
		if err != nil {
			return Image{}, err
		}
		tags = []string{name.String()}
	}
	var settings v1.Config
	if err := ApplyChanges(&settings, changes); err != nil {
		return Image{}, err
	}
	layer, err := s.layers.unpack(ctx, archive)
	if err != nil {
		return Image{}, fmt.Errorf("importing image: %w", truncatedIsInvalid(err))
	}
	defer s.release([]string{layer})
	diffID := v1.Hash{Algorithm: "sha256", Hex: hexOf(layer)}
	now := v1.Time{Time: time.Now().UTC()}
	raw, err := json.Marshal(v1.ConfigFile{
		Architecture: wanted[0].Architecture,
		OS:           wanted[0].OS,
		Variant:      wanted[0].Variant,
		Created:      now,
		Config:       settings,
		RootFS:       v1.RootFS{Type: "layers", DiffIDs: []v1.Hash{diffID}},
		History:      []v1.History{{Created: now, Comment: message}},
	})
	if err != nil {
		return Image{}, err
	}
	c, err := parseConfig(raw, "")
	if err != nil {
		return Image{}, err
	}
	if err := s.images.add([]namedImage{{config: c, tags: tags}}); err != nil {
		return Image{}, fmt.Errorf("importing image: %w", err)
	}
	return s.Get(c.id)
}

// truncatedIsInvalid marks an archive that ends too early as the sender's
// mistake.
func truncatedIsInvalid(err error) error {
	if errors.Is(err, io.ErrUnexpectedEOF) {
		return fault.AsInvalid(err)
	}
	return err
}

// AddBuilt adds the image with this config, whose layers the build cache has. As for Tag, names
// move from the images that had them.
func (s *Store) AddBuilt(raw []byte, names []string) (Image, error) {
	cfg, err := parseConfig(raw, "")
	if err != nil {
		return Image{}, err
	}
	var tags []string
	for _, n := range names {
		tag, err := parseTag(n)
		if err != nil {
			return Image{}, err
		}
		tags = append(tags, tag.String())
	}
	s.layers.hold(cfg.layerIDs())
	defer s.release(cfg.layerIDs())
	for _, l := range cfg.layerIDs() {
		if !s.layers.has(l) {
			return Image{}, fault.NotFound("adding image: no layer %s", l)
		}
	}
	if err := s.images.add([]namedImage{{config: cfg, tags: tags}}); err != nil {
		return Image{}, fmt.Errorf("adding image: %w", err)
	}
	s.layers.observer.makeRoom(context.Background()) // for the next build
	return s.Get(cfg.id)
}
