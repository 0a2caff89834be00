// SPDX-License-Identifier: BSD-2-Clause

package forward

import (
	"encoding/json"
	"errors"
	"net"
	"net/netip"
	"time"

	"satld/internal/host/fdmsg"
	"satld/traffic/redirect"
)

// peerTimeout is how long a daemon or a shim may take for one message.
const peerTimeout = 2 * time.Second

// kind is the kind of a message between a daemon and a Guest, which may be of different releases.
type kind byte

const (
	kindFetch  kind = iota + 1 // takes control of the guest, which sends kindServe or kindKeep for each socket
	kindServe                  // a socket with its place and pool
	kindStop                   // close the socket of a place
	kindRetire                 // close all sockets, because another shim has them
	kindCut                    // reset the connections to Targets
	kindClear                  // close all sockets and connections
	kindSync                   // the guest sends it back, when it has acted on all earlier messages
	kindKeep                   // a socket that the guest only holds, see Forwarder.Keep
)

// message has the exported fields that its kind needs, as JSON.
type message struct {
	kind kind
	fds  []int

	Proto   string         `json:",omitzero"`
	Addr    netip.AddrPort `json:",omitzero"`
	Pool    redirect.Pool  `json:",omitzero"`
	Targets []target       `json:",omitzero"`
	FullAt  int            `json:",omitzero"` // the guest's limit, if it has refused connections since the last kindSync
}

func serveMessage(at place, s socket) message {
	return message{kind: kindServe, fds: []int{s.fd}, Proto: at.proto, Addr: at.AddrPort, Pool: s.pool}
}

func (m message) place() place   { return place{m.Proto, m.Addr} }
func (m message) number() number { return number{m.Proto, m.Addr.Port()} }
func (m message) socket() socket { return socket{m.fds[0], m.Pool} }
func (m message) close()         { fdmsg.Message{FDs: m.fds}.Close() }

func send(c *net.UnixConn, m message) error {
	body, err := json.Marshal(m)
	if err := errors.Join(err, c.SetWriteDeadline(time.Now().Add(peerTimeout))); err != nil {
		return err
	}
	return fdmsg.Send(c, fdmsg.Message{Kind: byte(m.kind), Body: body, FDs: m.fds})
}

func receive(c *net.UnixConn) (message, error) {
	raw, err := fdmsg.Receive(c)
	if err != nil {
		return message{}, err
	}
	m := message{kind: kind(raw.Kind), fds: raw.FDs}
	if err = json.Unmarshal(raw.Body, &m); err == nil && (m.kind == kindServe || m.kind == kindKeep) && len(m.fds) != 1 {
		err = errors.New("a socket is missing")
	}
	if err != nil {
		raw.Close()
		return message{}, err
	}
	return m, nil
}

// call sends messages to a guest, and waits until it has acted on them. It returns the answers, the last
// of which is kindSync. The caller closes their sockets, also after an error.
func call(c *net.UnixConn, messages ...message) (answers []message, err error) {
	for _, m := range append(messages, message{kind: kindSync}) {
		if err := send(c, m); err != nil {
			return nil, err
		}
	}
	for {
		if err := c.SetReadDeadline(time.Now().Add(peerTimeout)); err != nil {
			return answers, err
		}
		m, err := receive(c)
		if err != nil {
			return answers, err
		}
		if answers = append(answers, m); m.kind == kindSync {
			return answers, nil
		}
	}
}
