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
