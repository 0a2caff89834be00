// SPDX-License-Identifier: BSD-2-Clause

// Package typo finds the name that a user may have meant.
package typo

import (
	"context"
	"fmt"
	"os"
	"path"
	"slices"
	"strings"

	"github.com/agext/levenshtein"
	"github.com/distribution/reference"
	"github.com/docker/docker/api/types/image"
)

const (
	maxTypos  = 2
	maxImages = 5
)

// Nearest returns the known name that is nearest to a misspelled one, or "". Case does not count.
func Nearest(name string, known []string) (nearest string) {
	limit := min(maxTypos, len(strings.TrimSuffix(path.Base(name), path.Ext(name)))/2) // a.py is no misspelled b.py
	for _, other := range known {
		if d := distance(strings.ToLower(name), strings.ToLower(other)); d <= limit {
			nearest, limit = other, d-1
		}
	}
	return nearest
}

func distance(a, b string) int {
	d := levenshtein.Distance(a, b, nil)
	if d == 2 && slices.Equal(slices.Sorted(slices.Values([]byte(a))), slices.Sorted(slices.Values([]byte(b)))) {
		return 1 // two letters are swapped
	}
	return d
}

// NamesIn returns the entries of a directory. They only serve a hint, so one that cannot be read has none.
func NamesIn(dir string) (names []string) {
	entries, _ := os.ReadDir(dir)
	for _, e := range entries {
		names = append(names, e.Name())
	}
	return names
}

// Images lists the images of the daemon's node.
type Images interface {
	ImageList(context.Context, image.ListOptions) ([]image.Summary, error)
}

// OfImage returns a sentence that names the node's images with the same repository as a missing one, or else with a
// near one. It returns "" if there are none.
func OfImage(ctx context.Context, node Images, missing string) string {
	wanted, err := reference.ParseNormalizedNamed(missing)
	if err != nil {
		return "" // no image has such a name
	}
	all, err := node.ImageList(ctx, image.ListOptions{})
	if err != nil {
		return fmt.Sprintf("The images of this node cannot be listed: %v.", err)
	}
	missing = reference.FamiliarString(reference.TagNameOnly(wanted))
	tags := map[string][]string{}
	var repositories []string
	for _, img := range all {
		for _, tag := range img.RepoTags {
			if tag == missing { // the name is right
				return ""
			}
			if i := strings.LastIndex(tag, ":"); i > 0 {
				tags[tag[:i]], repositories = append(tags[tag[:i]], tag), append(repositories, tag[:i])
			}
		}
	}
	slices.Sort(repositories)
	near := tags[Nearest(reference.FamiliarName(wanted), repositories)]
	slices.Sort(near)
	switch {
	case len(near) == 0:
		return ""
	case len(near) > maxImages:
		return "This node has " + strings.Join(near[:maxImages], ", ") + " and more: did you mean one of them?"
	}
	return "Did you mean " + strings.Join(near, " or ") + ", which this node has?"
}
