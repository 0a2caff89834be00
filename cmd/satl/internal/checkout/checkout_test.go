// SPDX-License-Identifier: BSD-2-Clause

package checkout

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
)

func TestDiffers(t *testing.T) {
	t.Chdir(t.TempDir())
	for name, text := range map[string]string{"here/a.yaml": "1", "here/b.yaml": "2", "clone/a.yaml": "1", "other/a.yaml": "2"} {
		if err := errors.Join(os.MkdirAll(filepath.Dir(name), 0o700), os.WriteFile(name, []byte(text), 0o600)); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.Symlink("here", "link"); err != nil {
		t.Fatal(err)
	}
	for file, want := range map[string]bool{
		"here/b.yaml": false, "link/b.yaml": false, "clone/a.yaml": false, "moved/a.yaml": false, "other/a.yaml": true,
	} {
		if got := New("here", "here/a.yaml").Differs(file); got != want {
			t.Errorf("%s: got %v", file, got)
		}
	}
}

func TestUnrelated(t *testing.T) {
	two := Images{"app": "wiki:1", "db": "postgres:16"}
	for name, c := range map[string]struct {
		deployed, file Images
		want           bool
	}{
		"nothing deployed":       {nil, two, false},
		"new tags":               {two, Images{"app": "wiki:2", "db": "postgres:17"}, false},
		"another registry":       {two, Images{"app": "example.com/team/wiki:1", "db": "example.com/postgres:16"}, false},
		"a renamed service":      {two, Images{"app": "wiki:1", "sql": "postgres:16"}, false},
		"a removed service":      {two, Images{"app": "wiki:1"}, false},
		"an added service":       {Images{"app": "wiki:1"}, two, false},
		"one of three swapped":   {Images{"a": "wiki", "b": "postgres", "c": "redis"}, Images{"a": "wiki", "b": "postgres", "c": "valkey"}, false},
		"other services":         {two, Images{"trial": "wiki:1"}, true},
		"only the same database": {two, Images{"app": "shop:1", "db": "postgres:16"}, true},
	} {
		if got := Unrelated(c.deployed, c.file); got != c.want {
			t.Errorf("%s: got %v", name, got)
		}
	}
}
