// SPDX-License-Identifier: BSD-2-Clause

// Package fdmsg sends messages with file descriptors over a unix stream socket. A message is its kind
// in one byte, the length of its body in four, and the body. Processes of different releases rely on that.
package fdmsg

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"os"

	"golang.org/x/sys/unix"
)

const (
	headerSize = 5
	maxBody    = 256 << 20
	maxFDs     = 8 // in one message
)

// Message is what Send sends. The meaning of Kind and Body is the caller's.
type Message struct {
	Kind byte
	Body []byte
	FDs  []int
}

// Close closes the descriptors of the message.
func (m Message) Close() {
	for _, fd := range m.FDs {
		unix.Close(fd)
	}
}

// Send sends a message. The caller keeps its descriptors.
func Send(c *net.UnixConn, m Message) error {
	var rights []byte
	if len(m.FDs) > 0 {
		rights = unix.UnixRights(m.FDs...)
	}
	header := binary.BigEndian.AppendUint32([]byte{m.Kind}, uint32(len(m.Body))) //nolint:gosec // Receive refuses what is too long
	n, _, err := c.WriteMsgUnix(header, rights, nil)
	if rest := append(header[max(n, 0):], m.Body...); err == nil && len(rest) > 0 {
		_, err = c.Write(rest)
	}
	return err
}

// Receive returns the next message, or io.EOF after the last. It never reads ahead, because that
// would lose the descriptors of the following one.
func Receive(c *net.UnixConn) (m Message, err error) {
	defer func() {
		if err != nil {
			m.Close()
			m = Message{}
		}
	}()
	header, control := make([]byte, headerSize), make([]byte, unix.CmsgSpace(4*maxFDs))
	n, controlSize, flags, _, err := c.ReadMsgUnix(header, control)
	if err != nil {
		return m, err
	}
	parts, err := unix.ParseSocketControlMessage(control[:controlSize])
	if err == nil && len(parts) > 0 {
		m.FDs, err = unix.ParseUnixRights(&parts[0])
	}
	if err != nil {
		return m, err
	}
	if flags&unix.MSG_CTRUNC != 0 {
		return m, errors.New("sockets were lost on the way: too many open files")
	}
	if _, err := io.ReadFull(c, header[n:]); err != nil {
		return m, err
	}
	size := binary.BigEndian.Uint32(header[1:])
	if size > maxBody {
		return m, fmt.Errorf("message of %d bytes is too long", size)
	}
	m.Kind, m.Body = header[0], make([]byte, size)
	_, err = io.ReadFull(c, m.Body)
	return m, err
}

// Conn replaces the file of a socket by a connection.
func Conn(f *os.File) (*net.UnixConn, error) {
	defer f.Close()
	c, err := net.FileConn(f)
	if err != nil {
		return nil, err
	}
	if u, ok := c.(*net.UnixConn); ok {
		return u, nil
	}
	return nil, errors.Join(fmt.Errorf("%s is no unix socket", f.Name()), c.Close())
}
