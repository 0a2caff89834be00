// SPDX-License-Identifier: BSD-2-Clause

package build

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/moby/buildkit/client"
	"github.com/opencontainers/go-digest"
	"github.com/tonistiigi/fsutil"

	"satld/build/request"
	"satld/test/testutil"
)

// newSolver returns the client of a new builder.
func newSolver(t *testing.T) *client.Client {
	images, b := openBuilder(t, t.TempDir(), Config{Networks: noNetworks{}})
	t.Cleanup(func() { closeBuilder(t, images, b) })
	c, _, done, err := b.begin(context.WithoutCancel(t.Context()), nil, request.Options{})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := done(); err != nil {
			t.Error(err)
		}
	})
	return c
}

// buildFiles builds the Dockerfile of a directory, and returns a directory with the files of the result.
func buildFiles(t *testing.T, c *client.Client, key, dir string) string {
	t.Helper()
	out := t.TempDir()
	files, err := fsutil.NewFS(dir)
	if err == nil {
		_, err = c.Solve(t.Context(), nil, client.SolveOpt{
			Frontend: "dockerfile.v0", SharedKey: key, LocalMounts: map[string]fsutil.FS{"context": files, "dockerfile": files},
			Exports: []client.ExportEntry{{Type: client.ExporterLocal, OutputDir: out}}, Internal: skipHistory,
		}, nil)
	}
	if err != nil {
		t.Fatal(err)
	}
	awaitCacheUnused(t, c)
	return out
}

// A file with the size and time of an earlier one is transferred, unless the client says that the directory is the same.
func TestContextsOfSameName(t *testing.T) {
	c := newSolver(t)
	build := func(key, content string) string {
		dir, at := t.TempDir(), time.Unix(1e9, 1)
		for name, text := range map[string]string{"Dockerfile": "FROM scratch\nCOPY file /\n", "file": content} {
			if err := errors.Join(os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600), os.Chtimes(filepath.Join(dir, name), at, at)); err != nil {
				t.Fatal(err)
			}
		}
		built, err := os.ReadFile(filepath.Join(buildFiles(t, c, key, dir), "file"))
		if err != nil {
			t.Fatal(err)
		}
		return string(built)
	}
	for key, want := range map[string]string{"app:0123456789abcdef": "two", digest.FromString("/src/app").Encoded(): "one"} {
		build(key, "one")
		if got := build(key, "two"); got != want {
			t.Errorf("key %s: the second build has %q, want %q", key, got, want)
		}
	}
}

func TestNewModeOfADirectoryIsCopied(t *testing.T) {
	c, dir := newSolver(t), t.TempDir()
	inner := filepath.Join(dir, "a", "b")
	if err := errors.Join(os.MkdirAll(inner, 0o755), os.WriteFile(filepath.Join(dir, "Dockerfile"), []byte("FROM scratch\nCOPY . /\n"), 0o600)); err != nil {
		t.Fatal(err)
	}
	for i, step := range []struct {
		mode    os.FileMode
		content string
	}{{0o700, "1"}, {0o755, "1"}, {0o750, "22"}, {0o750, "333"}, {0o700, "333"}} {
		if err := errors.Join(os.Chmod(inner, step.mode), os.WriteFile(filepath.Join(inner, "file"), []byte(step.content), 0o600)); err != nil {
			t.Fatal(err)
		}
		built := filepath.Join(buildFiles(t, c, digest.FromString(dir).Encoded(), dir), "a", "b")
		info, err := os.Stat(built)
		content, readErr := os.ReadFile(filepath.Join(built, "file"))
		if err := errors.Join(err, readErr); err != nil {
			t.Fatal(err)
		}
		if info.Mode().Perm() != step.mode || string(content) != step.content {
			t.Errorf("build %d has mode %o and content %s, want %o and %s", i+1, info.Mode().Perm(), content, step.mode, step.content)
		}
	}
}

// awaitCacheUnused waits until ended builds have released their cache. Only then can the next one reuse a context.
func awaitCacheUnused(t *testing.T, c *client.Client) {
	t.Helper()
	for begun := time.Now(); !testutil.Expired(begun, time.Minute); {
		looked := time.Now()
		records, err := c.DiskUsage(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		if !slices.ContainsFunc(records, func(r *client.UsageInfo) bool { return r.InUse }) {
			return
		}
		testutil.Pause(looked)
	}
	t.Fatal("the cache stays in use")
}
