// SPDX-License-Identifier: BSD-2-Clause

//go:build freebsdhost

package jails

import (
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/docker/docker/api/types/container"

	"satld/test/jailtest"
)

// Jails that mount the API socket reach the daemon through it, and the next one too.
func TestMountedSocket(t *testing.T) {
	const target = "/var/run/docker.sock"
	d := newDaemon(t, asChild, "--socket-group", "4242")
	link := filepath.Join(d.dir, "docker.sock")
	jailtest.Must(t, os.Symlink(d.socket(), link))
	for name, host := range map[string]*container.HostConfig{
		"plain":    {Binds: []string{d.socket() + ":" + target}},
		"hardened": {Binds: []string{link + ":" + target + ":ro"}, ReadonlyRootfs: true, Tmpfs: map[string]string{"/var/run": ""}},
	} {
		_, err := d.ContainerCreate(t.Context(), &container.Config{Image: "app:1", Cmd: []string{"/testapp"}}, host, nil, nil, name)
		jailtest.Must(t, err)
		jailtest.Must(t, d.ContainerStart(t.Context(), name, container.StartOptions{}))
	}
	expect := func(want, name, user string) {
		t.Helper()
		created, err := d.ContainerExecCreate(t.Context(), name, container.ExecOptions{
			User: user, Cmd: []string{"/testapp", "-socket", target, "-probe", "http://satl/_ping"}, AttachStdout: true, AttachStderr: true,
		})
		jailtest.Must(t, err)
		session, err := d.ContainerExecAttach(t.Context(), created.ID, container.ExecAttachOptions{})
		jailtest.Must(t, err)
		defer session.Close()
		out, err := io.ReadAll(session.Reader)
		jailtest.Must(t, err)
		if !strings.Contains(string(out), want) {
			t.Errorf("user %s in %s gets %q, want %q", user, name, out, want)
		}
	}
	expect("200 OK", "plain", "0")
	d.kill()
	d.run()
	expect("200 OK", "plain", "1000:4242")
	expect("200 OK", "hardened", "1000:4242")
	expect("permission denied", "plain", "1000:1000")
}
