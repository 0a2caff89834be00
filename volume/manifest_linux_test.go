// SPDX-License-Identifier: BSD-2-Clause

package volume

import (
	"encoding/binary"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"

	"golang.org/x/sys/unix"
)

// A comparison of manifests finds every change, even one that keeps the size and the time.
func TestManifest(t *testing.T) {
	type files func(name string) string
	for name, tc := range map[string]struct {
		change           func(t *testing.T, in files)
		changed, removed []string
	}{
		"nothing": {func(*testing.T, files) {}, nil, nil},
		"content": {func(t *testing.T, in files) {
			st, err := os.Stat(in("a/file"))
			try(t, err)
			write(t, "new", in("a/file"))
			try(t, os.Chtimes(in("a/file"), st.ModTime(), st.ModTime()))
		}, []string{"a", "a/file"}, nil},
		"mode":             {func(t *testing.T, in files) { try(t, os.Chmod(in("a"), 0o700)) }, []string{".", "a"}, nil},
		"new file":         {func(t *testing.T, in files) { write(t, "x", in("b/new")) }, []string{".", "b", "b/new"}, nil},
		"removed file":     {func(t *testing.T, in files) { try(t, os.Remove(in("a/file"))) }, []string{".", "a"}, []string{"a/file"}},
		"removed tree":     {func(t *testing.T, in files) { try(t, os.RemoveAll(in("a"))) }, []string{"."}, []string{"a", "a/file"}},
		"renamed":          {func(t *testing.T, in files) { try(t, os.Rename(in("a"), in("c"))) }, []string{".", "c", "c/file"}, []string{"a", "a/file"}},
		"file to link":     {func(t *testing.T, in files) { try(t, os.Remove(in("a/file")), os.Symlink("x", in("a/file"))) }, []string{".", "a", "a/file"}, []string{"a/file"}},
		"one of two names": {func(t *testing.T, in files) { write(t, "new", in("one")) }, []string{".", "b", "b/two", "one"}, nil},
		"mapped": {func(t *testing.T, in files) {
			f, err := os.OpenFile(in("a/file"), os.O_RDWR, 0)
			try(t, err)
			defer f.Close()
			page, err := unix.Mmap(int(f.Fd()), 0, 3, unix.PROT_WRITE, unix.MAP_SHARED)
			try(t, err)
			page[0] = 'x'
			try(t, unix.Munmap(page))
		}, []string{"a", "a/file"}, nil},
	} {
		t.Run(name, func(t *testing.T) {
			dir := filepath.Join(t.TempDir(), "data")
			in := func(name string) string { return filepath.Join(dir, name) }
			try(t, os.MkdirAll(in("a"), 0o755), os.Mkdir(in("b"), 0o755))
			write(t, "old", in("a/file"))
			write(t, "old", in("one"))
			try(t, os.Link(in("one"), in("b/two")))
			before := settledManifest(t, dir)
			tc.change(t, in)
			after, err := readManifest(t.Context(), dir, true)
			try(t, err)
			if changed, removed := after.since(before); !slices.Equal(changed, tc.changed) || !slices.Equal(removed, tc.removed) {
				t.Errorf("changed %q, removed %q; want %q, %q", changed, removed, tc.changed, tc.removed)
			}
		})
	}
}

// settledManifest reads a manifest after the last tick of the clock: until then, new files count as changed.
func settledManifest(t *testing.T, dir string) *manifest {
	t.Helper()
	for {
		m, err := readManifest(t.Context(), dir, false)
		try(t, err)
		m.settled += int64(longWrite) // no write has begun
		if changed, _ := m.since(m); len(changed) == 0 {
			return m
		}
	}
}

// A file that changes twice within one tick of the clock is found as well.
func TestManifestWithinTick(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "data")
	try(t, os.Mkdir(dir, 0o755))
	file := filepath.Join(dir, "file")
	for i := range 200 {
		write(t, "old", file)
		before, err := readManifest(t.Context(), dir, true)
		try(t, err)
		write(t, "new", file)
		after, err := readManifest(t.Context(), dir, true)
		try(t, err)
		if changed, _ := after.since(before); !slices.Contains(changed, "file") {
			t.Fatalf("round %d: the second change was missed", i)
		}
	}
}

// A program that writes to a mapped file while the manifest is read cannot change it unnoticed later.
func TestManifestWhileMapped(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "data")
	try(t, os.Mkdir(dir, 0o755))
	file := filepath.Join(dir, "file")
	write(t, strings.Repeat("-", 8), file)
	f, err := os.OpenFile(file, os.O_RDWR, 0)
	try(t, err)
	defer f.Close()
	page, err := unix.Mmap(int(f.Fd()), 0, 8, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_SHARED)
	try(t, err)
	defer func() { try(t, unix.Munmap(page)) }()
	for i := range 50 {
		stop, stopped := make(chan struct{}), make(chan struct{})
		go func() {
			defer close(stopped)
			for n := uint64(0); ; n++ {
				select {
				case <-stop:
					return
				default:
					binary.NativeEndian.PutUint64(page, n)
				}
			}
		}()
		before, err := readManifest(t.Context(), dir, false)
		if err == nil {
			before.settled += int64(longWrite) // these writes are short
			for copied := content(file); content(file) == copied; {
				runtime.Gosched()
			}
		}
		close(stop)
		<-stopped
		try(t, err)
		after, err := readManifest(t.Context(), dir, true)
		try(t, err)
		if changed, _ := after.since(before); !slices.Contains(changed, "file") {
			t.Fatalf("round %d: a change was missed", i)
		}
	}
}
