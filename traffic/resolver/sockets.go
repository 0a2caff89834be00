// SPDX-License-Identifier: BSD-2-Clause

package resolver

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"

	"golang.org/x/sys/unix"

	"satld/internal/host/dnssockets"
	"satld/traffic/dns"
)

const (
	port = dnssockets.Port
	// divertedPort is where sockets are bound on Linux, which lets no other server listen on
	// 0.0.0.0:53 beside them. No protocol is assigned to it, and it is no ephemeral port.
	divertedPort uint16 = 14
)

// sockets are the descriptors of a listener: UDP, TCP, and any that only need to stay open. They
// are no os.Files, which would wake a standby for each query.
type sockets []int

// close closes the sockets in the background, because Linux takes milliseconds to delete the
// rules that belong to one.
func (s sockets) close() {
	if len(s) == 0 {
		return
	}
	go func() {
		for _, fd := range s {
			unix.Close(fd)
		}
	}()
}

func (s sockets) dup() (copies sockets, err error) {
	for _, fd := range s {
		c, err := unix.FcntlInt(uintptr(fd), unix.F_DUPFD_CLOEXEC, 0)
		if err != nil {
			copies.close()
			return nil, fmt.Errorf("copy socket: %w", err)
		}
		copies = append(copies, c)
	}
	return copies, nil
}

// serve answers on copies of the sockets. addr is that of a gateway, and invalid in a container.
func (s sockets) serve(server *dns.Server, addr netip.AddrPort, client func() dns.Client) (stop func(context.Context), err error) {
	if len(s) < 2 {
		return nil, errors.New("sockets are missing")
	}
	copies, err := s[:2].dup()
	if err != nil {
		return nil, err
	}
	udpFile, tcpFile := os.NewFile(uintptr(copies[0]), "udp"), os.NewFile(uintptr(copies[1]), "tcp")
	defer udpFile.Close()
	defer tcpFile.Close()
	packets, err := net.FilePacketConn(udpFile)
	if err != nil {
		return nil, err
	}
	udp, ok := packets.(*net.UDPConn)
	if !ok {
		return nil, errors.Join(errors.New("the first socket is not for UDP"), packets.Close())
	}
	tcp, err := net.FileListener(tcpFile)
	if err != nil {
		return nil, errors.Join(err, udp.Close())
	}
	return server.Serve(dns.Sockets{UDP: udp, TCP: tcp, Addr: addr, Client: client, Dial: dialerBeside(udp)}), nil
}
