// SPDX-License-Identifier: BSD-2-Clause

package image

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"os"
	"slices"
	"testing"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"golang.org/x/sys/unix"

	"satld/internal/host/mounttable"
	"satld/test/filetest"
)

type file = filetest.File

var (
	tarOf        = filetest.Tar
	needRoot     = filetest.NeedRoot
	content      = filetest.Content
	write        = filetest.Write
	checkMissing = filetest.CheckMissing
)

// saved returns a `docker save` archive of one image with these layers.
func saved(t testing.TB, name string, settings v1.Config, layers ...[]byte) []byte {
	t.Helper()
	members, _ := savedMembers(t, name, settings, layers...)
	return tarOf(t, members...)
}

func savedMembers(t testing.TB, name string, settings v1.Config, layers ...[]byte) (members []file, id string) {
	t.Helper()
	c := v1.ConfigFile{OS: "linux", Architecture: "amd64", Config: settings, RootFS: v1.RootFS{Type: "layers"}}
	m := savedImage{}
	if name != "" {
		m.RepoTags = []string{name}
	}
	for _, l := range layers {
		h, err := v1.NewHash(digestOf(l))
		if err != nil {
			t.Fatal(err)
		}
		c.RootFS.DiffIDs = append(c.RootFS.DiffIDs, h)
		m.Layers = append(m.Layers, h.Hex+"/layer.tar")
		members = append(members, file{Name: h.Hex + "/layer.tar", Body: string(l)})
	}
	raw := mustJSON(t, c)
	id = digestOf(raw)
	m.Config = hexOf(id) + ".json"
	members = append(members, file{Name: m.Config, Body: string(raw)},
		file{Name: "manifest.json", Body: string(mustJSON(t, []savedImage{m}))})
	return members, id
}

func mustJSON(t testing.TB, v any) []byte {
	t.Helper()
	data, err := json.Marshal(v)
	if err != nil {
		t.Fatal(err)
	}
	return data
}

func isBusy(err error) bool { return errors.As(err, new(*mounttable.BusyError)) }

// open opens a store, and releases its roots and closes it at the end of the
// test.
func open(t testing.TB, c Config) *Store {
	t.Helper()
	needRoot(t)
	if c.StateDir == "" {
		c.StateDir = t.TempDir()
	}
	if c.Logger == nil {
		c.Logger = slog.New(slog.NewTextHandler(testWriter{t}, nil))
	}
	s, err := Open(c)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := s.Sweep(context.Background(), nil); err != nil {
			t.Errorf("sweeping: %v", err)
		}
		if err := s.Close(); err != nil && !errors.Is(err, os.ErrClosed) {
			t.Error(err)
		}
	})
	return s
}

type testWriter struct{ t testing.TB }

func (w testWriter) Write(p []byte) (int, error) {
	w.t.Logf("%s", bytes.TrimSpace(p))
	return len(p), nil
}

func load(t testing.TB, s *Store, archive []byte) Image {
	t.Helper()
	images, err := s.Load(t.Context(), bytes.NewReader(archive), nil, nil)
	if err != nil {
		t.Fatal(err)
	}
	if len(images) != 1 {
		t.Fatalf("loaded %d images, want 1", len(images))
	}
	return images[0]
}

func mount(t testing.TB, s *Store, imageID, id string) string {
	t.Helper()
	root, err := s.Mount(t.Context(), imageID, id)
	if err != nil {
		t.Fatal(err)
	}
	return root
}

// checkTidy fails unless the store's directory holds exactly what its index names.
func checkTidy(t testing.TB, s *Store) {
	t.Helper()
	names := func(dir string) []string {
		entries, err := os.ReadDir(s.images.path(dir))
		if err != nil {
			t.Fatal(err)
		}
		var out []string
		for _, e := range entries {
			out = append(out, e.Name())
		}
		return out
	}
	s.layers.deleting.Wait()
	if got := names("tmp"); len(got) > 0 {
		t.Errorf("tmp holds %v, want nothing", got)
	}
	images, layers := s.images, s.layers
	needed := map[string]bool{}
	for _, stack := range slices.Concat(images.stacks(), s.containers.stacks(), s.builds.stacks()) {
		for _, l := range stack {
			needed[l] = true
		}
	}
	layers.mu.Lock()
	defer layers.mu.Unlock()
	if got := names("layers"); len(got) != len(needed) || len(layers.layers) != len(needed) {
		t.Errorf("layers on disk %v, in memory %d, want %v", got, len(layers.layers), needed)
	}
	for id := range layers.holds {
		if !needed[id] {
			t.Errorf("layer %s is still held", id)
		}
	}
	images.edit.Lock()
	defer images.edit.Unlock()
	if got := names("configs"); len(got) != len(images.index.Images) || len(images.configs) != len(images.index.Images) {
		t.Errorf("configs on disk %v, in memory %d, want %d", got, len(images.configs), len(images.index.Images))
	}
}

func setXattr(path, attr string, value []byte) error { return unix.Lsetxattr(path, attr, value, 0) }
