// SPDX-License-Identifier: BSD-2-Clause

package harness

import (
	"archive/tar"
	"bytes"
	"cmp"
	"compress/gzip"
	"errors"
	"io"
	"os"
	"path/filepath"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/tarball"
)

// imageOf returns an image whose only layer has the files that fill adds.
func imageOf(fill func(*imageRoot) error, config v1.Config) (v1.Image, error) {
	var archive bytes.Buffer
	root := &imageRoot{w: tar.NewWriter(&archive), names: map[string]bool{}}
	err := fill(root)
	if err := errors.Join(err, root.err, root.w.Close()); err != nil {
		return nil, err
	}
	layer, err := tarball.LayerFromOpener(func() (io.ReadCloser, error) { return io.NopCloser(bytes.NewReader(archive.Bytes())), nil },
		tarball.WithCompressionLevel(gzip.NoCompression)) // cheap to unpack: almost every test loads an image
	if err != nil {
		return nil, err
	}
	img, err := mutate.AppendLayers(empty.Image, layer)
	if err != nil {
		return nil, err
	}
	return mutate.Config(img, config)
}

// addApp adds the files of AppImage.
func addApp(root *imageRoot) error {
	for _, dir := range []string{"bin", "etc", "root", "var", "proc", "sys", "dev"} {
		root.dir(dir, 0o755)
	}
	root.dir("tmp", 0o1777)
	root.copy("app", filepath.Join(Bin, "testapp"))
	root.file("etc/passwd", 0o644, []byte("root:x:0:0:root:/root:/bin/sh\nweb:x:1000:1000:web:/tmp:/bin/sh\n"))
	root.file("etc/group", 0o644, []byte("root:x:0:\nweb:x:1000:\n"))
	return local.addCommands(root)
}

// imageRoot writes the files of a layer, and keeps the first error.
type imageRoot struct {
	w     *tar.Writer
	names map[string]bool
	err   error
}

func (r *imageRoot) add(h tar.Header, content []byte) {
	r.names[h.Name] = true
	h.Size = int64(len(content))
	if r.err == nil {
		r.err = r.w.WriteHeader(&h)
	}
	if r.err == nil {
		_, r.err = r.w.Write(content)
	}
}

func (r *imageRoot) dir(name string, mode int64) {
	r.add(tar.Header{Name: name + "/", Typeflag: tar.TypeDir, Mode: mode}, nil)
}

func (r *imageRoot) file(name string, mode int64, content []byte) {
	r.add(tar.Header{Name: name, Typeflag: tar.TypeReg, Mode: mode}, content)
}

// copy adds a program or library of the host.
func (r *imageRoot) copy(name, from string) {
	content, err := os.ReadFile(from)
	r.err = cmp.Or(r.err, err)
	r.file(name, 0o755, content)
}
