// SPDX-License-Identifier: BSD-2-Clause

package mirror

import (
	"bufio"
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path"
	"path/filepath"
	"strings"

	"github.com/containerd/errdefs"
	"golang.org/x/sys/unix"

	"satld/internal/host/fstree"
)

// Apply reads what Send wrote, and changes the copy in dir, which nothing else uses. It does not wait for
// the disk. A malicious stream cannot reach anything outside dir.
func Apply(ctx context.Context, dir string, r io.Reader) (err error) {
	root, err := os.OpenRoot(dir)
	if err != nil {
		return err
	}
	defer root.Close()
	t := &target{root: root}
	defer t.dir.Leave()
	defer func() {
		if err = errors.Join(err, t.closeFile(false)); err != nil {
			err = fmt.Errorf("write %s: %w", dir, err)
		}
	}()
	in := bufio.NewReaderSize(r, blockSize)
	for {
		if err := ctx.Err(); err != nil {
			return err
		}
		kind, data, err := t.read(in)
		if errors.Is(err, io.EOF) {
			return t.closeFile(true)
		}
		if err == nil {
			err = t.apply(kind, data)
		}
		if err != nil {
			return err
		}
	}
}

func malformed(format string, args ...any) error {
	return errdefs.ErrInvalidArgument.WithMessage("invalid stream: " + fmt.Sprintf(format, args...))
}

// target is the copy during a call of Apply.
type target struct {
	root *os.Root
	buf  []byte // of messages
	dir  fstree.LastDir

	file  *os.File // the regular file that gets content
	entry entry    // describes it
}

// read returns the next message, or io.EOF between two messages. The data is valid until the next
// call.
func (t *target) read(in *bufio.Reader) (message, []byte, error) {
	kind, err := in.ReadByte()
	if err != nil {
		return 0, nil, err
	}
	size, err := binary.ReadUvarint(in)
	if err == nil && size > maxMessage {
		return 0, nil, malformed("a message has %d bytes", size)
	}
	if err == nil {
		if uint64(cap(t.buf)) < size {
			t.buf = make([]byte, size)
		}
		t.buf = t.buf[:size]
		_, err = io.ReadFull(in, t.buf)
	}
	if errors.Is(err, io.EOF) {
		err = io.ErrUnexpectedEOF
	}
	return message(kind), t.buf, err
}

func (t *target) apply(kind message, data []byte) error {
	switch kind {
	case msgData, msgHole:
		return t.content(kind, data)
	case msgRemove:
		if err := t.closeFile(true); err != nil {
			return err
		}
		name, err := checkName(data)
		if err == nil {
			err = t.remove(name)
		}
		return err
	case msgEntry:
		if err := t.closeFile(true); err != nil {
			return err
		}
		var e entry
		if err := json.Unmarshal(data, &e); err != nil {
			return malformed("%v", err)
		}
		name := "."
		if len(e.Name) > 0 {
			var err error
			if name, err = checkName(e.Name); err != nil {
				return err
			}
		}
		if err := t.write(name, e); err != nil {
			return fmt.Errorf("/%s: %w", name, err)
		}
		return nil
	}
	return malformed("unknown message %q", kind)
}

// checkName returns a name of something below the tree.
func checkName(data []byte) (string, error) {
	name := string(data)
	if name == "." || !filepath.IsLocal(name) || path.Clean(name) != name || strings.ContainsRune(name, 0) {
		return "", malformed("a file is called %q", name)
	}
	return name, nil
}

// remove deletes a file or a directory with everything in it.
func (t *target) remove(name string) error {
	t.dir.Leave() // it may be what is open
	return t.root.RemoveAll(name)
}

func (t *target) openDir(name string) (*os.File, error) {
	return t.root.OpenFile(name, os.O_RDONLY|unix.O_DIRECTORY, 0)
}

