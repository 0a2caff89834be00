// SPDX-License-Identifier: BSD-2-Clause

//go:build linux

package clients

import (
	"flag"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/tarball"

	"satld/test/nettest"
)

var update = flag.Bool("update", false, "write the results of dockerd's builds to testdata/dockerfiles/results")

// classic are builds that are repeated with the protocol of docker without buildx.
var classic = []string{"arg-scopes", "copy-paths", "hardlinks", "labels", "node-onbuild", "target"}

// TestDockerfiles builds images, and compares their files and settings with the results of Debian's
// dockerd 20.10.
func TestDockerfiles(t *testing.T) {
	if skipReason != "" {
		t.Skip("SKIPPED: " + skipReason)
	}
	t.Parallel()
	builds := readBuilds(t, t.TempDir())
	if len(builds) < 30 {
		t.Errorf("only %d Dockerfiles", len(builds))
	}
	base := baseLayers(t)
	for _, name := range engineNames() {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			e := startEngineInMemory(t, name)
			check := func(suite string, b imageBuild, run func(t *testing.T) string) {
				t.Run(suite+"/"+b.name, func(t *testing.T) {
					t.Parallel()
					t.Cleanup(func() { record("Dockerfiles", e.name, suite+"/"+b.name, t) })
					got, err := describe(e.save(t, run(t)), base)
					nettest.Must(t, err)
					b.compare(t, e, got)
				})
			}
			for _, b := range builds {
				check("buildkit", b, func(t *testing.T) string { return b.run(t, e, nil) })
				if slices.Contains(classic, b.name) && e.name != "dockerd" {
					check("classic", b, func(t *testing.T) string { return b.runClassic(t, e) })
				}
			}
		})
	}
}

// save returns an image as `docker save` writes it.
func (e *engine) save(t *testing.T, image string) v1.Image {
	t.Helper()
	archive := filepath.Join(t.TempDir(), "image.tar")
	e.docker(t, "save", "--output", archive, image)
	img, err := tarball.ImageFromPath(archive, nil)
	nettest.Must(t, err)
	return img
}

// baseLayers returns the layers of the registry's images.
func baseLayers(t *testing.T) map[v1.Hash]bool {
	t.Helper()
	ids := map[v1.Hash]bool{}
	for _, img := range theImages {
		config, err := img.ConfigFile()
		nettest.Must(t, err)
		for _, id := range config.RootFS.DiffIDs {
			ids[id] = true
		}
	}
	return ids
}

// compare compares an image with the recorded result, or records it.
func (b imageBuild) compare(t *testing.T, e *engine, got []string) {
	t.Helper()
	recorded := filepath.Join(dockerfiles, "results", b.name+".txt")
	if *update && e.name == "dockerd" {
		nettest.Must(t, os.WriteFile(recorded, []byte(strings.Join(got, "\n")+"\n"), 0o644))
		return
	}
	data, err := os.ReadFile(recorded)
	nettest.Must(t, err)
	if d := diff(strings.Split(strings.TrimSpace(string(data)), "\n"), got); len(d) > 0 {
		t.Errorf("lines that only dockerd 20.10 (-) or %s (+) has:\n%s", e.name, strings.Join(d, "\n"))
	}
}

// diff returns the lines that only one side has.
func diff(want, got []string) (lines []string) {
	for _, l := range want {
		if !slices.Contains(got, l) {
			lines = append(lines, "- "+l)
		}
	}
	for _, l := range got {
		if !slices.Contains(want, l) {
			lines = append(lines, "+ "+l)
		}
	}
	return lines
}
