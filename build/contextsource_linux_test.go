// SPDX-License-Identifier: BSD-2-Clause

package build

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/moby/buildkit/client"
	"github.com/opencontainers/go-digest"
	"github.com/tonistiigi/fsutil"

	"satld/test/testutil"
)

// A file with the size and time of an earlier one is transferred, unless the client says that the directory is the same.
func TestContextsOfSameName(t *testing.T) {
	images, b := openBuilder(t, t.TempDir(), Config{Networks: noNetworks{}})
	defer closeBuilder(t, images, b)
	c, _, done, err := b.begin(t.Context(), nil, Options{})
	if err != nil {
		t.Fatal(err)
	}
	defer func() {
		if err := done(); err != nil {
			t.Error(err)
		}
	}()
	build := func(key, content string) string {
		dir, out, at := t.TempDir(), t.TempDir(), time.Unix(1e9, 1)
		files, err := fsutil.NewFS(dir)
		for name, text := range map[string]string{"Dockerfile": "FROM scratch\nCOPY file /\n", "file": content} {
			err = errors.Join(err, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600), os.Chtimes(filepath.Join(dir, name), at, at))
		}
		if err == nil {
			_, err = c.Solve(t.Context(), nil, client.SolveOpt{
				Frontend: "dockerfile.v0", SharedKey: key, LocalMounts: map[string]fsutil.FS{"context": files, "dockerfile": files},
				Exports: []client.ExportEntry{{Type: client.ExporterLocal, OutputDir: out}}, Internal: skipHistory,
			}, nil)
		}
		built, readErr := os.ReadFile(filepath.Join(out, "file"))
		if err := errors.Join(err, readErr); err != nil {
			t.Fatal(err)
		}
		return string(built)
	}
	for key, want := range map[string]string{"app:0123456789abcdef": "two", digest.FromString("/src/app").Encoded(): "one"} {
		build(key, "one")
		awaitCacheUnused(t, c)
		if got := build(key, "two"); got != want {
			t.Errorf("key %s: the second build has %q, want %q", key, got, want)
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
