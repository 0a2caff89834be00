// SPDX-License-Identifier: BSD-2-Clause

package bsdsys

import (
	"errors"
	"fmt"
	"net"
	"net/netip"

	"golang.org/x/sys/unix"
)

// Commands of vxlan(4)'s SIOCSDRVSPEC (sys/net/if_vxlan.h).
const (
	vxlanEntryAdd    = 13
	vxlanEntryRemove = 14
)

// vxlanCommand is struct ifvxlancmd.
type vxlanCommand struct {
	_   [22]byte
	mac [6]byte
	_   uint32
	to  unix.RawSockaddrInet4
	_   [12]byte // the union has room for an IPv6 one
	_   ifName
}

// SetTunnelEntry makes a vxlan(4) interface send the frames for a hardware address to a host. Without a host, it
// removes the entry.
func SetTunnelEntry(tunnel, hardwareAddr string, host netip.Addr) error {
	mac, err := net.ParseMAC(hardwareAddr)
	if err != nil || len(mac) != 6 {
		return fmt.Errorf("%q is not a hardware address", hardwareAddr)
	}
	h, err := newSocket(unix.AF_INET, unix.SOCK_DGRAM)
	if err != nil {
		return err
	}
	defer h.close()
	c := vxlanCommand{mac: [6]byte(mac)}
	tell := func(cmd uintptr) error { return tellDriver(h, nameOf(tunnel), cmd, &c) }
	if host.IsValid() {
		c.to = sockaddrOf(host.As4()) // without a port the kernel uses the tunnel's
		if err := tell(vxlanEntryAdd); !errors.Is(err, unix.EEXIST) {
			return err
		}
	}
	if err := tell(vxlanEntryRemove); err != nil && !errors.Is(err, unix.ENOENT) {
		return err
	}
	if host.IsValid() {
		return tell(vxlanEntryAdd)
	}
	return nil
}
