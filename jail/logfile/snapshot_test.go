// SPDX-License-Identifier: BSD-2-Clause

package logfile

import (
	"errors"
	"io"
	"os"
	"strings"
	"sync/atomic"
	"testing"
)

// readBounded reads r to its end. It fails the test after limit bytes: the reader then
// follows its writer.
func readBounded(t *testing.T, r *Reader, limit int) string {
	t.Helper()
	defer r.Close()
	var b strings.Builder
	for b.Len() <= limit {
		p, err := r.Next()
		if errors.Is(err, io.EOF) {
			return b.String()
		}
		if err != nil {
			t.Fatal(err)
		}
		b.Write(p.Data)
	}
	t.Fatalf("more than %d bytes: the reader continues after the snapshot", limit)
	return ""
}

// The writer may remove the newest listed segment while the snapshot opens it.
func TestSnapshotOfRemovedSegment(t *testing.T) {
	dir := t.TempDir()
	w, err := NewWriter(dir, 1<<20, 2)
	if err != nil {
		t.Fatal(err)
	}
	defer w.Close()
	s := &Snapshot{dir: dir}
	defer s.Close()
	if err := errors.Join(w.Write(Stdout, []byte("a\n")), os.Remove(streamPath(dir, 1, Stdout)), s.add(1)); err != nil {
		t.Fatal(err)
	}
	if s.overtaken(1) {
		t.Error("a log that lost its last stream would be opened again forever")
	}
	if err := w.rotate(); err != nil || !s.overtaken(1) {
		t.Errorf("the snapshot has no output, although a later segment exists: %v", err)
	}
}

// A snapshot of a log that is written and rotated all the time ends, and is the same
// each time it is read.
func TestSnapshotEnds(t *testing.T) {
	dir := t.TempDir()
	const size, files = 64 << 10, 3
	w, err := NewWriter(dir, size, files)
	if err != nil {
		t.Fatal(err)
	}
	defer w.Close()
	text := []byte(strings.Repeat("y\n", 2048))
	var stop, failed atomic.Bool
	var segs atomic.Int64
	done := make(chan struct{})
	go func() {
		defer close(done)
		for i := 0; !stop.Load(); i++ {
			if w.Write(Stream(1+i%2), text) != nil {
				failed.Store(true)
				return
			}
			segs.Store(int64(i / (size / len(text))))
		}
	}()
	defer func() { stop.Store(true); <-done }()
	for range 20 {
		s, err := TakeSnapshot(dir)
		if err != nil {
			t.Fatal(err)
		}
		const limit = files*size + size + 4096
		// Rotation removes all segments of the snapshot before it is read.
		for at := segs.Load(); segs.Load() < at+2*files && !failed.Load(); {
		}
		first := readBounded(t, s.Reader(), limit)
		if again := readBounded(t, s.Reader(), limit); again != first {
			t.Errorf("read twice: %d and %d bytes", len(first), len(again))
		}
		s.Close()
	}
	if failed.Load() {
		t.Error("the writer failed")
	}
}

func TestSnapshotAndAfter(t *testing.T) {
	dir := t.TempDir()
	empty, err := TakeSnapshot(dir + "/none")
	if err != nil || readBounded(t, empty.Reader(), 0) != "" {
		t.Error("a missing log is not read as an empty one", err)
	}
	w, err := NewWriter(dir, 4, 2)
	if err != nil {
		t.Fatal(err)
	}
	defer w.Close()
	for _, text := range []string{"one ", "two ", "3 "} {
		write(t, w, Stdout, text)
	}
	s, err := TakeSnapshot(dir)
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	f := s.Follower()
	write(t, w, Stdout, "4 ") // in the snapshot's last segment
	write(t, w, Stderr, "five ")
	if got := readBounded(t, s.Reader(), 100); got != "two 3 " {
		t.Errorf("the snapshot: %q", got)
	}
	if got := readBounded(t, f, 100); got != "two 3 4 five " {
		t.Errorf("followed: %q", got)
	}
}

// A log that rotates while a snapshot is taken is never mistaken for an empty one.
func TestSnapshotDuringRotation(t *testing.T) {
	dir := t.TempDir()
	w, err := NewWriter(dir, 1, 2) // each write rotates
	if err != nil {
		t.Fatal(err)
	}
	defer w.Close()
	write(t, w, Stdout, "y\n")
	write(t, w, Stdout, "y\n")
	var stop atomic.Bool
	done := make(chan error)
	go func() {
		var err error
		for !stop.Load() && err == nil {
			err = w.Write(Stdout, []byte("y\n"))
		}
		done <- err
	}()
	empty := 0
	for range 3000 {
		s, err := TakeSnapshot(dir)
		if err != nil {
			t.Fatal(err)
		}
		if len(s.segs) == 0 {
			empty++
		}
		s.Close()
	}
	stop.Store(true)
	if err := <-done; err != nil || empty > 0 {
		t.Errorf("%d of 3000 snapshots are empty; writer: %v", empty, err)
	}
}
