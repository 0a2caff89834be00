// SPDX-License-Identifier: BSD-2-Clause

package network

import (
	"context"
	"errors"
	"fmt"
	"math"
	"net"
	"net/netip"
	"slices"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

// answer implements links. An IPv4 address gets a local route, so that the host never uses it
// as a source. The kernel answers for an IPv6 address only if the bridge has it.
func (l *netlinkLinks) answer(_ context.Context, n Network, addrs []netip.Addr) error {
	bridge, err := l.answers.LinkByName(n.Bridge)
	if notFound(err) || err == nil && bridge.Attrs().Flags&net.FlagUp == 0 {
		return nil // Repair restores the bridge, and then its answers
	}
	if err != nil {
		return fmt.Errorf("find bridge %s: %w", n.Bridge, err)
	}
	first6 := slices.IndexFunc(addrs, netip.Addr.Is6)
	if first6 < 0 {
		first6 = len(addrs)
	}
	return errors.Join(l.answer4(bridge, n, addrs[:first6]), l.answer6(bridge, n, addrs[first6:]))
}

func (l *netlinkLinks) answer4(bridge netlink.Link, n Network, addrs []netip.Addr) error {
	ours := netlink.Route{
		LinkIndex: bridge.Attrs().Index, Table: unix.RT_TABLE_LOCAL, Type: unix.RTN_LOCAL, Protocol: unix.RTPROT_STATIC,
		Scope: netlink.SCOPE_HOST, Src: n.Gateway.AsSlice(),
	}
	has, err := retried(func() ([]netlink.Route, error) {
		return l.answers.RouteListFiltered(netlink.FAMILY_V4, &ours, netlink.RT_FILTER_OIF|netlink.RT_FILTER_TABLE|netlink.RT_FILTER_PROTOCOL)
	})
	if err != nil {
		return fmt.Errorf("list routes: %w", err)
	}
	missing := slices.Clone(addrs)
	for _, r := range has {
		p, _ := prefixOf(r.Dst)
		if i := slices.Index(missing, p.Addr()); i >= 0 {
			missing = slices.Delete(missing, i, i+1)
		} else if err := l.answers.RouteDel(&r); err != nil && !errors.Is(err, unix.ESRCH) {
			return fmt.Errorf("delete the route to %s: %w", p, err)
		}
	}
	for _, a := range missing {
		ours.Dst = netlink.NewIPNet(a.AsSlice())
		if err := l.answers.RouteReplace(&ours); err != nil {
			return fmt.Errorf("add a route to %s: %w", a, err)
		}
	}
	return nil
}

func (l *netlinkLinks) answer6(bridge netlink.Link, n Network, addrs []netip.Addr) error {
	if !n.Subnet6.IsValid() {
		return nil
	}
	has, err := retried(func() ([]netlink.Addr, error) { return l.answers.AddrList(bridge, netlink.FAMILY_V6) })
	if err != nil {
		return fmt.Errorf("list addresses: %w", err)
	}
	missing := slices.Clone(addrs)
	for _, a := range has {
		p, _ := prefixOf(a.IPNet)
		if i := slices.Index(missing, p.Addr()); i >= 0 {
			missing = slices.Delete(missing, i, i+1)
		} else if p.IsSingleIP() && n.Subnet6.Contains(p.Addr()) {
			if err := l.answers.AddrDel(bridge, &a); err != nil {
				return fmt.Errorf("delete address %s: %w", p, err)
			}
		}
	}
	for _, a := range missing {
		// Without a preferred lifetime, it is not chosen as a source.
		addr := &netlink.Addr{IPNet: netlink.NewIPNet(a.AsSlice()), Flags: unix.IFA_F_NODAD | unix.IFA_F_NOPREFIXROUTE, ValidLft: math.MaxUint32}
		if err := l.answers.AddrReplace(bridge, addr); err != nil {
			return fmt.Errorf("add address %s: %w", a, err)
		}
	}
	if len(missing) > 0 {
		return forwardIPv6() // an internal network has not needed it so far
	}
	return nil
}

// vacate implements links. Detaching never takes long.
func (l *netlinkLinks) vacate(context.Context, string, wire, bool) (bool, error) { return false, nil }
