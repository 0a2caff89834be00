// SPDX-License-Identifier: BSD-2-Clause

package testutil

import (
	"errors"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"

	"golang.org/x/sys/unix"

	"satld/internal/host/atomicfile"
)

// Gate blocks writes while it is closed.
type Gate struct{ closed atomic.Pointer[chan struct{}] }

// Pass blocks until the gate is open.
func (g *Gate) Pass() {
	if ch := g.closed.Load(); ch != nil {
		<-*ch
	}
}

// Close makes Pass block until goOn is called.
func (g *Gate) Close() (goOn func()) {
	ch := make(chan struct{})
	g.closed.Store(&ch)
	return func() {
		g.closed.Store(nil)
		close(ch)
	}
}

// StallFile blocks the next write of a file through package atomicfile, in any
// process, until goOn is called or the test ends. It puts a pipe in the place
// of the writer's temporary file; opening a pipe for writing blocks until it
// has a reader.
func StallFile(t testing.TB, path string) (goOn func()) {
	t.Helper()
	pipe, aside := atomicfile.TempName(path), filepath.Join(t.TempDir(), "pipe")
	if err := os.Remove(pipe); err != nil && !errors.Is(err, os.ErrNotExist) { // left by atomicfile.Reserve
		t.Fatal(err)
	}
	if err := unix.Mkfifo(pipe, 0o600); err != nil {
		t.Fatal(err)
	}
	stalled := true
	goOn = func() {
		t.Helper()
		if !stalled {
			return
		}
		stalled = false
		// The writer then notices that its temporary file is gone, and creates
		// another.
		if err := os.Rename(pipe, aside); err != nil {
			t.Error(err)
		}
		f, err := os.OpenFile(aside, os.O_RDONLY|unix.O_NONBLOCK, 0)
		if err != nil {
			t.Error(err)
			return
		}
		f.Close()
	}
	t.Cleanup(goOn)
	return goOn
}
