// SPDX-License-Identifier: BSD-2-Clause

package network

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"strings"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"satld/internal/host/platform"
)

// enableIPv6 gives a container's interfaces their IPv6 addresses. ns is its namespace, where IPv6
// is off by default.
func enableIPv6(ns *os.File, inside *netlink.Handle, wires []wire) error {
	for _, w := range wires {
		if !w.Addr6.IsValid() {
			continue
		}
		err := inNetns(ns, func() error {
			conf := "net/ipv6/conf/" + w.Interface + "/"
			return switchIPv6On(conf)
		})
		if err != nil {
			return fmt.Errorf("enable IPv6 on %s: %w", w.Interface, err)
		}
		link, err := inside.LinkByName(w.Interface)
		if err != nil {
			return fmt.Errorf("find %s: %w", w.Interface, err)
		}
		if err := addIPv6(inside, link, w.Addr6); err != nil {
			return err
		}
		if w.Default6 {
			route := &netlink.Route{LinkIndex: link.Attrs().Index, Gw: w.Gateway6.AsSlice()}
			if err := inside.RouteReplace(route); err != nil {
				return fmt.Errorf("default route through %s: %w", w.Gateway6, err)
			}
		}
	}
	return nil
}

// switchIPv6On switches IPv6 on for an interface. No container may offer itself there as a router. The
// link-local address can be used at once: for a second or two, the kernel would otherwise not look
// for the neighbours to which it forwards.
func switchIPv6On(conf string) error {
	return errors.Join(setSysctl(conf+"accept_ra", "0"), setSysctl(conf+"accept_dad", "0"), setSysctl(conf+"disable_ipv6", "0"))
}

// addIPv6 gives a link an IPv6 address that is usable at once: the state file knows all addresses,
// so there is no need to look for duplicates.
func addIPv6(h *netlink.Handle, link netlink.Link, a netip.Prefix) error {
	addr := &netlink.Addr{
		IPNet: &net.IPNet{IP: a.Addr().AsSlice(), Mask: net.CIDRMask(a.Bits(), 128)},
		Flags: unix.IFA_F_NODAD,
	}
	if err := h.AddrReplace(link, addr); err != nil {
		return fmt.Errorf("add address %s to %s: %w", a, link.Attrs().Name, err)
	}
	return nil
}

// bridgeIPv6 gives a network's bridge its IPv6 address, and makes the host route IPv6 unless the
// network is internal. Without an IPv6 subnet it switches IPv6 off on the bridge.
func (l *netlinkLinks) bridgeIPv6(link netlink.Link, n Network) error {
	conf := "net/ipv6/conf/" + n.Bridge + "/"
	if !n.Subnet6.IsValid() {
		_ = setSysctl(conf+"disable_ipv6", "1") // fails if the host has no IPv6
		return nil
	}
	if !platform.IPv6() {
		return fmt.Errorf("subnet %s: this host has no IPv6", n.Subnet6)
	}
	if err := switchIPv6On(conf); err != nil {
		return err
	}
	if err := addIPv6(l.host, link, netip.PrefixFrom(n.Gateway6, n.Subnet6.Bits())); err != nil {
		return err
	}
	if n.VNI != 0 {
		if err := l.dropOldGateways(link, n); err != nil {
			return err
		}
	}
	if n.Internal {
		return nil
	}
	return forwardIPv6()
}

// dropOldGateways deletes the IPv6 addresses that this node had earlier in an overlay network.
// The cluster may give them to tasks.
func (l *netlinkLinks) dropOldGateways(bridge netlink.Link, n Network) error {
	has, err := retried(func() ([]netlink.Addr, error) { return l.host.AddrList(bridge, netlink.FAMILY_V6) })
	if err != nil {
		return fmt.Errorf("list addresses: %w", err)
	}
	for _, a := range has {
		if p, ok := prefixOf(a.IPNet); ok && n.Subnet6.Contains(p.Addr()) && p.Addr() != n.Gateway6 && !p.IsSingleIP() { // see answer6
			if err := l.host.AddrDel(bridge, &a); err != nil {
				return fmt.Errorf("delete address %s: %w", p, err)
			}
		}
	}
	return nil
}

// forwardIPv6 makes the host forward IPv6 packets. A host that forwards ignores the routes that
// its routers advertise, unless accept_ra is 2. Where it is 1, it is therefore changed first.
func forwardIPv6() error {
	const dir = "/proc/sys/net/ipv6/conf/"
	if on, err := os.ReadFile(dir + "all/forwarding"); err == nil && strings.TrimSpace(string(on)) == "1" {
		return nil
	}
	interfaces, err := os.ReadDir(dir)
	if err != nil {
		return fmt.Errorf("forward IPv6: %w", err)
	}
	for _, i := range interfaces {
		accepts, err := os.ReadFile(dir + i.Name() + "/accept_ra")
		if err != nil || strings.TrimSpace(string(accepts)) != "1" {
			continue // or the interface is gone
		}
		if err := setSysctl("net/ipv6/conf/"+i.Name()+"/accept_ra", "2"); err != nil && !errors.Is(err, os.ErrNotExist) {
			return err
		}
	}
	return setSysctl("net/ipv6/conf/all/forwarding", "1")
}
