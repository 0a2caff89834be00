// SPDX-License-Identifier: BSD-2-Clause

package fstree

import (
	"archive/tar"
	"bytes"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// The trees under test are in fuzzDir. Each directory above them has the files of hostFiles.
const (
	fuzzDir = "/x/y/z"
	secret  = "SECRET"
)

var hostDirs = []string{"/", "/x", "/x/y", fuzzDir}

// hostFiles creates files with the names that scripts use, and returns a function that fails the test if any of
// them has changed, or if there are more.
func hostFiles(t *testing.T, trees ...string) (unchanged func()) {
	for _, dir := range hostDirs {
		must(t, os.MkdirAll(path.Join(dir, "a/a"), 0o755), os.MkdirAll(path.Join(dir, "a/b"), 0o755))
		for _, name := range []string{"b", "a/c", "a/a/b", "a/" + secret} {
			write(t, secret, dir, name)
		}
	}
	for _, tree := range trees {
		must(t, os.Mkdir(tree, 0o755))
	}
	// A change must show even within one tick of the file system's clock.
	skip := append(trees, "/proc")
	must(t, visitExcept("/", skip, func(name string) error { return os.Chtimes(name, time.Unix(1, 0), time.Unix(1, 0)) }))
	before := describe(t, "/", skip...)
	return func() {
		t.Helper()
		if after := describe(t, "/", skip...); !slices.Equal(after, before) {
			t.Fatalf("files outside of the root have changed: %q", slices.DeleteFunc(after, func(s string) bool { return slices.Contains(before, s) }))
		}
	}
}

// visitExcept does not use the walker under test.
func visitExcept(top string, skip []string, visit func(name string) error) error {
	return filepath.WalkDir(top, func(name string, _ fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if slices.Contains(skip, name) {
			return fs.SkipDir
		}
		return visit(name)
	})
}

// describe returns a line for each file below top, with its attributes and content.
func describe(t *testing.T, top string, skip ...string) (lines []string) {
	t.Helper()
	must(t, visitExcept(top, skip, func(name string) error {
		var st unix.Stat_t
		must(t, unix.Lstat(name, &st))
		xattrs := make([]byte, 256)
		n, err := unix.Llistxattr(name, xattrs)
		must(t, err)
		var data string
		switch st.Mode & unix.S_IFMT {
		case unix.S_IFREG:
			data = content(t, name)
		case unix.S_IFLNK:
			data, err = os.Readlink(name)
		}
		lines = append(lines, fmt.Sprintf("%s mode=%o owner=%d:%d links=%d dev=%d time=%d %q %q",
			strings.TrimPrefix(name, top), st.Mode, st.Uid, st.Gid, st.Nlink, st.Rdev, st.Mtim.Sec, xattrs[:n], data))
		return err
	}))
	return lines
}

// letters are the elements of paths in scripts. With so few, entries often meet, and none can name /proc.
var letters = map[rune]string{
	'a': "a", 'b': "b", 'c': "c", '.': ".", '^': "..", '/': "", 'A': ".wh.a", 'B': ".wh.b", 'O': whiteoutOpaque, 'W': ".wh...",
}

// pathOf returns the path with an element for each letter: "/ab" is /a/b. Other characters count as letters too.
func pathOf(word string) string {
	var parts []string
	for _, r := range word[:min(len(word), 6)] {
		part, ok := letters[r]
		if !ok {
			part = letters[rune("abc.^/ABOW"[r%10])]
		}
		parts = append(parts, part)
	}
	if len(parts) == 1 && parts[0] == "" {
		return "/"
	}
	return strings.Join(parts, "/")
}

// archiveOf translates a script to an archive. Each word is an entry: its kind, its name, and for links ">" and the
// target. "la>/b fac" is a symbolic link from a to /b, and the file a/c.
func archiveOf(t *testing.T, script string) []byte {
	kinds := []byte{0, tar.TypeDir, tar.TypeSymlink, tar.TypeLink, tar.TypeFifo, tar.TypeChar}
	var entries []file
	for i, word := range strings.Fields(script[:min(len(script), 200)]) {
		name, target, _ := strings.Cut(word[1:], ">")
		kind := strings.IndexByte("fdlhpc", word[0])
		if kind < 0 {
			kind = int(word[0]) % len(kinds)
		}
		f := file{Name: strings.TrimRight(pathOf(name), "/"), Kind: kinds[kind], Link: pathOf(target), Mode: 0o4700 + int64(i), UID: i + 1, Dev: [2]int64{1, 3}}
		if f.Kind == 0 {
			f.Body = strings.ToLower(word)
		}
		if kind < 2 {
			f.PAX = map[string]string{xattrRecord + "user.note": "x"}
		}
		entries = append(entries, f)
	}
	return tarOf(t, entries...)
}

var hostileScripts = []string{
	"da fab lc>a hb>ab pac cca", "f^b", "d^^a", "la>/a fac", "la>/ fab", "la>^a daa", "lb>. lbc>^ fcb", "ha>^b", "la>/ hb>ab",
	"la>/ faB", "la>/a faO", "faW", "fA fab", "da fA", "la>b lb>a fac", "dab fa", "la>/b fa", "la>/a da",
	"db la>. laa>/a faB", // the directory of the last entry has become a link
	"la>. laa>/ faO", "la>. fac laa>/a faB dab",
}

// FuzzUnpack unpacks two layers and applies them to a root. Nothing outside may change, and an applied layer must
// equal the unpacked one.
func FuzzUnpack(f *testing.F) {
	for i, script := range hostileScripts {
		f.Add(script, hostileScripts[(i+1)%len(hostileScripts)], true)
		f.Add("la>/a lb>/b lc>/", script, false)
	}
	point := f.TempDir()
	f.Fuzz(func(t *testing.T, lower, upper string, overlay bool) {
		confine(t, point)
		root, layers := fuzzDir+"/root", []string{fuzzDir + "/lower", fuzzDir + "/upper"}
		defer hostFiles(t, root, layers[0], layers[1])()
		format := PlainFormat
		if overlay {
			format = OverlayFormat
		}
		for i, script := range []string{lower, upper} {
			if _, err := Unpack(layers[i], bytes.NewReader(archiveOf(t, script)), format); err != nil {
				return
			}
			must(t, Apply(t.Context(), layers[i], root))
			layer, applied := describe(t, layers[i])[1:], describe(t, root)[1:]
			text := strings.Join(layer, "\n")
			deletes := strings.Contains(text, WhiteoutPrefix) || strings.Contains(text, OpaqueAttr) || strings.Contains(text, "mode=20000 ")
			if i == 0 && !deletes && !slices.Equal(layer, applied) {
				t.Fatalf("the layer has\n%s\nbut the root\n%s", text, strings.Join(applied, "\n"))
			}
			if text := strings.Join(applied, "\n"); strings.Contains(text, secret) || strings.Contains(text, OpaqueAttr) {
				t.Fatalf("the root has\n%s", text)
			}
		}
	})
}

// FuzzFiles extracts two archives into a root, of which the first plants links, and reads from it. Nothing outside
// may change or be read, and an exported root must be the same after it is extracted again.
func FuzzFiles(f *testing.F) {
	for i, script := range hostileScripts {
		f.Add("la>/a lb>^^b dc lca>^^a", script, "abc."[i%4:i%4+1], i%2 == 0)
		f.Add(script, "fb fac", "a/", false)
	}
	f.Add("fcbab", "ha>cbb", "/", false) // in the read-only mount
	point := f.TempDir()
	f.Fuzz(func(t *testing.T, planted, script, at string, keepKinds bool) {
		confine(t, point)
		root, volume, again := fuzzDir+"/root", fuzzDir+"/volume", fuzzDir+"/again"
		must(t, os.MkdirAll(fuzzDir+"/public/a", 0o755))
		write(t, "not secret", fuzzDir, "public/b")
		defer hostFiles(t, root, volume, again)()
		open := func(name string, mounts ...FileMount) *Files {
			dir, err := os.Open(name)
			must(t, err)
			files, err := OpenFiles(dir, false, mounts)
			must(t, err)
			t.Cleanup(func() { files.Close() })
			return files
		}
		files := open(root, FileMount{Target: "/c/c", Source: volume}, FileMount{Target: "/c/b", Source: fuzzDir + "/public", ReadOnly: true})
		at = pathOf(at)
		// Most of these calls are refused; what they have done until then counts too.
		_ = files.Extract(t.Context(), bytes.NewReader(archiveOf(t, planted)), "/", ExtractOptions{Complete: true})
		_ = files.Extract(t.Context(), bytes.NewReader(archiveOf(t, script)), at, ExtractOptions{KeepKinds: keepKinds})
		var read bytes.Buffer
		_ = files.Archive(t.Context(), at, &read)
		if file, err := files.Open(at); err == nil {
			_, _ = read.ReadFrom(file) // a mounted directory has no content
			file.Close()
		}
		if bytes.Contains(read.Bytes(), []byte(secret)) {
			t.Fatalf("%s has a file outside of the root", at)
		}
		if st, err := files.Stat(at); err == nil && st.Mtime.Unix() == 1 && st.Size == int64(len(secret)) {
			t.Fatalf("%s is a file outside of the root", at)
		}

		var first, second bytes.Buffer
		must(t, open(root).Export(t.Context(), &first))
		must(t, open(again).Extract(t.Context(), bytes.NewReader(first.Bytes()), "/", ExtractOptions{Complete: true}))
		must(t, open(again).Export(t.Context(), &second))
		if !bytes.Equal(first.Bytes(), second.Bytes()) {
			t.Fatalf("exported %q, extracted %q", describe(t, root), describe(t, again))
		}
	})
}
