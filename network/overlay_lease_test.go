// SPDX-License-Identifier: BSD-2-Clause

package network

import (
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"github.com/containerd/errdefs"
)

// A busy node may get a task with the address of an ended one that it has yet to detach.
func TestTaskWaitsForItsOverlayAddress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := open(t, t.TempDir(), newFakeLinks())
		if _, err := m.Ensure(t.Context(), overlayNetwork()); err != nil {
			t.Fatal(err)
		}
		attach := func(id string) error {
			place := Place{NetworkID: "over", Addr: netip.MustParseAddr("10.89.1.7"), Owner: Owner{ServiceID: "of" + id, Slot: "1"}}
			_, _, err := m.Attach(t.Context(), id, []Place{place})
			return err
		}
		if err := attach("ended"); err != nil {
			t.Fatal(err)
		}
		attached := make(chan error)
		go func() { attached <- attach("next") }()
		synctest.Wait()
		detach(t, m, "ended")
		if err := <-attached; err != nil {
			t.Fatal(err)
		}

		begun := time.Now()
		if err := attach("third"); !errdefs.IsConflict(err) || time.Since(begun) != detachWait {
			t.Errorf("an address that stays in use: %v after %v", err, time.Since(begun))
		}
	})
}

// Consecutive one-off commands get the same address from the cluster.
func TestOverlayAddressOfDyingJail(t *testing.T) {
	f := newFakeLinks()
	m := open(t, t.TempDir(), f)
	if _, err := m.Ensure(t.Context(), overlayNetwork()); err != nil {
		t.Fatal(err)
	}
	attach := func(id string) error {
		place := Place{NetworkID: "over", Addr: netip.MustParseAddr("10.89.1.7"), Owner: Owner{ContainerID: id, Container: "run-" + id}}
		_, _, err := m.Attach(t.Context(), id, []Place{place})
		return err
	}
	if err := attach("first"); err != nil {
		t.Fatal(err)
	}
	if err := attach("second"); !errdefs.IsConflict(err) {
		t.Errorf("the address of a running container: %v", err)
	}
	f.dying = map[string]bool{"first": true}
	if err := attach("second"); err != nil {
		t.Errorf("the address of a dying jail: %v", err)
	}
}
