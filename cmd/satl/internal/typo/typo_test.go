// SPDX-License-Identifier: BSD-2-Clause

package typo

import (
	"context"
	"testing"

	"github.com/docker/docker/api/types/image"
)

type node []string

func (n node) ImageList(context.Context, image.ListOptions) ([]image.Summary, error) {
	return []image.Summary{{RepoTags: n}}, nil
}

func TestOfImage(t *testing.T) {
	has := node{"app:2", "app:1", "apt:1", "nginx:1", "example.org:5000/a:1"}
	for missing, want := range map[string]string{
		"app":                     "Did you mean app:1 or app:2, which this node has?",
		"docker.io/library/app:3": "Did you mean app:1 or app:2, which this node has?",
		"ngnix:1":                 "Did you mean nginx:1, which this node has?",
		"app:1":                   "",
		"redis":                   "",
		"example.org:5000/b:1":    "",
	} {
		if got := OfImage(t.Context(), has, missing); got != want {
			t.Errorf("%s: got %q, want %q", missing, got, want)
		}
	}
}

func TestNearest(t *testing.T) {
	known := []string{"a.py", "App.py", "requirements.txt"}
	for name, want := range map[string]string{"app.py": "App.py", "requirement.txt": "requirements.txt", "b.py": "", "main.py": ""} {
		if got := Nearest(name, known); got != want {
			t.Errorf("%s: got %q, want %q", name, got, want)
		}
	}
}
