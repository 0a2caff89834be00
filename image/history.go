// SPDX-License-Identifier: BSD-2-Clause

package image

import (
	"slices"

	v1 "github.com/google/go-containerregistry/pkg/v1"
)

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
