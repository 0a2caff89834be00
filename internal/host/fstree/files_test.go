// SPDX-License-Identifier: BSD-2-Clause

package fstree

import (
	"archive/tar"
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sys/unix"
)

// openRoot returns the files of a new root. Outside of it there is a file "secret",
// and a directory "volume" that is mounted at /mnt/v and, read-only, at /mnt/ro.
func openRoot(t *testing.T) (files *Files, root string) {
	t.Helper()
	needRoot(t)
	dir := t.TempDir()
	root = filepath.Join(dir, "root")
	for _, d := range []string{"data/sub", "etc", "links"} {
		if err := os.MkdirAll(filepath.Join(root, d), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	volume := filepath.Join(dir, "volume")
	if err := os.Mkdir(volume, 0o755); err != nil {
		t.Fatal(err)
	}
	write(t, "secret", dir, "secret")
	write(t, "in volume", volume, "v")
	write(t, "content", root, "data/f")
	write(t, "passwd", root, "etc/passwd")
	for name, target := range map[string]string{
		"abs": "/data", "rel": "../data", "file": "/data/f", "up": "../../../secret", "out": dir + "/secret",
		"loop": "loop", "dangling": "/nowhere/x", "etc": "/../etc",
	} {
		if err := os.Symlink(target, filepath.Join(root, "links", name)); err != nil {
			t.Fatal(err)
		}
	}
	opened, err := os.Open(root)
	if err != nil {
		t.Fatal(err)
	}
	files, err = OpenFiles(opened, false, []FileMount{{Target: "/mnt/v", Source: volume}, {Target: "mnt/ro", Source: volume, ReadOnly: true}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { files.Close() })
	return files, root
}

func TestFilesStat(t *testing.T) {
	files, _ := openRoot(t)
	for _, c := range []struct {
		path string
		want string // name, type, link target; or the error
	}{
		{"/", "/ d "}, {".", ". d "}, {"/.", ". d "}, {"data", "data d "}, {"/data/", "data d "}, {"/data/.", ". d "},
		{"/data/f", "f - "}, {"/data/../../data/f", "f - "}, {"/data/f/", "not a directory"}, {"/data/f/x", "not a directory"},
		{"/links/abs", "abs L /data"}, {"/links/abs/", "abs d "}, {"/links/rel/f", "f - "}, {"/links/file", "file L /data/f"},
		{"/links/up", "up L /secret"}, {"/links/up/", "file does not exist"}, {"/links/out/", "file does not exist"},
		{"/links/dangling", "dangling L /nowhere/x"}, {"/links/etc/passwd", "passwd - "}, {"/links/loop/", "too many levels"},
		{"/mnt/v", "v d "}, {"/mnt/v/v", "v - "}, {"/mnt/ro/v", "v - "}, {"/nope", "file does not exist"},
	} {
		st, err := files.Stat(c.path)
		got := fmt.Sprintf("%s %s %s", st.Name, st.Mode.String()[:1], st.LinkTarget)
		if errors.Is(err, fs.ErrNotExist) {
			err = fs.ErrNotExist
		}
		if err != nil {
			got = err.Error()
		}
		if got != c.want && (err == nil || !strings.Contains(got, c.want)) {
			t.Errorf("%s: %q, want %q", c.path, got, c.want)
		}
	}
}

// names lists the names and link targets in an archive.
func names(t *testing.T, archive []byte) string {
	t.Helper()
	var all []string
	for tr := tar.NewReader(bytes.NewReader(archive)); ; {
		hdr, err := tr.Next()
		if errors.Is(err, io.EOF) {
			return strings.Join(all, " ")
		}
		if err != nil {
			t.Fatal(err)
		}
		name := hdr.Name
		if hdr.Linkname != "" {
			name += "->" + hdr.Linkname
		}
		all = append(all, name)
	}
}

func TestFilesArchive(t *testing.T) {
	files, root := openRoot(t)
	if err := os.Link(filepath.Join(root, "data/f"), filepath.Join(root, "data/sub/hard")); err != nil {
		t.Fatal(err)
	}
	socket, err := unix.Socket(unix.AF_UNIX, unix.SOCK_STREAM, 0)
	if err == nil {
		defer unix.Close(socket)
		err = unix.Bind(socket, &unix.SockaddrUnix{Name: filepath.Join(root, "data/sock")})
	}
	if err != nil {
		t.Fatal(err)
	}
	for path, want := range map[string]string{
		"/data": "data/ data/f data/sub/ data/sub/hard->data/f", "/links/abs/": "abs/ abs/f abs/sub/ abs/sub/hard->abs/f",
		"/data/.": "./ ./f ./sub/ ./sub/hard->./f", "/links/file": "file->/data/f", "/links/rel/f": "f",
		"/mnt": "mnt/ mnt/ro/ mnt/ro/v mnt/v/ mnt/v/v", "/etc/": "etc/ etc/passwd",
	} {
		var out bytes.Buffer
		if err := files.Archive(t.Context(), path, &out); err != nil || names(t, out.Bytes()) != want {
			t.Errorf("%s: %s %v, want %s", path, names(t, out.Bytes()), err, want)
		}
	}
	var out bytes.Buffer
	if err := files.Export(t.Context(), &out); err != nil || !strings.HasPrefix(names(t, out.Bytes()), "data/ data/f data/sub/ data/sub/hard->data/f etc/ etc/passwd links/ ") {
		t.Errorf("export: %s %v", names(t, out.Bytes()), err)
	}
}

func TestFilesExtract(t *testing.T) {
	link := func(name, target string) file { return file{Name: name, Kind: tar.TypeSymlink, Link: target} }
	for _, c := range []struct {
		name, path string
		options    ExtractOptions
		entries    []file
		want       string // file below the root that then has the content "new", or the error
	}{
		{name: "file", path: "/data", entries: []file{{Name: "n", Body: "new"}}, want: "data/n"},
		{name: "replaces a file", path: "/data", entries: []file{{Name: "f", Body: "new"}}, want: "data/f"},
		{name: "destination is a link", path: "/links/abs", entries: []file{{Name: "n", Body: "new"}}, want: "data/n"},
		{name: "through links in the root", path: "/", entries: []file{{Name: "links/rel/n", Body: "new"}}, want: "data/n"},
		{name: "new directories", path: "/", entries: []file{{Name: "a/b/c", Body: "new"}}, want: "a/b/c"},
		{name: "absolute name", path: "/data", entries: []file{{Name: "/n", Body: "new"}}, want: "data/n"},
		{name: "link in the archive", path: "/data", entries: []file{link("l", "/etc"), {Name: "l/n", Body: "new"}}, want: "etc/n"},
		{name: "link out of the root", path: "/links", entries: []file{{Name: "up/n", Body: "new"}}, want: "secret/n"},
		{name: "mount", path: "/mnt", entries: []file{{Name: "v/n", Body: "new"}}, want: "../volume/n"},
		{name: "hard link", path: "/data", entries: []file{{Name: "a", Body: "new"}, {Name: "b", Kind: tar.TypeLink, Link: "a"}}, want: "data/b"},

		{name: "climbs", path: "/data", entries: []file{{Name: "../n"}}, want: `"../n" is outside of "/data"`},
		{name: "link climbs", path: "/data", entries: []file{link("l", "../x")}, want: `invalid symlink "/data/l" -> "../x"`},
		{name: "hard link climbs", path: "/data", entries: []file{{Name: "h", Kind: tar.TypeLink, Link: "../etc/passwd"}}, want: "invalid hardlink"},
		{name: "hard link to nothing", path: "/data", entries: []file{{Name: "h", Kind: tar.TypeLink, Link: "nope"}}, want: "no such file"},
		{name: "no directory", path: "/data/f", want: "extraction point is not a directory"},
		{name: "missing", path: "/nope", want: "no such file"},
		{name: "read-only mount", path: "/mnt/ro", want: "mounted volume is marked read-only"},
		{name: "into a read-only mount", path: "/mnt", entries: []file{{Name: "ro/n"}}, want: "read-only file system"},
		{name: "directories in a read-only mount", path: "/mnt", entries: []file{{Name: "ro/a/n"}}, want: "mkdir /mnt/ro/a: read-only file system"},
		{name: "hard link to a read-only mount", path: "/", entries: []file{{Name: "h", Kind: tar.TypeLink, Link: "mnt/ro/v"}}, want: unix.EXDEV.Error()},
		{name: "file for a directory", path: "/", options: ExtractOptions{KeepKinds: true}, entries: []file{{Name: "data"}},
			want: `cannot overwrite directory "/data" with non-directory "/"`},
		{name: "directory for a file", path: "/data", options: ExtractOptions{KeepKinds: true}, entries: []file{{Name: "f", Kind: tar.TypeDir}},
			want: `cannot overwrite non-directory "/data/f" with directory "/data"`},
	} {
		t.Run(c.name, func(t *testing.T) {
			files, root := openRoot(t)
			err := files.Extract(t.Context(), bytes.NewReader(tarOf(t, c.entries...)), c.path, c.options)
			if err != nil {
				if !strings.Contains(err.Error(), c.want) {
					t.Errorf("%v, want %s", err, c.want)
				}
				return
			}
			if got, err := os.ReadFile(filepath.Join(root, c.want)); string(got) != "new" {
				t.Errorf("%s: %q %v", c.want, got, err)
			}
			if got := content(t, root, "../secret"); got != "secret" {
				t.Errorf("the file outside of the root has %q", got)
			}
		})
	}
}

func TestFilesExtractOwner(t *testing.T) {
	files, root := openRoot(t)
	entries := tarOf(t, file{Name: "n", Body: "x", UID: 7, Mode: 0o4755})
	for _, c := range []struct {
		options ExtractOptions
		uid     uint32
	}{{ExtractOptions{}, 7}, {ExtractOptions{Owner: &Owner{UID: 12, GID: 13}}, 12}} {
		if err := files.Extract(t.Context(), bytes.NewReader(entries), "/data", c.options); err != nil {
			t.Fatal(err)
		}
		var st unix.Stat_t
		if err := unix.Stat(filepath.Join(root, "data/n"), &st); err != nil || st.Uid != c.uid || st.Mode&0o7777 != 0o4755 || st.Mtim.Sec != 1700000000 {
			t.Errorf("%+v: owner %d, mode %o, time %d, %v", c.options, st.Uid, st.Mode, st.Mtim.Sec, err)
		}
	}
}

// A container that replaces a directory by a link to the host's files, again and again,
// gets none of them, and nothing is written to them.
func TestFilesRace(t *testing.T) {
	files, root := openRoot(t)
	outside := filepath.Join(filepath.Dir(root), "outside")
	if err := os.Mkdir(outside, 0o755); err != nil {
		t.Fatal(err)
	}
	write(t, "secret", outside, "f")
	dir, link := filepath.Join(root, "race"), filepath.Join(root, "link")
	if err := errors.Join(os.Mkdir(dir, 0o755), os.Symlink(outside, link)); err != nil {
		t.Fatal(err)
	}
	write(t, "public", dir, "f")
	stop := keepSwapping(dir, link)
	archive := tarOf(t, file{Name: "new", Body: "x"}, file{Name: "f", Body: "public"})
	for range 300 {
		var out bytes.Buffer
		if err := files.Archive(t.Context(), "/race/", &out); err == nil && bytes.Contains(out.Bytes(), []byte("secret")) {
			t.Fatal("read a file outside of the root")
		}
		_ = files.Extract(t.Context(), bytes.NewReader(archive), "/race", ExtractOptions{})
	}
	stop()
	checkMissing(t, outside, "new")
	if got := content(t, outside, "f"); got != "secret" {
		t.Errorf("the file outside of the root has %q", got)
	}
}

// keepSwapping exchanges two files again and again, until stop is called.
func keepSwapping(a, b string) (stop func()) {
	end, ended := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(ended)
		for {
			select {
			case <-end:
				return
			default:
				_ = swap(a, b)
			}
		}
	}()
	return func() {
		close(end)
		<-ended
	}
}
