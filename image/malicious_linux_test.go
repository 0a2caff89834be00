// SPDX-License-Identifier: BSD-2-Clause

package image

import (
	"archive/tar"
	"bytes"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/containerd/errdefs"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"golang.org/x/sys/unix"
)

// hostileLayers are layers that try to write outside their root. %OUT% stands for an
// absolute path outside.
var hostileLayers = map[string][]file{
	"name climbs":                      {{Name: "../evil", Body: "x"}},
	"name climbs from below":           {{Name: "a/b/../../../evil", Body: "x"}},
	"directory climbs":                 {{Name: "../../evil/", Kind: tar.TypeDir}},
	"through an absolute link":         {{Name: "l", Kind: tar.TypeSymlink, Link: "%OUT%"}, {Name: "l/evil", Body: "x"}},
	"through a link to the root":       {{Name: "l", Kind: tar.TypeSymlink, Link: "/"}, {Name: "l/%OUT%/evil", Body: "x"}},
	"through a climbing link":          {{Name: "a/l", Kind: tar.TypeSymlink, Link: "../../out"}, {Name: "a/l/evil", Body: "x"}},
	"through a chain of links":         {{Name: "d/", Kind: tar.TypeDir}, {Name: "l", Kind: tar.TypeSymlink, Link: "d"}, {Name: "l/m", Kind: tar.TypeSymlink, Link: "%OUT%"}, {Name: "d/m/evil", Body: "x"}},
	"link moved by a link":             {{Name: "s/", Kind: tar.TypeDir}, {Name: "p/q", Kind: tar.TypeSymlink, Link: "../s"}, {Name: "p/q/r", Kind: tar.TypeSymlink, Link: "../../out"}, {Name: "s/r/evil", Body: "x"}},
	"symbolic link points out":         {{Name: "etc/l", Kind: tar.TypeSymlink, Link: "../../../../etc/passwd"}},
	"hard link climbs":                 {{Name: "h", Kind: tar.TypeLink, Link: "../out/secret"}},
	"hard link through a link":         {{Name: "l", Kind: tar.TypeSymlink, Link: "%OUT%"}, {Name: "h", Kind: tar.TypeLink, Link: "l/secret"}},
	"hard link to nothing":             {{Name: "h", Kind: tar.TypeLink, Link: "%OUT%/secret"}},
	"hard link to a directory":         {{Name: "d/", Kind: tar.TypeDir}, {Name: "h", Kind: tar.TypeLink, Link: "d"}},
	"whiteout climbs":                  {{Name: "../.wh.out"}},
	"whiteout of the parent":           {{Name: "a/.wh..."}, {Name: "a/.wh..", Body: ""}},
	"whiteout through a link":          {{Name: "l", Kind: tar.TypeSymlink, Link: "%OUT%"}, {Name: "l/.wh.secret"}},
	"opaque through a link":            {{Name: "l", Kind: tar.TypeSymlink, Link: "%OUT%"}, {Name: "l/.wh..wh..opq"}},
	"directory through a link":         {{Name: "l", Kind: tar.TypeSymlink, Link: "%OUT%"}, {Name: "l/evil/", Kind: tar.TypeDir}},
	"device through a link":            {{Name: "l", Kind: tar.TypeSymlink, Link: "%OUT%"}, {Name: "l/evil", Kind: tar.TypeChar, Dev: [2]int64{1, 3}}},
	"implied directories behind links": {{Name: "l", Kind: tar.TypeSymlink, Link: "%OUT%"}, {Name: "l/evil/a/b/c", Body: "x"}},
	"root is a file":                   {{Name: ".", Body: "x"}},
	"file under a file":                {{Name: "f", Body: "x"}, {Name: "f/g", Body: "x"}},
	"links in a circle":                {{Name: "a", Kind: tar.TypeSymlink, Link: "b"}, {Name: "b", Kind: tar.TypeSymlink, Link: "a"}, {Name: "a/x", Body: "x"}},
	"unknown type":                     {{Name: "x", Kind: 'Z'}},
}

func TestHostileArchives(t *testing.T) {
	state := t.TempDir()
	outside := filepath.Join(state, "out") // could also be reached by climbing up from a layer's directory
	if err := os.Mkdir(outside, 0o700); err != nil {
		t.Fatal(err)
	}
	write(t, "secret", outside, "secret")
	s := open(t, Config{StateDir: filepath.Join(state, "state")})
	before := listing(t, outside)
	for name, files := range hostileLayers {
		var entries []file
		for _, f := range files {
			f.Name = strings.ReplaceAll(f.Name, "%OUT%", outside)
			f.Link = strings.ReplaceAll(f.Link, "%OUT%", outside)
			entries = append(entries, f)
		}
		layer := tarOf(t, append([]file{{Name: "first", Body: "x"}}, entries...)...)
		for how, err := range map[string]error{
			"load": func() error {
				_, err := s.Load(t.Context(), bytes.NewReader(saved(t, "evil:1", v1.Config{}, layer)), nil, nil)
				return err
			}(),
			"import": func() error {
				_, err := s.Import(t.Context(), bytes.NewReader(layer), "evil:1", "", "", nil)
				return err
			}(),
		} {
			if !errdefs.IsInvalidArgument(err) {
				t.Errorf("%s: %s: %v, want an invalid argument", name, how, err)
			}
		}
		if n := len(s.List()); n != 0 {
			t.Fatalf("%s: there are %d images", name, n)
		}
		checkTidy(t, s)
		if after := listing(t, outside); after != before {
			t.Fatalf("%s: files outside the root changed from\n%s\nto\n%s", name, before, after)
		}
		for _, p := range []string{filepath.Join(state, "evil"), filepath.Join(s.images.dir, "evil"), s.images.path("tmp", "evil")} {
			checkMissing(t, p)
		}
	}
}

