// SPDX-License-Identifier: BSD-2-Clause

package logfile

import (
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"satld/test/testutil"
)

func readAll(t *testing.T, dir string) string {
	t.Helper()
	r := NewReader(dir)
	defer r.Close()
	var b strings.Builder
	for {
		p, err := r.Next()
		if errors.Is(err, io.EOF) {
			return b.String()
		}
		if err != nil {
			t.Fatal(err)
		}
		fmt.Fprintf(&b, "%s:%s ", p.Stream, p.Data)
	}
}

func write(t *testing.T, w *Writer, s Stream, text string) {
	t.Helper()
	if err := w.Write(s, []byte(text)); err != nil {
		t.Fatal(err)
	}
}

func TestOrderAcrossRotation(t *testing.T) {
	for _, compressed := range []bool{false, true} {
		t.Run(fmt.Sprint("compressed ", compressed), func(t *testing.T) { testRotation(t, compressed) })
	}
}

func testRotation(t *testing.T, compressed bool) {
	dir := t.TempDir()
	w, err := NewWriter(dir, 4, 100)
	if err != nil {
		t.Fatal(err)
	}
	w.Compress = compressed
	r := NewReader(dir)
	defer r.Close()
	var want, got strings.Builder
	for i := range 50 {
		s := Stream(1 + i%2)
		text := fmt.Sprint(i)
		write(t, w, s, text)
		fmt.Fprintf(&want, "%s:%s ", s, text)
		if i%7 == 0 { // read while it is written
			for {
				p, err := r.Next()
				if err != nil {
					break
				}
				fmt.Fprintf(&got, "%s:%s ", p.Stream, p.Data)
			}
		}
	}
	w.Close()
	for {
		p, err := r.Next()
		if err != nil {
			break
		}
		fmt.Fprintf(&got, "%s:%s ", p.Stream, p.Data)
	}
	if got.String() != want.String() {
		t.Errorf("read while written: %s", got.String())
	}
	if all := readAll(t, dir); all != want.String() {
		t.Errorf("afterwards: %s", all)
	}
	if files, _ := filepath.Glob(filepath.Join(dir, "*.gz")); (len(files) > 0) != compressed {
		t.Errorf("compressed files: %v", files)
	}
}

func TestOldestSegmentRemoved(t *testing.T) {
	dir := t.TempDir()
	w, _ := NewWriter(dir, 1, 3)
	for i := range 10 {
		write(t, w, Stdout, fmt.Sprint(i))
	}
	w.Close()
	if got := readAll(t, dir); got != "stdout:7 stdout:8 stdout:9 " {
		t.Errorf("got %q", got)
	}
	if files, _ := filepath.Glob(dir + "/*"); len(files) != 6 {
		t.Errorf("files %v", files)
	}
}

// A writer repairs what one that was killed left behind.
func TestRepair(t *testing.T) {
	dir := t.TempDir()
	w, _ := NewWriter(dir, 0, 0)
	write(t, w, Stdout, "one\n")
	write(t, w, Stderr, "two\n")
	w.Close()
	// Killed between the bytes and their record, and in the middle of a record.
	f, _ := os.OpenFile(filepath.Join(dir, "1.out"), os.O_APPEND|os.O_WRONLY, 0)
	f.WriteString("three\n")
	f.Close()
	idx, _ := os.OpenFile(filepath.Join(dir, "1.idx"), os.O_APPEND|os.O_WRONLY, 0)
	idx.Write(record{at: time.Now(), length: 6, stream: Stdout}.encode()[:9])
	idx.Close()
	w, err := NewWriter(dir, 0, 0)
	if err != nil {
		t.Fatal(err)
	}
	write(t, w, Stdout, "four\n")
	w.Close()
	if got := readAll(t, dir); got != "stdout:one\n stderr:two\n stdout:three\n stdout:four\n " {
		t.Errorf("got %q", got)
	}
	// After a power cut: zeros in the index, a record of bytes that are not there.
	idx, _ = os.OpenFile(filepath.Join(dir, "1.idx"), os.O_APPEND|os.O_WRONLY, 0)
	idx.Write(record{at: time.Now(), length: 99, stream: Stderr}.encode())
	idx.Write(make([]byte, recordSize))
	idx.Close()
	if w, err = NewWriter(dir, 0, 0); err != nil {
		t.Fatal(err)
	}
	write(t, w, Stderr, "five\n")
	w.Close()
	if got := readAll(t, dir); !strings.HasSuffix(got, "stdout:four\n stderr:five\n ") {
		t.Errorf("got %q", got)
	}
}

