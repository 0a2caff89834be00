// SPDX-License-Identifier: BSD-2-Clause

package image

import (
	"archive/tar"
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"golang.org/x/sys/unix"
)

// buildStep begins a root on layers, lets change work in it, commits it and returns its layers.
func buildStep(t *testing.T, s *Store, id string, layers []string, change func(root string) error) []string {
	t.Helper()
	b := s.BuildRoots()
	if err := b.Create(id, layers); err != nil {
		t.Fatal(err)
	}
	root, release, err := b.Mount(t.Context(), id)
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(change(root), release()); err != nil {
		t.Fatal(err)
	}
	if _, err := b.Commit(t.Context(), id); err != nil {
		t.Fatal(err)
	}
	made, err := b.Layers(id)
	if err != nil {
		t.Fatal(err)
	}
	return made
}

// layerOf returns the headers of a layer's archive by name.
func layerOf(t *testing.T, s *Store, diffID string) map[string]*tar.Header {
	t.Helper()
	headers := map[string]*tar.Header{}
	archive, w := io.Pipe()
	go func() { w.CloseWithError(writeLayer(s.layers.path(diffID), w)) }()
	for r := tar.NewReader(archive); ; {
		h, err := r.Next()
		if errors.Is(err, io.EOF) {
			return headers
		}
		if err != nil {
			t.Fatal(err)
		}
		headers[h.Name] = h
	}
}

func setSecond(path string, second int64) error {
	return os.Chtimes(path, time.Unix(second, 0), time.Unix(second, 0))
}

// TestSteadyTimes checks that a layer of files with times of their own does not depend on the time of the build.
func TestSteadyTimes(t *testing.T) {
	for _, full := range []bool{false, true} {
		s := open(t, Config{Copy: full})
		lower := buildStep(t, s, "lower", nil, func(root string) error {
			return errors.Join(os.MkdirAll(root+"/old/gone", 0o755), os.Mkdir(root+"/old/same", 0o755), os.WriteFile(root+"/old/same/f", nil, 0o644),
				setSecond(root+"/old/same/f", 10), setSecond(root+"/old/same", 20), setSecond(root+"/old", 30))
		})
		copied := func(root string) error {
			return errors.Join(os.Remove(root+"/old/gone"), os.Chmod(root+"/old/same/f", 0o600), os.MkdirAll(root+"/new/empty", 0o755),
				os.WriteFile(root+"/new/f", []byte("x"), 0o644), setSecond(root+"/new/f", 50), os.Mkdir(root+"/set", 0o755), setSecond(root+"/set", 70))
		}
		got := layerOf(t, s, buildStep(t, s, "copied", lower, copied)[1])
		for name, want := range map[string]int64{"old/": 31, "old/same/": 20, "new/": 51, "new/empty/": 1, "set/": 70} {
			if h := got[name]; h == nil || h.ModTime.Unix() != want {
				t.Errorf("directory %s has the entry %+v, want the time %d", name, h, want)
			}
		}
		begin := time.Now().Add(-time.Second)
		got = layerOf(t, s, buildStep(t, s, "written", lower, func(root string) error {
			return errors.Join(copied(root), os.WriteFile(root+"/cache", nil, 0o644))
		})[1])
		for _, name := range []string{"old/", "new/", "new/empty/", "cache"} {
			if h := got[name]; h == nil || h.ModTime.Before(begin.Truncate(time.Second)) {
				t.Errorf("beside a file of the build, %s has the entry %+v", name, h)
			}
		}
	}
}

// TestFixedTimes checks the times of directories that no layer lists, from which a step may copy.
func TestFixedTimes(t *testing.T) {
	s := open(t, Config{})
	img := load(t, s, saved(t, "base:1", v1.Config{}, tarOf(t, file{Name: "implied/dir/f"}, file{Name: "listed/f"}, file{Name: "listed", Kind: tar.TypeDir})))
	buildStep(t, s, "step", []string{img.Config.RootFS.DiffIDs[0].String()}, func(root string) error {
		for name, want := range map[string]int64{"": 0, "implied": 0, "implied/dir": 0, "listed": 1700000000} {
			if info, err := os.Stat(filepath.Join(root, name)); err != nil || info.ModTime().Unix() != want {
				t.Errorf("directory /%s: %v, %v, want the time %d", name, info, err, want)
			}
		}
		return nil
	})
}

