// SPDX-License-Identifier: BSD-2-Clause

package image

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/containerd/errdefs"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"golang.org/x/sys/unix"

	"satld/internal/host/mounttable"
	"satld/internal/model/credentials"
	"satld/internal/model/diskspace"
)

// TestManyLayers mounts more layers than fit in a page of mount options with
// their full paths, and an image with none.
func TestManyLayers(t *testing.T) {
	s := open(t, Config{})
	var layers [][]byte
	for i := range 200 {
		layers = append(layers, tarOf(t, file{Name: fmt.Sprintf("f%d", i), Body: "x"}, file{Name: "last", Body: fmt.Sprint(i)}))
	}
	img := load(t, s, saved(t, "many:1", v1.Config{}, layers...))
	root := mount(t, s, img.ID, "c")
	if got := content(t, root, "last"); got != "199" {
		t.Errorf("last is %q", got)
	}
	for i := range 200 {
		if got := content(t, root, fmt.Sprintf("f%d", i)); got != "x" {
			t.Errorf("f%d is %q", i, got)
		}
	}
	none := load(t, s, saved(t, "none:1", v1.Config{}))
	write(t, "x", mount(t, s, none.ID, "d"), "x")
}

// TestBusyRoot checks a root that is in use by a process of the host.
func TestBusyRoot(t *testing.T) {
	t.Parallel() // it mostly waits
	s := open(t, Config{})
	img := load(t, s, twoLayers(t))
	root := mount(t, s, img.ID, "c")
	held, err := os.Open(filepath.Join(root, "etc/motd"))
	if err != nil {
		t.Fatal(err)
	}
	defer held.Close()
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if err := s.containers.maker.unmount(ctx, s.containers.path("c")); !errors.Is(err, context.Canceled) || !errors.Is(err, unix.EBUSY) {
		t.Errorf("unmount with a canceled context: unexpected error %v", err)
	}
	checkRoot(t, root)

	// The process leaves in time.
	first := held
	time.AfterFunc(busyWait/4, func() { first.Close() })
	start := time.Now()
	if err := s.Unmount(t.Context(), "c"); err != nil {
		t.Fatal(err)
	}
	t.Logf("unmounted after %s", time.Since(start))
	checkMissing(t, root, "etc")

	// The process does not leave.
	mount(t, s, img.ID, "c")
	held, err = os.Open(filepath.Join(root, "etc/motd"))
	if err != nil {
		t.Fatal(err)
	}
	defer held.Close()
	if err := s.Release(t.Context(), "c"); err != nil {
		t.Fatal(err)
	}
	checkMissing(t, s.containers.path("c"))
	data := make([]byte, 5)
	if _, err := held.Read(data); err != nil || string(data) != "hello" {
		t.Errorf("the process reads %q %v", data, err)
	}
}

// TestMountInRoot covers case jail-3: a root to be deleted contains a bind
// mount of the host's data, where a process has a file open.
func TestMountInRoot(t *testing.T) {
	t.Parallel() // it mostly waits
	eachKind(t, func(t *testing.T, c Config) {
		s := open(t, c)
		img := load(t, s, twoLayers(t))
		root := mount(t, s, img.ID, "c")
		data := t.TempDir()
		write(t, "precious", data, "file")
		point := filepath.Join(root, "var")
		if err := unix.Mount(data, point, "", unix.MS_BIND, ""); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { unix.Unmount(point, unix.MNT_DETACH) })
		for name, f := range map[string]func() error{
			"release": func() error { return s.Release(t.Context(), "c") },
			"sweep":   func() error { return s.Sweep(t.Context(), nil) },
		} {
			if err := f(); !errdefs.IsFailedPrecondition(err) || !strings.Contains(err.Error(), point) {
				t.Errorf("%s: %v, want it refused with the mount named", name, err)
			}
		}
		if content(t, data, "file") != "precious" || content(t, point, "file") != "precious" {
			t.Fatal("data of the host was deleted")
		}
		if err := unix.Unmount(point, 0); err != nil {
			t.Fatal(err)
		}
		if err := s.Release(t.Context(), "c"); err != nil {
			t.Errorf("after the unmount: %v", err)
		}
		checkMissing(t, s.containers.path("c"))
		if content(t, data, "file") != "precious" {
			t.Fatal("data of the host was deleted")
		}
	})
}

