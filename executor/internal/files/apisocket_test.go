// SPDX-License-Identifier: BSD-2-Clause

package files

import (
	"net"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"satld/jail"
)

func TestShareSocketWithJail(t *testing.T) {
	t.Chdir(t.TempDir()) // the full path may be too long for a socket
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	socket := &APISocket{Path: "satl.sock", Jails: true}
	shared := filepath.Join("satl.sock.d", sharedSocketName)
	must(os.Symlink("satl.sock", "docker.sock"))
	other := jail.Mount{Type: "bind", Source: ".", Target: "/data"}
	spec := jail.Spec{Mounts: []jail.Mount{{Type: "bind", Source: "docker.sock", Target: "/run/docker.sock"}, other}}
	want := jail.Spec{
		Mounts:   []jail.Mount{other, {Type: "bind", Source: "satl.sock.d", Target: "/.satl", ReadOnly: true}},
		Symlinks: []jail.Symlink{{Path: "/run/docker.sock", To: "/.satl/api.sock"}},
	}
	for daemon := range 2 {
		l, err := net.Listen("unix", socket.Path)
		must(err)
		got, err := socket.Share(spec)
		must(err)
		must(PurgeAPISocket(socket.Path)) // keeps what a running daemon uses
		if !reflect.DeepEqual(got, want) || !sameFile(shared, socket.Path) {
			t.Errorf("daemon %d: linked %v, mounts %+v, links %+v", daemon, sameFile(shared, socket.Path), got.Mounts, got.Symlinks)
		}
		must(l.Close())
	}
	must(PurgeAPISocket(socket.Path))

	// This fails if the directory is left. A link must not make jails mount another directory.
	must(os.Symlink(".", "satl.sock.d"))
	l, err := net.Listen("unix", socket.Path)
	must(err)
	defer l.Close()
	if _, err := socket.Share(spec); err == nil || !strings.Contains(err.Error(), "satl.sock.d is not a directory") {
		t.Errorf("with a link in place of the directory: %v", err)
	}
}
