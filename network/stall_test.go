// SPDX-License-Identifier: BSD-2-Clause

package network

import (
	"testing"
	"time"

	"satld/test/testutil"
)

// TestReadsOnAStalledDisk checks that reads do not block while a container is
// being attached on a stalled disk. The traffic system reads with every change
// it makes.
func TestReadsOnAStalledDisk(t *testing.T) {
	m := open(t, t.TempDir(), newFakeLinks())
	_, before, err := m.Attach(t.Context(), "c1", Anywhere(DefaultID))
	if err != nil {
		t.Fatal(err)
	}
	m.file.limit = 0 // only a rewrite can be stalled
	goOn := testutil.StallFile(t, m.file.path)
	attached, detached := make(chan error, 1), make(chan error, 1)
	go func() {
		_, _, err := m.Attach(t.Context(), "c2", Anywhere(DefaultID))
		attached <- err
	}()
	for len(m.Attachments("c2")) == 0 { // until the write has begun
		time.Sleep(time.Millisecond)
	}
	go func() { detached <- m.Detach(t.Context(), "c1") }()
	if n := len(m.List()); n != 1 {
		t.Errorf("List returned %d networks, want 1", n)
	}
	if _, ok := m.Get(DefaultID); !ok {
		t.Error("Get does not find the default network")
	}
	if at := m.Attachments("c1"); len(at) != 1 || at[0] != before[0] {
		t.Errorf("attachments of c1: %v", at)
	}
	select {
	case err := <-attached:
		t.Errorf("Attach returned before its lease was written: %v", err)
	case err := <-detached:
		t.Errorf("Detach returned before the change was written: %v", err)
	default:
	}
	goOn()
	if err := <-attached; err != nil {
		t.Error(err)
	}
	if err := <-detached; err != nil {
		t.Error(err)
	}
	onDisk, err := readState(m.file.path, m.file.get().Boot)
	if err != nil || len(onDisk.Leases["c2"]) != 1 || onDisk.Leases["c1"] != nil {
		t.Errorf("wrong leases on disk: %+v, %v", onDisk, err)
	}
}
