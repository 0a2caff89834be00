// SPDX-License-Identifier: BSD-2-Clause

package database

import (
	"archive/tar"
	"bytes"
	"os"
	"path/filepath"
	"testing"
	"testing/fstest"

	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/static"
	"github.com/google/go-containerregistry/pkg/v1/tarball"
	"github.com/google/go-containerregistry/pkg/v1/types"

	"satld/test/e2e/internal/harness"
)

const (
	clientImage = "client:1" // the system's PostgreSQL
	serverImage = "server:1" // the same with the witness, and with a VOLUME as in Docker's official image
)

// writeImages returns the path of an archive with both images.
func writeImages(t *testing.T) string {
	archive, err := harness.PostgresImage()
	harness.SkipWithoutPackages(t, err)
	client, err := tarball.ImageFromPath(archive, nil)
	must(t, err)
	file, err := client.ConfigFile()
	must(t, err)

	config := file.Config
	config.Volumes = map[string]struct{}{dataDir: {}}
	config.Entrypoint = append([]string{"/app", "-witness", "/witness/" + witnessSocket}, config.Entrypoint...)
	server, err := mutate.AppendLayers(client, appLayer(t))
	must(t, err)
	server, err = mutate.Config(server, config)
	must(t, err)

	path := filepath.Join(t.TempDir(), "images.tar")
	must(t, tarball.MultiWriteToFile(path, map[name.Tag]v1.Image{harness.Tag(clientImage): client, harness.Tag(serverImage): server}))
	return path
}

// appLayer returns a layer with testapp.
func appLayer(t *testing.T) v1.Layer {
	program, err := os.ReadFile(filepath.Join(harness.Bin, "testapp"))
	must(t, err)
	var layer bytes.Buffer
	w := tar.NewWriter(&layer)
	must(t, w.AddFS(fstest.MapFS{"app": {Data: program, Mode: 0o755}}))
	must(t, w.Close())
	return static.NewLayer(layer.Bytes(), types.DockerUncompressedLayer)
}
