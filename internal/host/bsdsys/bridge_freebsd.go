// SPDX-License-Identifier: BSD-2-Clause

package bsdsys

import (
	"context"
	"fmt"
	"net"
	"unsafe"

	"golang.org/x/sys/unix"
)

// Commands and flags of net/if_bridgevar.h.
const (
	bridgeAdd        = 0
	bridgeGetFlags   = 2
	bridgeSetFlags   = 3
	bridgeMembers    = 6
	bridgeAddrs      = 7
	bridgeSetAddr    = 8
	bridgeDeleteAddr = 11

	portLearns    = 0x1
	portDiscovers = 0x2
	portPrivate   = 0x800
	addrStatic    = 0x1
)

// bridgeMember is struct ifbreq.
type bridgeMember struct {
	name  ifName
	flags uint32
	_     [60]byte
}

// bridgeEntry is struct ifbareq.
type bridgeEntry struct {
	port  ifName
	_     uint64
	flags uint8
	mac   [6]byte
	_     uint16
}

// listOfBridge reads a list that the kernel cuts to the size of the buffer.
func listOfBridge[T bridgeMember | bridgeEntry](h handle, bridge ifName, cmd uintptr) ([]T, error) {
	for room := uintptr(64); ; room *= 4 {
		list := make([]T, room)
		each := unsafe.Sizeof(list[0])
		r := struct { // ifbifconf, ifbaconf
			size uintptr
			list *T
		}{room * each, &list[0]}
		switch err := askDriver(h, bridge, cmd, &r); {
		case err != nil:
			return nil, err
		case r.size%each != 0:
			return nil, fmt.Errorf("SIOCGDRVSPEC: this kernel's entries of bridges do not have %d bytes", each)
		case r.size < room*each:
			return list[:r.size/each], nil
		}
	}
}

func (h handle) readPorts(bridge ifName, ports map[string]Port) error {
	members, err := listOfBridge[bridgeMember](h, bridge, bridgeMembers)
	for _, m := range members {
		ports[m.name.String()] = Port{m.flags&portLearns != 0, m.flags&portDiscovers != 0, m.flags&portPrivate != 0}
	}
	return err
}

func (h handle) changePort(bridge ifName, member string, on, off uint32) error {
	m := bridgeMember{name: nameOf(member)}
	if err := askDriver(h, bridge, bridgeGetFlags, &m); err != nil {
		return err
	}
	m.flags = m.flags&^off | on
	return tellDriver(h, bridge, bridgeSetFlags, &m)
}

func (kernel) BridgeAddrs(_ context.Context, bridge string) (map[string]BridgeAddr, error) {
	h, err := newSocket(unix.AF_INET, unix.SOCK_DGRAM)
	if err != nil {
		return nil, err
	}
	defer h.close()
	entries, err := listOfBridge[bridgeEntry](h, nameOf(bridge), bridgeAddrs)
	addrs := make(map[string]BridgeAddr, len(entries))
	for _, e := range entries {
		addrs[net.HardwareAddr(e.mac[:]).String()] = BridgeAddr{e.port.String(), e.flags&addrStatic != 0}
	}
	return addrs, err
}
