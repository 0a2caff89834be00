// SPDX-License-Identifier: BSD-2-Clause

package network

import (
	"fmt"
	"net"
	"net/netip"
	"slices"

	"golang.org/x/net/icmp"
	"golang.org/x/net/ipv6"
)

// announcer tells the containers on a bridge that an address is at a hardware address, or at the
// bridge's own if mac is "".
type announcer func(bridge string, addr netip.Addr, mac string) error

// newAnnouncer returns an announcer for one round. It looks each bridge up once, because that waits for
// all other work on interfaces.
func newAnnouncer() announcer {
	links := make(map[string]*net.Interface)
	return func(bridge string, addr netip.Addr, mac string) (err error) {
		if links[bridge] == nil {
			if links[bridge], err = findInterface(bridge); err != nil {
				return fmt.Errorf("announce %s: find %s: %w", addr, bridge, err)
			}
		}
		return announce(links[bridge], addr, mac)
	}
}

func announce(link *net.Interface, addr netip.Addr, mac string) (err error) {
	at := link.HardwareAddr
	if mac != "" {
		if at, err = net.ParseMAC(mac); err != nil {
			return err
		}
	}
	frame, err := announcement(link.HardwareAddr, addr, at)
	if err == nil {
		err = sendFrame(link, frame)
	}
	if err != nil {
		return fmt.Errorf("announce %s on %s: %w", addr, link.Name, err)
	}
	return nil
}

// announcement returns an Ethernet frame with an ARP announcement (RFC 5227) or an unsolicited
// neighbour advertisement (RFC 4861).
func announcement(from net.HardwareAddr, addr netip.Addr, at net.HardwareAddr) ([]byte, error) {
	ip := addr.AsSlice()
	if addr.Is4() {
		broadcast, request := []byte{0xff, 0xff, 0xff, 0xff, 0xff, 0xff}, []byte{0x08, 0x06, 0, 1, 0x08, 0x00, 6, 4, 0, 1}
		return slices.Concat[[]byte](broadcast, from, request, at, ip, make([]byte, 6), ip), nil
	}
	override, targetOption := []byte{0x20, 0, 0, 0}, []byte{2, 1}
	message := icmp.Message{Type: ipv6.ICMPTypeNeighborAdvertisement, Body: &icmp.RawBody{Data: slices.Concat[[]byte](override, ip, targetOption, at)}}
	body, err := message.Marshal(icmp.IPv6PseudoHeader(ip, net.IPv6linklocalallnodes))
	allNodes, header := []byte{0x33, 0x33, 0, 0, 0, 1}, []byte{0x86, 0xdd, 0x60, 0, 0, 0, 0, byte(len(body)), 58, 255}
	return slices.Concat[[]byte](allNodes, from, header, ip, net.IPv6linklocalallnodes, body), err
}
