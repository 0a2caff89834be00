// SPDX-License-Identifier: BSD-2-Clause

package gateway

import (
	"encoding/json"
	"net"
	"net/netip"
	"slices"

	"golang.org/x/sys/unix"

	"satld/gateway/proxy"
	"satld/internal/host/fdmsg"
)

// A daemon also talks to the gateways of other releases. So fields may be added here, but none may change.

// Command is the subcommand of satld that runs Main.
const Command = "gateway"

// controlFD is where a new gateway finds the socket on which it accepts daemons.
const controlFD = 3

// setup is what a gateway keeps for its life. Another one takes its place if any of that changes.
type setup struct {
	Program   string // identifies the file that it runs
	Listeners []listener
	Trusted   []netip.Prefix
}

func (s setup) equal(other setup) bool {
	return s.Program == other.Program && slices.Equal(s.Listeners, other.Listeners) && slices.Equal(s.Trusted, other.Trusted)
}

// listener describes a socket. The sockets come with the message, in the same order.
type listener struct {
	Addr netip.AddrPort
	TLS  bool
}

// stage is how far a gateway has come toward its end.
type stage int

const (
	accepting stage = iota
	retired         // it accepts no connections, and exits when it has none
	stopping        // it also closes those that are idle, and exits within stopLimit
)

// hello is the first message on a connection. It lets a daemon continue where the last one stopped.
type hello struct {
	PID   int
	Setup setup
	Stage stage
	Table proxy.Table
}

// order is a message of the daemon. The gateway carries it out, and then answers with an empty message.
type order struct {
	Setup  *setup `json:",omitempty"` // only in the first
	Change proxy.Table
	Stage  stage `json:",omitempty"`
}

func send[T hello | order](c *net.UnixConn, message T, sockets []int) error {
	body, err := json.Marshal(message)
	if err != nil {
		return err
	}
	return fdmsg.Send(c, fdmsg.Message{Body: body, FDs: sockets})
}

// receive returns the next message. The caller closes its sockets.
func receive[T hello | order](c *net.UnixConn) (message T, sockets []int, err error) {
	m, err := fdmsg.Receive(c)
	if err != nil {
		return message, nil, err
	}
	if err := json.Unmarshal(m.Body, &message); err != nil {
		m.Close()
		return message, nil, err
	}
	return message, m.FDs, nil
}

func closeSockets(sockets []int) { fdmsg.Message{FDs: sockets}.Close() }

// duplicate returns another descriptor of a socket. Unlike os.File.Fd, it leaves the socket non-blocking for all processes that have it.
func duplicate(fd int) (int, error) { return unix.FcntlInt(uintptr(fd), unix.F_DUPFD_CLOEXEC, 0) }
