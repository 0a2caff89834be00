// SPDX-License-Identifier: BSD-2-Clause

//go:build !fakefreebsd

package jail

import (
	"bytes"
	"context"
	"errors"
	"os"
	"path/filepath"
	"testing"
)

// A daemon that ends while it asks for the shim does not start a second one. That would
// wait until the first one ends, and then stay.
func TestNoShimIsStartedAtShutdown(t *testing.T) {
	n := newNode(t)
	ended, cancel := context.WithCancel(context.Background())
	cancel()
	if err := n.shim.ensure(ended); !errors.Is(err, context.Canceled) {
		t.Errorf("ensure with a cancelled context: %v", err)
	}
	if _, err := n.Create(ended, n.spec("true")); err == nil {
		t.Error("a container was created with a canceled context")
	}
	shims := 0
	procs, _ := filepath.Glob("/proc/[0-9]*")
	for _, p := range procs {
		if data, err := os.ReadFile(p + "/cmdline"); err == nil && bytes.Contains(data, []byte(n.state)) && bytes.Contains(data, []byte("--state-dir")) {
			shims++
		}
	}
	if shims != 1 {
		t.Errorf("%d shims are running, want 1", shims)
	}
}