// The lines do not depend on how the output was cut into pieces, and contain every byte (case
// clients-7).
func TestLinesOfAnyPieces(t *testing.T) {
	seed := testutil.Seed(t)
	rnd := rand.New(rand.NewPCG(seed, 0))
	text := "a\n\nlonger line\n" + strings.Repeat("x", MaxLine-1) + "\n" + strings.Repeat("y", MaxLine) + "\n" + strings.Repeat("z", 2*MaxLine+5) + "\nend"
	want := fmt.Sprint([]string{"2 false", "1 false", "12 false", "16384 false", "16384 true", "1 false", "16384 true", "16384 true", "6 false", "3 true"})
	for range 50 {
		var l Lines
		var got []string
		var all strings.Builder
		last := time.Time{}
		each := func(line Line) error {
			got = append(got, fmt.Sprint(len(line.Data), line.Partial))
			all.Write(line.Data)
			if !line.Time.After(last) {
				t.Errorf("time %v after %v", line.Time, last)
			}
			last = line.Time
			return nil
		}
		for rest := text; rest != ""; {
			n := min(len(rest), 1+rnd.IntN(20000))
			l.Add(Piece{Time: time.Unix(1, 0), Stream: Stdout, Data: []byte(rest[:n])}, each)
			rest = rest[n:]
		}
		l.Flush(each)
		if fmt.Sprint(got) != want || all.String() != text {
			t.Fatalf("seed %d: %v", seed, got)
		}
	}
}

// Take moves the content of a pipe, and distinguishes an empty pipe from its end.
func TestTake(t *testing.T) {
	dir := t.TempDir()
	w, _ := NewWriter(dir, 0, 0)
	defer w.Close()
	r, pw, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	rc, _ := r.SyscallConn()
	take := func() (n int, err error) {
		rc.Control(func(fd uintptr) { n, err = w.Take(int(fd), Stderr) })
		return n, err
	}
	if n, err := take(); n != 0 || err == nil {
		t.Errorf("of an empty pipe: %d, %v", n, err)
	}
	pw.WriteString("hello")
	if n, err := take(); n != 5 || err != nil {
		t.Errorf("%d, %v", n, err)
	}
	pw.Close()
	if n, err := take(); n != 0 || err != nil {
		t.Errorf("at the end: %d, %v", n, err)
	}
	if got := readAll(t, dir); got != "stderr:hello " {
		t.Errorf("got %q", got)
	}
}

// When the disk was full for the index, but not for the output, later pieces are still
// found where they are.
func TestIndexAfterFullDisk(t *testing.T) {
	dir := t.TempDir()
	w, err := NewWriter(dir, 0, 0)
	if err != nil {
		t.Fatal(err)
	}
	write(t, w, Stdout, "one ")
	full, err := os.Open(os.DevNull) // not writable
	if err != nil {
		t.Fatal(err)
	}
	defer full.Close()
	idx := w.idx
	w.idx = full
	if err := w.Write(Stdout, []byte("two ")); err == nil {
		t.Error("no error for an index that cannot be written")
	}
	w.idx = idx
	write(t, w, Stdout, "three ")
	w.idx = full
	_ = w.Write(Stderr, []byte("four "))
	w.idx = idx
	w.Close()
	if got := readAll(t, dir); got != "stdout:one  stdout:two three  stderr:four  " {
		t.Errorf("got %q", got)
	}
}

// Whatever a crash left of a segment, a new writer opens it, and a reader finds all bytes.
func FuzzRepair(f *testing.F) {
	whole := record{at: time.Unix(1, 0), length: 3, stream: Stdout}.encode()
	f.Add(whole, []byte("one"), []byte("two"))
	f.Add(append(whole, whole[:7]...), []byte("one"), []byte(nil))
	f.Add(append(whole, make([]byte, recordSize)...), []byte("on"), []byte("two"))
	f.Fuzz(func(t *testing.T, index, out, errs []byte) {
		dir := t.TempDir()
		for name, b := range map[string][]byte{"1.idx": index, "1.out": out, "1.err": errs} {
			if err := os.WriteFile(filepath.Join(dir, name), b, 0o600); err != nil {
				t.Fatal(err)
			}
		}
		w, err := NewWriter(dir, 0, 0)
		if err != nil {
			t.Fatal(err)
		}
		write(t, w, Stdout, "more")
		w.Close()
		got := make(map[Stream]string)
		r := NewReader(dir)
		defer r.Close()
		for {
			p, err := r.Next()
			if errors.Is(err, io.EOF) {
				break
			}
			if err != nil {
				t.Fatal(err)
			}
			got[p.Stream] += string(p.Data)
		}
		if got[Stdout] != string(out)+"more" || got[Stderr] != string(errs) {
			t.Errorf("%q and %q are read as %q", out, errs, got)
		}
	})
}
