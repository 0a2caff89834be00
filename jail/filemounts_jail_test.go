// SPDX-License-Identifier: BSD-2-Clause

//go:build freebsdhost || fakefreebsd

package jail

import (
	"errors"
	"net"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/containerd/errdefs"
)

// linkedFile creates the file dir/name with the text "image" and the second name dir/name.link.
func linkedFile(t *testing.T, dir, name string) string {
	t.Helper()
	path, old := filepath.Join(dir, name), time.Unix(1e9, 5000)
	if err := errors.Join(os.MkdirAll(dir, 0o755), os.WriteFile(path, []byte("image\n"), 0o644), os.Chown(path, 1000, 44), os.Chmod(path, 0o750|os.ModeSetuid),
		os.Link(path, path+".link"), os.Chtimes(path, old, old), os.Chtimes(dir, old, old)); err != nil {
		t.Fatal(err)
	}
	return path
}

func TestJailMountsCoverHardLinks(t *testing.T) {
	n := newNode(t)
	s := n.spec(`cat /app/bound /app/bound.link /app/secret /app/secret.link /app/twice`)
	source := filepath.Join(t.TempDir(), "source")
	if err := errors.Join(os.WriteFile(source, []byte("host\n"), 0o644), os.Symlink("/app", filepath.Join(s.Rootfs, "alias"))); err != nil {
		t.Fatal(err)
	}
	linkedFile(t, filepath.Join(s.Rootfs, "app"), "twice")
	linkedFile(t, filepath.Join(s.Rootfs, "app"), "secret")
	bound := linkedFile(t, filepath.Join(s.Rootfs, "app"), "bound")
	s.Mounts = []Mount{{Type: "bind", Source: source, Target: "/alias/bound"}, {Type: "bind", Source: source, Target: "/app/twice"}}
	s.Files = []File{{Target: "/app/secret", Data: []byte("secret\n"), Mode: 0o444}, {Target: "/app/twice", Data: []byte("last\n"), Mode: 0o444}}
	n.start(s)
	if out, _ := n.output(s.ID); out != "host\nimage\nsecret\nimage\nlast\n" {
		t.Errorf("the container printed %q", out)
	}
	n.remove(s.ID)
	n.gone(s.ID)
	now, err1 := os.Stat(bound)
	was, err2 := os.Stat(bound + ".link")
	dir, err3 := os.Stat(filepath.Dir(bound))
	if err := errors.Join(err1, err2, err3); err != nil {
		t.Fatal(err)
	}
	owner := now.Sys().(*syscall.Stat_t)
	if now.Mode() != was.Mode() || now.Size() != was.Size() || owner.Uid != 1000 || owner.Gid != 44 ||
		!now.ModTime().Equal(was.ModTime()) || !dir.ModTime().Equal(was.ModTime()) {
		t.Errorf("the covered file or its directory has changed: %+v, %v", owner, dir.ModTime())
	}
}

func TestJailMountsAreRefused(t *testing.T) {
	n := newNode(t)
	dir := t.TempDir()
	t.Chdir(dir) // the full path may be too long for a socket
	l, err := net.Listen("unix", "socket")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	if err := syscall.Mkfifo("fifo", 0o600); err != nil {
		t.Fatal(err)
	}
	linked := linkedFile(t, dir, "linked")
	for want, mounts := range map[string][]Mount{
		"socket: mount its directory, " + dir: {{Type: "bind", Source: dir + "/socket", Target: "/x"}},
		"pipe: mount its directory, " + dir:   {{Type: "bind", Source: dir + "/fifo", Target: "/x"}},
		"cannot mount a device":               {{Type: "bind", Source: "/dev/null", Target: "/x"}},
		"replace " + linked + " by a copy":    {{Type: "bind", Source: dir, Target: "/x"}, {Type: "bind", Source: "/etc/group", Target: "/x/linked"}},
	} {
		s := n.spec(noReaper)
		s.Mounts = mounts
		if _, err := n.Create(t.Context(), s); !errdefs.IsInvalidArgument(err) || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}
