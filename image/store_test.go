// SPDX-License-Identifier: BSD-2-Clause

package image

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/containerd/errdefs"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"golang.org/x/sys/unix"
)

func baseLayer(t testing.TB) []byte {
	return tarOf(t,
		file{Name: "./", Kind: tar.TypeDir},
		file{Name: "bin/", Kind: tar.TypeDir},
		file{Name: "bin/sh", Body: "#!", Mode: 0o755},
		file{Name: "bin/su", Body: "suid", Mode: 0o4755, UID: 7},
		file{Name: "etc/motd", Body: "hello"},
		file{Name: "etc/old", Body: "old"},
		file{Name: "var/cache/a", Body: "a"},
		file{Name: "var/cache/b", Body: "b"},
		file{Name: "lib", Kind: tar.TypeSymlink, Link: "usr/lib"},
		file{Name: "etc/alternatives", Kind: tar.TypeSymlink, Link: "/usr/share/alternatives"},
		file{Name: "bin/ash", Kind: tar.TypeLink, Link: "bin/sh"},
	)
}

func topLayer(t testing.TB) []byte {
	return tarOf(t,
		file{Name: "etc/", Kind: tar.TypeDir},
		file{Name: "etc/motd", Body: "hello, world"},
		file{Name: "etc/.wh.old"},
		file{Name: "var/cache/.wh..wh..opq"},
		file{Name: "var/cache/c", Body: "c"},
	)
}

func twoLayers(t testing.TB) []byte {
	return saved(t, "web:1", v1.Config{Cmd: []string{"/bin/sh"}}, baseLayer(t), topLayer(t))
}

// checkRoot checks the combined content of twoLayers.
func checkRoot(t *testing.T, root string) {
	t.Helper()
	if got := content(t, root, "etc/motd"); got != "hello, world" {
		t.Errorf("etc/motd is %q", got)
	}
	checkMissing(t, root, "etc/old")
	checkMissing(t, root, "var/cache/a")
	checkMissing(t, root, "var/cache/b")
	if got := content(t, root, "var/cache/c"); got != "c" {
		t.Errorf("var/cache/c is %q", got)
	}
	var st, sh, ash unix.Stat_t
	if err := unix.Lstat(filepath.Join(root, "bin/su"), &st); err != nil || st.Mode&0o7777 != 0o4755 || st.Uid != 7 || st.Mtim.Sec != 1700000000 {
		t.Errorf("bin/su: %v mode %o uid %d time %d", err, st.Mode, st.Uid, st.Mtim.Sec)
	}
	unix.Lstat(filepath.Join(root, "bin/sh"), &sh)
	unix.Lstat(filepath.Join(root, "bin/ash"), &ash)
	if sh.Ino != ash.Ino || sh.Nlink != 2 {
		t.Errorf("bin/ash is not the same file as bin/sh")
	}
	if got, _ := os.Readlink(filepath.Join(root, "etc/alternatives")); got != "/usr/share/alternatives" {
		t.Errorf("etc/alternatives points to %q", got)
	}
	if st, err := os.Stat(root); err != nil || st.Mode().Perm() != 0o755 {
		t.Errorf("root: %v %v", st.Mode(), err)
	}
}

// kinds are the ways of creating a root that can be tested here.
var kinds = map[string]func(testing.TB) Config{
	"default": func(testing.TB) Config { return Config{} },
	"copy":    func(testing.TB) Config { return Config{Copy: true} },
}

// eachKind runs a test with each of the kinds.
func eachKind(t *testing.T, f func(t *testing.T, c Config)) {
	for name, config := range kinds {
		t.Run(name, func(t *testing.T) { f(t, config(t)) })
	}
}

func TestLoadAndMount(t *testing.T) {
	eachKind(t, func(t *testing.T, c Config) {
		s := open(t, c)
		img := load(t, s, twoLayers(t))
		if !slices.Equal(img.RepoTags, []string{"web:1"}) || !slices.Equal(img.Config.Config.Cmd, []string{"/bin/sh"}) {
			t.Errorf("loaded %+v", img)
		}
		if want := int64(len("#!suidhelloold") + len("ab") + len("hello, worldc")); img.Size != want || s.LayersSize() != want {
			t.Errorf("size %d, layers %d, want %d", img.Size, s.LayersSize(), want)
		}
		root := mount(t, s, img.ID, "c1")
		checkRoot(t, root)
		if again := mount(t, s, img.ID, "c1"); again != root {
			t.Errorf("second mount at %s, want %s", again, root)
		}
		write(t, string(make([]byte, 100)), root, "new")
		if n, err := s.Usage(t.Context(), "c1"); err != nil || n != 100 {
			t.Errorf("usage %d %v, want 100", n, err)
		}
		checkMissing(t, mount(t, s, img.ID, "c2"), "new")
		for range 2 {
			if err := s.Unmount(t.Context(), "c1"); err != nil {
				t.Fatal(err)
			}
		}
		if s.containers.maker.kind() != (copier{}).kind() {
			checkMissing(t, root, "new")
		}
		mount(t, s, img.ID, "c1")
		if got := content(t, root, "new"); len(got) != 100 {
			t.Errorf("a changed file was lost after a new mount")
		}
		if err := s.Sweep(t.Context(), map[string]bool{"c1": true}); err != nil {
			t.Fatal(err)
		}
		checkMissing(t, s.containers.path("c2"))
		for range 2 {
			if err := s.Release(t.Context(), "c1"); err != nil {
				t.Fatal(err)
			}
		}
		checkMissing(t, s.containers.path("c1"))
		checkTidy(t, s)
	})
}

