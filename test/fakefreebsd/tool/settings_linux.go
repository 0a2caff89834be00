// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"slices"
	"strconv"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netns"
	"golang.org/x/sys/unix"

	"satld/test/fakefreebsd/world"
)

// Each interface also exists in this kernel, in the network namespace that the
// tools run in or in that of a jail: a bridge is a bridge, an epair is a veth, a
// VNET is a namespace.

// settings are the commands of ifconfig with one argument.
var settings = map[string]func(c *call, l *world.Link, value string) error{
	"name": rename, "inet": addAddress, "mtu": setMTU, "addm": addMember, "static": addStatic, "deladdr": deleteStatic, "vnet": moveToJail,
	"description": func(_ *call, l *world.Link, text string) error { l.Description = text; return nil },
	"group": func(_ *call, l *world.Link, name string) error {
		if last := name[len(name)-1]; last >= '0' && last <= '9' {
			return errors.New("setifgroup: group names may not end in a digit")
		}
		if !slices.Contains(l.Groups, name) {
			l.Groups = append(l.Groups, name)
		}
		return nil
	},
	"ether": func(c *call, l *world.Link, text string) error {
		mac, err := net.ParseMAC(text)
		if err != nil {
			return err
		}
		l.MAC = text
		return onLink(c.w, l, func(h *netlink.Handle, link netlink.Link) error { return h.LinkSetHardwareAddr(link, mac) })
	},
	"private":   setPort(func(p *world.Port) { p.Private = true }),
	"-learn":    setPort(func(p *world.Port) { p.NoLearn = true }),
	"-discover": setPort(func(p *world.Port) { p.NoDiscover = true }),
}

// onLink calls f with an interface of this kernel, in its namespace.
func onLink(w *world.World, l *world.Link, f func(h *netlink.Handle, link netlink.Link) error) error {
	h, err := netlink.NewHandle(unix.NETLINK_ROUTE)
	if j := w.Jail(l.Jail); j != nil {
		ns, oerr := os.Open(j.NetNS)
		if oerr != nil {
			return oerr
		}
		defer ns.Close()
		h, err = netlink.NewHandleAt(netns.NsHandle(ns.Fd()), unix.NETLINK_ROUTE)
	}
	if err != nil {
		return err
	}
	defer h.Close()
	name := l.Name
	if l.Kind == "lo" {
		name = "lo"
	}
	link, err := h.LinkByName(name)
	if errors.As(err, new(netlink.LinkNotFoundError)) && l.NextName != "" {
		link, err = h.LinkByName(l.NextName)
	}
	if err != nil {
		return err
	}
	return f(h, link)
}

// setState brings an interface up or down. It also removes 127.0.0.1 from lo,
// which Linux adds by itself and FreeBSD does not, unless it was configured.
func setState(w *world.World, l *world.Link) error {
	return onLink(w, l, func(h *netlink.Handle, link netlink.Link) error {
		if !l.Up {
			return h.LinkSetDown(link)
		}
		err := h.LinkSetUp(link)
		if err == nil && l.Kind == "lo" && len(l.Inet) == 0 {
			err = h.AddrDel(link, &netlink.Addr{IPNet: &net.IPNet{IP: net.IPv4(127, 0, 0, 1), Mask: net.CIDRMask(8, 32)}})
		}
		if err == unix.EADDRNOTAVAIL { // it was removed before
			return nil
		}
		return err
	})
}

func rename(c *call, l *world.Link, name string) error {
	err := onLink(c.w, l, func(h *netlink.Handle, link netlink.Link) error {
		l.NextName = name
		if err := c.w.Save(); err != nil {
			return err
		}
		l.NextName = ""
		return h.LinkSetName(link, name)
	})
	if err == nil {
		l.Name = name
		c.printf("%s\n", name)
	}
	return err
}

func addAddress(c *call, l *world.Link, text string) error {
	p, err := netip.ParsePrefix(text)
	if err != nil {
		return err
	}
	if !slices.Contains(l.Inet, text) {
		l.Inet = append(l.Inet, text)
	}
	return onLink(c.w, l, func(h *netlink.Handle, link netlink.Link) error {
		return h.AddrReplace(link, &netlink.Addr{IPNet: &net.IPNet{IP: p.Addr().AsSlice(), Mask: net.CIDRMask(p.Bits(), p.Addr().BitLen())}, Flags: unix.IFA_F_NODAD})
	})
}

func setMTU(c *call, l *world.Link, value string) error {
	if c.bridgeOf(l) != nil {
		return errors.New("ioctl SIOCSIFMTU (set mtu): Operation not supported")
	}
	mtu, err := strconv.Atoi(value)
	if err != nil {
		return err
	}
	l.MTU = mtu
	return onLink(c.w, l, func(h *netlink.Handle, link netlink.Link) error { return h.LinkSetMTU(link, mtu) })
}

func addMember(c *call, b *world.Link, name string) error {
	m := c.w.Link(b.Jail, name)
	switch {
	case m == nil:
		return unix.ENOENT
	case c.bridgeOf(m) == b:
		return unix.EEXIST
	case c.bridgeOf(m) != nil:
		return unix.EBUSY
	}
	adapts, mtu := m, b.MTU // the first member decides the MTU, and later ones get it
	if len(b.Members) == 0 {
		adapts, mtu = b, m.MTU
	}
	if adapts.MTU != mtu {
		if err := setMTU(c, adapts, strconv.Itoa(mtu)); err != nil {
			return err
		}
	}
	if b.Members == nil {
		b.Members = make(map[string]world.Port)
	}
	b.Members[name] = world.Port{}
	err := onLink(c.w, b, func(h *netlink.Handle, bridge netlink.Link) error {
		link, err := h.LinkByName(name)
		if err != nil {
			return err
		}
		return h.LinkSetMaster(link, bridge)
	})
	for addr, mac := range b.Published { // a new tunnel needs the proxy ARP entries too
		err = errors.Join(err, c.setNeighbour(b, addr, mac, (*netlink.Handle).NeighSet))
	}
	return err
}

