// SPDX-License-Identifier: BSD-2-Clause

package shim

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"os"
	"time"

	"golang.org/x/sys/unix"

	"satld/internal/host/unixsock"
)

// Console is a socket on which a runtime sends the master of the terminal that it creates for
// a container.
type Console struct {
	Path string // for the runtime's command line; valid until Close
	file string
	dir  *os.File
	l    *net.UnixListener
}

// ListenConsole creates the socket in dir.
func ListenConsole(dir string) (*Console, error) {
	const name = "console.sock"
	os.Remove(dir + "/" + name)
	f, path, err := unixsock.Short(dir, name)
	if err != nil {
		return nil, err
	}
	l, err := unixsock.Listen(dir, name)
	if err != nil {
		f.Close()
		return nil, fmt.Errorf("listen for the console: %w", err)
	}
	l.SetUnlinkOnClose(false)
	return &Console{Path: path, file: dir + "/" + name, dir: f, l: l}, nil
}

// Receive returns the master. It must be called after the runtime's command has ended.
func (c *Console) Receive() (*os.File, error) {
	_ = c.l.SetDeadline(time.Now().Add(5 * time.Second))
	cn, err := c.l.AcceptUnix()
	if err != nil {
		return nil, fmt.Errorf("receive the console: %w", err)
	}
	defer cn.Close()
	_ = cn.SetDeadline(time.Now().Add(5 * time.Second))
	_, files, err := readFiles(cn, make([]byte, 4096))
	if err != nil {
		return nil, fmt.Errorf("receive the console: %w", err)
	}
	if len(files) != 1 {
		closeAll(files)
		return nil, errors.New("receive the console: the message has no file descriptor")
	}
	return files[0], nil
}

// Close removes the socket.
func (c *Console) Close() {
	c.l.Close()
	c.dir.Close()
	os.Remove(c.file)
}

func (s *server) resize(id string, width, height uint16) error {
	c := s.container(id)
	if c == nil {
		return notFound(id)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.console == nil {
		return errorf(KindNotFound, "container %s has no terminal", id)
	}
	return setSize(c.console, width, height)
}

// setSize sets the size of the terminal with the given master.
func setSize(master *os.File, width, height uint16) (err error) {
	closed := withDescriptor(master, func(fd int) {
		err = unix.IoctlSetWinsize(fd, unix.TIOCSWINSZ, &unix.Winsize{Row: height, Col: width})
	})
	return cmp.Or(closed, err)
}
