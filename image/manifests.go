// SPDX-License-Identifier: BSD-2-Clause

package image

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	v1 "github.com/google/go-containerregistry/pkg/v1"

	"satld/internal/host/atomicfile"
	"satld/internal/util/fault"
)

// Manifests lead from a registry's digest to an image's ID: the manifest lists if there are any, and then the
// image's manifest, each as the registry sent it. With them a node can verify an image from any other node.
type Manifests [][]byte

// Verify returns an error unless the manifests show that a registry's digest stands for the image with an ID.
func (m Manifests) Verify(registryDigest, id string) error {
	if len(m) == 0 {
		return fault.Invalid("there is no manifest for %s", registryDigest)
	}
	allowed := []string{registryDigest}
	var manifest struct {
		Config    v1.Descriptor
		Manifests []v1.Descriptor
	}
	for _, raw := range m {
		if !slices.Contains(allowed, digestOf(raw)) {
			return fault.Invalid("a manifest does not belong to %s", registryDigest)
		}
		manifest.Config, manifest.Manifests, allowed = v1.Descriptor{}, nil, nil
		if err := json.Unmarshal(raw, &manifest); err != nil {
			return fault.Invalid("invalid manifest of %s: %v", registryDigest, err)
		}
		for _, child := range manifest.Manifests {
			allowed = append(allowed, child.Digest.String())
		}
	}
	if manifest.Config.Digest.String() != id {
		return fault.Invalid("%s does not stand for image %s", registryDigest, id)
	}
	return nil
}

// Manifests returns those of an image that ref names by a registry's digest. Earlier releases kept none.
func (s *Store) Manifests(ref string) (m Manifests, err error) {
	_, registryDigest, err := s.images.findDigest(ref)
	if err != nil {
		return nil, err
	}
	data, err := os.ReadFile(s.images.path("manifests", hexOf(registryDigest)))
	if errors.Is(err, os.ErrNotExist) {
		return nil, fault.NotFound("no manifest of %s was kept", ref)
	}
	if err == nil {
		err = json.Unmarshal(data, &m)
	}
	if err != nil {
		return nil, fmt.Errorf("reading the manifests of %s: %w", ref, err)
	}
	return m, nil
}

// KeepManifests verifies and stores the manifests of an image that ref names by a registry's digest.
func (s *Store) KeepManifests(ref string, m Manifests) error {
	s.images.edit.Lock()
	defer s.images.edit.Unlock()
	id, registryDigest, err := s.images.findDigest(ref)
	if err != nil {
		return err
	}
	if err := m.Verify(registryDigest, id); err != nil {
		return err
	}
	data, err := json.Marshal(m)
	if err != nil {
		return err
	}
	return atomicfile.WriteDurably(s.images.path("manifests", hexOf(registryDigest)), data, fileMode)
}

// noteManifests is KeepManifests after a pull or push, which has succeeded without them.
func (s *Store) noteManifests(ref string, m Manifests) {
	if err := s.KeepManifests(ref, m); err != nil {
		s.log.Warn("cannot keep manifests; other nodes may not get the image from this one", "image", ref, "err", err)
	}
}

// findDigest returns the ID of the image that ref names by a digest, and that digest.
func (c *catalog) findDigest(ref string) (id, registryDigest string, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	id, name, err := c.lookUp(ref)
	if _, registryDigest, _ = strings.Cut(name, "@"); err == nil && !isID(registryDigest) {
		err = fault.NotFound("%s does not name an image by a registry's digest", ref)
	}
	return id, registryDigest, err
}

// sweepManifests deletes the manifests that belong to no name. The caller holds edit, or is opening the store.
func (c *catalog) sweepManifests() {
	named := map[string]bool{}
	for name := range c.index.Digests {
		_, registryDigest, _ := strings.Cut(name, "@")
		named[hexOf(registryDigest)] = true
	}
	files, err := os.ReadDir(c.path("manifests"))
	for _, f := range files {
		if !named[f.Name()] {
			err = errors.Join(err, os.Remove(c.path("manifests", f.Name())))
		}
	}
	if err != nil {
		c.log.Warn("cannot delete unused manifests; the next start retries", "err", err)
	}
}
