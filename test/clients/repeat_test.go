// SPDX-License-Identifier: BSD-2-Clause

//go:build linux

package clients

import (
	"archive/tar"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	v1 "github.com/google/go-containerregistry/pkg/v1"

	"satld/test/nettest"
)

// repeated are builds whose layers depend on nothing but their Dockerfile and context.
var repeated = []string{"add-archives", "copy-chmod", "copy-paths", "copy-stages", "heredoc-copy", "ignore-exceptions"}

// dated are builds with commands that write files.
var dated = []string{"copy-symlinks", "go-api", "names", "removed-files", "times"}

// TestRepeatedBuilds checks that two daemons, one in memory and one on disk, make equal layers of
// equal files, and with a SOURCE_DATE_EPOCH equal images of equal commands.
func TestRepeatedBuilds(t *testing.T) {
	if skipReason != "" {
		t.Skip("SKIPPED: " + skipReason)
	}
	t.Parallel()
	builds := readBuilds(t, t.TempDir())
	first, second := startEngineInMemory(t, "satld"), startEngine(t, "satld")
	for _, b := range builds {
		same := slices.Contains(repeated, b.name)
		if !same && !slices.Contains(dated, b.name) {
			continue
		}
		t.Run(b.name, func(t *testing.T) {
			t.Parallel()
			if same {
				buildEdited(t, b, first) // of which the daemon keeps most files
				compareLayers(t, first.save(t, b.run(t, first, nil)), second.save(t, b.run(t, second, nil)))
			}
			epoch := map[string]string{"build-arg:SOURCE_DATE_EPOCH": "1600000000"}
			one := b.run(t, first, epoch)
			epoch["no-cache"] = "" // the cache of a build without the argument must make no difference
			two := b.run(t, second, epoch)
			if one != two {
				t.Errorf("with a SOURCE_DATE_EPOCH the images are %s and %s", one, two)
				compareLayers(t, first.save(t, one), second.save(t, two))
			}
		})
	}
}

// buildEdited builds the image with one more file in each directory of the context.
func buildEdited(t *testing.T, b imageBuild, e *engine) {
	t.Helper()
	var added []string
	nettest.Must(t, filepath.WalkDir(b.dir, func(path string, d fs.DirEntry, err error) error {
		if err == nil && d.IsDir() {
			added = append(added, filepath.Join(path, "zz-added"))
		}
		return err
	}))
	for _, path := range added {
		nettest.Must(t, os.WriteFile(path, nil, 0o644))
	}
	b.run(t, e, nil)
	for _, path := range added {
		nettest.Must(t, os.Remove(path))
	}
	b.setTimes(t)
}

// compareLayers reports the layers that differ, and in what.
func compareLayers(t *testing.T, one, two v1.Image) {
	t.Helper()
	before, err := one.Layers()
	nettest.Must(t, err)
	after, err := two.Layers()
	nettest.Must(t, err)
	if len(before) == 0 || len(before) != len(after) {
		t.Fatalf("one build makes %d layers, the other %d", len(before), len(after))
	}
	for i, l := range before {
		if digest(t, l) != digest(t, after[i]) {
			t.Errorf("layer %d differs:\n%s", i, strings.Join(diff(entries(t, l), entries(t, after[i])), "\n"))
		}
	}
}

func digest(t *testing.T, l v1.Layer) v1.Hash {
	t.Helper()
	id, err := l.DiffID()
	nettest.Must(t, err)
	return id
}

// entries describes a layer's archive in its order.
func entries(t *testing.T, l v1.Layer) (lines []string) {
	t.Helper()
	content, err := l.Uncompressed()
	nettest.Must(t, err)
	defer content.Close()
	for r := tar.NewReader(content); ; {
		h, err := r.Next()
		if errors.Is(err, io.EOF) {
			return lines
		}
		nettest.Must(t, err)
		text, err := summarize(r, h.Size)
		nettest.Must(t, err)
		lines = append(lines, fmt.Sprintf("%d %s %c %o %d:%d %s %s %s", len(lines), h.Name, h.Typeflag, h.Mode, h.Uid, h.Gid, h.Linkname, h.ModTime.UTC(), text))
	}
}
