// SPDX-License-Identifier: BSD-2-Clause

package harness

import (
	"archive/tar"
	"bytes"
	"cmp"
	"errors"
	"os"
	"path/filepath"
)

// appRoot returns the layer of AppImage.
func appRoot() ([]byte, error) {
	var archive bytes.Buffer
	root := &imageRoot{w: tar.NewWriter(&archive)}
	for _, dir := range []string{"bin", "etc", "root", "var", "proc", "sys", "dev"} {
		root.dir(dir, 0o755)
	}
	root.dir("tmp", 0o1777)
	root.copy("app", filepath.Join(Bin, "testapp"))
	root.file("etc/passwd", 0o644, []byte("root:x:0:0:root:/root:/bin/sh\nweb:x:1000:1000:web:/tmp:/bin/sh\n"))
	root.file("etc/group", 0o644, []byte("root:x:0:\nweb:x:1000:\n"))
	if err := local.addCommands(root); err != nil {
		return nil, err
	}
	err := errors.Join(root.err, root.w.Close())
	return archive.Bytes(), err
}

// imageRoot writes the files of a layer, and keeps the first error.
type imageRoot struct {
	w   *tar.Writer
	err error
}

func (r *imageRoot) add(h tar.Header, content []byte) {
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
