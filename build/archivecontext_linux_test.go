// SPDX-License-Identifier: BSD-2-Clause

package build

import (
	"archive/tar"
	"bytes"
	"errors"
	"io"
	"strings"
	"testing"
	"testing/fstest"
	"time"

	"satld/build/request"
)

func TestContextWithExtendedHeader(t *testing.T) {
	images, b := openBuilder(t, t.TempDir(), Config{Networks: noNetworks{}})
	defer closeBuilder(t, images, b)
	for name, first := range map[string]tar.Header{
		"fractional time": {Name: "first", Format: tar.FormatPAX, ModTime: time.Unix(1e9, 5e8)},
		"long name":       {Name: strings.Repeat("n", 200), Format: tar.FormatGNU},
		"long record":     {Name: "first", PAXRecords: map[string]string{"comment": strings.Repeat("c", 100_000)}},
	} {
		var head bytes.Buffer
		w := tar.NewWriter(&head)
		if err := errors.Join(w.WriteHeader(&first), w.Flush()); err != nil {
			t.Fatal(err)
		}
		archive := io.MultiReader(&head, contextOf(t, "FROM scratch\nCOPY "+first.Name+" /\n"))
		if _, err := b.Build(t.Context(), io.NopCloser(archive), request.Options{}, io.Discard); err != nil {
			t.Errorf("%s: %.200v", name, err)
		}
	}
}

func TestSpecialFilesInContext(t *testing.T) {
	images, b := openBuilder(t, t.TempDir(), Config{Networks: noNetworks{}})
	defer closeBuilder(t, images, b)
	pipe := func(name string) tar.Header { return tar.Header{Name: name, Typeflag: tar.TypeFifo, Mode: 0o644} }
	for _, files := range [][]tar.Header{
		{pipe("Dockerfile")},
		{pipe(".dockerignore")},
		{pipe("Dockerfile.dockerignore")},
		{{Name: ".dockerignore", Typeflag: tar.TypeSymlink, Linkname: "/pipe"}, pipe("pipe")},
		{pipe("passwd")},
	} {
		var archive bytes.Buffer
		w := tar.NewWriter(&archive)
		err := w.AddFS(fstest.MapFS{"Dockerfile": {Data: []byte("FROM scratch\nCOPY . /etc/\nCOPY --chown=app Dockerfile /\n")}})
		for _, h := range files {
			err = errors.Join(err, w.WriteHeader(&h))
		}
		if err := errors.Join(err, w.Close()); err != nil {
			t.Fatal(err)
		}
		_, err = b.Build(t.Context(), io.NopCloser(&archive), request.Options{}, io.Discard)
		if want := files[0].Name + ": it is a named pipe"; err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v, want %q", err, want)
		}
	}
}
