// SPDX-License-Identifier: BSD-2-Clause

package image

import (
	"bytes"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/containerd/errdefs"
	v1 "github.com/google/go-containerregistry/pkg/v1"

	"satld/internal/host/atomicfile"
)

// reopen closes a store, damages it and opens it again. It returns the new
// store and its log.
func reopen(t *testing.T, s *Store, damage func()) (*Store, *bytes.Buffer) {
	t.Helper()
	return reopenAs(t, Config{}, s, damage)
}

// reopenAs is like reopen, but keeps the store's configuration.
func reopenAs(t *testing.T, c Config, s *Store, damage func()) (*Store, *bytes.Buffer) {
	t.Helper()
	s.Close()
	damage()
	var log bytes.Buffer
	c.StateDir, c.Logger = filepath.Dir(s.images.dir), slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelWarn}))
	return open(t, c), &log
}

// lost stands for the content of a missing file.
const lost = "\x00lost"

func damage(t *testing.T, data string, elem ...string) {
	t.Helper()
	if data != lost {
		write(t, data, elem...)
	} else if err := os.Remove(filepath.Join(elem...)); err != nil {
		t.Fatal(err)
	}
}

// TestDamagedIndex checks that a damaged index is rebuilt, with the names from
// before its last change.
func TestDamagedIndex(t *testing.T) {
	for name, data := range map[string]string{
		"empty": "", "cut off": `{"version": 1, "images": [`, "zeros": strings.Repeat("\x00", 200), "no index": "{}",
		"no image": `{"version": 1, "images": ["../../etc/passwd"]}`, "lost": lost,
	} {
		t.Run(name, func(t *testing.T) {
			s := open(t, Config{})
			img := load(t, s, twoLayers(t))
			if err := s.Tag("web:1", "last:1"); err != nil {
				t.Fatal(err)
			}
			s, log := reopen(t, s, func() { damage(t, data, s.images.path(indexName)) })
			if got := s.List(); len(got) != 1 || got[0].ID != img.ID || !slices.Equal(got[0].RepoTags, []string{"web:1"}) {
				t.Errorf("images %+v, want web:1", got)
			}
			if !strings.Contains(log.String(), "image index is damaged") {
				t.Errorf("log: %s", log)
			}
			if data != lost {
				if got := content(t, s.images.path("index.json.damaged")); got != data || !strings.Contains(log.String(), "index.json.damaged") {
					t.Errorf("the damaged index was kept as %q, log %s", got, log)
				}
			}
			checkRoot(t, mount(t, s, img.ID, "c"))
			checkTidy(t, s)
			// The rebuilt index is complete.
			s, log = reopen(t, s, func() {})
			if got := s.List(); len(got) != 1 || log.Len() > 0 {
				t.Errorf("images %+v, log %s", got, log)
			}
		})
	}
}

// TestDamagedIndexWithoutBackup checks that images can be found by ID if the previous
// index is missing too.
func TestDamagedIndexWithoutBackup(t *testing.T) {
	s := open(t, Config{})
	img := load(t, s, twoLayers(t))
	s, _ = reopen(t, s, func() {
		write(t, "", s.images.path(indexName))
		write(t, "", s.images.path(oldIndexName))
		write(t, "", s.images.path("configs", "no digest"))
	})
	if got := s.List(); len(got) != 1 || got[0].ID != img.ID || len(got[0].RepoTags) > 0 {
		t.Errorf("images %+v, want one without names", got)
	}
	checkTidy(t, s)
}

// TestIndexOfLaterVersion checks that the index of a later version is not treated as
// damaged, but left alone.
func TestIndexOfLaterVersion(t *testing.T) {
	s := open(t, Config{})
	s.Close()
	write(t, `{"version": 9}`, s.images.path(indexName))
	if _, err := Open(Config{StateDir: filepath.Dir(s.images.dir)}); err == nil || !strings.Contains(err.Error(), "unknown version 9") {
		t.Errorf("Open with a later index: unexpected error %v", err)
	}
	if got := content(t, s.images.path(indexName)); got != `{"version": 9}` {
		t.Errorf("the index was changed to %q", got)
	}
}

