// SPDX-License-Identifier: BSD-2-Clause

package sockets

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"net/netip"

	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"
)

// request is struct inet_diag_req_v2: see sock_diag(7).
type request struct {
	family uint8
	udp    bool   // instead of TCP
	states uint32 // a bit for each
	Conn
}

func (request) Len() int { return 56 }

func (r request) Serialize() []byte {
	b := make([]byte, r.Len())
	b[0], b[1] = r.family, unix.IPPROTO_TCP
	if r.udp {
		b[1] = unix.IPPROTO_UDP
	}
	binary.NativeEndian.PutUint32(b[4:], r.states)
	binary.BigEndian.PutUint16(b[8:], r.Local.Port())
	binary.BigEndian.PutUint16(b[10:], r.Remote.Port())
	copy(b[12:], r.Local.Addr().AsSlice())
	copy(b[28:], r.Remote.Addr().AsSlice())
	binary.NativeEndian.PutUint32(b[48:], r.cookie[0])
	binary.NativeEndian.PutUint32(b[52:], r.cookie[1])
	return b
}

// diag is a socket for sock_diag(7) in a network namespace, which it keeps alive.
type diag struct{ socket *nl.SocketHandle }

// newDiag opens a diag in the namespace of this thread.
func newDiag() (diag, error) {
	s, err := nl.Subscribe(unix.NETLINK_SOCK_DIAG)
	return diag{&nl.SocketHandle{Socket: s}}, err
}

func openDiag(path string) (d diag, err error) {
	err = visit(path, func() (err error) {
		d, err = newDiag()
		return err
	})
	if err != nil {
		return d, fmt.Errorf("open the sockets of network namespace %s: %w", path, err)
	}
	return d, nil
}

func (d diag) send(kind, flags int, r request) ([][]byte, error) {
	req := nl.NewNetlinkRequest(kind, flags)
	req.Sockets = map[int]*nl.SocketHandle{unix.NETLINK_SOCK_DIAG: d.socket}
	req.AddData(r)
	return req.Execute(unix.NETLINK_SOCK_DIAG, 0)
}

func (d diag) Close() error {
	d.socket.Close()
	return nil
}

// PortsOfNamespace returns the Ports of the network namespace at path.
func PortsOfNamespace(path string) (Ports, error) { return openDiag(path) }

func (d diag) Listening(expected []uint16) (ports []uint16, _ error) {
	const listen = 1 << 10 // TCP_LISTEN
	for _, family := range []struct{ number, addrSize uint8 }{{unix.AF_INET, 4}, {unix.AF_INET6, 16}} {
		messages, err := d.send(nl.SOCK_DIAG_BY_FAMILY, unix.NLM_F_DUMP, request{family: family.number, states: listen})
		if failed(err) {
			return nil, fmt.Errorf("list TCP listeners: %w", err)
		}
		for _, m := range messages { // struct inet_diag_msg
			if addr, _ := netip.AddrFromSlice(m[8 : 8+family.addrSize]); !addr.IsLoopback() {
				ports = append(ports, binary.BigEndian.Uint16(m[4:]))
			}
		}
		if hasAll(ports, expected) {
			break
		}
	}
	return ports, nil
}

// DropInNamespace resets connections of a sample of the network namespace at path, unless they have ended since.
func DropInNamespace(path string, conns []Conn) error {
	d, err := openDiag(path)
	if err != nil {
		return err
	}
	defer d.Close()
	for _, c := range conns {
		if err := d.drop(c); err != nil {
			return fmt.Errorf("reset the connection with %s: %w", c.Remote, err)
		}
	}
	return nil
}

// CheckDrop returns ErrCannotDrop if the kernel cannot reset connections.
func CheckDrop() error {
	d, err := newDiag()
	if err != nil {
		return fmt.Errorf("open sock_diag: %w", err)
	}
	defer d.Close()
	return d.drop(Conn{}) // no socket has port 0
}

// drop resets a connection, unless it has ended.
func (d diag) drop(c Conn) error {
	r := request{family: unix.AF_INET, Conn: c} // without its cookie, the kernel could take the listener for it
	if c.Local.Addr().Is6() {
		r.family = unix.AF_INET6
	}
	_, err := d.send(nl.SOCK_DESTROY, unix.NLM_F_ACK, r)
	switch {
	case errors.Is(err, unix.EOPNOTSUPP):
		return fmt.Errorf("%w: %w", ErrCannotDrop, err)
	case errors.Is(err, unix.ENOENT), errors.Is(err, unix.ESTALE):
		return nil
	}
	return err
}

// DropInJail is implemented on FreeBSD only.
func DropInJail(context.Context, string, []Conn) error { return errors.ErrUnsupported }

// PortsOfJail is implemented on FreeBSD only.
func PortsOfJail(string) (Ports, error) { return nil, errors.ErrUnsupported }
