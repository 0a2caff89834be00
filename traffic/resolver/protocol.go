// SPDX-License-Identifier: BSD-2-Clause

package resolver

import (
	"bytes"
	"encoding/binary"
	"encoding/gob"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"satld/traffic"
	"satld/traffic/dns"
)

// kind is the first byte of a message between a daemon and a standby, which may be of different
// releases. The length of the body follows in four bytes.
type kind byte

const (
	kindFetch   kind = iota + 1 // asks the standby for its sockets, and then its state
	kindSockets                 // the body is their key
	kindState                   // the body is a state, or empty; from a daemon it implies kindAlive
	kindDrop                    // the body is the key of sockets to close
	kindAlive                   // the daemon answers queries
	kindChanges                 // the body is changes; it implies kindAlive, and goes only to the standby of the same program
)

type message struct {
	kind    kind
	body    []byte
	sockets sockets
}

// key identifies sockets, also to the next daemon.
type key string

const containerPrefix = "container "

func (k key) ofContainer() bool { return strings.HasPrefix(string(k), containerPrefix) }

// state is what a standby needs to answer.
type state struct {
	Names     traffic.Snapshot
	Listeners map[key]listenerState
}

type listenerState struct {
	Client dns.Client
	Addr   netip.AddrPort // of a gateway
}

func (s state) encode() ([]byte, error) { return encode(s) }

func decodeState(body []byte) (state, error) { return decode[state](body) }

// encode uses gob, because the JSON of a backend lacks what other nodes need not know.
func encode[T state | changes](v T) ([]byte, error) {
	var b bytes.Buffer
	err := gob.NewEncoder(&b).Encode(v)
	return b.Bytes(), err
}

func decode[T state | changes](body []byte) (v T, err error) {
	if len(body) > 0 {
		err = gob.NewDecoder(bytes.NewReader(body)).Decode(&v)
	}
	return v, err
}

const (
	headerSize = 5
	maxBody    = 256 << 20
	maxSockets = 8 // in one message
	// peerTimeout is how long the other process may take for one message.
	peerTimeout = 5 * time.Second
)

// send sends a message. The caller keeps its sockets.
func send(c *net.UnixConn, m message) error {
	if err := c.SetWriteDeadline(time.Now().Add(peerTimeout)); err != nil {
		return err
	}
	var rights []byte
	if len(m.sockets) > 0 {
		rights = unix.UnixRights(m.sockets...)
	}
	header := binary.BigEndian.AppendUint32([]byte{byte(m.kind)}, uint32(len(m.body)))
	n, _, err := c.WriteMsgUnix(header, rights, nil)
	if rest := append(header[max(n, 0):], m.body...); err == nil && len(rest) > 0 {
		_, err = c.Write(rest)
	}
	return err
}

// receive returns the next message, or io.EOF after the last. It never reads ahead, because that
// would lose the sockets of the following one.
func receive(c *net.UnixConn) (m message, err error) {
	defer func() {
		if err != nil {
			m.sockets.close()
		}
	}()
	header, control := make([]byte, headerSize), make([]byte, unix.CmsgSpace(4*maxSockets))
	n, controlSize, flags, _, err := c.ReadMsgUnix(header, control)
	if err != nil {
		return m, err
	}
	parts, err := unix.ParseSocketControlMessage(control[:controlSize])
	if err == nil && len(parts) > 0 {
		m.sockets, err = unix.ParseUnixRights(&parts[0])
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
	m.kind, m.body = kind(header[0]), make([]byte, size)
	_, err = io.ReadFull(c, m.body)
	return m, err
}