// TestDamagedRecord checks that a container with a damaged record keeps its
// root, and gets a new record when it starts.
func TestDamagedRecord(t *testing.T) {
	for name, data := range map[string]string{
		"empty": "", "cut off": `{"image":"sha256:`, "not of here": `{"image":"x","layers":["../../../etc"],"kind":"overlay"}`, "lost": lost,
	} {
		t.Run(name, func(t *testing.T) {
			s := open(t, Config{})
			img := load(t, s, twoLayers(t))
			for _, c := range []string{"started", "released"} {
				write(t, "kept", mount(t, s, img.ID, c), "kept")
				if err := s.Unmount(t.Context(), c); err != nil {
					t.Fatal(err)
				}
			}
			s, log := reopen(t, s, func() {
				for _, c := range []string{"started", "released"} {
					damage(t, data, s.containers.path(c), containerMeta)
				}
			})
			if n := strings.Count(log.String(), "record of a container's root is damaged"); n != 2 {
				t.Errorf("log: %s", log)
			}
			if _, err := s.Mount(t.Context(), testID('f'), "started"); !errdefs.IsNotFound(err) {
				t.Errorf("mounting a missing image: unexpected error %v", err)
			}
			root := mount(t, s, img.ID, "started")
			checkRoot(t, root)
			if got := content(t, root, "kept"); got != "kept" {
				t.Errorf("kept is %q", got)
			}
			if err := s.Release(t.Context(), "released"); err != nil {
				t.Error(err)
			}
			checkMissing(t, s.containers.path("released"))
			s, log = reopen(t, s, func() {})
			if log.Len() > 0 {
				t.Errorf("log after the start: %s", log)
			}
			mount(t, s, img.ID, "started")
			checkTidy(t, s)
		})
	}
}

// TestUnfinishedFiles checks that temporary files left by a crash are
// overwritten, or removed with a directory that has no record.
func TestUnfinishedFiles(t *testing.T) {
	s := open(t, Config{})
	img := load(t, s, twoLayers(t))
	s, _ = reopen(t, s, func() {
		write(t, "half", atomicfile.TempName(s.images.path(indexName)))
		write(t, "half", atomicfile.TempName(s.images.path("configs", hexOf(testID('a')))))
		if err := os.Mkdir(s.containers.path("c"), 0o700); err != nil {
			t.Fatal(err)
		}
		write(t, "half", s.containers.path("c"), atomicfile.TempName(containerMeta))
	})
	checkMissing(t, s.containers.path("c"))
	if err := s.Tag(img.ID, "again:1"); err != nil {
		t.Fatal(err)
	}
	checkMissing(t, atomicfile.TempName(s.images.path(indexName)))
	checkTidy(t, s)
}

// TestDamagedLayerRecord checks that a layer's record is rebuilt, and that a
// running container keeps its files.
func TestDamagedLayerRecord(t *testing.T) {
	for name, data := range map[string]string{
		"empty": "", "cut off": `{"diffID":"sha256:`, "another's": `{"diffID":"` + testID('a') + `","size":1,"format":"overlay"}`, "lost": lost,
	} {
		t.Run(name, func(t *testing.T) {
			eachKind(t, func(t *testing.T, c Config) {
				s := open(t, c)
				img := load(t, s, twoLayers(t))
				root := mount(t, s, img.ID, "runs")
				s, log := reopenAs(t, c, s, func() {
					for id := range s.layers.layers {
						damage(t, data, s.layers.path(id), layerMeta)
					}
				})
				checkRoot(t, root)
				if n := strings.Count(log.String(), "rebuilt the damaged record of a layer"); n != 2 {
					t.Errorf("log: %s", log)
				}
				if got := s.List(); len(got) != 1 || got[0].Size != img.Size {
					t.Errorf("images %+v, want %+v", got, img)
				}
				checkRoot(t, mount(t, s, img.ID, "new"))
				checkTidy(t, s)
				s, log = reopenAs(t, c, s, func() {})
				if log.Len() > 0 {
					t.Errorf("log after the next start: %s", log)
				}
				checkTidy(t, s)
			})
		})
	}
}

// TestDamagedRecordKeepsLayers checks that the layers of a running container
// are kept although the record of its root is damaged and its image was
// removed.
func TestDamagedRecordKeepsLayers(t *testing.T) {
	for name, data := range map[string]string{"damaged": "", "lost": lost} {
		t.Run(name, func(t *testing.T) {
			eachKind(t, func(t *testing.T, c Config) {
				s := open(t, c)
				img := load(t, s, twoLayers(t))
				root := mount(t, s, img.ID, "runs")
				s, _ = reopenAs(t, c, s, func() { damage(t, data, s.containers.path("runs"), containerMeta) })
				if _, _, err := s.Remove(t.Context(), img.ID, true); err != nil {
					t.Fatal(err)
				}
				checkRoot(t, root)
				other := load(t, s, saved(t, "other:1", v1.Config{}, topLayer(t)))
				if _, err := s.Mount(t.Context(), other.ID, "runs"); s.containers.maker.kind() == "overlay" && !errdefs.IsConflict(err) {
					t.Errorf("mounting it with another image: %v, want a conflict", err)
				}
				checkRoot(t, root)
				if err := s.Release(t.Context(), "runs"); err != nil {
					t.Error(err)
				}
				checkTidy(t, s)
			})
		})
	}
}

