// SPDX-License-Identifier: BSD-2-Clause

package image

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"satld/internal/host/fstree"
)

// filesOf describes everything in a layer's files.
func filesOf(t *testing.T, dir string) (list []string) {
	t.Helper()
	inodes := map[uint64]string{}
	err := filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		var st unix.Stat_t
		if err = errors.Join(err, unix.Lstat(path, &st)); err != nil {
			return err
		}
		name := strings.TrimPrefix(path, dir)
		if inodes[st.Ino] == "" {
			inodes[st.Ino] = name
		}
		_, notOpaque := unix.Lgetxattr(path, fstree.OpaqueAttr, nil)
		isWhiteout := st.Mode&unix.S_IFMT == unix.S_IFCHR && st.Rdev == 0
		about := fmt.Sprintf("%s %o %d:%d %d link of %s opaque %v", name, st.Mode, st.Uid, st.Gid, st.Rdev, inodes[st.Ino], notOpaque == nil)
		if name != "" && !isWhiteout {
			about += fmt.Sprint(" ", st.Mtim)
		}
		if d.Type().IsRegular() {
			about += " " + content(t, path)
		}
		list = append(list, about)
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return list
}

// TestTakenLayer checks that a layer made of an upper directory has the same files as one unpacked from its
// archive, and is not a copy.
func TestTakenLayer(t *testing.T) {
	s := open(t, Config{})
	b := s.BuildRoots()
	var inode uint64
	commit := func(id string, layers []string, change func(root string) error) (diffID string) {
		t.Helper()
		made := buildStep(t, s, id, layers, func(root string) error {
			err := change(root)
			var st unix.Stat_t
			_ = unix.Stat(filepath.Join(b.path(id), upperName, "new/file"), &st)
			inode = st.Ino
			return err
		})
		return made[len(made)-1]
	}
	base := commit("base", nil, func(root string) error {
		return errors.Join(os.MkdirAll(root+"/old/sub", 0o755), os.WriteFile(root+"/old/gone", nil, 0o644), os.WriteFile(root+"/old/sub/file", nil, 0o644),
			os.Mkdir(root+"/replaced", 0o755), os.WriteFile(root+"/replaced/gone", nil, 0o644), os.Mkdir(root+"/old/same", 0o755))
	})
	files := func(root string) error {
		return errors.Join(os.Remove(root+"/old/gone"), os.WriteFile(root+"/old/sub/file", []byte("changed"), 0o600),
			os.MkdirAll(root+"/new/sub", 0o700), os.WriteFile(root+"/new/file", []byte("new"), 0o4755), os.Lchown(root+"/new/file", 7, 8),
			os.Link(root+"/new/file", root+"/old/hard"), os.Symlink("file", root+"/new/link"), os.Chmod(root, 0o700),
			os.Chmod(root+"/old/same", 0o700), os.Chmod(root+"/old/same", 0o755),
			os.Chtimes(root+"/old", time.Unix(1, 0), time.Unix(1, 0)))
	}
	replace := func(root string) error {
		return errors.Join(files(root), os.RemoveAll(root+"/replaced"), os.Mkdir(root+"/replaced", 0o755))
	}
	for name, c := range map[string]struct {
		change func(string) error
		taken  bool
	}{"plain": {files, true}, "replaced-directory": {replace, false}} {
		diffID := commit(name, []string{base}, c.change)
		made := filepath.Join(s.layers.path(diffID), layerDiff)
		var st unix.Stat_t
		if err := unix.Stat(made+"/new/file", &st); err != nil || (st.Ino == inode) != c.taken {
			t.Errorf("%s: the layer has the step's own file: %v, %v; want %v", name, st.Ino == inode, err, c.taken)
		}
		if err := unix.Stat(made+"/old", &st); err != nil || st.Mtim.Sec != 1 {
			t.Errorf("%s: a directory has the time %d, %v, not that which the step has set", name, st.Mtim.Sec, err)
		}
		r, w, err := os.Pipe()
		if err != nil {
			t.Fatal(err)
		}
		go func() { _ = errors.Join(writeLayer(s.layers.path(diffID), w), w.Close()) }() // unpackLayer checks the digest
		dir, _, err := unpackLayer(t.Context(), t.TempDir(), diffID, s.layers.format, r)
		if err != nil {
			t.Fatal(err)
		}
		if got, want := filesOf(t, made), filesOf(t, filepath.Join(dir, layerDiff)); !slices.Equal(got, want) {
			t.Errorf("%s: the layer has\n%s\nits archive\n%s", name, strings.Join(got, "\n"), strings.Join(want, "\n"))
		}
	}
	checkTidy(t, s)
}

// TestTakeFails checks that a step keeps its changes if they cannot become a layer, as on a full disk.
func TestTakeFails(t *testing.T) {
	s := open(t, Config{})
	b := s.BuildRoots()
	commit := func(id string) error {
		t.Helper()
		if err := b.Create(id, nil); err != nil {
			t.Fatal(err)
		}
		root, release, err := b.Mount(t.Context(), id)
		if err != nil {
			t.Fatal(err)
		}
		write(t, "x", root, "file")
		if err := errors.Join(os.Chtimes(filepath.Join(root, "file"), time.Unix(1, 0), time.Unix(1, 0)), release()); err != nil {
			t.Fatal(err)
		}
		_, err = b.Commit(t.Context(), id)
		return err
	}
	if err := commit("first"); err != nil {
		t.Fatal(err)
	}
	layers, err := b.Layers("first")
	if err != nil {
		t.Fatal(err)
	}
	if err := b.Remove(t.Context(), "first"); err != nil {
		t.Fatal(err)
	}
	inTheWay := filepath.Join(s.layers.path(layers[0]), "file")
	if err := os.MkdirAll(inTheWay, 0o700); err != nil {
		t.Fatal(err)
	}
	if err := commit("second"); err == nil {
		t.Fatal("a layer was stored over another directory")
	}
	if err := os.RemoveAll(filepath.Dir(inTheWay)); err != nil {
		t.Fatal(err)
	}
	if _, err := b.Commit(t.Context(), "second"); err != nil {
		t.Fatal(err)
	}
	if got, err := b.Layers("second"); err != nil || !slices.Equal(got, layers) {
		t.Errorf("after a failure, the layers are %v, %v, want %v", got, err, layers)
	}
	checkTidy(t, s)
}
