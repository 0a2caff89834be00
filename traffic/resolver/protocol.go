// SPDX-License-Identifier: BSD-2-Clause

package resolver

import (
	"bytes"
	"encoding/gob"
	"net"
	"net/netip"
	"strings"
	"time"

	"satld/internal/host/fdmsg"
	"satld/traffic"
	"satld/traffic/dns"
)

// kind is the kind of a message between a daemon and a standby, which may be of different releases.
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

// peerTimeout is how long the other process may take for one message.
const peerTimeout = 5 * time.Second

// send sends a message. The caller keeps its sockets.
func send(c *net.UnixConn, m message) error {
	if err := c.SetWriteDeadline(time.Now().Add(peerTimeout)); err != nil {
		return err
	}
	return fdmsg.Send(c, fdmsg.Message{Kind: byte(m.kind), Body: m.body, FDs: m.sockets})
}

// receive returns the next message, or io.EOF after the last.
func receive(c *net.UnixConn) (message, error) {
	m, err := fdmsg.Receive(c)
	return message{kind(m.Kind), m.Body, m.FDs}, err
}