// makeUnreadable replaces a file with a link to itself, which not even root can read, until repair is called.
func makeUnreadable(t *testing.T, path string) (repair func()) {
	t.Helper()
	away := filepath.Join(t.TempDir(), "away")
	if err := errors.Join(os.Rename(path, away), os.Symlink(path, path)); err != nil {
		t.Fatal(err)
	}
	return func() {
		if err := os.Rename(away, path); err != nil {
			t.Fatal(err)
		}
	}
}

// TestReadError checks that the store opens although a file cannot be read, deletes nothing, and
// is complete once the file can be read again.
func TestReadError(t *testing.T) {
	s := open(t, Config{})
	img := load(t, s, twoLayers(t))
	if err := s.Tag("web:1", "last:1"); err != nil {
		t.Fatal(err)
	}
	check := func(path string, images int) {
		t.Helper()
		var repair func()
		var log *bytes.Buffer
		s, log = reopen(t, s, func() { repair = makeUnreadable(t, path) })
		if w := s.Warnings(); len(w) != 1 || !strings.Contains(w[0], path) || !strings.Contains(log.String(), path) {
			t.Errorf("without %s: warnings %q, log %s", path, w, log)
		}
		if got := s.List(); len(got) != images {
			t.Errorf("without %s: images %+v", path, got)
		}
		if s, log = reopen(t, s, repair); log.Len() > 0 || len(s.Warnings()) > 0 {
			t.Errorf("with %s again: warnings %q, log %s", path, s.Warnings(), log)
		}
	}
	check(s.images.path(indexName), 1)
	check(s.images.configPath(img.ID), 0)
	if got := s.List(); len(got) != 1 || len(got[0].RepoTags) != 2 {
		t.Fatalf("images %+v", got)
	}

	// Only the container's record refers to the layers.
	mount(t, s, img.ID, "c")
	if err := s.Unmount(t.Context(), "c"); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"web:1", "last:1"} {
		if _, _, err := s.Remove(t.Context(), name, true); err != nil {
			t.Fatal(err)
		}
	}
	check(filepath.Join(s.containers.path("c"), containerMeta), len(s.List()))
	checkRoot(t, mount(t, s, img.ID, "c"))
	checkTidy(t, s)
}

// TestUnreadableFilesAreReplaced checks that loading an image again repairs a store whose files stay unreadable.
func TestUnreadableFilesAreReplaced(t *testing.T) {
	s := open(t, Config{})
	img := load(t, s, twoLayers(t))
	s, _ = reopen(t, s, func() {
		for _, path := range []string{s.images.path(indexName), s.images.configPath(img.ID), filepath.Join(s.layers.path(s.images.configs[img.ID].layerIDs()[0]), layerMeta)} {
			makeUnreadable(t, path)
		}
	})
	if _, err := s.Get(img.ID); !errdefs.IsNotFound(err) || !strings.Contains(err.Error(), s.images.configPath(img.ID)) {
		t.Errorf("Get: %v", err)
	}
	if _, _, err := s.Remove(t.Context(), img.ID, false); err == nil {
		t.Error("removed an image whose names are unknown")
	}
	checkRoot(t, mount(t, s, load(t, s, twoLayers(t)).ID, "c"))
	if w := s.Warnings(); len(w) > 0 {
		t.Errorf("warnings %q", w)
	}
}

// TestDamagedImage checks that an image without its config is left out, and
// that a running container keeps its root.
func TestDamagedImage(t *testing.T) {
	s := open(t, Config{})
	img := load(t, s, twoLayers(t))
	root := mount(t, s, img.ID, "runs")
	s, log := reopen(t, s, func() { write(t, "{}", s.images.path("configs", hexOf(img.ID))) })
	if got := s.List(); len(got) > 0 || !strings.Contains(log.String(), "web:1") {
		t.Errorf("images %+v, log %s", got, log)
	}
	checkRoot(t, root)
	if got := content(t, s.images.path("configs", hexOf(img.ID)+damagedSuffix)); got != "{}" {
		t.Errorf("the damaged config was kept as %q", got)
	}
	s, log = reopen(t, s, func() {})
	if log.Len() > 0 {
		t.Errorf("log after the next start: %s", log)
	}
	if got := load(t, s, twoLayers(t)); got.ID != img.ID {
		t.Errorf("loading the image again returned %+v", got)
	}
}

// TestSweepKeepsUnrecordedRoots checks that a root without any record is kept,
// because it may not be ours.
func TestSweepKeepsUnrecordedRoots(t *testing.T) {
	s := open(t, Config{})
	mine := filepath.Join(s.containers.path("container"), rootName, "data")
	if err := os.MkdirAll(mine, 0o700); err != nil {
		t.Fatal(err)
	}
	s, _ = reopen(t, s, func() {})
	if err := s.Sweep(t.Context(), nil); err != nil {
		t.Fatal(err)
	}
	if _, err := os.Stat(mine); err != nil {
		t.Error(err)
	}
	if err := s.Release(t.Context(), "container"); err != nil {
		t.Error(err)
	}
	checkTidy(t, s)
}
