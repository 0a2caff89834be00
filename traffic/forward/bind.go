// SPDX-License-Identifier: BSD-2-Clause

package forward

import (
	"context"
	"errors"
	"net"
	"syscall"

	"golang.org/x/sys/unix"
)

// overlaps reports whether one of two places includes the other.
func (at place) overlaps(o place) bool { return at.key().Overlaps(o.key()) }

// bindBeside is bind for a place that may overlap those of our other sockets, as while an update restricts a port
// to one address. The kernel allows that if all of them have SO_REUSEPORT. They have it only for
// that moment, because it would also let another program share the port. The caller holds the lock.
func (f *Forwarder) bindBeside(p *port, at place) (int, error) {
	fd, err := bind(at, net.ListenConfig{})
	if !errors.Is(err, syscall.EADDRINUSE) {
		return fd, err
	}
	var others []int
	for a, s := range p.sockets {
		if p.place(a).overlaps(at) {
			others = append(others, s.fd)
		}
	}
	if len(others) == 0 {
		return 0, err
	}
	sharing := net.ListenConfig{Control: func(_, _ string, c syscall.RawConn) (err error) {
		controlErr := c.Control(func(own uintptr) { err = setReusePort(1, append(others, int(own))...) })
		return errors.Join(controlErr, err)
	}}
	if fd, err = bind(at, sharing); err == nil {
		others = append(others, fd)
	}
	if err := setReusePort(0, others...); err != nil {
		f.log.Warn("cannot keep other programs from sharing a published port", "addr", at.String(), "err", err)
	}
	return fd, err
}

func setReusePort(value int, fds ...int) (err error) {
	for _, fd := range fds {
		err = errors.Join(err, unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_REUSEPORT, value))
	}
	return err
}

// bind returns the descriptor of a new socket for a place.
func bind(at place, config net.ListenConfig) (int, error) {
	network := at.proto + "4"
	if at.Addr().Is6() {
		network = at.proto + "6" // without IPv4, even on [::]
	}
	if at.proto == "udp" {
		c, err := config.ListenPacket(context.Background(), network, at.String())
		if err != nil {
			return 0, err
		}
		defer c.Close()
		return descriptor(c.(*net.UDPConn))
	}
	l, err := config.Listen(context.Background(), network, at.String())
	if err != nil {
		return 0, err
	}
	defer l.Close()
	return descriptor(l.(*net.TCPListener))
}

// descriptor returns a copy of a socket's descriptor.
func descriptor(c syscall.Conn) (fd int, err error) {
	raw, err := c.SyscallConn()
	if err != nil {
		return 0, err
	}
	controlErr := raw.Control(func(own uintptr) { fd, err = unix.FcntlInt(own, unix.F_DUPFD_CLOEXEC, 0) })
	return fd, errors.Join(controlErr, err)
}
