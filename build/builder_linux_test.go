// SPDX-License-Identifier: BSD-2-Clause

package build

import (
	"archive/tar"
	"bytes"
	"context"
	"errors"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/containerd/errdefs"
	"github.com/google/go-containerregistry/pkg/authn"
	"github.com/google/go-containerregistry/pkg/name"
	"github.com/google/go-containerregistry/pkg/v1/random"
	"github.com/google/go-containerregistry/pkg/v1/remote"
	"golang.org/x/sys/unix"

	"satld/build/request"
	"satld/build/steps"
	"satld/image"
	"satld/internal/host/mounttable"
	"satld/internal/host/registries"
	"satld/internal/model/credentials"
	"satld/internal/model/events"
	"satld/network"
	"satld/test/testutil"
)

// noNetworks is for builds that run no commands.
type noNetworks struct{ steps.Networks }

func (noNetworks) Get(string) (network.Network, bool) { return network.Network{}, false }

// openBuilder returns a builder on a new store. Only steps need cfg.Runtime.
func openBuilder(t *testing.T, state string, cfg Config) (*image.Store, *Builder) {
	t.Helper()
	if !testutil.Privileged() {
		t.Skip("SKIPPED: needs root (mounts)")
	}
	cfg.Registries = registries.New(registries.Config{})
	images, err := image.Open(image.Config{StateDir: state})
	if err != nil {
		t.Fatal(err)
	}
	cfg.Images, cfg.Events, cfg.Logger = images, new(events.Log), slog.Default()
	return images, New(cfg)
}

func closeBuilder(t *testing.T, images *image.Store, b *Builder) {
	t.Helper()
	if err := b.Close(); err != nil {
		t.Error(err)
	}
	if err := images.Close(); err != nil {
		t.Error(err)
	}
}

// contextOf returns a build context with a Dockerfile, a file and more, which have names and contents.
func contextOf(t *testing.T, dockerfile string, more ...[2]string) io.ReadCloser {
	t.Helper()
	var buf bytes.Buffer
	w := tar.NewWriter(&buf)
	for _, f := range append([][2]string{{"Dockerfile", dockerfile}, {"file", "content"}}, more...) {
		if err := w.WriteHeader(&tar.Header{Name: f[0], Mode: 0o644, Size: int64(len(f[1]))}); err != nil {
			t.Fatal(err)
		}
		if _, err := io.WriteString(w, f[1]); err != nil {
			t.Fatal(err)
		}
	}
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	return io.NopCloser(&buf)
}

// A base image is pulled with the credentials of the client, and its layers are not copied.
func TestPrivateBaseImage(t *testing.T) {
	host := testutil.PrivateRegistry(t)
	ref, err := name.ParseReference(host + "/base:1")
	if err != nil {
		t.Fatal(err)
	}
	base, err := random.Image(1000, 2)
	if err != nil {
		t.Fatal(err)
	}
	if err := remote.Write(ref, base, remote.WithAuth(&authn.Basic{Username: "me", Password: "secret"})); err != nil {
		t.Fatal(err)
	}

	images, b := openBuilder(t, t.TempDir(), Config{Networks: noNetworks{}})
	defer closeBuilder(t, images, b)
	build := func(auth func(string) credentials.Registry) (string, error) {
		return b.Build(t.Context(), contextOf(t, "FROM "+ref.Name()+"\nCOPY file /\n"), request.Options{Tags: []string{"made:1"}, Auth: auth}, io.Discard)
	}
	if _, err := build(nil); err == nil || !strings.Contains(err.Error(), "unauthorized") && !strings.Contains(err.Error(), "authentication") {
		t.Errorf("without credentials: %v", err)
	}
	id, err := build(func(of string) credentials.Registry {
		if of != host {
			t.Errorf("asked for credentials of %s", of)
		}
		return credentials.Registry{Username: "me", Password: "secret"}
	})
	if err != nil {
		t.Fatal(err)
	}
	img, err := images.Get("made:1")
	if err != nil || img.ID != id || len(img.LayerSizes) != 3 {
		t.Errorf("built %+v, %v", img, err)
	}
}