// listing describes everything at and below dir, with modes, owners, times and
// attributes.
func listing(t testing.TB, dir string) string {
	t.Helper()
	var b strings.Builder
	err := filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		info, err := d.Info()
		if err != nil {
			return err
		}
		n, _ := unix.Llistxattr(path, nil)
		b.WriteString(strings.Join([]string{path, info.Mode().String(), info.ModTime().String(), string(rune('0' + n))}, " ") + "\n")
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return b.String()
}

// TestUnusualArchives loads layers that look odd but are valid.
func TestUnusualArchives(t *testing.T) {
	eachKind(t, func(t *testing.T, c Config) {
		s := open(t, c)
		first := tarOf(t,
			file{Name: "gone/x", Body: "x"},
			file{Name: "dir/below", Body: "x"},
			file{Name: "again/below", Body: "x"},
		)
		second := tarOf(t,
			file{Name: "/abs/file", Body: "absolute names count from the root"},
			file{Name: "usr/lib/", Kind: tar.TypeDir, Mode: 0o1777},
			file{Name: "lib", Kind: tar.TypeSymlink, Link: "usr/lib"},
			file{Name: "lib/libc", Body: "through a relative link"},
			file{Name: "s", Kind: tar.TypeSymlink, Link: "/etc/passwd"},
			file{Name: "hard", Kind: tar.TypeLink, Link: "s"}, // a hard link to the symbolic link itself
			file{Name: "null", Kind: tar.TypeChar, Dev: [2]int64{1, 3}, Mode: 0o666},
			file{Name: "pipe", Kind: tar.TypeFifo},
			file{Name: "cap", Body: "x", PAX: map[string]string{
				"SCHILY.xattr.user.note":              "hello",
				"SCHILY.xattr.security.capability":    "\x01\x00\x00\x02\x00\x04\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00",
				"SCHILY.xattr.trusted.overlay.opaque": "y",
			}},
			file{Name: ".wh.gone"},
			file{Name: ".wh.dir"}, // deleted and created again
			file{Name: "dir/new", Body: "x"},
			file{Name: "again/", Kind: tar.TypeDir},
			file{Name: ".wh.again"}, // the same in the other order
			file{Name: ".wh..wh.plnk", Body: ""},
		)
		img := load(t, s, saved(t, "odd:1", v1.Config{}, first, second, second))
		root := mount(t, s, img.ID, "c")
		for path, want := range map[string]string{
			"abs/file":     "absolute names count from the root",
			"usr/lib/libc": "through a relative link",
			"dir/new":      "x",
		} {
			if got := content(t, root, path); got != want {
				t.Errorf("%s is %q", path, got)
			}
		}
		for _, gone := range []string{"gone", "dir/below", "again/below", ".wh.gone", ".wh..wh.plnk"} {
			checkMissing(t, root, gone)
		}
		if st, err := os.Stat(filepath.Join(root, "usr/lib")); err != nil || st.Mode()&os.ModeSticky == 0 || st.Mode().Perm() != 0o777 {
			t.Errorf("usr/lib: %v %v", st, err)
		}
		for _, link := range []string{"s", "hard"} {
			if got, _ := os.Readlink(filepath.Join(root, link)); got != "/etc/passwd" {
				t.Errorf("%s -> %q", link, got)
			}
		}
		var null unix.Stat_t
		if unix.Lstat(filepath.Join(root, "null"), &null); null.Mode != unix.S_IFCHR|0o666 || null.Rdev != unix.Mkdev(1, 3) {
			t.Errorf("null: mode %o dev %x", null.Mode, null.Rdev)
		}
		note := make([]byte, 64)
		if n, err := unix.Lgetxattr(filepath.Join(root, "cap"), "user.note", note); err != nil || string(note[:n]) != "hello" {
			t.Errorf("user.note: %q %v", note[:n], err)
		}
		if n, err := unix.Lgetxattr(filepath.Join(root, "cap"), "security.capability", note); err != nil || n != 20 {
			t.Errorf("security.capability: %d bytes, %v", n, err)
		}
		if _, err := unix.Lgetxattr(filepath.Join(root, "cap"), "trusted.overlay.opaque", note); err != unix.ENODATA {
			t.Errorf("an overlay attribute came from the archive: %v", err)
		}
	})
}
