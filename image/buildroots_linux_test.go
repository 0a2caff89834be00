// SPDX-License-Identifier: BSD-2-Clause

package image

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/containerd/errdefs"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"golang.org/x/sys/unix"

	"satld/internal/host/mounttable"
)

// step begins a root on layers, writes a file, commits the root and returns its layers.
func step(t *testing.T, s *Store, id, name string, layers []string) []string {
	t.Helper()
	return buildStep(t, s, id, layers, func(root string) error {
		return os.WriteFile(filepath.Join(root, name), []byte(id), 0o644)
	})
}

func checkUnmounted(t *testing.T, dir string) {
	t.Helper()
	if mounts, err := mounttable.MountedBelow(dir); err != nil || len(mounts) > 0 {
		t.Errorf("still mounted: %v, %v", mounts, err)
	}
}

func TestBuildRoots(t *testing.T) {
	for _, full := range []bool{false, true} {
		state := t.TempDir()
		s := open(t, Config{StateDir: state, Copy: full})
		img := load(t, s, saved(t, "base:1", v1.Config{}, tarOf(t, file{Name: "base", Body: "base"})))
		var base []string
		for _, l := range img.Config.RootFS.DiffIDs {
			base = append(base, l.String())
		}
		one := step(t, s, "one", "a", base)
		two := step(t, s, "two", "b", one)
		if len(two) != 3 || two[0] != base[0] || two[1] != one[1] {
			t.Errorf("layers of the second step are %v, on %v", two, one)
		}
		b := s.BuildRoots()
		if err := b.Create("three", two); err != nil {
			t.Fatal(err)
		}
		root, release, err := b.Mount(t.Context(), "three")
		if err != nil {
			t.Fatal(err)
		}
		if got := content(t, root, "base") + content(t, root, "a") + content(t, root, "b"); got != "baseonetwo" {
			t.Errorf("files of the stack are %q", got)
		}
		if err := b.Remove(t.Context(), "three"); !errdefs.IsFailedPrecondition(err) {
			t.Errorf("removing a mounted root: %v", err)
		}
		// The layers stay without the image as long as the cache has them.
		if _, _, err := s.Remove(t.Context(), "base:1", false); err != nil {
			t.Fatal(err)
		}
		checkTidy(t, s)
		if err := release(); err != nil {
			t.Fatal(err)
		}
		checkUnmounted(t, state)
		for _, id := range []string{"one", "two", "three"} {
			if err := b.Remove(t.Context(), id); err != nil {
				t.Error(err)
			}
			checkMissing(t, state, buildsName, id)
		}
		checkTidy(t, s)
		if len(s.layers.layers) > 0 {
			t.Errorf("layers left: %v", s.layers.layers)
		}
	}
}

func TestCommitWhileAnotherStepReads(t *testing.T) {
	state := t.TempDir()
	s := open(t, Config{StateDir: state})
	b := s.BuildRoots()
	if err := b.Create("a", nil); err != nil {
		t.Fatal(err)
	}
	root, release, err := b.Mount(t.Context(), "a")
	if err != nil {
		t.Fatal(err)
	}
	write(t, "x", root, "file")
	if _, err := b.Commit(t.Context(), "a"); err != nil {
		t.Fatal(err)
	}
	if got := content(t, root, "file"); got != "x" {
		t.Errorf("the reader sees %q", got)
	}
	if err := release(); err != nil {
		t.Fatal(err)
	}
	checkUnmounted(t, state)
	checkMissing(t, state, buildsName, "a", upperName)
	if _, err := b.Commit(t.Context(), "a"); err != nil { // as after a crash
		t.Errorf("committing again: %v", err)
	}
	root, release, err = b.Mount(t.Context(), "a") // by a step that looked it up before
	if err != nil {
		t.Fatal(err)
	}
	if got := content(t, root, "file"); got != "x" {
		t.Errorf("a later reader sees %q", got)
	}
	if err := release(); err != nil {
		t.Fatal(err)
	}
	checkMissing(t, state, buildsName, "a", upperName)
}