// A damaged cache is replaced, and images stay.
func TestDamagedCache(t *testing.T) {
	state := t.TempDir()
	images, b := openBuilder(t, state, Config{Networks: noNetworks{}})
	build := func() string {
		t.Helper()
		var out strings.Builder
		id, err := b.Build(context.Background(), contextOf(t, "FROM scratch\nCOPY file /\n"), request.Options{Tags: []string{"made:1"}}, &out)
		if err != nil {
			t.Fatalf("%v\n%s", err, out.String())
		}
		return id
	}
	id := build()
	closeBuilder(t, images, b)
	images, b = openBuilder(t, state, Config{Networks: noNetworks{}})
	if again := build(); again != id {
		t.Errorf("an unchanged build after a restart made %s, before %s", again, id)
	}
	closeBuilder(t, images, b)
	if err := os.WriteFile(filepath.Join(state, "builds", "solver", "records.db"), make([]byte, 65536), 0o600); err != nil {
		t.Fatal(err)
	}
	images, b = openBuilder(t, state, Config{Networks: noNetworks{}})
	defer closeBuilder(t, images, b)
	if _, err := images.Get("made:1"); err != nil {
		t.Error(err)
	}
	build()
	if left, err := mounttable.MountedBelow(state); err != nil || len(left) > 0 {
		t.Errorf("still mounted: %v, %v", left, err)
	}
}

// Builds that fill the disk leave no image, and Prune frees their space.
func TestFullDisk(t *testing.T) {
	state := t.TempDir()
	if err := unix.Mount("tmpfs", state, "tmpfs", 0, "size=20m"); err != nil {
		t.Skipf("SKIPPED: cannot mount a small disk: %v", err)
	}
	defer func() {
		if err := unix.Unmount(state, unix.MNT_DETACH); err != nil {
			t.Error(err)
		}
	}()
	images, b := openBuilder(t, state, Config{Networks: noNetworks{}})
	defer closeBuilder(t, images, b)
	build := func(copies int) error {
		dockerfile := "FROM scratch\n" + strings.Repeat("WORKDIR next\nCOPY large .\n", copies)
		_, err := b.Build(t.Context(), contextOf(t, dockerfile, [2]string{"large", strings.Repeat("x", 4<<20)}), request.Options{Tags: []string{"made:1"}}, io.Discard)
		return err
	}
	for range 3 {
		if err := build(6); err == nil || !strings.Contains(err.Error(), "no space left") {
			t.Fatalf("a build that is too large: %v", err)
		}
	}
	if _, err := images.Get("made:1"); !errdefs.IsNotFound(err) {
		t.Errorf("the image of the failed builds: %v", err)
	}
	// BuildKit ends the steps of a failed build in the background. Until then they can take the space that a prune needs.
	for deadline := time.Now().Add(time.Minute); ; time.Sleep(10 * time.Millisecond) {
		var disk unix.Statfs_t
		_, pruneErr := b.Prune(t.Context(), Prune{All: true})
		if err := unix.Statfs(state, &disk); err != nil || pruneErr != nil && !errors.Is(pruneErr, unix.ENOSPC) {
			t.Fatal(errors.Join(pruneErr, err))
		} else if pruneErr != nil {
			t.Log(pruneErr)
		} else if disk.Bavail > disk.Blocks*4/5 {
			break
		}
		if time.Now().After(deadline) {
			t.Fatalf("only %d of %d blocks are free after pruning", disk.Bavail, disk.Blocks)
		}
	}
	if err := build(1); err != nil {
		t.Errorf("a build that fits: %v", err)
	}
}

func TestEmptyRun(t *testing.T) {
	images, b := openBuilder(t, t.TempDir(), Config{Networks: noNetworks{}})
	defer closeBuilder(t, images, b)
	build := func(dockerfile string) error {
		_, err := b.Build(t.Context(), contextOf(t, dockerfile), request.Options{}, io.Discard)
		return err
	}
	for _, dockerfile := range []string{"FROM scratch\nCOPY file /\nRUN []\n", "FROM scratch\nPKG nginx\nrun [ ]\n"} {
		if err := build(dockerfile); err == nil || !strings.Contains(err.Error(), "RUN on line 3 has no command") {
			t.Errorf("%q: %v", dockerfile, err)
		}
	}
	if err := build("FROM scratch\nRUN []\nFROM scratch\nCOPY file /\n"); err != nil {
		t.Errorf("in a stage that is skipped: %v", err)
	}
}
