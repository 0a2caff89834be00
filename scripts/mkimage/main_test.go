// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"archive/tar"
	"bytes"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/tarball"

	"satld/image"

	"satld/test/testutil"
)

// TestImageLoads checks that an image made by mkimage can be loaded and
// mounted, with its modes and links, and with everything owned by root.
func TestImageLoads(t *testing.T) {
	if !testutil.Privileged() {
		t.Skip("SKIPPED: needs root (loading an image)")
	}
	root, out := t.TempDir(), filepath.Join(t.TempDir(), "out.tar")
	for _, err := range []error{
		os.Mkdir(filepath.Join(root, "bin"), 0o755),
		os.WriteFile(filepath.Join(root, "bin/su"), []byte("su"), 0o755),
		os.Chmod(filepath.Join(root, "bin/su"), 0o755|os.ModeSetuid),
		os.Chown(filepath.Join(root, "bin"), 12, 34),
		os.Mkdir(filepath.Join(root, "tmp"), 0o755),
		os.Chmod(filepath.Join(root, "tmp"), 0o777|os.ModeSticky),
		os.Symlink("su", filepath.Join(root, "bin/ls")),
		os.Link(filepath.Join(root, "bin/su"), filepath.Join(root, "bin/sudo")),
	} {
		if err != nil {
			t.Fatal(err)
		}
	}
	if err := run(root, "web:1", out, "", v1.Config{Cmd: []string{"/bin/su"}}); err != nil {
		t.Fatal(err)
	}
	s, err := image.Open(image.Config{StateDir: t.TempDir()})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	data, err := os.ReadFile(out)
	if err != nil {
		t.Fatal(err)
	}
	images, err := s.Load(t.Context(), bytes.NewReader(data), nil, nil)
	if err != nil {
		t.Fatal(err)
	}
	if len(images) != 1 || images[0].RepoTags[0] != "web:1" || images[0].Config.Config.Cmd[0] != "/bin/su" {
		t.Errorf("loaded %+v", images)
	}
	mounted, err := s.Mount(t.Context(), images[0].ID, "c")
	if err != nil {
		t.Fatal(err)
	}
	defer s.Release(t.Context(), "c")
	for path, mode := range map[string]os.FileMode{
		"bin":      os.ModeDir | 0o755,
		"bin/su":   os.ModeSetuid | 0o755,
		"bin/sudo": os.ModeSetuid | 0o755,
		"bin/ls":   os.ModeSymlink | 0o777,
		"tmp":      os.ModeDir | os.ModeSticky | 0o777,
	} {
		st, err := os.Lstat(filepath.Join(mounted, path))
		if err != nil {
			t.Fatal(err)
		}
		if st.Mode() != mode || st.Sys().(*syscall.Stat_t).Uid != 0 || st.Sys().(*syscall.Stat_t).Gid != 0 {
			t.Errorf("%s: %v owner %d, want %v of root", path, st.Mode(), st.Sys().(*syscall.Stat_t).Uid, mode)
		}
	}
}

// TestArchive checks that an archive becomes the layer as it is, with its owners.
func TestArchive(t *testing.T) {
	root, out := filepath.Join(t.TempDir(), "root.tar"), filepath.Join(t.TempDir(), "out.tar")
	var b bytes.Buffer
	w := tar.NewWriter(&b)
	if err := errors.Join(w.WriteHeader(&tar.Header{Name: "var/", Typeflag: tar.TypeDir, Mode: 0o755, Uid: 42, Gid: 65534}), w.Close(), os.WriteFile(root, b.Bytes(), 0o644)); err != nil {
		t.Fatal(err)
	}
	if err := run(root, "web:1", out, "linux/amd64", v1.Config{}); err != nil {
		t.Fatal(err)
	}
	img, err := tarball.ImageFromPath(out, nil)
	if err != nil {
		t.Fatal(err)
	}
	files := mutate.Extract(img)
	defer files.Close()
	if hdr, err := tar.NewReader(files).Next(); err != nil || hdr.Uid != 42 || hdr.Gid != 65534 {
		t.Errorf("read %+v, %v", hdr, err)
	}
}

func TestRefusals(t *testing.T) {
	root, out := t.TempDir(), filepath.Join(t.TempDir(), "out.tar")
	if err := run(root, "Bad Tag", out, "", v1.Config{}); err == nil {
		t.Error("mkimage accepts a bad tag")
	}
	if err := run(filepath.Join(root, "none"), "web:1", out, "", v1.Config{}); err == nil {
		t.Error("mkimage accepts a missing root")
	}
	if err := syscall.Mkfifo(filepath.Join(root, "fifo"), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := run(root, "web:1", out, "", v1.Config{}); err == nil {
		t.Error("mkimage accepts a pipe")
	}
	left, err := os.ReadDir(filepath.Dir(out))
	if err != nil || len(left) > 0 {
		t.Errorf("left: %v %v", left, err)
	}
}

// TestScriptsParse checks the syntax of the shell scripts.
func TestScriptsParse(t *testing.T) {
	for _, script := range []string{"debian-setup", "freebsd-setup", "test-tools", "demo", "make-nginx-image", "make-postgres-image", "make-busybox-image", "make-debian-image", "make-freebsd-image", "image-root.sh", "image.sh"} {
		if out, err := exec.Command("bash", "-n", filepath.Join("..", script)).CombinedOutput(); err != nil {
			t.Errorf("%s: %v\n%s", script, err, out)
		}
	}
}
