// SPDX-License-Identifier: BSD-2-Clause

package network

import (
	"net"
	"os"
	"sync"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

// packetSocket stays open, because closing one takes the kernel over 10 ms. It receives nothing.
var packetSocket = sync.OnceValues(func() (int, error) {
	return unix.Socket(unix.AF_PACKET, unix.SOCK_RAW|unix.SOCK_CLOEXEC, 0)
})

// findInterface returns the index and the address of an interface. net.InterfaceByName would read those of
// all containers.
func findInterface(name string) (*net.Interface, error) {
	link, err := netlink.LinkByName(name)
	if err != nil {
		return nil, err
	}
	return &net.Interface{Name: name, Index: link.Attrs().Index, HardwareAddr: link.Attrs().HardwareAddr}, nil
}

// sendFrame sends an Ethernet frame as it is.
func sendFrame(link *net.Interface, frame []byte) error {
	fd, err := packetSocket()
	if err != nil {
		return os.NewSyscallError("socket", err)
	}
	return os.NewSyscallError("sendto", unix.Sendto(fd, frame, 0, &unix.SockaddrLinklayer{Ifindex: link.Index}))
}
