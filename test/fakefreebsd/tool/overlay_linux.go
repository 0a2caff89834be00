// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"errors"
	"fmt"
	"maps"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"satld/test/fakefreebsd/world"
)

// addStatic implements `static MEMBER MAC` of a bridge.
func addStatic(c *call, b *world.Link, member string) error {
	if len(c.rest) == 0 {
		return unix.EINVAL
	}
	mac := c.rest[0]
	c.rest = c.rest[1:]
	if b.Static == nil {
		b.Static = make(map[string]string)
	}
	b.Static[mac] = member
	return c.setStatic(b, mac, (*netlink.Handle).NeighSet)
}

func deleteStatic(c *call, b *world.Link, mac string) error {
	err := c.setStatic(b, mac, (*netlink.Handle).NeighDel)
	delete(b.Static, mac)
	return err
}

func (c *call) setStatic(b *world.Link, mac string, set func(*netlink.Handle, *netlink.Neigh) error) error {
	hw, err := net.ParseMAC(mac)
	if err != nil {
		return err
	}
	if _, ok := b.Members[b.Static[mac]]; !ok {
		return unix.ENOENT
	}
	return onLink(c.w, c.w.Link("", b.Static[mac]), func(h *netlink.Handle, link netlink.Link) error {
		return set(h, &netlink.Neigh{LinkIndex: link.Attrs().Index, Family: unix.AF_BRIDGE, Flags: netlink.NTF_MASTER, State: netlink.NUD_NOARP, HardwareAddr: hw})
	})
}

// ifconfigAddr lists the static addresses of a bridge.
func ifconfigAddr(c *call) error {
	b, err := c.link()
	if err != nil {
		return err
	}
	for _, mac := range slices.Sorted(maps.Keys(b.Static)) {
		c.printf("%s Vlan0 %s 0 flags=1<STATIC>\n", mac, b.Static[mac])
	}
	return nil
}

// ftable returns net.link.vxlan.UNIT.ftable.count and dump, from the forwarding
// entries in this kernel.
func (c *call) ftable(oid string) (value string, ok bool, err error) {
	rest, ok := strings.CutPrefix(oid, "net.link.vxlan.")
	unit, what, _ := strings.Cut(rest, ".ftable.")
	at := slices.IndexFunc(c.w.Links, func(l *world.Link) bool { return l.Kind == "vxlan" && strconv.Itoa(l.Unit) == unit })
	if !ok || at < 0 {
		return "", false, nil
	}
	lines := []string{""}
	err = onLink(c.w, c.w.Links[at], func(h *netlink.Handle, link netlink.Link) error {
		entries, err := h.NeighList(link.Attrs().Index, unix.AF_BRIDGE)
		for _, e := range entries {
			if e.Flags&netlink.NTF_SELF != 0 && e.IP != nil {
				lines = append(lines, fmt.Sprintf("S 0x02 %s %15s %08d", strings.ToUpper(e.HardwareAddr.String()), e.IP, 1213))
			}
		}
		return err
	})
	if what == "count" {
		return strconv.Itoa(len(lines) - 1), true, err
	}
	return strings.Join(lines, "\n") + "\n", true, err
}

// arp lists the proxy ARP entries of a bridge.
func arp(c *call) error {
	b, err := c.link()
	if err != nil {
		return err
	}
	for _, p := range b.Inet {
		if a := netip.MustParsePrefix(p).Addr(); a.Is4() {
			c.printf("? (%s) at %s on %s permanent [bridge]\n", a, b.MAC, b.Name)
		}
	}
	for _, a := range slices.Sorted(maps.Keys(b.Published)) {
		if netip.MustParseAddr(a).Is4() {
			c.printf("? (%s) at %s on %s permanent published [bridge]\n", a, b.Published[a], b.Name)
		}
	}
	return nil
}

// ndp lists the proxy entries for IPv6 of all bridges.
func ndp(c *call) error {
	c.printf("Neighbor                             Linklayer Address  Netif Expire    S Flags\n")
	for _, b := range c.w.Links {
		for _, a := range slices.Sorted(maps.Keys(b.Published)) {
			if netip.MustParseAddr(a).Is6() {
				c.printf("%-36s %s %s permanent R p\n", a, b.Published[a], b.Name)
			}
		}
	}
	return nil
}

// publish adds proxy entries from lines "ADDR MAC pub" of arp, or "ADDR MAC proxy" of ndp.
func publish(c *call) error {
	flag := map[string]string{"arp": "pub", "ndp": "proxy"}[c.Tool]
	for line := range strings.Lines(c.Stdin) {
		f := strings.Fields(line)
		if len(f) != 3 || f[2] != flag {
			return fmt.Errorf("bad line: %s", line)
		}
		b, err := c.bridgeFor(f[0])
		if err != nil {
			return err
		}
		if b.Published == nil {
			b.Published = make(map[string]string)
		}
		b.Published[f[0]] = f[1]
		if err := c.setNeighbour(b, f[0], f[1], (*netlink.Handle).NeighSet); err != nil {
			return err
		}
	}
	return nil
}

func unpublish(c *call) error {
	addr := c.arg["ADDR"]
	b, err := c.bridgeFor(addr)
	if err != nil {
		return err
	}
	mac, ok := b.Published[addr]
	if !ok {
		return fmt.Errorf("delete %s: No such file or directory", addr)
	}
	c.printf("%s (%[1]s) deleted\n", addr)
	delete(b.Published, addr)
	return c.setNeighbour(b, addr, mac, (*netlink.Handle).NeighDel)
}

// bridgeFor returns the interface whose subnet contains an address.
func (c *call) bridgeFor(addr string) (*world.Link, error) {
	a, err := netip.ParseAddr(addr)
	for _, l := range c.w.Links {
		if l.Jail == "" && slices.ContainsFunc(l.Inet, func(p string) bool { return netip.MustParsePrefix(p).Contains(a) }) {
			return l, err
		}
	}
	return nil, fmt.Errorf("cannot intuit interface index and type for %s", addr)
}

// setNeighbour changes a permanent neighbour entry of this kernel, on a bridge
// and on the tunnels in it, which answer requests from that entry.
func (c *call) setNeighbour(b *world.Link, addr, mac string, set func(*netlink.Handle, *netlink.Neigh) error) error {
	hw, err := net.ParseMAC(mac)
	for _, l := range c.w.Links {
		if _, member := b.Members[l.Name]; l != b && (!member || l.Kind != "vxlan") {
			continue
		}
		err = errors.Join(err, onLink(c.w, l, func(h *netlink.Handle, link netlink.Link) error {
			return set(h, &netlink.Neigh{LinkIndex: link.Attrs().Index, State: netlink.NUD_PERMANENT, Type: unix.RTN_UNICAST, IP: net.ParseIP(addr), HardwareAddr: hw})
		}))
	}
	return err
}
