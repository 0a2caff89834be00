// SPDX-License-Identifier: BSD-2-Clause

// Package filetest makes archives and files for tests, and checks files.
package filetest

import (
	"archive/tar"
	"bytes"
	"io"
	"os"
	"path/filepath"
	"testing"
	"time"

	"satld/test/testutil"
)

// File is an entry of an archive.
type File struct {
	Name string
	Body string
	Kind byte   // 0 means a regular file
	Link string // target
	Mode int64  // 0 means 0644, or 0755 for a directory
	UID  int
	PAX  map[string]string
	Dev  [2]int64
}

// Tar returns an archive of the files.
func Tar(t testing.TB, files ...File) []byte {
	t.Helper()
	var buf bytes.Buffer
	tw := tar.NewWriter(&buf)
	for _, f := range files {
		h := &tar.Header{Name: f.Name, Typeflag: f.Kind, Linkname: f.Link, Mode: f.Mode, Uid: f.UID, Gid: f.UID,
			ModTime: time.Unix(1700000000, 0), PAXRecords: f.PAX, Devmajor: f.Dev[0], Devminor: f.Dev[1]}
		if f.Kind == 0 {
			h.Typeflag, h.Size = tar.TypeReg, int64(len(f.Body))
		}
		if f.Mode == 0 {
			h.Mode = 0o644
			if f.Kind == tar.TypeDir {
				h.Mode = 0o755
			}
		}
		if f.PAX != nil {
			h.Format = tar.FormatPAX
		}
		if err := tw.WriteHeader(h); err != nil {
			t.Fatal(err)
		}
		if _, err := io.WriteString(tw, f.Body); err != nil {
			t.Fatal(err)
		}
	}
	if err := tw.Close(); err != nil {
		t.Fatal(err)
	}
	return buf.Bytes()
}

// NeedRoot skips a test that needs root: for owners, devices or mounts.
func NeedRoot(t testing.TB) {
	t.Helper()
	if !testutil.Privileged() {
		t.Skip("SKIPPED: needs root (owners, device nodes, mounts)")
	}
}

// Content returns the content of the file whose path has these elements.
func Content(t testing.TB, elem ...string) string {
	t.Helper()
	data, err := os.ReadFile(filepath.Join(elem...))
	if err != nil {
		t.Fatal(err)
	}
	return string(data)
}

// Write writes the file whose path has these elements.
func Write(t testing.TB, data string, elem ...string) {
	t.Helper()
	if err := os.WriteFile(filepath.Join(elem...), []byte(data), 0o644); err != nil {
		t.Fatal(err)
	}
}

// CheckMissing fails the test if the file whose path has these elements exists.
func CheckMissing(t testing.TB, elem ...string) {
	t.Helper()
	if _, err := os.Lstat(filepath.Join(elem...)); !os.IsNotExist(err) {
		t.Errorf("%s exists (%v), want it removed", filepath.Join(elem...), err)
	}
}