// TestBuildCacheAfterCrash kills the daemon by not closing its store properly.
func TestBuildCacheAfterCrash(t *testing.T) {
	for _, c := range []struct {
		name   string
		boot   string // replaces the boot in which the cache was written
		clean  bool
		remain bool
	}{
		{name: "killed", remain: true},
		{name: "power failure", boot: "another"},
		{name: "closed, then power failure", clean: true, boot: "another", remain: true},
	} {
		t.Run(c.name, func(t *testing.T) {
			state := t.TempDir()
			s := open(t, Config{StateDir: state})
			layers := step(t, s, "kept", "a", nil)
			if err := s.BuildRoots().Create("running", layers); err != nil {
				t.Fatal(err)
			}
			root, release, err := s.BuildRoots().Mount(t.Context(), "running")
			if err != nil {
				t.Fatal(err)
			}
			write(t, "cached", root, "b")
			if c.clean {
				if err := release(); err != nil {
					t.Fatal(err)
				}
				if err := s.Close(); err != nil {
					t.Fatal(err)
				}
			} else {
				s.lock.Close()
				s.builds.unsynced = false // or Close at the end of the test would sync
			}
			marker := filepath.Join(state, buildsName, unsyncedName)
			if _, err := os.Stat(marker); err == nil && c.boot != "" {
				write(t, c.boot, marker)
			}
			s = open(t, Config{StateDir: state})
			b := s.BuildRoots()
			if got, err := b.Layers("kept"); (err == nil) != c.remain || c.remain && got[0] != layers[0] {
				t.Fatalf("after the restart the cache has %v, %v", got, err)
			}
			if !c.remain {
				checkMissing(t, state, buildsName, "running")
				checkMissing(t, marker)
				checkTidy(t, s)
				return
			}
			if err := b.Sweep(t.Context(), map[string]bool{"kept": true, "running": true}); err != nil {
				t.Fatal(err)
			}
			checkUnmounted(t, state)
			root, release, err = b.Mount(t.Context(), "running")
			if err != nil {
				t.Fatal(err)
			}
			if got := content(t, root, "b"); got != "cached" {
				t.Errorf("the root has %q", got)
			}
			if err := release(); err != nil {
				t.Fatal(err)
			}
			if err := b.Sweep(t.Context(), nil); err != nil {
				t.Fatal(err)
			}
			checkTidy(t, s)
			if len(s.layers.layers) > 0 {
				t.Errorf("layers left: %v", s.layers.layers)
			}
		})
	}
}

func TestDamagedBuildRoot(t *testing.T) {
	state := t.TempDir()
	s := open(t, Config{StateDir: state})
	step(t, s, "a", "a", nil)
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	write(t, "{", state, buildsName, "a", buildRootMeta)
	s = open(t, Config{StateDir: state})
	if _, err := s.BuildRoots().Layers("a"); !errdefs.IsNotFound(err) {
		t.Errorf("layers of a damaged stack: %v", err)
	}
	if err := s.BuildRoots().Sweep(t.Context(), nil); err != nil {
		t.Error(err)
	}
	checkMissing(t, state, buildsName, "a")
	if _, err := s.BuildRoots().Begin(); err != nil {
		t.Fatal(err)
	}
	if err := s.BuildRoots().Clear(t.Context()); err != nil || s.BuildRoots().Used() {
		t.Errorf("after Clear there is a cache, %v", err)
	}
}

// TestMountsOfAKilledBuild checks that a start unmounts roots that BuildKit has mounted a second time.
func TestMountsOfAKilledBuild(t *testing.T) {
	t.Setenv("TMPDIR", t.TempDir())
	s := open(t, Config{})
	b := s.BuildRoots()
	if err := b.Create("a", nil); err != nil {
		t.Fatal(err)
	}
	root, _, err := b.Mount(t.Context(), "a")
	if err != nil {
		t.Fatal(err)
	}
	again, err := os.MkdirTemp("", "buildkit-mount")
	if err != nil {
		t.Fatal(err)
	}
	if err := unix.Mount(root, again, "", unix.MS_BIND, ""); err != nil {
		t.Fatal(err)
	}
	b.set("a", buildRoot{Kind: b.records["a"].Kind}) // as the next daemon reads it
	if err := b.Sweep(t.Context(), nil); err != nil {
		t.Error(err)
	}
	checkMissing(t, again)
	checkMissing(t, b.path("a"))
}
