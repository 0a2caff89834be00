// SPDX-License-Identifier: BSD-2-Clause

package dnssockets

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"strconv"

	"golang.org/x/sys/unix"

	"satld/internal/host/bsdsys"
	"satld/internal/host/fdmsg"
)

func setOptions(fd, _ int, addr netip.Addr) error {
	err := unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_REUSEADDR, 1)
	if err == nil && addr != Addr { // a jail may not, and has the address
		err = unix.SetsockoptInt(fd, unix.IPPROTO_IP, unix.IP_BINDANY, 1)
	}
	return err
}

// JailMain enters the jail with the given number, which a process cannot leave again. It tunes
// the network stack, opens sockets there, and sends them over its standard input.
//
// The sockets belong to a child jail that has only Addr. The kernel then lets the container's own
// servers bind 0.0.0.0:53, whatever their user and options (in_pcblookup_local in
// sys/netinet/in_pcb.c). The child is dying once this process has ended, and gone with the sockets.
//
// With the number of an address family as a second argument, it only sends unconnected TCP sockets, for probes.
func JailMain(args []string) error {
	if len(args) != 1 && len(args) != 2 {
		return errors.New("want the number of a jail")
	}
	jid, err := strconv.Atoi(args[0])
	if err != nil {
		return fmt.Errorf("number of the jail: %w", err)
	}
	parent, err := fdmsg.Conn(os.Stdin)
	if err != nil {
		return err
	}
	if err := bsdsys.EnterJail(jid); err != nil {
		return err
	}
	if len(args) == 2 {
		return sendTCPSockets(parent, args[1])
	}
	if err := bsdsys.TuneStack(); err != nil {
		return err
	}
	if err := bsdsys.AddToLoopback(Addr); err != nil {
		return fmt.Errorf("add %s to lo0: %w", Addr, err)
	}
	if err := bsdsys.EnterNewJail("dns", Addr); err != nil {
		return fmt.Errorf("create child of jail %d: %w", jid, err)
	}
	s, err := Listen(netip.AddrPortFrom(Addr, Port))
	if err != nil {
		return err
	}
	return fdmsg.Send(parent, fdmsg.Message{FDs: s})
}

// sendTCPSockets sends enough sockets for some minutes of probes.
func sendTCPSockets(parent *net.UnixConn, familyNumber string) error {
	const count = 32
	family, err := strconv.Atoi(familyNumber)
	if err != nil {
		return fmt.Errorf("number of the address family: %w", err)
	}
	for range count {
		fd, err := unix.Socket(family, unix.SOCK_STREAM, 0)
		if err != nil {
			return os.NewSyscallError("socket", err)
		}
		if err := fdmsg.Send(parent, fdmsg.Message{FDs: []int{fd}}); err != nil {
			return err
		}
	}
	return nil
}
