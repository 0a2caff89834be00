// SPDX-License-Identifier: BSD-2-Clause

package database

import (
	"errors"
	"net"
	"os/exec"
	"path/filepath"
	"slices"
	"sync"
	"syscall"
	"testing"
	"time"

	"satld/test/e2e/internal/harness"
)

// A witness learns from the kernel whether two servers have run at once, on any nodes and however briefly.
//
// Before a server starts, `testapp -witness` connects to a unix socket, and waits for an answer. The connection lasts until the
// server's last process has ended. This works on a read-only mount, which gives satld no reason to keep tasks apart or on a node.
type witness struct {
	t   *testing.T
	dir string // has witnessSocket

	mu       sync.Mutex
	servers  []*net.UnixConn
	overlaps []time.Time
}

const witnessSocket = "socket"

func newWitness(t *testing.T) *witness {
	w := &witness{t: t, dir: projectDir(t)}
	listener, err := net.ListenUnix("unix", &net.UnixAddr{Name: filepath.Join(w.dir, witnessSocket)})
	must(t, err)
	var serving sync.WaitGroup
	serving.Go(func() {
		for {
			conn, err := listener.AcceptUnix()
			if err != nil {
				return // no server starts without an answer, so the test notices
			}
			t.Cleanup(func() { conn.Close() })
			w.admit(conn)
		}
	})
	t.Cleanup(func() {
		listener.Close()
		serving.Wait()
	})
	return w
}

func (w *witness) admit(conn *net.UnixConn) {
	others := w.running()
	w.mu.Lock()
	defer w.mu.Unlock()
	if others > 0 {
		w.overlaps = append(w.overlaps, time.Now())
	}
	if _, err := conn.Write([]byte{0}); err == nil { // or it was killed already
		w.servers = append(w.servers, conn)
	}
}

// running counts the servers that still have a process.
func (w *witness) running() int {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.servers = slices.DeleteFunc(w.servers, hasEnded)
	return len(w.servers)
}

// hasEnded asks the kernel without waiting. A goroutine that reads would see the end too late.
func hasEnded(conn *net.UnixConn) bool {
	raw, err := conn.SyscallConn()
	if err != nil {
		return true
	}
	var readErr error
	err = raw.Control(func(fd uintptr) { _, readErr = syscall.Read(int(fd), make([]byte, 1)) })
	return err != nil || !errors.Is(readErr, syscall.EAGAIN)
}

// takeOverlaps returns when a server has started beside another since the last call.
func (w *witness) takeOverlaps() (times []time.Time) {
	w.mu.Lock()
	defer w.mu.Unlock()
	times, w.overlaps = w.overlaps, nil
	return times
}

func (w *witness) check() {
	w.t.Helper()
	if times := w.takeOverlaps(); len(times) > 0 {
		w.t.Fatalf("two servers ran at once at %v", times)
	}
}

func TestWitness(t *testing.T) {
	harness.RequireTools(t)
	w := newWitness(t)
	server := func(argv ...string) []string {
		return append([]string{filepath.Join(harness.Bin, "testapp"), "-witness", filepath.Join(w.dir, witnessSocket)}, argv...)
	}
	for _, c := range []struct {
		name     string
		argv     []string
		overlaps int
	}{
		{"the first server", server("echo", "served"), 0},
		{"its successor", server("echo", "served"), 0},
		{"a server beside another", server(append([]string{"sh", "-c", `"$@" & wait`, "sh"}, server("echo", "served")...)...), 1},
	} {
		out, err := exec.Command(c.argv[0], c.argv[1:]...).CombinedOutput()
		if err != nil || string(out) != "served\n" {
			t.Errorf("%s: %v: %s", c.name, err, out)
		}
		if got := w.takeOverlaps(); len(got) != c.overlaps {
			t.Errorf("%s: got %v, want %d overlaps", c.name, got, c.overlaps)
		}
	}
}
