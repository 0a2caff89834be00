// SPDX-License-Identifier: BSD-2-Clause

package image

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"strings"
	"sync"
	"testing"

	"github.com/containerd/errdefs"
	v1 "github.com/google/go-containerregistry/pkg/v1"

	"satld/internal/model/credentials"
)

// sent returns what Send writes.
func sent(t *testing.T, s *Store, ref string, layers []string) []byte {
	t.Helper()
	var out bytes.Buffer
	if err := s.Send(t.Context(), ref, layers, &out); err != nil {
		t.Fatal(err)
	}
	return out.Bytes()
}

func missing(t *testing.T, from, to *Store, ref string) []string {
	t.Helper()
	raw, err := from.RawConfig(ref)
	if err != nil {
		t.Fatal(err)
	}
	layers, err := to.Missing(raw)
	if err != nil {
		t.Fatal(err)
	}
	return layers
}

// TestTransfer sends an image to another store, which has one of its layers.
func TestTransfer(t *testing.T) {
	from, to := open(t, Config{}), open(t, Config{})
	img := load(t, from, saved(t, "shop:1", v1.Config{User: "7"}, baseLayer(t), topLayer(t)))
	load(t, to, saved(t, "shop:1", v1.Config{}, baseLayer(t)))
	pinned, ok := from.Pin("shop:1")
	if !ok || pinned != "shop:1@"+img.ID {
		t.Fatalf("pinned to %q, %v", pinned, ok)
	}
	layers := missing(t, from, to, pinned)
	if len(layers) != 1 || layers[0] != img.Config.RootFS.DiffIDs[1].String() {
		t.Errorf("missing layers: %v", layers)
	}
	got, err := to.Receive(t.Context(), pinned, img.ID, bytes.NewReader(sent(t, from, pinned, layers)))
	if err != nil {
		t.Fatal(err)
	}
	if got.ID != img.ID || len(got.RepoTags) != 0 || len(got.RepoDigests) != 1 || got.RepoDigests[0] != "shop@"+img.ID {
		t.Errorf("received %+v", got)
	}
	if old, err := to.Get("shop:1"); err != nil || old.ID == img.ID {
		t.Errorf("the tag of the receiver's own image has moved: %v", err)
	}
	checkRoot(t, mount(t, to, img.ID, "c"))
	checkTidy(t, to)
	checkTidy(t, from)
	if again, ok := to.Pin(pinned); !ok || again != pinned {
		t.Errorf("the receiver pins it to %q, %v", again, ok)
	}
	if left := missing(t, from, to, pinned); len(left) != 0 {
		t.Errorf("missing layers after the transfer: %v", left)
	}
	// Another transfer of the same image has nothing to do.
	if _, err := to.Receive(t.Context(), pinned, img.ID, bytes.NewReader(sent(t, from, pinned, layers))); err != nil {
		t.Error(err)
	}
	checkTidy(t, to)
}