// TestLayerOfStep checks that a layer has what a step changed, and nothing else.
func TestLayerOfStep(t *testing.T) {
	const large = 1 << 25
	capability := []byte("\x01\x00\x00\x02\x00\x04\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00") // cap_net_bind_service+ep
	s := open(t, Config{})
	lower := buildStep(t, s, "lower", nil, func(root string) error {
		return errors.Join(os.MkdirAll(root+"/replaced/sub", 0o755), os.Mkdir(root+"/dir", 0o755), os.WriteFile(root+"/dir/gone", nil, 0o644),
			os.WriteFile(root+"/dir/kept", nil, 0o644))
	})
	layers := buildStep(t, s, "step", lower, func(root string) error {
		sparse, err := os.Create(root + "/sparse")
		if err != nil {
			return err
		}
		_, err = sparse.WriteAt([]byte("end"), large-3)
		return errors.Join(err, sparse.Close(),
			os.RemoveAll(root+"/replaced"), os.Mkdir(root+"/replaced", 0o750), os.Chown(root+"/replaced", 7, 8),
			os.Remove(root+"/dir/gone"), os.WriteFile(root+"/dir/one", []byte("1"), 0o644), os.Link(root+"/dir/one", root+"/dir/two"),
			setXattr(root+"/dir/one", "user.note", []byte("n")), setXattr(root+"/dir/one", "security.capability", capability),
			os.Lchown(root+"/dir/one", 0, 9), setXattr(root+"/dir/one", "security.capability", capability))
	})
	var got []string
	for name, h := range layerOf(t, s, layers[1]) {
		got = append(got, fmt.Sprintf("%s %c %o %d:%d %s %d %d", name, h.Typeflag, h.Mode, h.Uid, h.Gid, h.Linkname, h.Size, len(h.PAXRecords)))
	}
	slices.Sort(got)
	want := []string{
		"dir/ 5 755 0:0  0 0", "dir/.wh.gone 0 600 0:0  0 0", "dir/one 0 644 0:9  1 2", "dir/two 1 644 0:9 dir/one 0 0",
		"replaced/ 5 750 7:8  0 0", "replaced/.wh.sub 0 600 0:0  0 0", "sparse 0 644 0:0  33554432 0",
	}
	if !slices.Equal(got, want) {
		t.Errorf("the layer has\n%s\nwant\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}

	// The next step sees it.
	buildStep(t, s, "next", layers, func(root string) error {
		checkMissing(t, root, "dir/gone")
		checkMissing(t, root, "replaced/sub")
		var one, two, sparse unix.Stat_t
		if err := errors.Join(unix.Stat(root+"/dir/one", &one), unix.Stat(root+"/dir/two", &two), unix.Stat(root+"/sparse", &sparse)); err != nil {
			return err
		}
		if one.Ino != two.Ino {
			t.Error("a hard link has become a file of its own")
		}
		if sparse.Size != large || sparse.Blocks > 1000 {
			t.Errorf("a file of %d bytes without data takes %d blocks", sparse.Size, sparse.Blocks)
		}
		value := make([]byte, 100)
		n, err := unix.Getxattr(root+"/dir/two", "security.capability", value)
		if !bytes.Equal(value[:max(n, 0)], capability) {
			t.Errorf("capabilities are %x", value[:max(n, 0)])
		}
		return err
	})
}

// TestClampTimes checks that only the times of an archive change.
func TestClampTimes(t *testing.T) {
	s := open(t, Config{})
	layers := buildStep(t, s, "step", nil, func(root string) error {
		return errors.Join(os.Mkdir(root+"/dir", 0o755), os.WriteFile(root+"/dir/new", []byte("text"), 0o644), os.Link(root+"/dir/new", root+"/hard"),
			setXattr(root+"/dir/new", "user.note", []byte("n")), os.WriteFile(root+"/old", nil, 0o600), setSecond(root+"/old", 100))
	})
	clamped, release, err := s.ClampTimes(t.Context(), layers[0], time.Unix(1000, 0))
	if err != nil {
		t.Fatal(err)
	}
	defer release()
	before, after := layerOf(t, s, layers[0]), layerOf(t, s, clamped)
	for name, h := range before {
		h.ModTime = time.Unix(min(h.ModTime.Unix(), 1000), 0)
		if !reflect.DeepEqual(h, after[name]) {
			t.Errorf("the entry is %+v, want %+v", after[name], h)
		}
	}
	if len(before) != len(after) {
		t.Errorf("%d entries are %d", len(before), len(after))
	}
	again, release, err := s.ClampTimes(t.Context(), clamped, time.Unix(1000, 0))
	if err != nil {
		t.Fatal(err)
	}
	defer release()
	if again != clamped {
		t.Error("a copy without changes has another digest")
	}
	if _, _, err := s.ClampTimes(t.Context(), digestOf(nil), time.Now()); err == nil {
		t.Error("copied a layer that does not exist")
	}
}