// TestRootOutlivesImage checks that layers are kept while a container uses
// them.
func TestRootOutlivesImage(t *testing.T) {
	s := open(t, Config{})
	img := load(t, s, twoLayers(t))
	root := mount(t, s, img.ID, "c1")
	if _, _, err := s.Remove(t.Context(), "web:1", false); !errdefs.IsConflict(err) {
		t.Errorf("removing an image in use: unexpected error %v", err)
	}
	untagged, deleted, err := s.Remove(t.Context(), "web:1", true)
	if err != nil || !slices.Equal(untagged, []string{"web:1"}) || len(deleted) != 0 {
		t.Errorf("untagging an image in use: %v %v %v", untagged, deleted, err)
	}
	if err := s.Unmount(t.Context(), "c1"); err != nil {
		t.Fatal(err)
	}
	if _, deleted, err := s.Remove(t.Context(), img.ID, true); err != nil || !slices.Equal(deleted, []string{img.ID}) {
		t.Errorf("deleting the image of a stopped container: %v %v", deleted, err)
	}
	if _, err := s.Get(img.ID); !errdefs.IsNotFound(err) {
		t.Errorf("the deleted image is still there: %v", err)
	}
	s.Close()
	s = open(t, Config{StateDir: filepath.Dir(s.images.dir)})
	mount(t, s, img.ID, "c1")
	checkRoot(t, root)
	if _, err := s.Mount(t.Context(), img.ID, "c2"); !errdefs.IsNotFound(err) {
		t.Errorf("mounting a deleted image: unexpected error %v", err)
	}
	checkMissing(t, s.containers.path("c2"))
	if err := s.Release(t.Context(), "c1"); err != nil {
		t.Fatal(err)
	}
	if n := s.LayersSize(); n != 0 {
		t.Errorf("%d bytes of layers are left", n)
	}
	checkTidy(t, s)
}

func TestMountRefuses(t *testing.T) {
	s := open(t, Config{})
	img := load(t, s, twoLayers(t))
	other := load(t, s, saved(t, "other:1", v1.Config{}, baseLayer(t)))
	mount(t, s, img.ID, "c")
	for _, id := range []string{"", ".", "..", "../c", "a/b", "a b", strings.Repeat("a", 200)} {
		if _, err := s.Mount(t.Context(), img.ID, id); !errdefs.IsInvalidArgument(err) {
			t.Errorf("container %q: %v", id, err)
		}
	}
	if _, err := s.Mount(t.Context(), other.ID, "c"); !errdefs.IsConflict(err) {
		t.Errorf("mounting another image for the same container: unexpected error %v", err)
	}
	if _, err := s.Mount(t.Context(), testID('f'), "d"); !errdefs.IsNotFound(err) {
		t.Errorf("mounting a missing image: unexpected error %v", err)
	}
	if _, err := s.Usage(t.Context(), "d"); !errdefs.IsNotFound(err) {
		t.Errorf("usage of a missing container: unexpected error %v", err)
	}
	if err := errors.Join(s.Unmount(t.Context(), "d"), s.Release(t.Context(), "d")); err != nil {
		t.Errorf("unmounting and releasing a missing container: %v", err)
	}
	// Foreign files in the container's directory are kept, and so is the
	// directory.
	write(t, "x", s.containers.path("c"), "theirs")
	if err := s.Release(t.Context(), "c"); err != nil {
		t.Fatal(err)
	}
	if entries, _ := os.ReadDir(s.containers.path("c")); len(entries) != 1 {
		t.Errorf("the container's directory holds %v, want the foreign file alone", entries)
	}
}