// TestInterruptedTransfer cuts a transfer at many places, and changes each part of it.
func TestInterruptedTransfer(t *testing.T) {
	from, to := open(t, Config{}), open(t, Config{})
	img := load(t, from, saved(t, "shop:1", v1.Config{}, baseLayer(t), topLayer(t)))
	ref := "shop@" + img.ID
	whole := sent(t, from, ref, missing(t, from, to, ref))
	for cut := 0; cut < len(whole); cut += 1 + len(whole)/200 {
		if _, err := to.Receive(t.Context(), ref, img.ID, bytes.NewReader(whole[:cut])); err == nil {
			t.Errorf("received an image from %d of %d bytes", cut, len(whole))
		}
	}
	checkTidy(t, to)

	other := load(t, from, saved(t, "other:1", v1.Config{}, topLayer(t)))
	first := img.Config.RootFS.DiffIDs[0].String()
	for name, data := range map[string][]byte{
		"config":        sent(t, from, other.ID, nil),
		"layer":         bytes.Replace(whole, []byte(first), []byte(img.Config.RootFS.DiffIDs[1].String()), 1),
		"foreign layer": bytes.Replace(whole, []byte(first), []byte(other.ID), 1),
		"no digest":     append([]byte("../../etc\n"), whole...),
		"not a digest":  []byte(strings.Repeat("x", 1<<20)),
	} {
		if _, err := to.Receive(t.Context(), ref, img.ID, bytes.NewReader(data)); err == nil {
			t.Errorf("received an image with a wrong %s", name)
		} else {
			t.Log(err)
		}
	}
	checkTidy(t, to)
	if _, err := to.Receive(t.Context(), "shop:1", img.ID, bytes.NewReader(whole)); !errdefs.IsInvalidArgument(err) {
		t.Errorf("received an image under a name without a digest: %v", err)
	}
	if err := from.Send(t.Context(), ref, []string{other.ID}, io.Discard); !errdefs.IsInvalidArgument(err) {
		t.Errorf("sent a layer that the image does not have: %v", err)
	}
	if err := from.Send(t.Context(), "none:1", nil, io.Discard); !errdefs.IsNotFound(err) {
		t.Errorf("sent an unknown image: %v", err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := to.Receive(ctx, ref, img.ID, bytes.NewReader(whole)); !errors.Is(err, context.Canceled) {
		t.Errorf("after the end of its context, Receive returned %v", err)
	}
	checkTidy(t, to)
}

// TestForeignTransfer receives an image for another machine. A registry's digest may stand for several images, so
// this one must not take the place of the right one.
func TestForeignTransfer(t *testing.T) {
	from, to := open(t, Config{}), open(t, Config{})
	img, err := from.Pull(t.Context(), newRegistry(t).push(t, "foreign:1", imageOf(t, v1.Platform{OS: "linux", Architecture: "s390x"}, baseLayer(t))), "", credentials.Registry{}, nil)
	if err != nil {
		t.Fatal(err)
	}
	whole := sent(t, from, img.ID, missing(t, from, to, img.ID))
	if _, err := to.Receive(t.Context(), img.RepoDigests[0], img.ID, bytes.NewReader(whole)); !errdefs.IsInvalidArgument(err) || !strings.Contains(err.Error(), "the image is for linux/s390x") {
		t.Errorf("under a registry's digest: %v", err)
	}
	checkTidy(t, to)
	if _, err := to.Receive(t.Context(), "foreign@"+img.ID, img.ID, bytes.NewReader(whole)); err != nil { // there may be an emulator
		t.Errorf("under its ID: %v", err)
	}
}

// TestSharedTransfer receives an image several times at once.
func TestSharedTransfer(t *testing.T) {
	from, to := open(t, Config{}), open(t, Config{})
	img := load(t, from, saved(t, "shop:1", v1.Config{}, baseLayer(t), topLayer(t)))
	ref := "shop@" + img.ID
	whole := sent(t, from, ref, missing(t, from, to, ref))
	var wg sync.WaitGroup
	for range 5 {
		wg.Go(func() {
			if _, err := to.Receive(t.Context(), ref, img.ID, bytes.NewReader(whole)); err != nil {
				t.Error(err)
			}
		})
	}
	wg.Wait()
	checkTidy(t, to)
}

// TestPin checks which images have no digest in a registry.
func TestPin(t *testing.T) {
	s := open(t, Config{})
	img := load(t, s, saved(t, "shop:1", v1.Config{}, baseLayer(t)))
	if err := s.Tag("shop:1", "registry.example.com/shop:2"); err != nil {
		t.Fatal(err)
	}
	manifest := "sha256:" + strings.Repeat("5", 64)
	if err := s.images.notePush(img.ID, "registry.example.com/shop:2", "registry.example.com/shop@"+manifest); err != nil {
		t.Fatal(err)
	}
	for ref, want := range map[string]string{
		"shop:1":             "shop:1@" + img.ID,
		"shop:1@" + img.ID:   "shop:1@" + img.ID,
		"renamed@" + img.ID:  "renamed@" + img.ID,
		"shop":               "",
		"shop@" + manifest:   "",
		"":                   "",
		hexOf(img.ID)[:12]:   hexOf(img.ID)[:12] + ":latest@" + img.ID,
		"docker.io/shop:1":   "shop:1@" + img.ID,
		"other@" + manifest:  "",
		"library/shop:1":     "shop:1@" + img.ID,
		"shop:1@sha256:1234": "",

		"registry.example.com/shop:2":             "",
		"registry.example.com/shop@" + manifest:   "",
		"registry.example.com/shop:2@" + manifest: "",
		"registry.example.com/shop:2@" + img.ID:   "registry.example.com/shop:2@" + img.ID,
	} {
		if got, ok := s.Pin(ref); ok != (want != "") || ok && got != want {
			t.Errorf("%s: pinned to %q, %v, want %q", ref, got, ok, want)
		}
	}
}

// A registry that does not answer delays the deploy of a loaded image only briefly.
func TestDigestOfLoadedImageWithSilentRegistry(t *testing.T) {
	t.Parallel()
	silent, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer silent.Close()
	s, ref := open(t, Config{}), silent.Addr().String()+"/shop:1"
	img := load(t, s, saved(t, ref, v1.Config{}, baseLayer(t)))
	ctx, cancel := context.WithTimeout(t.Context(), 4*TagTimeout) // less than the retries take
	defer cancel()
	if desc, _, err := s.Digest(ctx, ref, credentials.Registry{}); err != nil || desc.Digest.String() != img.ID {
		t.Errorf("got %v, %v; want the image's ID %s", desc.Digest, err, img.ID)
	}
}
