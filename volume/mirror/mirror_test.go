// SPDX-License-Identifier: BSD-2-Clause

package mirror

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"golang.org/x/sys/unix"
	"pgregory.net/rapid"

	"satld/internal/host/atomicfile"
	"satld/internal/host/fstree"

	"satld/test/testutil"
)

// world is a tree with its copy, and the Source between them.
type world struct {
	t      *rapid.T
	dir    string // the tree; its parent is used for the clock
	copy   string
	source *Source
}

// settled returns the time for Tree.Settled.
func settled(dir string) (int64, error) {
	now := unix.Timespec{Nsec: unix.UTIME_NOW}
	var st unix.Stat_t
	err := errors.Join(atomicfile.SyncTree(dir), unix.UtimesNanoAt(unix.AT_FDCWD, filepath.Dir(dir), []unix.Timespec{now, now}, 0), unix.Stat(filepath.Dir(dir), &st))
	return st.Ctim.Nano(), err
}

// bases are names whose order is difficult: "a-" comes between "a" and what is in "a" for a
// comparison of strings.
var bases = []string{"a", "a-", "a.b", "b", "\x01", "\xff"}

// noDevice is a major number for experiments: no driver has it.
const noDevice = 4000

func (w *world) anyPath(label string) string {
	parts := rapid.SliceOfN(rapid.SampledFrom(bases), 1, 3).Draw(w.t, label)
	return filepath.Join(append([]string{w.dir}, parts...)...)
}

// change makes a random change. One that is impossible, such as a file in a missing directory, is no
// change.
func (w *world) change() error {
	p := w.anyPath("path")
	size := rapid.SampledFrom([]int64{0, 1, 5000, blockSize, blockSize + 1, 3*blockSize + 100}).Draw(w.t, "size")
	at := rapid.SampledFrom([]int64{0, 4096, blockSize - 1, blockSize, 2 * blockSize}).Draw(w.t, "at")
	value := rapid.Byte().Draw(w.t, "value")
	inFile := func(do func(f *os.File) error) error {
		if st, err := os.Lstat(p); err != nil || !st.Mode().IsRegular() {
			return err
		}
		f, err := os.OpenFile(p, os.O_RDWR, 0)
		if err != nil {
			return err
		}
		return errors.Join(do(f), f.Close())
	}
	write := func() error {
		if st, err := os.Lstat(p); err == nil && !st.Mode().IsRegular() {
			return nil // it would wait for a reader of a FIFO
		}
		return os.WriteFile(p, bytes.Repeat([]byte{value}, int(size)), 0o644)
	}
	changes := []func() error{
		func() error { return os.Mkdir(p, 0o755) },
		func() error { return os.Mkdir(p, 0o755) },
		write, write, write,
		func() error {
			return inFile(func(f *os.File) error { _, err := f.WriteAt([]byte{value}, at); return err })
		},
		func() error { return inFile(func(f *os.File) error { return f.Truncate(size) }) },
		func() error {
			return inFile(func(f *os.File) error { _, err := punch(f, at, 4096); return err })
		},
		func() error { return inFile(mapped(value)) },
		func() error {
			if _, err := os.Lstat(p); err != nil {
				return err // os.RemoveAll would open a FIFO in place of the directory
			}
			return os.RemoveAll(p)
		},
		func() error { return os.Rename(p, w.anyPath("new name")) },
		func() error { return os.Link(p, w.anyPath("new name")) },
		func() error { return os.Symlink(string(value), p) },
		func() error { return unix.Mkfifo(p, 0o600) },
		func() error { return fstree.Mknodat(unix.AT_FDCWD, p, unix.S_IFCHR|0o600, noDevice, uint32(value)) },
		func() error { return os.Chmod(p, fs.FileMode(value)|fs.ModeSetuid) },
		func() error { return os.Lchown(p, int(value), int(size)) },
		func() error {
			times := []unix.Timespec{{Sec: at, Nsec: 7}, {Sec: size, Nsec: 8}}
			return unix.UtimesNanoAt(unix.AT_FDCWD, p, times, unix.AT_SYMLINK_NOFOLLOW)
		},
		func() error { return unix.Lsetxattr(p, "user."+bases[value%4], []byte{value, 0}, 0) },
		func() error { return unix.Lremovexattr(p, "user."+bases[value%4]) },
		func() error { return os.Chmod(w.dir, fs.FileMode(value)|0o700) },
	}
	err := changes[rapid.IntRange(0, len(changes)-1).Draw(w.t, "change")]()
	for _, expected := range []error{
		unix.ENOENT, unix.EEXIST, unix.ENOTDIR, unix.EISDIR, unix.EINVAL, unix.ENOTEMPTY, unix.EPERM, unix.EXDEV, unix.ELOOP, errNoXattr, unix.ENXIO, unix.EACCES, unix.ENOTSUP,
	} {
		if errors.Is(err, expected) {
			return nil
		}
	}
	return err
}

