// SPDX-License-Identifier: BSD-2-Clause

package image

import (
	"archive/tar"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"golang.org/x/sys/unix"

	"satld/internal/host/fstree"
)

// changed makes changes of all kinds in a container's root. Their times are fixed.
func changed(t *testing.T, root string) {
	t.Helper()
	at := func(name string) string { return filepath.Join(root, name) }
	err := errors.Join(
		os.Remove(at("dir/gone")),
		os.WriteFile(at("dir/new"), []byte("new"), 0o644),
		os.Link(at("dir/new"), at("dir/hard")),
		os.RemoveAll(at("replaced")), os.Mkdir(at("replaced"), 0o755), os.WriteFile(at("replaced/b"), []byte("b2"), 0o600),
		os.Remove(at("file")), os.Mkdir(at("file"), 0o755), os.WriteFile(at("file/x"), []byte("x"), 0o644),
		os.RemoveAll(at("tree")), os.WriteFile(at("tree"), []byte("t"), 0o644),
		os.Chown(at("owned"), 5, 6),
		os.Symlink("/dir/new", at("link")),
		os.Mkdir(at("moved"), 0o755), os.WriteFile(at("moved/deep"), []byte("d"), 0o644),
		unix.Mkfifo(at("fifo"), 0o640),
		setXattr(at("dir/new"), "user.note", []byte("a\x00b")),
		os.Mkdir(at("etc"), 0o755), os.WriteFile(at("etc/hosts"), nil, 0o755), // by the start of the container
	)
	if err != nil {
		t.Fatal(err)
	}
	err = filepath.WalkDir(root, func(path string, _ os.DirEntry, err error) error {
		times := []unix.Timespec{{Sec: 1600000000}, {Sec: 1600000000}}
		rel := strings.TrimPrefix(path, root)
		if err != nil || rel == "" || strings.HasPrefix(rel, "/same") || rel == "/dir/kept" {
			return err
		}
		return unix.UtimesNanoAt(unix.AT_FDCWD, path, times, unix.AT_SYMLINK_NOFOLLOW)
	})
	if err != nil {
		t.Fatal(err)
	}
}

// describeTree describes the files below a root.
func describeTree(t *testing.T, root string) (all []string) {
	t.Helper()
	err := filepath.WalkDir(root, func(path string, d os.DirEntry, err error) error {
		if err != nil || path == root || strings.HasPrefix(path, root+"/etc") {
			return err
		}
		var st unix.Stat_t
		if err := unix.Lstat(path, &st); err != nil {
			return err
		}
		text := ""
		if d.Type().IsRegular() {
			text = content(t, path)
		}
		note := make([]byte, 8)
		n, _ := unix.Lgetxattr(path, "user.note", note) // most files have none
		all = append(all, fmt.Sprintf("%s %o %d:%d %d %s %q", strings.TrimPrefix(path, root), st.Mode, st.Uid, st.Gid, st.Mtim.Sec, text, note[:max(n, 0)]))
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return all
}

func TestCommit(t *testing.T) {
	dir := func(name string) file { return file{Name: name, Kind: tar.TypeDir, Mode: 0o751, UID: 3} }
	lower := tarOf(t, dir("dir"), file{Name: "dir/gone"}, file{Name: "dir/kept"}, file{Name: "dir/hidden"}, dir("replaced"), file{Name: "replaced/a"},
		file{Name: "replaced/b"}, file{Name: "file"}, dir("tree"), dir("tree/sub"), file{Name: "tree/sub/x"}, file{Name: "owned"}, dir("same"), file{Name: "same/f"})
	upper := tarOf(t, file{Name: "dir/" + fstree.WhiteoutPrefix + "hidden"}, file{Name: "owned", Body: "upper"})
	var layers []v1.Hash
	for kind, open := range rootKinds {
		t.Run(kind, func(t *testing.T) {
			s := open(t)
			if got := s.containers.maker.kind(); got != kind {
				t.Fatalf("roots are of kind %s", got)
			}
			img := load(t, s, saved(t, "base:1", v1.Config{Cmd: []string{"/x"}}, lower, upper))
			for _, id := range []string{"one", "two"} {
				root := mount(t, s, img.ID, id)
				changed(t, root)
				checkChanges(t, s, id)
				made, err := s.Commit(t.Context(), id, Commit{Ref: "made:" + id, Config: v1.Config{Cmd: []string{"/y"}}, Author: "me", Comment: "why", CreatedBy: "cmd"})
				if err != nil {
					t.Fatal(err)
				}
				if h := made.Config.History; made.Parent != img.ID || made.Config.Author != "me" || made.Config.Config.Cmd[0] != "/y" || len(h) == 0 ||
					h[len(h)-1].Comment != "why" || h[len(h)-1].CreatedBy != "cmd" || len(made.LayerSizes) != 3 {
					t.Errorf("image %+v", made)
				}
				if !strings.Contains(strings.Join(describeTree(t, root), "\n"), `new "a\x00b"`) {
					t.Error("the file system keeps no attributes: they are not tested")
				}
				if got, want := describeTree(t, mount(t, s, made.ID, "from-"+id)), describeTree(t, root); !slices.Equal(got, want) {
					t.Errorf("the image has\n%s\nwant\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
				}
				layers = append(layers, made.Config.RootFS.DiffIDs[2])
			}
			for _, name := range []string{"made:one", "made:two"} {
				if _, _, err := s.Remove(t.Context(), name, true); err != nil {
					t.Error(err)
				}
			}
		})
	}
	// Equal changes make equal layers, however the roots were made.
	if slices.ContainsFunc(layers, func(l v1.Hash) bool { return l != layers[0] }) {
		t.Errorf("layers differ: %v", layers)
	}
}

func checkChanges(t *testing.T, s *Store, id string) {
	t.Helper()
	got, err := s.Changes(t.Context(), id)
	want := []fstree.Change{
		{Path: "/dir", Kind: fstree.Modified}, {Path: "/dir/gone", Kind: fstree.Deleted}, {Path: "/dir/hard", Kind: fstree.Added}, {Path: "/dir/new", Kind: fstree.Added}, {Path: "/fifo", Kind: fstree.Added},
		{Path: "/file", Kind: fstree.Modified}, {Path: "/file/x", Kind: fstree.Added}, {Path: "/link", Kind: fstree.Added}, {Path: "/moved", Kind: fstree.Added}, {Path: "/moved/deep", Kind: fstree.Added}, {Path: "/owned", Kind: fstree.Modified},
		{Path: "/replaced", Kind: fstree.Modified}, {Path: "/replaced/a", Kind: fstree.Deleted}, {Path: "/replaced/b", Kind: fstree.Modified}, {Path: "/tree", Kind: fstree.Modified},
	}
	if err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("changes of %s: %v %v\nwant %v", id, got, err, want)
	}
}

func TestCommitWithoutChanges(t *testing.T) {
	s := open(t, Config{})
	img := load(t, s, saved(t, "base:1", v1.Config{}, tarOf(t, file{Name: "f"})))
	mount(t, s, img.ID, "c")
	made, err := s.Commit(t.Context(), "c", Commit{})
	if err != nil {
		t.Fatal(err)
	}
	if h := made.Config.History; len(made.Config.RootFS.DiffIDs) != 1 || !h[len(h)-1].EmptyLayer {
		t.Errorf("image %+v", made)
	}
	if _, _, err := s.Remove(t.Context(), made.ID, false); err != nil {
		t.Error(err)
	}
	checkTidy(t, s)
}