// write creates or changes a file. The attributes of a regular file are set when its content is
// complete.
func (t *target) write(name string, e entry) error {
	if e.New {
		if name == "." {
			return t.checkTop(e)
		}
		if err := t.remove(name); err != nil {
			return err
		}
	}
	if err := t.dir.Enter(path.Dir(name), t.openDir); err != nil {
		return err
	}
	fd, base := int(t.dir.Fd()), path.Base(name)
	if e.Link != nil {
		first, err := checkName(e.Link)
		if err != nil {
			return err
		}
		return t.root.Link(first, name)
	}
	switch kindOf(e.Mode) {
	case unix.S_IFDIR:
		if e.New {
			return unix.Mkdirat(fd, base, 0o700)
		}
		dir, err := t.openDir(name)
		if err != nil {
			return err
		}
		return errors.Join(e.set(dir, dir, "."), dir.Close())
	case unix.S_IFREG:
		return t.open(fd, base, name, e)
	case unix.S_IFLNK, unix.S_IFCHR, unix.S_IFBLK, unix.S_IFIFO:
		return e.node().Create(t.dir.File, base)
	}
	return malformed("it has the mode %o", e.Mode)
}

// checkTop accepts that the tree itself is announced: it exists.
func (t *target) checkTop(e entry) error {
	if kindOf(e.Mode) != unix.S_IFDIR {
		return malformed("the tree is no directory")
	}
	return nil
}

// open begins to write a regular file.
func (t *target) open(fd int, base, name string, e entry) error {
	flags := unix.O_WRONLY | unix.O_CLOEXEC | unix.O_NOFOLLOW
	if e.New {
		flags |= unix.O_CREAT | unix.O_EXCL
	} else {
		// Opening a device would have effects.
		var st unix.Stat_t
		if err := unix.Fstatat(fd, base, &st, unix.AT_SYMLINK_NOFOLLOW); err != nil {
			return err
		}
		if kindOf(uint32(st.Mode)) != unix.S_IFREG {
			return malformed("it is no regular file")
		}
	}
	file, err := unix.Openat(fd, base, flags, 0o600)
	if err != nil {
		return err
	}
	t.file, t.entry = os.NewFile(uintptr(file), "/"+name), e
	if !e.New {
		if err := t.file.Truncate(min(e.Keep, e.Size)); err != nil {
			return err
		}
	}
	return t.file.Truncate(e.Size)
}

// content writes a part of the open file.
func (t *target) content(kind message, data []byte) error {
	if t.file == nil || len(data) < 8 {
		return malformed("unexpected content")
	}
	at, data := int64(binary.LittleEndian.Uint64(data)), data[8:]
	n := int64(len(data))
	if kind == msgHole {
		if n != 8 {
			return malformed("unexpected hole")
		}
		n = int64(binary.LittleEndian.Uint64(data))
	}
	if at < 0 || n < 0 || n > blockSize || at > t.entry.Size-n {
		return malformed("content of %s is outside the file", t.file.Name())
	}
	if kind == msgHole {
		if done, err := punch(t.file, at, n); done || err != nil {
			return err
		}
		data = zeros[:n]
	}
	_, err := t.file.WriteAt(data, at)
	return err
}

// closeFile ends the writing of a regular file. complete says that all its content has been read.
func (t *target) closeFile(complete bool) (err error) {
	if t.file == nil {
		return nil
	}
	if complete {
		err = t.entry.set(t.file, t.dir.File, path.Base(string(t.entry.Name)))
	}
	err = errors.Join(err, t.file.Close())
	t.file = nil
	return err
}

func (e entry) node() fstree.Node {
	return fstree.Node{Mode: e.Mode, UID: e.UID, GID: e.GID, Times: e.Times, Device: e.Device, Target: string(e.Target)}
}

// set sets the attributes of an open file or directory, which is called base in dir.
func (e entry) set(file, dir *os.File, base string) error {
	return e.node().Set(file, dir, base, func() error { return fstree.WriteXattrs(file, e.Xattrs, true) })
}