// TestMountsAtOnce mounts several containers from several goroutines.
func TestMountsAtOnce(t *testing.T) {
	s := open(t, Config{})
	img := load(t, s, twoLayers(t))
	var group sync.WaitGroup
	for i := range 40 {
		group.Go(func() {
			id := fmt.Sprintf("c%d", i%10)
			if _, err := s.Mount(t.Context(), img.ID, id); err != nil {
				t.Error(err)
			}
			if i%10 == 9 {
				if err := s.Release(t.Context(), id); err != nil {
					t.Error(err)
				}
			}
		})
	}
	group.Wait()
	for i := range 9 {
		checkRoot(t, filepath.Join(s.containers.path(fmt.Sprintf("c%d", i)), rootName))
	}
	mounts, err := mounttable.MountedBelow(s.containers.dir)
	if err != nil || len(mounts) < 9 || len(mounts) > 10 {
		t.Errorf("%d mounts, want one for each container: %v", len(mounts), err)
	}
}

// smallDisk mounts a tmpfs with some options, and checks that the test leaves it unused.
func smallDisk(t *testing.T, options string) (dir string) {
	t.Helper()
	needRoot(t)
	dir = t.TempDir()
	if err := unix.Mount("tmpfs", dir, "tmpfs", 0, options); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := unix.Unmount(dir, 0); err != nil {
			t.Errorf("the disk is still in use: %v", err)
			unix.Unmount(dir, unix.MNT_DETACH)
		}
	})
	return dir
}

// TestFullDisk keeps the state on a disk of 3 MiB.
func TestFullDisk(t *testing.T) {
	disk := smallDisk(t, "size=3m")
	s := open(t, Config{StateDir: filepath.Join(disk, "state")})
	big := tarOf(t, file{Name: "a", Body: string(noise(1 << 20))}, file{Name: "b", Body: string(noise(4 << 20))})
	full := func(what string, err error) {
		t.Helper()
		if !diskspace.IsFull(err) || !strings.Contains(err.Error(), "no space left on device") {
			t.Errorf("%s: %v, want no space", what, err)
		} else {
			t.Logf("%s: %v", what, err)
		}
		checkTidy(t, s)
	}
	_, err := s.Import(t.Context(), bytes.NewReader(big), "big:1", "", "", nil)
	full("import", err)
	_, err = s.Load(t.Context(), bytes.NewReader(saved(t, "big:1", v1.Config{}, big)), nil, nil)
	full("load of a large archive", err)
	half := tarOf(t, file{Name: "a", Body: string(noise(1800 << 10))})
	_, err = s.Load(t.Context(), bytes.NewReader(saved(t, "half:1", v1.Config{}, half)), nil, nil)
	full("load whose layer does not fit beside the archive", err)
	reg := newRegistry(t)
	_, err = s.Pull(t.Context(), reg.push(t, "big:1", imageOf(t, here, big)), "", credentials.Registry{}, nil)
	full("pull", err)
	if errdefs.IsUnavailable(err) {
		t.Errorf("a full disk is reported as an unavailable registry: %v", err)
	}
	if len(s.List()) != 0 {
		t.Fatalf("images: %+v", s.List())
	}

	img := load(t, s, twoLayers(t))
	mount(t, s, img.ID, "before")
	if err := os.Remove(s.images.path(oldIndexName)); err != nil { // replacing it later would free space for a new index
		t.Fatal(err)
	}
	filler := filepath.Join(disk, "filler")
	if err := os.WriteFile(filler, noise(4<<20), 0o600); !diskspace.IsFull(err) {
		t.Fatal(err)
	}
	before := s.List()
	_, err = s.Mount(t.Context(), img.ID, "c")
	full("mount", err)
	checkMissing(t, s.containers.path("c"))
	full("tag", s.Tag("web:1", "more:1"))
	if got := s.List(); len(got) != 1 || !slices.Equal(got[0].RepoTags, before[0].RepoTags) {
		t.Errorf("images: %+v", got)
	}
	// Commands that free space work.
	if err := s.Release(t.Context(), "before"); err != nil {
		t.Error(err)
	}
	if err := os.WriteFile(filler, noise(4<<20), 0o600); !diskspace.IsFull(err) {
		t.Fatal(err)
	}
	if _, _, err := s.Remove(t.Context(), "web:1", false); err != nil {
		t.Errorf("remove: %v", err)
	}
	checkTidy(t, s)
	if err := os.Remove(filler); err != nil {
		t.Fatal(err)
	}
	checkRoot(t, mount(t, s, load(t, s, twoLayers(t)).ID, "c"))
	checkTidy(t, s)
}

