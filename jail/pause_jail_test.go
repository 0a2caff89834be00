// SPDX-License-Identifier: BSD-2-Clause

//go:build freebsdhost || fakefreebsd

package jail

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/containerd/errdefs"

	"satld/internal/host/bsdsys"
)

// A jail that keeps forking writes nothing while it is paused, and the next daemon can resume it.
func TestJailPause(t *testing.T) {
	n := newNode(t)
	s := n.spec(`for i in 1 2 3; do while :; do (echo >>/work); done & done; echo up; wait`)
	n.start(s)
	n.says(s.ID, "up")
	written := func() int {
		text, _ := os.ReadFile(filepath.Join(s.Rootfs, "work"))
		return len(text)
	}
	eventually(t, "the first write", func() bool { return written() > 0 })
	if err := n.Pause(t.Context(), s.ID); err != nil {
		t.Fatal(err)
	}
	before := written()
	if err := n.Close(); err != nil { // the shim stays, because it holds a container
		t.Fatal(err)
	}
	n.open()
	if _, _, _, err := n.probe(s.ID, patience, "true"); !errdefs.IsConflict(err) {
		t.Errorf("probe while paused: %v", err)
	}
	j, _, err := bsdsys.FindJail(t.Context(), bsdsys.Host, s.ID)
	if err != nil {
		t.Fatal(err)
	}
	if pids, err := bsdsys.Host.Unstopped(t.Context(), j.ID); len(pids) > 0 || err != nil || written() != before {
		t.Errorf("while it is paused, %v run and write %d bytes: %v", pids, written()-before, err)
	}
	if err := n.Resume(t.Context(), s.ID); err != nil {
		t.Fatal(err)
	}
	eventually(t, "a write after the pause", func() bool { return written() > before })
	if err := n.Pause(t.Context(), s.ID); err != nil { // the cleanup must delete a paused jail
		t.Fatal(err)
	}
}
