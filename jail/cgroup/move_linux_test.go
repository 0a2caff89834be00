// SPDX-License-Identifier: BSD-2-Clause

package cgroup

import (
	"os"
	"slices"
	"testing"
)

func TestPrepareMoveMovesNothing(t *testing.T) {
	before, err := Of(os.Getpid())
	if err != nil {
		t.Fatal(err)
	}
	if err := PrepareMove(); err != nil {
		t.Skipf("SKIPPED: this process cannot write to its cgroup: %v", err)
	}
	if after, err := Of(os.Getpid()); err != nil || !slices.Equal(after, before) {
		t.Errorf("in %v, then in %v, %v", before, after, err)
	}
}
