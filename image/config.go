// SPDX-License-Identifier: BSD-2-Clause

package image

import (
	"bytes"
	"slices"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/opencontainers/go-digest"

	"satld/internal/util/fault"
)

// config is an image's config, which identifies the image and lists its layers.
type config struct {
	id     string // "sha256:<hex>" of raw
	raw    []byte // as it came
	parsed v1.ConfigFile
}

// maxConfig bounds an image's config and manifest in bytes. Docker limits
// manifests to 4 MiB.
const maxConfig = 8 << 20

// parseConfig parses an image's config. id is its expected digest, or "" for
// any. Errors are ErrInvalidArgument.
func parseConfig(raw []byte, id string) (config, error) {
	got := digestOf(raw)
	if id != "" && id != got {
		return config{}, fault.Invalid("invalid image config: its digest is %s, expected %s", got, id)
	}
	parsed, err := v1.ParseConfigFile(bytes.NewReader(raw))
	if err != nil {
		return config{}, fault.Invalid("invalid image config: %v", err)
	}
	for _, l := range parsed.RootFS.DiffIDs {
		if !isID(l.String()) { // becomes the name of a directory
			return config{}, fault.Invalid("invalid image config: layer %q is not a SHA-256 digest", l)
		}
	}
	parsed.History = historyOf(parsed)
	return config{id: got, raw: raw, parsed: *parsed}, nil
}

// layerIDs returns the diff IDs of the image's layers, lowest first.
func (c config) layerIDs() []string {
	ids := make([]string, len(c.parsed.RootFS.DiffIDs))
	for i, h := range c.parsed.RootFS.DiffIDs {
		ids[i] = h.String()
	}
	return ids
}

func digestOf(data []byte) string { return digest.FromBytes(data).String() }

// namedImage is an image with the names to add to the catalog, or to save it
// under. They are in full form.
type namedImage struct {
	config
	tags    []string
	digests []string
	parent  string // the ID of the image that it was made from, or ""
}

// layersOf returns the diff IDs of the layers of all images.
func layersOf(images []namedImage) (diffIDs []string) {
	for _, img := range images {
		diffIDs = append(diffIDs, img.layerIDs()...)
	}
	return diffIDs
}

// FitHistory returns a copy of a history with exactly one entry for each of an image's layers, besides the
// empty ones. Both the history and its field empty_layer, to which empty points, are optional. The lowest
// layers get blank entries, because tools append to whatever history a base image has. Surplus entries
// become empty.
func FitHistory[Entry any](history []Entry, layers int, blank Entry, empty func(*Entry) *bool) []Entry {
	history = slices.Clone(history)
	for i := range history {
		if isEmpty := empty(&history[i]); layers == 0 {
			*isEmpty = true
		} else if !*isEmpty {
			layers--
		}
	}
	return slices.Concat(slices.Repeat([]Entry{blank}, layers), history)
}

// historyOf returns the history of a config, fitted to its layers.
func historyOf(c *v1.ConfigFile) []v1.History {
	return FitHistory(c.History, len(c.RootFS.DiffIDs), v1.History{Created: c.Created}, func(h *v1.History) *bool { return &h.EmptyLayer })
}
