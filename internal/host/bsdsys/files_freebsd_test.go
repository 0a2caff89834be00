// SPDX-License-Identifier: BSD-2-Clause

//go:build freebsdhost

package bsdsys

import (
	"os"
	"testing"
)

// The kernel's count and its list agree.
func TestOpenFiles(t *testing.T) {
	counted, limit, err := OpenFiles(os.Getpid())
	if err != nil {
		t.Fatal(err)
	}
	for below, want := range map[uint64]uint64{limit: counted, 2: 2} {
		if listed, err := descriptorsBelow(os.Getpid(), below); err != nil || listed != want {
			t.Errorf("%d descriptors below %d, want %d: %v", listed, below, want, err)
		}
	}
}
