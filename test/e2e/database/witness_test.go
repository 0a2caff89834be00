// SPDX-License-Identifier: BSD-2-Clause

package database

import (
	"errors"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"satld/test/e2e/internal/harness"
)

// A witness learns from the kernel whether two servers have run at once, on any nodes and however briefly.
//
// Before a server starts, it tries to lock a FIFO. All its processes inherit the descriptor, so the lock lasts until
// the last one has ended. If the lock is taken, the server writes that to the FIFO, and starts all the same.
// Both work on a read-only mount, which gives satld no reason to keep tasks apart or on a node.
type witness struct {
	t    *testing.T
	path string
	fd   int // keeps the reports of servers that have ended
}

// witnessScript runs a server. $0 is the FIFO, and the arguments are the command. A second server
// takes the lock once it is free, so that an overlap in a deploy does not hide one in its rollback.
const witnessScript = `exec 9<>"$0"
if ! flock -n 9; then
	echo "at $(date +%T), $(hostname) started $*" >&9
	flock 9 &
fi
exec "$@"`

// holdsLock returns 1 if the process that answers the query has inherited the lock.
const holdsLock = `SELECT count(*) WHERE pg_read_file('/proc/self/fdinfo/9') LIKE '%FLOCK%'`

func newWitness(t *testing.T) *witness {
	path := filepath.Join(t.TempDir(), "witness")
	must(t, syscall.Mkfifo(path, 0o600))
	fd, err := syscall.Open(path, syscall.O_RDWR|syscall.O_NONBLOCK|syscall.O_CLOEXEC, 0)
	must(t, err)
	t.Cleanup(func() { must(t, syscall.Close(fd)) })
	return &witness{t: t, path: path, fd: fd}
}

// overlaps returns a line for each server that has started beside another since the last call.
func (w *witness) overlaps() string {
	reports := make([]byte, 64<<10)
	n, err := syscall.Read(w.fd, reports)
	if errors.Is(err, syscall.EAGAIN) {
		return ""
	}
	must(w.t, err)
	return string(reports[:n])
}

func (w *witness) check() {
	w.t.Helper()
	if reports := w.overlaps(); reports != "" {
		w.t.Fatalf("two servers ran at once: %s", reports)
	}
}

func TestWitness(t *testing.T) {
	harness.RequireTools(t)
	w := newWitness(t)
	server := func(argv ...string) []string { return append([]string{"sh", "-c", witnessScript, w.path}, argv...) }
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
		if got := w.overlaps(); strings.Count(got, "\n") != c.overlaps {
			t.Errorf("%s: got %q, want %d reports", c.name, got, c.overlaps)
		}
	}
}
