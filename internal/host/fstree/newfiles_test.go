// SPDX-License-Identifier: BSD-2-Clause

package fstree

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestFirstNew(t *testing.T) {
	// layer has the files NAME=CONTENT, and the links NAME>TARGET.
	layer := func(files string) string {
		dir := t.TempDir()
		for file := range strings.FieldsSeq(files) {
			at := strings.IndexAny(file, "=>")
			name, content := filepath.Join(dir, file[:at]), file[at+1:]
			create := func() error { return os.WriteFile(name, []byte(content), 0o600) }
			if file[at] == '>' {
				create = func() error { return os.Symlink(content, name) }
			}
			if err := errors.Join(os.MkdirAll(filepath.Dir(name), 0o700), create()); err != nil {
				t.Fatal(err)
			}
		}
		return dir
	}
	base := layer("app/static/base=1")
	old := Stack{base, layer("app/static/css/site=red app/static/link>a app/main=1")}
	for files, want := range map[string]string{
		"app/static/css/site=red app/static/link>a app/main=2": "",
		"":                          "",
		"app/static/.wh.base=":      "",
		"app/static/css/site=tan":   "/app/static/css/site",
		"app/static/css/site=green": "/app/static/css/site",
		"app/static/js/main=":       "/app/static/js/main",
		"app/static/link>b":         "/app/static/link",
		"app/static/css=file":       "/app/static/css",
	} {
		if got, err := (Stack{base, layer(files)}).FirstNew(old, "/app/static"); got != want || err != nil {
			t.Errorf("%s: %q, want %q: %v", files, got, want, err)
		}
	}
	if got, err := old.FirstNew(Stack{layer("")}, "/app/static"); got != "/app/static/base" || err != nil {
		t.Errorf("a new directory: %q, %v", got, err)
	}
	if got, err := old.FirstNew(old, "/data"); got != "" || err != nil {
		t.Errorf("a directory that the image lacks: %q, %v", got, err)
	}
}
