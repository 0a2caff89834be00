// SPDX-License-Identifier: BSD-2-Clause

//go:build freebsdhost || fakefreebsd

package jail

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/containerd/errdefs"
)

func TestJailSymlinks(t *testing.T) {
	n := newNode(t)
	host := t.TempDir()
	if err := os.WriteFile(filepath.Join(host, "file"), []byte("host\n"), 0o644); err != nil {
		t.Fatal(err)
	}
	spec := func(script string, paths ...string) Spec {
		s := n.spec(script)
		if err := errors.Join(os.WriteFile(filepath.Join(s.Rootfs, "old"), nil, 0o644), os.Symlink("/memory", filepath.Join(s.Rootfs, "alias"))); err != nil {
			t.Fatal(err)
		}
		s.Mounts = []Mount{{Type: "tmpfs", Target: "/memory"}, {Type: "bind", Source: host, Target: "/host"}}
		for _, path := range paths {
			s.Symlinks = append(s.Symlinks, Symlink{Path: path, To: "/host/file"})
		}
		return s
	}
	for _, readOnly := range []bool{false, true} {
		s := spec("cat /new/dir/link /old /memory/link /host/link", "/new/dir/link", "/old", "/alias/link", "/host/link")
		s.ReadOnly = readOnly
		n.start(s)
		if out, stderr := n.output(s.ID); out != strings.Repeat("host\n", 4) {
			t.Errorf("read-only root %v: the container printed %q, %q", readOnly, out, stderr)
		}
	}
	for path, want := range map[string]string{"/host/file": "would replace a file", "/memory": "is a directory"} {
		if _, err := n.Create(t.Context(), spec(noReaper, path)); !errdefs.IsInvalidArgument(err) || !strings.Contains(err.Error(), want) {
			t.Errorf("a link at %s: got %v, want %q", path, err, want)
		}
	}
}