// mapped writes to a file through memory, which sets no time if the page is dirty already.
func mapped(value byte) func(*os.File) error {
	return func(f *os.File) error {
		st, err := f.Stat()
		if err != nil || st.Size() == 0 {
			return err
		}
		page, err := unix.Mmap(int(f.Fd()), 0, 1, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_SHARED)
		if err != nil {
			return err
		}
		page[0] = value
		return unix.Munmap(page)
	}
}

// pass sends the tree once. The stream ends after limit bytes if that is not negative.
func (w *world) pass(limit int) (complete bool) {
	now, err := settled(w.dir)
	if err != nil {
		w.t.Fatal(err)
	}
	var stream bytes.Buffer
	ctx := w.t.Context()
	if err := w.source.Send(ctx, Tree{Path: w.dir, Settled: now}, &limited{&stream, limit}); err != nil {
		if limit < 0 {
			w.t.Fatal(err)
		}
		// The other side gets what was written, and notices the end.
		_ = Apply(ctx, w.copy, &stream)
		return false
	}
	if err := Apply(ctx, w.copy, &stream); err != nil {
		w.t.Fatal(err)
	}
	return true
}

// limited fails after some bytes.
type limited struct {
	to   *bytes.Buffer
	left int
}

func (l *limited) Write(b []byte) (int, error) {
	if l.left < 0 {
		return l.to.Write(b)
	}
	n, _ := l.to.Write(b[:min(len(b), l.left)])
	if l.left -= n; n < len(b) {
		return n, errors.New("the connection is lost")
	}
	return n, nil
}

// Random trees with random changes between the passes, some of which are interrupted: in the end the
// copy is equal.
func TestMirror(t *testing.T) {
	if !testutil.Privileged() {
		t.Skip("SKIPPED: owners and devices require root")
	}
	base := disk(t)
	round := 0
	rapid.Check(t, func(t *rapid.T) {
		round++
		dir := filepath.Join(base, fmt.Sprint(round))
		w := &world{t: t, dir: filepath.Join(dir, "tree", "data"), copy: filepath.Join(dir, "copy"), source: &Source{}}
		if err := errors.Join(os.MkdirAll(w.dir, 0o755), os.Mkdir(w.copy, 0o700)); err != nil {
			t.Fatal(err)
		}
		defer os.RemoveAll(dir)
		for range rapid.IntRange(1, 5).Draw(t, "passes") {
			for range rapid.IntRange(0, 12).Draw(t, "changes") {
				if err := w.change(); err != nil {
					t.Fatal(err)
				}
			}
			limit := -1
			if rapid.IntRange(0, 2).Draw(t, "interrupt") == 0 {
				limit = rapid.IntRange(0, 100_000).Draw(t, "limit")
			}
			complete := w.pass(limit)
			if complete {
				compare(t, w.dir, w.copy)
			}
			// Another state of the tree may follow in the same pass, and the connection may be lost later.
			if complete && rapid.IntRange(0, 3).Draw(t, "more") == 0 {
				continue
			}
			w.source.Confirm(complete && rapid.IntRange(0, 3).Draw(t, "unconfirmed") != 0)
		}
		w.source.Confirm(false)
		w.pass(-1)
		compare(t, w.dir, w.copy)
	})
}

// once sends a tree to an empty copy.
func once(t *testing.T, s *Source, dir, copy string) (size int) {
	t.Helper()
	now, err := settled(dir)
	if err != nil {
		t.Fatal(err)
	}
	var stream bytes.Buffer
	if err := s.Send(t.Context(), Tree{Path: dir, Settled: now}, &stream); err != nil {
		t.Fatal(err)
	}
	size = stream.Len()
	if err := Apply(t.Context(), copy, &stream); err != nil {
		t.Fatal(err)
	}
	s.Confirm(true)
	return size
}

