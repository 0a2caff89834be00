// SPDX-License-Identifier: BSD-2-Clause

//go:build freebsdhost || fakefreebsd

package jail

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/containerd/errdefs"

	"satld/internal/bsdsys"
	"satld/jail/internal/ocijail"
	"satld/test/testutil"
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
	writesMoreThan := func(size int) {
		t.Helper()
		for begun := time.Now(); written() <= size; testutil.Pause(time.Now()) {
			if testutil.Expired(begun, patience) {
				t.Fatal("the jail does not run")
			}
		}
	}
	writesMoreThan(0)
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
	jails, err := bsdsys.Host.Jails(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	j, _ := ocijail.FindJail(jails, s.ID)
	if pids, err := bsdsys.Host.Unstopped(t.Context(), j.ID); len(pids) > 0 || err != nil || written() != before {
		t.Errorf("while it is paused, %v run and write %d bytes: %v", pids, written()-before, err)
	}
	if err := n.Resume(t.Context(), s.ID); err != nil {
		t.Fatal(err)
	}
	writesMoreThan(before)
	if err := n.Pause(t.Context(), s.ID); err != nil { // the cleanup must delete a paused jail
		t.Fatal(err)
	}
}