func TestReopen(t *testing.T) {
	s := open(t, Config{})
	var zipped bytes.Buffer
	zw := gzip.NewWriter(&zipped)
	zw.Write(twoLayers(t))
	zw.Close()
	img := load(t, s, zipped.Bytes())
	root := mount(t, s, img.ID, "c1")
	write(t, "kept", root, "kept")
	before := s.List()
	if _, err := Open(Config{StateDir: filepath.Dir(s.images.dir)}); !errdefs.IsConflict(err) {
		t.Errorf("a second store on the directory: %v, want a conflict", err)
	}
	s.Close()

	// The mount still exists, as after a restart of the daemon.
	s2 := open(t, Config{StateDir: filepath.Dir(s.images.dir)})
	if got := s2.List(); len(got) != 1 || got[0].ID != before[0].ID || got[0].Size != before[0].Size {
		t.Errorf("after reopening: %+v, want %+v", got, before)
	}
	if _, _, err := s2.Remove(t.Context(), img.ID, true); !errdefs.IsConflict(err) {
		t.Errorf("removing the image of a mounted container: %v, want a conflict", err)
	}
	mount(t, s2, img.ID, "c1")
	if got := content(t, root, "kept"); got != "kept" {
		t.Errorf("kept is %q", got)
	}
	// The mount is gone, as after a reboot.
	if s2.containers.maker.kind() == "overlay" {
		if err := unix.Unmount(root, 0); err != nil {
			t.Fatal(err)
		}
	}
	mount(t, s2, img.ID, "c1")
	checkRoot(t, root)
	if got := content(t, root, "kept"); got != "kept" {
		t.Errorf("kept is %q", got)
	}
	checkTidy(t, s2)
}

func TestImport(t *testing.T) {
	s := open(t, Config{})
	img, err := s.Import(t.Context(), bytes.NewReader(baseLayer(t)), "bb:1", "", "Imported from -",
		[]string{`CMD ["/bin/sh","-c","sleep 1"]`, "ENV PATH=/bin X=$PATH:/y", "EXPOSE 80"})
	if err != nil {
		t.Fatal(err)
	}
	c := img.Config.Config
	if !slices.Equal(img.RepoTags, []string{"bb:1"}) || !slices.Equal(c.Cmd, []string{"/bin/sh", "-c", "sleep 1"}) ||
		!slices.Equal(c.Env, []string{"PATH=/bin", "X=:/y"}) || len(c.ExposedPorts) != 1 {
		t.Errorf("imported %+v", img)
	}
	if got := content(t, mount(t, s, img.ID, "c"), "etc/motd"); got != "hello" {
		t.Errorf("etc/motd is %q", got)
	}
	for name, archive := range map[string][]byte{
		"garbage":         bytes.Repeat([]byte("this is no archive "), 100),
		"cut off":         baseLayer(t)[:1500],
		"cut off in gzip": gzipped(baseLayer(t))[:100],
		"broken gzip":     append(gzipped(baseLayer(t))[:100], make([]byte, 1000)...),
		"entries twice":   tarOf(t, file{Name: "a"}, file{Name: "./a"}),
	} {
		if _, err := s.Import(t.Context(), bytes.NewReader(archive), "", "", "", nil); err == nil {
			t.Errorf("%s is accepted", name)
		} else if !errdefs.IsInvalidArgument(err) {
			t.Errorf("%s: %v, want an invalid argument", name, err)
		}
	}
	if _, err := s.Import(t.Context(), bytes.NewReader(baseLayer(t)), "", "", "", []string{"RUN rm -rf /"}); !errdefs.IsInvalidArgument(err) {
		t.Errorf("import with RUN: unexpected error %v", err)
	}
	if _, err := s.Import(t.Context(), bytes.NewReader(baseLayer(t)), "Bad:Name", "", "", nil); !errdefs.IsInvalidArgument(err) {
		t.Errorf("import with a bad name: unexpected error %v", err)
	}
	checkTidy(t, s)
}

func gzipped(data []byte) []byte {
	var b bytes.Buffer
	zw := gzip.NewWriter(&b)
	zw.Write(data)
	zw.Close()
	return b.Bytes()
}

// TestSharedLayerIsSynced checks that an image is not named before its layers are on
// disk, even if another pull has unpacked them and is not finished.
func TestSharedLayerIsSynced(t *testing.T) {
	s := open(t, Config{})
	other, err := s.layers.unpack(t.Context(), bytes.NewReader(baseLayer(t)))
	if err != nil {
		t.Fatal(err)
	}
	if s.layers.synced == s.layers.added {
		t.Error("the layer is on disk already")
	}
	load(t, s, saved(t, "web:1", v1.Config{}, baseLayer(t)))
	if s.layers.synced != s.layers.added {
		t.Error("the image was added before its layer was on disk")
	}
	s.release([]string{other})
	checkTidy(t, s)
}