// Holes stay holes, space that was reserved with zeros stays reserved, and a file can claim any size.
func TestHoles(t *testing.T) {
	dir, copy := filepath.Join(t.TempDir(), "data"), t.TempDir()
	if err := os.Mkdir(dir, 0o755); err != nil {
		t.Fatal(err)
	}
	const huge, wal = 8 << 30, 4 << 20
	sparse, err := os.Create(filepath.Join(dir, "sparse"))
	if err != nil {
		t.Fatal(err)
	}
	defer sparse.Close()
	_, err = sparse.WriteAt([]byte("x"), huge/2)
	err = errors.Join(err, sparse.Truncate(huge), os.WriteFile(filepath.Join(dir, "wal"), make([]byte, wal), 0o600))
	if err != nil {
		t.Fatal(err)
	}
	var source Source
	if size := once(t, &source, dir, copy); size > wal+1<<20 {
		t.Errorf("the first pass has %d bytes", size)
	}
	source.Confirm(false) // a pass that failed before it began
	if size := once(t, &source, dir, copy); size > 1000 {
		t.Errorf("a pass without changes has %d bytes", size)
	}
	used := func(name string) (size, space int64) {
		var st unix.Stat_t
		if err := unix.Stat(filepath.Join(copy, name), &st); err != nil {
			t.Fatal(err)
		}
		return st.Size, st.Blocks * 512
	}
	if size, space := used("sparse"); size != huge || space > 1<<20 {
		t.Errorf("the sparse file has %d bytes and takes %d", size, space)
	}
	if size, space := used("wal"); size != wal || space < wal && reserves(t, copy) {
		t.Errorf("the reserved file has %d bytes and takes %d", size, space)
	}
	if _, err := sparse.WriteAt([]byte("y"), huge-10); err != nil {
		t.Fatal(err)
	}
	var st unix.Stat_t // a hole is filled by at least a block of the file system
	if err := unix.Fstat(int(sparse.Fd()), &st); err != nil {
		t.Fatal(err)
	}
	if size := once(t, &source, dir, copy); int64(size) > max(10_000, int64(st.Blksize)+1000) {
		t.Errorf("a pass with a changed byte in a hole has %d bytes", size)
	}
	got := make([]byte, 1)
	if f, err := os.Open(filepath.Join(copy, "sparse")); err != nil {
		t.Fatal(err)
	} else if _, err := f.ReadAt(got, huge-10); err != nil || got[0] != 'y' {
		t.Errorf("changed byte: %q, %v", got, err)
	} else if _, err := f.ReadAt(got, huge/2); err != nil || got[0] != 'x' {
		t.Errorf("unchanged byte: %q, %v", got, err)
	}
}

// compare reports all differences between two trees.
func compare(t interface{ Errorf(string, ...any) }, want, got string) {
	a, b := describe(want), describe(got)
	for name, is := range a {
		if b[name] != is {
			t.Errorf("%q: the copy has\n%s, not\n%s", name, b[name], is)
		}
	}
	for name := range b {
		if a[name] == "" {
			t.Errorf("%q is only in the copy", name)
		}
	}
}

func describe(dir string) map[string]string {
	files := map[string]string{}
	links := map[uint64]string{}
	err := filepath.WalkDir(dir, func(p string, _ fs.DirEntry, err error) error {
		var st unix.Stat_t
		if err := errors.Join(err, unix.Lstat(p, &st)); err != nil {
			return err
		}
		name, err := filepath.Rel(dir, p)
		text := fmt.Sprintf("mode %o, owner %d:%d, changed %d", st.Mode, st.Uid, st.Gid, st.Mtim.Nano())
		kind := kindOf(uint32(st.Mode))
		if !isDevice(kind) {
			st.Rdev = 0
		}
		if kind != unix.S_IFDIR {
			text += fmt.Sprintf(", %d names, size %d, device %d", st.Nlink, st.Size, st.Rdev)
			if st.Nlink > 1 && links[st.Ino] == "" {
				links[st.Ino] = name
			}
			text += ", like " + links[st.Ino]
		}
		switch kind {
		case unix.S_IFREG:
			data, readErr := os.ReadFile(p)
			err = errors.Join(err, readErr)
			text += fmt.Sprintf(", content %x", summary(data))
		case unix.S_IFLNK:
			target, linkErr := os.Readlink(p)
			err = errors.Join(err, linkErr)
			text += ", to " + target
		}
		if kind == unix.S_IFREG || kind == unix.S_IFDIR {
			f, openErr := os.Open(p)
			if openErr != nil {
				return openErr
			}
			defer f.Close()
			attrs, attrErr := fstree.ReadXattrs(f)
			err = errors.Join(err, attrErr)
			text += fmt.Sprintf(", attributes %q", attrs)
		}
		files[name] = text
		return err
	})
	if err != nil {
		files[""] = err.Error()
	}
	return files
}

// summary shows a content as its runs of equal bytes.
func summary(data []byte) (runs [][2]int) {
	for len(data) > 0 {
		n := slices.IndexFunc(data, func(b byte) bool { return b != data[0] })
		if n < 0 {
			n = len(data)
		}
		runs = append(runs, [2]int{int(data[0]), n})
		data = data[n:]
	}
	return runs
}

// A directory that is removed after it was opened is no error.
func TestRemovedDirectory(t *testing.T) {
	dir, err := os.Open(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	defer dir.Close()
	if err := os.Remove(dir.Name()); err != nil {
		t.Fatal(err)
	}
	p := &pass{ctx: t.Context(), w: io.Discard, was: newCursor(list{}, arrived)}
	if err := p.directory(dir, &seen{item: item{name: "dir", kind: byte(unix.S_IFDIR >> 12)}}); err != nil {
		t.Error(err)
	}
}
