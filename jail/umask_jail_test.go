// SPDX-License-Identifier: BSD-2-Clause

//go:build freebsdhost || fakefreebsd

package jail

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// execOutput returns what an exec prints.
func (n *node) execOutput(id string, spec ExecSpec) string {
	n.t.Helper()
	var out bytes.Buffer
	spec.Stdout, spec.Stderr = &out, &out
	p, err := n.Exec(n.t.Context(), id, spec)
	if err != nil {
		n.t.Fatal(err)
	}
	if code, err := p.Wait(); code != 0 || err != nil {
		n.t.Fatalf("%q: %d, %v: %s", spec.Args, code, err, &out)
	}
	return strings.TrimSpace(out.String())
}

func TestJailUmask(t *testing.T) {
	n := newNode(t)
	s := n.spec("echo shared >/tmp/file; umask; umask 027; umask; " + noReaper)
	n.start(s)
	n.says(s.ID, "0022")
	n.says(s.ID, "0027") // a program's own choice stays
	if got := n.execOutput(s.ID, ExecSpec{User: "web", Args: []string{"cat", "/tmp/file"}}); got != "shared" {
		t.Errorf("another user reads %q", got)
	}
	show := []string{"sh", "-c", "umask"}
	for _, spec := range []ExecSpec{{Args: show}, {Args: show, User: "web"}, {Args: show, TTY: true}} {
		if got := n.execOutput(s.ID, spec); got != "0022" {
			t.Errorf("%+v: %q", spec, got)
		}
	}
	if _, got, _, err := n.probe(s.ID, time.Minute, show...); got != "0022\n" || err != nil {
		t.Errorf("probe: %q, %v", got, err)
	}
}

func TestJailUmaskWithoutAShell(t *testing.T) {
	n := newNode(t)
	s := n.spec("")
	s.Args = []string{"mkdir", "/tmp/made"}
	if err := os.Remove(filepath.Join(s.Rootfs, "bin/sh")); err != nil {
		t.Fatal(err)
	}
	n.start(s)
	n.wait(s.ID)
	if info, err := os.Stat(filepath.Join(s.Rootfs, "tmp/made")); err != nil || info.Mode().Perm() != 0o755 {
		t.Errorf("got %v, %v", info, err)
	}
}
