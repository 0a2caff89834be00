// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"archive/tar"
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"log"
	"math/rand/v2"
	"net"
	"net/http"
	"runtime"
	"sync/atomic"

	"github.com/google/go-containerregistry/pkg/name"
	"github.com/google/go-containerregistry/pkg/registry"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/tarball"

	"satld/bench/internal/namespace"
)

// memoryRegistry is a registry in this process, on loopback.
type memoryRegistry struct {
	addr    string
	handler atomic.Pointer[http.Handler]
}

// newRegistry starts a registry in the network namespace of that name, or in this process's own.
func newRegistry(netns string) (*memoryRegistry, error) {
	if netns != "" {
		netns = "/run/netns/" + netns
	}
	l, err := namespace.Open(netns, func() (net.Listener, error) { return net.Listen("tcp4", "127.0.0.1:0") })
	if err != nil {
		return nil, err
	}
	r := &memoryRegistry{addr: l.Addr().String()}
	r.clear()
	go func() {
		log.Fatal(http.Serve(l, http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) { (*r.handler.Load()).ServeHTTP(w, req) })))
	}()
	return r, nil
}

// clear deletes all images.
func (r *memoryRegistry) clear() {
	h := registry.New(registry.Logger(log.New(io.Discard, "", 0)))
	r.handler.Store(&h)
}

// large is the name of an image with four layers of 50 MB, which compress to about half of that.
const large = "large:1"

func largeImage() (io.ReadCloser, error) {
	img := v1.Image(empty.Image)
	random := rand.NewChaCha8([32]byte{1})
	for range 4 {
		data := make([]byte, 50_000_000)
		for i := 0; i < len(data); i += 2000 {
			_, _ = random.Read(data[i : i+1000])
		}
		layer, err := fileLayer("data", data)
		if err != nil {
			return nil, err
		}
		if img, err = mutate.AppendLayers(img, layer); err != nil {
			return nil, err
		}
	}
	img, err := withPlatform(img)
	if err != nil {
		return nil, err
	}
	tag, err := name.NewTag(large)
	if err != nil {
		return nil, err
	}
	r, w := io.Pipe()
	go func() { w.CloseWithError(tarball.Write(tag, img, w)) }()
	return r, nil
}

func withPlatform(img v1.Image) (v1.Image, error) {
	config, err := img.ConfigFile()
	if err != nil {
		return nil, err
	}
	config = config.DeepCopy()
	config.OS, config.Architecture = "linux", runtime.GOARCH
	return mutate.ConfigFile(img, config)
}

// fileLayer returns a layer with one file.
func fileLayer(path string, data []byte) (v1.Layer, error) {
	var archive bytes.Buffer
	w := tar.NewWriter(&archive)
	if err := w.WriteHeader(&tar.Header{Name: path, Typeflag: tar.TypeReg, Mode: 0o644, Size: int64(len(data))}); err != nil {
		return nil, err
	}
	if _, err := w.Write(data); err != nil {
		return nil, err
	}
	if err := w.Close(); err != nil {
		return nil, err
	}
	return tarball.LayerFromOpener(func() (io.ReadCloser, error) { return io.NopCloser(bytes.NewReader(archive.Bytes())), nil })
}

// messagesError reads a daemon's messages to the end, and returns the error among them.
func messagesError(body io.Reader) error {
	for messages := json.NewDecoder(body); ; {
		var m struct{ Error string }
		switch err := messages.Decode(&m); {
		case errors.Is(err, io.EOF):
			return nil
		case err != nil:
			return err
		case m.Error != "":
			return errors.New(m.Error)
		}
	}
}
