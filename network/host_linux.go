// SPDX-License-Identifier: BSD-2-Clause

package network

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"slices"
	"strings"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"satld/internal/host/finding"
	"satld/internal/host/hostaddr"
)

func (l *netlinkLinks) boot(context.Context) (string, error) {
	id, err := os.ReadFile("/proc/sys/kernel/random/boot_id")
	return strings.TrimSpace(string(id)), err
}

// findings reports forwarding that another program has turned off.
func (l *netlinkLinks) findings(_ context.Context, nets []Network, prepared bool) (out []finding.Finding) {
	if !prepared {
		return []finding.Finding{forwardingTopic.OK("satld turns it on when it starts")}
	}
	check := func(what, oid string) {
		value, err := os.ReadFile("/proc/sys/" + strings.ReplaceAll(oid, ".", "/"))
		out = append(out, forwarding(what, oid, string(value), err, "sysctl -w "+oid+"=1"))
	}
	if check("packets", "net.ipv4.ip_forward"); slices.ContainsFunc(nets, Network.routes6) {
		check("IPv6 packets", "net.ipv6.conf.all.forwarding")
	}
	return out
}

func (l *netlinkLinks) used(context.Context) ([]usedPrefix, error) {
	all, err := retried(func() ([]netlink.Link, error) { return l.host.LinkList() })
	if err != nil {
		return nil, fmt.Errorf("list interfaces: %w", err)
	}
	names, ours := make(map[int]string), make(map[int]bool)
	for _, link := range all {
		a := link.Attrs()
		names[a.Index], ours[a.Index] = a.Name, l.ours(link)
	}
	var out []usedPrefix
	addrs, err := retried(func() ([]netlink.Addr, error) { return l.host.AddrList(nil, netlink.FAMILY_ALL) })
	if err != nil {
		return nil, fmt.Errorf("list addresses: %w", err)
	}
	for _, a := range addrs {
		if p, ok := prefixOf(a.IPNet); ok && !ours[a.LinkIndex] {
			out = append(out, usedPrefix{Prefix: p.Masked(), By: "interface " + names[a.LinkIndex]})
		}
	}
	// All tables, because a VPN's policy routes count as well. IPv6 routes are not checked: a host
	// often has one for the whole prefix that it may divide among its networks.
	routes, err := retried(func() ([]netlink.Route, error) {
		return l.host.RouteListFiltered(netlink.FAMILY_V4, &netlink.Route{Table: unix.RT_TABLE_UNSPEC}, netlink.RT_FILTER_TABLE)
	})
	if err != nil {
		return nil, fmt.Errorf("list routes: %w", err)
	}
	for _, r := range routes {
		p, ok := prefixOf(r.Dst)
		if !ok || catchAll(p) || p.Addr().IsMulticast() || ours[r.LinkIndex] {
			continue
		}
		by := "a route"
		if name := names[r.LinkIndex]; name != "" {
			by = "a route through interface " + name
		}
		// Routes that discard packets or have several next hops name no interface.
		out = append(out, usedPrefix{Prefix: p, By: by, Routed: r.Gw != nil || r.Via != nil || r.LinkIndex == 0})
	}
	return out, nil
}

func (l *netlinkLinks) uplinkMTU(context.Context) (int, error) {
	routes, err := l.host.RouteGet(hostaddr.Outside.AsSlice())
	// The errors of no route, and of those of type unreachable, prohibit and blackhole.
	for _, none := range []error{unix.ENETUNREACH, unix.EHOSTUNREACH, unix.EACCES, unix.EINVAL} {
		if errors.Is(err, none) {
			return 0, nil
		}
	}
	if err != nil || len(routes) == 0 {
		return 0, err
	}
	link, err := l.host.LinkByIndex(routes[0].LinkIndex)
	if err != nil {
		return 0, err
	}
	return min(link.Attrs().MTU, cmp.Or(routes[0].MTU, MaxMTU)), nil
}

func prefixOf(n *net.IPNet) (netip.Prefix, bool) {
	if n == nil {
		return netip.Prefix{}, false
	}
	addr, ok := netip.AddrFromSlice(n.IP)
	ones, _ := n.Mask.Size()
	return netip.PrefixFrom(addr.Unmap(), ones), ok
}

func (l *netlinkLinks) owned(context.Context) ([]ownedLink, error) {
	all, err := retried(func() ([]netlink.Link, error) { return l.host.LinkList() })
	if err != nil {
		return nil, fmt.Errorf("list interfaces: %w", err)
	}
	var out []ownedLink
	for _, link := range all {
		if kind, id, ok := l.mark.parse(link.Attrs().Alias); ok {
			out = append(out, ownedLink{Name: link.Attrs().Name, Kind: kind, ID: id})
		} else if l.ours(link) {
			out = append(out, ownedLink{Name: link.Attrs().Name})
		}
	}
	entries, err := os.ReadDir(l.dir)
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return nil, fmt.Errorf("list namespaces: %w", err)
	}
	for _, e := range entries {
		if id, ok := strings.CutPrefix(e.Name(), l.mark.nsPrefix()); ok {
			out = append(out, ownedLink{Name: e.Name(), Kind: "c", ID: id})
		}
	}
	return out, nil
}

func (l *netlinkLinks) exists(_ context.Context, name string) (exists, ours bool, err error) {
	link, err := l.host.LinkByName(name)
	if notFound(err) {
		return false, false, nil
	}
	if err != nil {
		return false, false, err
	}
	return true, l.ours(link), nil
}

func (l *netlinkLinks) ours(link netlink.Link) bool {
	a := link.Attrs()
	_, _, marked := l.mark.parse(a.Alias)
	return marked || a.Alias == "" && a.Group != 0 && a.Group == l.mark.linkGroup()
}

// retried repeats a listing that failed because the kernel's tables changed
// meanwhile.
func retried[T any](list func() ([]T, error)) (out []T, err error) {
	for range 5 {
		if out, err = list(); !errors.Is(err, netlink.ErrDumpInterrupted) {
			return out, err
		}
	}
	return out, err
}

func notFound(err error) bool {
	return errors.As(err, new(netlink.LinkNotFoundError))
}

// setSysctl writes a value of this namespace unless it is set already: in a
// container, /proc/sys may be read-only and correct.
func setSysctl(key, value string) error {
	path := "/proc/sys/" + key
	if has, err := os.ReadFile(path); err == nil && strings.TrimSpace(string(has)) == value {
		return nil
	}
	if err := os.WriteFile(path, []byte(value), 0o644); err != nil {
		return fmt.Errorf("set sysctl %s to %s: %w", strings.ReplaceAll(key, "/", "."), value, err)
	}
	return nil
}