// TestOpenOnFullDisk opens the store while nothing can be created. That must not change
// how roots are made, nor the use of existing ones.
func TestOpenOnFullDisk(t *testing.T) {
	disk := smallDisk(t, "size=3m,nr_inodes=300")
	state := filepath.Join(disk, "state")
	s := open(t, Config{StateDir: state})
	img := load(t, s, twoLayers(t))
	write(t, "x", mount(t, s, img.ID, "running"), "x")
	mount(t, s, img.ID, "stopped")
	if err := s.Unmount(t.Context(), "stopped"); err != nil {
		t.Fatal(err)
	}
	s.Close()
	var fillers []string
	for {
		name := filepath.Join(disk, fmt.Sprint("filler", len(fillers)))
		if err := os.WriteFile(name, nil, 0o600); err != nil {
			break
		}
		fillers = append(fillers, name)
	}
	s = open(t, Config{StateDir: state})
	if kind := s.Driver(""); kind != "overlay2" {
		t.Errorf("new roots are of kind %q, want overlay2", kind)
	}
	for _, name := range fillers {
		if err := os.Remove(name); err != nil {
			t.Fatal(err)
		}
	}
	for _, id := range []string{"running", "stopped"} {
		checkRoot(t, mount(t, s, img.ID, id))
		if err := s.Release(t.Context(), id); err != nil {
			t.Error(err)
		}
		checkMissing(t, s.containers.path(id))
	}
}

// TestOtherKindOfRoot uses and removes overlays while new roots are copies.
func TestOtherKindOfRoot(t *testing.T) {
	needRoot(t)
	state := t.TempDir()
	s := open(t, Config{StateDir: state})
	img := load(t, s, twoLayers(t))
	mount(t, s, img.ID, "mounted")
	mount(t, s, img.ID, "unmounted")
	if err := s.Unmount(t.Context(), "unmounted"); err != nil {
		t.Fatal(err)
	}
	s.Close()
	s = open(t, Config{StateDir: state, Copy: true})
	checkRoot(t, mount(t, s, img.ID, "unmounted"))
	for _, id := range []string{"mounted", "unmounted"} {
		if err := s.Release(t.Context(), id); err != nil {
			t.Error(err)
		}
		checkMissing(t, s.containers.path(id))
	}
}

// BenchmarkMount creates and deletes a root of a loaded image.
func BenchmarkMount(b *testing.B) {
	for _, c := range []Config{{}, {Copy: true}} {
		b.Run(map[bool]string{false: "overlay", true: "copy"}[c.Copy], func(b *testing.B) {
			s := open(b, c)
			var files []file
			for i := range 500 {
				files = append(files, file{Name: fmt.Sprintf("usr/lib/d%d/f%d", i%20, i), Body: string(noise(20 << 10))})
			}
			img := load(b, s, saved(b, "web:1", v1.Config{}, baseLayer(b), topLayer(b), tarOf(b, files...)))
			b.ResetTimer()
			var mounting time.Duration
			for i := range b.N {
				id := fmt.Sprintf("c%d", i)
				start := time.Now()
				mount(b, s, img.ID, id)
				mounting += time.Since(start)
				if err := s.Release(b.Context(), id); err != nil {
					b.Fatal(err)
				}
			}
			b.ReportMetric(float64(mounting.Microseconds())/float64(b.N)/1000, "ms/mount")
		})
	}
}
