// SPDX-License-Identifier: BSD-2-Clause

package fstree

import (
	"errors"
	"io/fs"
	"os"
	"slices"
	"testing"
)

// A directory that is removed after it was opened is no error.
func TestListRemovedDirectory(t *testing.T) {
	dir, err := os.Open(t.TempDir())
	must(t, err)
	defer dir.Close()
	must(t, os.Remove(dir.Name()))
	must(t, List(t.Context(), dir, ".", func(e *Entry) error { return errors.New("found " + e.Name) }))
}

func TestWalk(t *testing.T) {
	top := t.TempDir()
	must(t, os.MkdirAll(top+"/a/b", 0o755), os.MkdirAll(top+"/skipped/b", 0o755), os.Symlink("a", top+"/link"))
	write(t, "four", top, "a/b/file")
	write(t, "12", top, "a-b")
	write(t, "", top, "gone")
	must(t, os.Link(top+"/a/b/file", top+"/hard"))
	var got []string
	must(t, Walk(t.Context(), top, func(e *Entry) error {
		got = append(got, e.Name)
		switch e.Name {
		case "a":
			return os.Remove(top + "/gone")
		case "skipped":
			return fs.SkipDir
		}
		return nil
	}))
	if want := []string{".", "a", "a/b", "a/b/file", "a-b", "hard", "link", "skipped"}; !slices.Equal(got, want) {
		t.Errorf("visited %q, want %q", got, want)
	}
	for _, c := range []struct {
		dir    string
		except []string
		want   int64
	}{{top, nil, 6}, {top, []string{top + "/a", top}, 0}, {top + "/missing", nil, 0}} {
		if got, err := Size(c.dir, c.except...); err != nil || got != c.want {
			t.Errorf("Size(%s, %s) = %d, %v, want %d", c.dir, c.except, got, err, c.want)
		}
	}
}
