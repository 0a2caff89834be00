// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"archive/tar"
	"encoding/base64"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"satld/cmd/satl/internal/daemontest"
)

// serveArchive answers with an archive of entries such as "dir/", "file", "link->target", "hardlink=>target" and "pipe|".
// /link is a link to /src.
func serveArchive(t *testing.T, entries string) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		var mode fs.FileMode
		if r.URL.Query().Get("path") == "/link" {
			mode = fs.ModeSymlink
		} else if strings.HasSuffix(strings.Fields(entries)[0], "/") {
			mode = fs.ModeDir
		}
		w.Header().Set("X-Docker-Container-Path-Stat", base64.StdEncoding.EncodeToString(fmt.Appendf(nil, `{"mode":%d,"linkTarget":"/src"}`, mode)))
		archive := tar.NewWriter(w)
		for entry := range strings.FieldsSeq(entries) {
			h := tar.Header{Name: entry, Mode: 0o750}
			if name, target, ok := strings.Cut(entry, "->"); ok {
				h.Name, h.Linkname, h.Typeflag = name, target, tar.TypeSymlink
			} else if name, target, ok := strings.Cut(entry, "=>"); ok {
				h.Name, h.Linkname, h.Typeflag = name, target, tar.TypeLink
			} else if name, ok := strings.CutSuffix(entry, "|"); ok {
				h.Name, h.Typeflag = name, tar.TypeFifo
			}
			if err := errors.Join(archive.WriteHeader(&h), archive.Flush()); err != nil {
				t.Log(err) // the client has refused an earlier entry
			}
		}
	}
}

func TestCopyOut(t *testing.T) {
	for _, c := range []struct {
		args, archive string
		want, err     string // want lists the new files
	}{
		{"c:/src out", "src/ src/a src/d/b src/h=>src/a src/l->/etc src/p|", "out/src out/src/a out/src/d out/src/d/b out/src/h out/src/l out/src/p", ""},
		{"c:/src new/", "src/ src/a src/h=>src/a", "new new/a new/h", ""},
		{"c:/src/. out", "./ ./a", "out/a", ""},
		{"c:/ new", "/ /a", "new new/a", ""},
		{"c:/src new", "src", "new", ""},
		{"c:/src kept", "src", "", ""},
		{"-L c:/link out", "src/ src/a", "out/link out/link/a", ""},
		{"c:/src kept", "src/", "", "cannot copy directory"},
		{"c:/src new/", "src", "", "no such directory"},
		{"c:/src/. .", "./ out", "", "cannot overwrite directory"},

		{"c:/src out", "src/ src/l->TOP src/l/escaped", "out/src out/src/l", "non-directory"},
		{"c:/src new", "src/ src/l->.. src/l/escaped", "new new/l", "non-directory"},
		{"c:/src out", "src/ src/l->TOP src/h=>src/l/kept", "out/src out/src/l", "non-directory"},
		{"c:/src out", "src/ src/l->TOP/escaped src/l", "out/src out/src/l", ""},
		{"c:/src/. out", "./ ../escaped", "", "outside of the destination"},
		{"c:/src new", "src escaped", "new", ""},
	} {
		t.Run(c.args+" "+c.archive, func(t *testing.T) {
			top := t.TempDir()
			t.Chdir(top)
			if err := errors.Join(os.Mkdir("out", 0o700), os.WriteFile("kept", nil, 0o600)); err != nil {
				t.Fatal(err)
			}
			d := daemontest.Start(t, serveArchive(t, strings.ReplaceAll(c.archive, "TOP", top)))
			err := run(t.Context(), append([]string{"--config", t.TempDir(), "-H", "unix://" + d.Socket, "cp"}, strings.Fields(c.args)...))
			if (err != nil) != (c.err != "") || err != nil && !strings.Contains(err.Error(), c.err) {
				t.Errorf("error %v, want %q", err, c.err)
			}
			var files []string
			err = filepath.Walk(".", func(name string, info fs.FileInfo, err error) error {
				if err != nil || name == "." || name == "out" || name == "kept" {
					return err
				}
				if files = append(files, name); info.Mode().IsRegular() && (info.Mode() != 0o750 || info.ModTime().Unix() != 0) {
					t.Errorf("%s has mode %v and time %v", name, info.Mode(), info.ModTime())
				}
				return nil
			})
			if got := strings.Join(files, " "); err != nil || got != c.want {
				t.Errorf("files %q, %v, want %q", got, err, c.want)
			}
		})
	}
}
