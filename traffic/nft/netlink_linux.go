// SPDX-License-Identifier: BSD-2-Clause

package nft

import (
	"encoding/binary"
	"errors"
	"fmt"
	"iter"
	"time"

	"github.com/vishvananda/netlink/nl"
	"github.com/vishvananda/netns"
	"golang.org/x/sys/unix"
)

var familyNumbers = map[family]uint8{ipv4: unix.NFPROTO_IPV4, ipv6: unix.NFPROTO_IPV6}

// socket is a netlink socket to netfilter.
type socket struct {
	nl.SocketHandle
	sent func(kind int) // see Redirector
}

// open returns a socket that waits for each answer for up to limit.
func (r *Redirector) open(limit time.Duration) (*socket, error) {
	timeout := unix.NsecToTimeval(limit.Nanoseconds())
	s, err := nl.GetNetlinkSocketAt(netns.None(), netns.None(), unix.NETLINK_NETFILTER)
	if err != nil {
		return nil, fmt.Errorf("open netlink: %w", err)
	}
	if err := errors.Join(s.SetSendTimeout(&timeout), s.SetReceiveTimeout(&timeout)); err != nil {
		s.Close()
		return nil, fmt.Errorf("open netlink: %w", err)
	}
	return &socket{nl.SocketHandle{Socket: s}, r.sent}, nil
}

// ask sends a request and returns the answers. If the error is nl.ErrDumpInterrupted, it returns
// those that it got.
func (s *socket) ask(kind, flags int, request message) ([]message, error) {
	if s.sent != nil {
		s.sent(kind)
	}
	req := nl.NewNetlinkRequest(kind, flags)
	req.Sockets = map[int]*nl.SocketHandle{unix.NETLINK_NETFILTER: &s.SocketHandle}
	req.AddRawData(append([]byte{request.family, nl.NFNETLINK_V0, 0, 0}, request.attributes...))
	raw, err := req.Execute(unix.NETLINK_NETFILTER, 0)
	answers := make([]message, len(raw))
	for i, data := range raw {
		var ok bool
		if answers[i], ok = parseMessage(data); !ok {
			return nil, errors.New("truncated netlink message")
		}
	}
	return answers, err
}

// message is a request to netfilter, or an answer.
type message struct {
	family uint8
	attributes
}

// parseMessage returns a message, and reports whether it is complete.
func parseMessage(data []byte) (m message, ok bool) {
	if len(data) < nl.SizeofNfgenmsg {
		return m, false
	}
	m = message{data[0], data[nl.SizeofNfgenmsg:]}
	for rest := m.attributes; len(rest) > 0; {
		if _, _, rest, ok = rest.cut(); !ok {
			return m, false
		}
	}
	return m, true
}

// attributes is a list of netlink attributes, or the value of one.
type attributes []byte

// textAttribute returns an attribute whose value is a string.
func textAttribute(kind int, value string) attributes {
	return nl.NewRtAttr(kind, nl.ZeroTerminated(value)).Serialize()
}

// cut returns the first attribute and the others, and reports whether there is a complete one.
func (a attributes) cut() (kind uint16, value, rest attributes, ok bool) {
	if len(a) < unix.SizeofNlAttr {
		return 0, nil, nil, false
	}
	size := int(binary.NativeEndian.Uint16(a))
	if size < unix.SizeofNlAttr || size > len(a) {
		return 0, nil, nil, false
	}
	padded := (size + unix.NLA_ALIGNTO - 1) &^ (unix.NLA_ALIGNTO - 1)
	return binary.NativeEndian.Uint16(a[2:]) & nl.NLA_TYPE_MASK, a[unix.SizeofNlAttr:size], a[min(padded, len(a)):], true
}

// all returns the type and value of each attribute.
func (a attributes) all() iter.Seq2[uint16, attributes] {
	return func(yield func(uint16, attributes) bool) {
		for kind, value, rest, ok := a.cut(); ok && yield(kind, value); {
			kind, value, rest, ok = rest.cut()
		}
	}
}

// get returns the value of an attribute, or nil.
func (a attributes) get(want uint16) attributes {
	for kind, value := range a.all() {
		if kind == want {
			return value
		}
	}
	return nil
}

func (a attributes) text() string { return unix.ByteSliceToString(a) }

// number returns a big-endian value of up to four bytes, or 0 for a missing one.
func (a attributes) number() (n uint32) {
	for _, b := range a {
		n = n<<8 | uint32(b)
	}
	return n
}
