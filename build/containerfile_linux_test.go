// SPDX-License-Identifier: BSD-2-Clause

package build

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/moby/buildkit/client"
	"github.com/tonistiigi/fsutil"

	"satld/build/request"
	"satld/test/nettest"
)

// A client of BuildKit that asks for the Dockerfile, as buildx does by default, gets the Containerfile with its ignore file.
func TestContainerfileInsteadOfDockerfile(t *testing.T) {
	images, b := openBuilder(t, t.TempDir(), Config{Networks: noNetworks{}})
	defer closeBuilder(t, images, b)
	c, _, done, err := b.begin(t.Context(), nil, request.Options{})
	nettest.Must(t, err)
	defer func() { nettest.Must(t, done()) }()
	for _, ignoreFile := range []string{".containerignore", "Containerfile.containerignore", "Containerfile.dockerignore"} {
		dir, out := t.TempDir(), t.TempDir()
		for name, text := range map[string]string{"Containerfile": "FROM scratch\nCOPY *.txt /\n", ignoreFile: "b.txt", "a.txt": "", "b.txt": ""} {
			nettest.Must(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600))
		}
		files, err := fsutil.NewFS(dir)
		nettest.Must(t, err)
		_, err = c.Solve(t.Context(), nil, client.SolveOpt{
			Frontend: "dockerfile.v0", FrontendAttrs: map[string]string{"filename": "Dockerfile"},
			LocalMounts: map[string]fsutil.FS{"context": files, "dockerfile": files},
			Exports:     []client.ExportEntry{{Type: client.ExporterLocal, OutputDir: out}}, Internal: skipHistory,
		}, nil)
		nettest.Must(t, err)
		if built, err := os.ReadDir(out); err != nil || len(built) != 1 || built[0].Name() != "a.txt" {
			t.Errorf("with %s: got %v, %v, want only a.txt", ignoreFile, built, err)
		}
	}
}
