// SPDX-License-Identifier: BSD-2-Clause

package fstree

import (
	"archive/tar"
	"bytes"
	"io"
	"os"
	"path/filepath"
	"testing"
	"time"
)

// file is an entry of an archive.
type file struct {
	name string
	body string
	kind byte   // 0 means a regular file
	link string // target
	mode int64  // 0 means 0644, or 0755 for a directory
	uid  int
	pax  map[string]string
	dev  [2]int64
}

func tarOf(t testing.TB, files ...file) []byte {
	t.Helper()
	var buf bytes.Buffer
	tw := tar.NewWriter(&buf)
	for _, f := range files {
		h := &tar.Header{Name: f.name, Typeflag: f.kind, Linkname: f.link, Mode: f.mode, Uid: f.uid, Gid: f.uid,
			ModTime: time.Unix(1700000000, 0), PAXRecords: f.pax, Devmajor: f.dev[0], Devminor: f.dev[1]}
		if f.kind == 0 {
			h.Typeflag, h.Size = tar.TypeReg, int64(len(f.body))
		}
		if f.mode == 0 {
			h.Mode = 0o644
			if f.kind == tar.TypeDir {
				h.Mode = 0o755
			}
		}
		if f.pax != nil {
			h.Format = tar.FormatPAX
		}
		if err := tw.WriteHeader(h); err != nil {
			t.Fatal(err)
		}
		if _, err := io.WriteString(tw, f.body); err != nil {
			t.Fatal(err)
		}
	}
	if err := tw.Close(); err != nil {
		t.Fatal(err)
	}
	return buf.Bytes()
}

// needRoot skips a test that needs root: for owners, devices or mounts.
func needRoot(t testing.TB) {
	t.Helper()
	if os.Getuid() != 0 {
		t.Skip("SKIPPED: needs root (owners, device nodes, mounts)")
	}
}

func content(t testing.TB, elem ...string) string {
	t.Helper()
	data, err := os.ReadFile(filepath.Join(elem...))
	if err != nil {
		t.Fatal(err)
	}
	return string(data)
}

func write(t testing.TB, data string, elem ...string) {
	t.Helper()
	if err := os.WriteFile(filepath.Join(elem...), []byte(data), 0o644); err != nil {
		t.Fatal(err)
	}
}

func checkMissing(t testing.TB, elem ...string) {
	t.Helper()
	if _, err := os.Lstat(filepath.Join(elem...)); !os.IsNotExist(err) {
		t.Errorf("%s exists (%v), want it removed", filepath.Join(elem...), err)
	}
}
