// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"archive/tar"
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/klauspost/compress/zstd"

	"satld/test/testutil"
)

// build makes a package from this tree and dummy binaries.
func build(t *testing.T) pkg {
	t.Helper()
	testutil.Slow(t, "collects the licenses of all modules")
	binaries := t.TempDir()
	for _, name := range []string{"satld", "satl", "satl-init"} {
		if err := os.WriteFile(filepath.Join(binaries, name), []byte("program "+name), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	p := pkg{source: "../..", binaries: binaries, out: t.TempDir(), version: "1.2.3", arch: "amd64",
		www: "https://satld.example.org/", maintainer: "root@localhost", time: time.Unix(1700000000, 0).UTC()}
	if err := p.make(); err != nil {
		t.Fatal(err)
	}
	return p
}

func files(t *testing.T, p pkg) []staged {
	t.Helper()
	all, err := p.staged()
	if err != nil {
		t.Fatal(err)
	}
	return all
}

func read(t *testing.T, path string) string {
	t.Helper()
	data, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(data)
}

// manifestKeys are the keys that libpkg knows; true marks the required ones
// (libpkg/pkg_manifest.c, pkg_is_valid in libpkg/pkg.c).
var manifestKeys = map[string]bool{
	"name": true, "origin": true, "version": true, "comment": true, "desc": true, "maintainer": true, "www": true, "prefix": true,
	"abi": false, "flatsize": false, "licenselogic": false, "licenses": false, "categories": false, "deps": false,
	"files": false, "directories": false, "scripts": false, "messages": false,
}

// TestManifest checks that the manifest has what pkg requires, and describes
// exactly the staged files.
func TestManifest(t *testing.T) {
	p := build(t)
	raw := map[string]any{}
	if err := json.Unmarshal([]byte(read(t, filepath.Join(p.out, "+MANIFEST"))), &raw); err != nil {
		t.Fatal(err)
	}
	for key := range raw {
		if _, ok := manifestKeys[key]; !ok {
			t.Errorf("unknown manifest key %q", key)
		}
	}
	for key, must := range manifestKeys {
		if v, ok := raw[key]; must && (!ok || v == "") {
			t.Errorf("key %q is missing", key)
		}
	}
	var m manifest
	if err := json.Unmarshal([]byte(read(t, filepath.Join(p.out, "+MANIFEST"))), &m); err != nil {
		t.Fatal(err)
	}
	if strings.Contains(m.Desc, "%") { // pkg decodes it as a URL
		t.Errorf("description: %s", m.Desc)
	}
	if m.ABI != "FreeBSD:*:amd64" || m.Prefix != "/usr/local" || m.Version != "1.2.3" {
		t.Errorf("abi %q, prefix %q, version %q", m.ABI, m.Prefix, m.Version)
	}
	var size int64
	var found []string
	err := filepath.WalkDir(p.stage(), func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		st, err := d.Info()
		if err != nil {
			return err
		}
		at := strings.TrimPrefix(path, p.stage())
		found = append(found, at)
		size += st.Size()
		entry, ok := m.Files[at]
		if !ok {
			t.Errorf("%s is staged but not in the manifest", at)
		}
		want := fileEntry{Sum: "1$" + (staged{data: []byte(read(t, path))}).sum(), Uname: "root", Gname: "wheel", Perm: permission(st.Mode())}
		if entry != want {
			t.Errorf("%s: %+v, want %+v", at, entry, want)
		}
		if !st.ModTime().Equal(p.time) {
			t.Errorf("%s has modification time %s", at, st.ModTime())
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	if len(found) != len(m.Files) || m.FlatSize != size {
		t.Errorf("%d files of %d bytes staged, %d of %d in the manifest", len(found), size, len(m.Files), m.FlatSize)
	}
	for path, perm := range map[string]string{
		"/usr/local/sbin/satld": "0555", "/usr/local/sbin/satl-init": "0555", "/usr/local/bin/satl": "0555", "/usr/local/etc/rc.d/satld": "0555",
		"/usr/local/etc/satl/satld.toml.sample": "0644", "/usr/local/share/doc/satld/README.md": "0644",
		"/usr/local/share/man/man8/satld.8": "0644", "/usr/local/share/bash-completion/completions/satl": "0644",
	} {
		if got := m.Files[path].Perm; got != perm {
			t.Errorf("%s has mode %q, want %s", path, got, perm)
		}
	}
	checkManual(t, p.stage()+prefix+"/share/doc/satld")
	if _, ok := m.Files["/usr/local/etc/satl/satld.toml"]; ok {
		t.Error("the operator's configuration would be overwritten")
	}
}

// TestMessage checks that the install message shows the required pf.conf lines
// in order, as in the sample, and is ASCII.
func TestMessage(t *testing.T) {
	p := build(t)
	var m manifest
	if err := json.Unmarshal([]byte(read(t, filepath.Join(p.out, "+COMPACT_MANIFEST"))), &m); err != nil {
		t.Fatal(err)
	}
	if len(m.Files) > 0 || len(m.Messages) != 1 || m.Messages[0].Type != "install" {
		t.Fatalf("compact manifest: %+v", m)
	}
	checkMessage(t, p, m.Messages[0].Message)
	for name, text := range map[string]string{"pkg-message": m.Messages[0].Message, "pf.conf": read(t, filepath.Join(p.stage(), prefix, "share/examples/satld/pf.conf"))} {
		last := -1
		for _, line := range []string{`nat-anchor "satl/*"`, `rdr-anchor "satl/*"`, "no nat tagged satl", "no rdr tagged satl", `anchor "satl/*"`} {
			i := strings.Index(text, "\n"+line)
			if i < 0 {
				i = strings.Index(text, "    "+line)
			}
			if i <= last {
				t.Errorf("%s: %s is missing or out of order", name, line)
			}
			last = i
		}
	}
	for _, f := range files(t, p) {
		if filepath.Ext(f.path) == ".png" || filepath.Base(f.path) == "LICENSES" { // it has the names of authors
			continue
		}
		for i, b := range f.data {
			if (b < ' ' || b > '~') && b != '\n' && b != '\t' {
				t.Errorf("%s: byte %#x at %d is not ASCII", f.path, b, i)
				break
			}
		}
	}
}

// TestArchive checks that the package holds the manifests first, then the
// staged files, and that the build is reproducible.
func TestArchive(t *testing.T) {
	p := build(t)
	data := read(t, p.file())
	unzip, err := zstd.NewReader(strings.NewReader(data))
	if err != nil {
		t.Fatal(err)
	}
	defer unzip.Close()
	var names []string
	for r := tar.NewReader(unzip); ; {
		h, err := r.Next()
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			t.Fatal(err)
		}
		names = append(names, h.Name)
		body, err := io.ReadAll(r)
		if err != nil {
			t.Fatal(err)
		}
		at := filepath.Join(p.stage(), h.Name)
		if strings.HasPrefix(h.Name, "+") {
			at = filepath.Join(p.out, h.Name)
		}
		if !bytes.Equal(body, []byte(read(t, at))) || h.Uname != "root" || h.Gname != "wheel" || h.Uid != 0 {
			t.Errorf("%s differs from the staged file or does not belong to root: %+v", h.Name, h)
		}
	}
	if !slices.Equal(names[:2], []string{"+COMPACT_MANIFEST", "+MANIFEST"}) || len(names) != 2+len(files(t, p)) {
		t.Errorf("members %q", names)
	}
	if err := p.make(); err != nil {
		t.Fatal(err)
	}
	if read(t, p.file()) != data {
		t.Error("the same input gives a different package")
	}
}

func TestPkgVersion(t *testing.T) {
	allowed := regexp.MustCompile(`^[0-9][a-z0-9.]*$`) // pkg-version(8): no dash, underscore or comma
	for describe, want := range map[string]string{
		"v1.2": "1.2", "1.2.3": "1.2.3", "v1.2-5-gabc1234": "1.2.5.gabc1234", "v1.2-5-gabc1234-dirty": "1.2.5.gabc1234.dirty",
		"69cf430": "0.g69cf430", "69cf430-dirty": "0.g69cf430.dirty", "dev": "0.gdev", "": "0.g",
	} {
		if got := pkgVersion(describe); got != want || !allowed.MatchString(got) {
			t.Errorf("%q is version %q, want %q", describe, got, want)
		}
	}
}

func TestMissingInput(t *testing.T) {
	for _, p := range []pkg{{}, {source: "../..", out: t.TempDir(), binaries: t.TempDir()}} {
		if err := p.make(); err == nil {
			t.Errorf("made a package from %+v", p)
		}
	}
}