// setPort returns a command that changes a setting of a bridge's member.
func setPort(change func(*world.Port)) func(*call, *world.Link, string) error {
	return func(c *call, b *world.Link, name string) error {
		p, ok := b.Members[name]
		if !ok {
			return errors.New("unable to get bridge flags: No such file or directory")
		}
		change(&p)
		b.Members[name] = p
		return onLink(c.w, c.w.Link(b.Jail, name), func(h *netlink.Handle, link netlink.Link) error {
			return errors.Join(h.LinkSetLearning(link, !p.NoLearn), h.LinkSetFlood(link, !p.NoDiscover), h.LinkSetIsolated(link, p.Private))
		})
	}
}

// moveToJail moves an interface into a VNET. Its addresses, its state and its
// bridge are lost; groups stay.
func moveToJail(c *call, l *world.Link, name string) error {
	j, err := c.liveJail(name)
	if err != nil {
		return err
	}
	if !j.VNET {
		return unix.EINVAL
	}
	c.leaveBridge(l)
	if err := moveTo(c.w, l, j.NetNS); err != nil {
		return err
	}
	l.Jail, l.Inet, l.Up = name, nil, false
	return nil
}

func moveTo(w *world.World, l *world.Link, namespace string) error {
	return onLink(w, l, func(h *netlink.Handle, link netlink.Link) error {
		f, err := os.Open(namespace)
		if err != nil {
			return err
		}
		defer f.Close()
		return h.LinkSetNsFd(link, int(f.Fd()))
	})
}

// returnToHost moves an interface from the VNET of a jail that is gone to the
// namespace that this tool runs in.
func (c *call) returnToHost(l *world.Link) error {
	err := moveTo(c.w, l, "/proc/thread-self/ns/net")
	if err != nil && !errors.As(err, new(netlink.LinkNotFoundError)) { // a killed tool recorded a move that it did not make
		return err
	}
	l.Jail, l.Inet, l.Up, l.Gateway, l.Gateway6 = "", nil, false, "", ""
	return nil
}

// route adds or changes the default route of a VNET.
func route(c *call) error {
	if _, err := c.liveJail(c.arg["JAIL"]); err != nil {
		return err
	}
	gateway, err := netip.ParseAddr(c.arg["GATEWAY"])
	if err != nil {
		return err
	}
	verb := "add"
	if slices.Contains(c.Args, "change") {
		verb = "change"
	}
	line := fmt.Sprintf("%s net default: gateway %s", verb, gateway)
	for _, l := range c.w.Links {
		if l.Jail != c.arg["JAIL"] || !slices.ContainsFunc(l.Inet, func(p string) bool { return netip.MustParsePrefix(p).Contains(gateway) }) {
			continue
		}
		current := &l.Gateway
		if gateway.Is6() {
			current = &l.Gateway6
		}
		if verb == "change" && *current == "" {
			c.printf("%s fib 0: not in table\n", line)
			return errors.New("route has not been found")
		}
		if verb == "add" && *current != "" {
			c.printf("%s fib 0: route already in table\n", line)
			return errors.New("message indicates error: File exists")
		}
		*current = gateway.String()
		return onLink(c.w, l, func(h *netlink.Handle, link netlink.Link) error {
			return h.RouteReplace(&netlink.Route{Gw: gateway.AsSlice(), LinkIndex: link.Attrs().Index})
		})
	}
	c.printf("%s fib 0: Network is unreachable\n", line)
	return errors.New("message indicates error: Network is unreachable")
}

// routeGet shows the host's default route.
func routeGet(c *call) error {
	for _, l := range c.w.Links {
		if l.Jail == "" && l.Gateway != "" {
			c.printf("   route to: %s\n    gateway: %s\n  interface: %s\n", c.arg["ADDR"], l.Gateway, l.Name)
			c.printf(" recvpipe  sendpipe  ssthresh  rtt,msec    mtu        weight    expire\n%8d  %8d  %8d  %8d  %8d  %8d  %8d \n", 0, 0, 0, 0, l.MTU, 1, 0)
			return nil
		}
	}
	return errors.New("route has not been found")
}

// netstat lists the routes, of both families in one table.
func netstat(c *call) error {
	c.printf("Routing tables\n\nInternet:\n%-18s %-18s %-9s %10s %s\n", "Destination", "Gateway", "Flags", "Netif", "Expire")
	for i, l := range c.w.Links {
		if l.Jail != "" {
			continue
		}
		if l.Gateway != "" {
			c.printf("%-18s %-18s %-9s %10s\n", "default", l.Gateway, "UGS", l.Name)
		}
		for _, text := range l.Inet {
			p := netip.MustParsePrefix(text)
			if p.Addr().Is6() && slices.Contains(c.Args, "inet") {
				continue
			}
			c.printf("%-18s link#%-13d %-9s %10s\n", p.Masked(), i+1, "U", l.Name)
			c.printf("%-18s link#%-13d %-9s %10s\n", p.Addr(), i+1, "UHS", "lo0")
		}
	}
	return nil
}
