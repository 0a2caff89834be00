// SPDX-License-Identifier: BSD-2-Clause

package network

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/containerd/errdefs"
	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netns"
	"golang.org/x/sys/unix"

	"satld/internal/host/bsdsys"
	"satld/internal/host/command"
	"satld/internal/host/platform"
)

// netlinkLinks implements links for Linux with rtnetlink.
//
// A link is marked twice: by its alias, which names the owner, and by its link
// group. The kernel sets the group when it creates the link, but the alias needs
// a second request. If the daemon dies in between, the group is enough to
// recognise the link.
type netlinkLinks struct {
	lanFrames
	mark mark
	dir  string // holds the namespaces' names
	// host is the namespace in which the daemon started. Only the garbage collector closes it: work that a
	// stopping daemon abandons may still use it, and closing a handle in use is a data race.
	host *netlink.Handle
	// A handle serves one request at a time, so these have their own: each deletion of a link takes tens
	// of milliseconds, and changes of traffic wait for the answers.
	deletions, answers *netlink.Handle

	creating sync.Mutex // see Underlay
}

func newNetlinkLinks(m mark, netnsDir string) (links, error) {
	l := &netlinkLinks{mark: m, dir: netnsDir}
	for _, h := range []**netlink.Handle{&l.host, &l.deletions, &l.answers} {
		var err error
		if *h, err = netlink.NewHandle(unix.NETLINK_ROUTE); err != nil {
			return nil, fmt.Errorf("open rtnetlink: %w", err)
		}
	}
	return l, nil
}

func (l *netlinkLinks) prepare(context.Context) error {
	return setSysctl("net/ipv4/ip_forward", "1")
}

// add creates a link and marks it.
func (l *netlinkLinks) add(link netlink.Link, label string) error {
	link.Attrs().Group = l.mark.linkGroup()
	if err := l.host.LinkAdd(link); err != nil {
		return err
	}
	if err := l.host.LinkSetAlias(link, label); err != nil {
		return fmt.Errorf("set its alias: %w", err)
	}
	return nil
}

func (l *netlinkLinks) ensureBridge(_ context.Context, n Network) error {
	mac, err := net.ParseMAC(macOf(n.Gateway))
	if err != nil {
		return err
	}
	link, err := l.host.LinkByName(n.Bridge)
	if notFound(err) {
		attrs := netlink.NewLinkAttrs()
		attrs.Name = n.Bridge
		// Without an address of its own, a bridge's would change as ports come
		// and go.
		attrs.HardwareAddr = mac
		if err := l.add(&netlink.Bridge{LinkAttrs: attrs}, l.mark.label("n", n.ID)); err != nil {
			return fmt.Errorf("add bridge: %w", err)
		}
		link, err = l.host.LinkByName(n.Bridge)
	}
	if err != nil {
		return fmt.Errorf("find bridge: %w", err)
	}
	if !l.ours(link) || link.Type() != "bridge" {
		return fmt.Errorf("interface %s exists and does not belong to this satld: %w", n.Bridge, errdefs.ErrConflict)
	}
	if link.Attrs().Alias == "" {
		if err := l.host.LinkSetAlias(link, l.mark.label("n", n.ID)); err != nil {
			return fmt.Errorf("set its alias: %w", err)
		}
	}
	// Other nodes derive the MAC address from this node's address, which the cluster may change.
	if n.VNI != 0 && link.Attrs().HardwareAddr.String() != mac.String() {
		if err := l.host.LinkSetHardwareAddr(link, mac); err != nil {
			return fmt.Errorf("set its MAC address: %w", err)
		}
	}
	if n.VNI == 0 && n.mtu() != 0 { // that of an overlay network follows its ports
		if err := setMTU(l.host, n.Bridge, n.mtu()); err != nil {
			return err
		}
	}
	if err := setAddr(l.host, link, netip.PrefixFrom(n.Gateway, n.Subnet.Bits())); err != nil {
		return err
	}
	// Allow redirects from 127.0.0.1 into the bridge.
	if err := setSysctl("net/ipv4/conf/"+n.Bridge+"/route_localnet", "1"); err != nil {
		return err
	}
	if err := l.host.LinkSetUp(link); err != nil {
		return fmt.Errorf("bring up: %w", err)
	}
	return l.bridgeIPv6(link, n)
}

func (l *netlinkLinks) deleteLink(_ context.Context, name string) error {
	link, err := l.host.LinkByName(name)
	if notFound(err) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("find interface %s: %w", name, err)
	}
	if !l.ours(link) {
		return nil
	}
	if err := l.deletions.LinkDel(link); err != nil && !notFound(err) && !errors.Is(err, unix.ENODEV) {
		return fmt.Errorf("delete interface %s: %w", name, err)
	}
	return nil
}

// netns returns the path of a container's namespace.
func (l *netlinkLinks) netns(containerID string) string {
	return filepath.Join(l.dir, l.mark.nsPrefix()+containerID)
}

func (l *netlinkLinks) attach(ctx context.Context, containerID string, wires []wire) (string, error) {
	path := l.netns(containerID)
	ns, err := openNetns(path)
	if err != nil {
		return "", err
	}
	defer ns.Close()
	inside, err := netlink.NewHandleAt(netns.NsHandle(ns.Fd()), unix.NETLINK_ROUTE)
	if err != nil {
		return "", fmt.Errorf("open rtnetlink in %s: %w", path, err)
	}
	defer inside.Close()
	lo, err := inside.LinkByName("lo")
	if err == nil {
		err = inside.LinkSetUp(lo)
	}
	if err != nil {
		return "", fmt.Errorf("bring up lo: %w", err)
	}
	for _, w := range wires {
		if err := l.connect(ctx, inside, int(ns.Fd()), containerID, w); err != nil {
			return "", fmt.Errorf("interface %s: %w", w.Interface, err)
		}
	}
	if err := errors.Join(enableIPv6(ns, inside, wires), l.settle(ns, containerID, wires)); err != nil {
		return "", err
	}
	return path, nil
}

// settle makes the kernel use the new links immediately (see syncLink).
func (l *netlinkLinks) settle(ns *os.File, containerID string, wires []wire) error {
	err := inNetns(ns, func() error {
		for _, w := range wires {
			if err := syncLink(w.Interface); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		return err
	}
	for _, w := range wires {
		if w.LAN {
			continue
		}
		if err := errors.Join(syncLink(l.mark.veth(containerID, w.Interface)), syncLink(w.Bridge)); err != nil {
			return err
		}
	}
	return nil
}

// connect creates a container's link, or what is missing of it.
func (l *netlinkLinks) connect(ctx context.Context, inside *netlink.Handle, nsFd int, containerID string, w wire) error {
	if w.LAN {
		eth, err := l.ensureMacvlan(inside, nsFd, w)
		if err != nil {
			return err
		}
		return configureInside(inside, eth, w)
	}
	bridge, err := l.host.LinkByName(w.Bridge)
	if err != nil {
		return fmt.Errorf("find bridge %s: %w", w.Bridge, err)
	}
	name := l.mark.veth(containerID, w.Interface)
	eth, err := inside.LinkByName(w.Interface)
	if err == nil {
		// The outer end may have lost its bridge.
		outer, err := l.host.LinkByName(name)
		if err != nil {
			return fmt.Errorf("find its outer end %s: %w", name, err)
		}
		if err := l.host.LinkSetAlias(outer, l.mark.label("c", containerID)); err != nil {
			return fmt.Errorf("set the alias of %s: %w", name, err)
		}
		if err := l.plug(outer, bridge); err != nil {
			return err
		}
	} else if notFound(err) {
		// Remove the remains of an interrupted attempt.
		if err := l.deleteLink(ctx, name); err != nil {
			return err
		}
		mac, err := net.ParseMAC(w.MAC)
		if err != nil {
			return err
		}
		attrs := netlink.NewLinkAttrs()
		attrs.Name = name
		attrs.MasterIndex, attrs.Flags = bridge.Attrs().Index, net.FlagUp
		if attrs.MTU = w.MTU; w.MTU == 0 {
			attrs.MTU = -1 // selects the system's default
		}
		pair := &netlink.Veth{LinkAttrs: attrs, PeerName: w.Interface, PeerHardwareAddr: mac, PeerNamespace: netlink.NsFd(nsFd)}
		if err := l.add(pair, l.mark.label("c", containerID)); err != nil {
			return fmt.Errorf("add veth pair %s: %w", name, err)
		}
		// A port needs no IPv6 of its own. It would get an address and routes, which the kernel keeps in
		// lists with those of all other ports.
		_ = setSysctl("net/ipv6/conf/"+name+"/disable_ipv6", "1") // fails if the host has no IPv6
		if err := l.hairpin(pair); err != nil {
			return err
		}
		if w.Isolated {
			if err := l.host.LinkSetIsolated(pair, true); err != nil {
				return fmt.Errorf("isolate %s: %w", name, err)
			}
		}
		if eth, err = inside.LinkByName(w.Interface); err != nil {
			return fmt.Errorf("find its inner end: %w", err)
		}
	} else {
		return err
	}
	return configureInside(inside, eth, w)
}

// configureInside gives a container's interface its IPv4 addresses and default route.
func configureInside(inside *netlink.Handle, eth netlink.Link, w wire) error {
	if err := setAddr(inside, eth, w.Addr); err != nil {
		return err
	}
	for _, a := range strings.Fields(w.LinkLocal) {
		addr, err := netlink.ParseAddr(a + "/16")
		if err == nil {
			err = inside.AddrReplace(eth, addr)
		}
		if err != nil {
			return fmt.Errorf("add link-local address %s: %w", a, err)
		}
	}
	if err := inside.LinkSetUp(eth); err != nil {
		return fmt.Errorf("bring up: %w", err)
	}
	if w.Default {
		route := &netlink.Route{LinkIndex: eth.Attrs().Index, Gw: w.Gateway.AsSlice()}
		if err := inside.RouteReplace(route); err != nil {
			return fmt.Errorf("default route through %s: %w", w.Gateway, err)
		}
	}
	return nil
}

// hairpin allows the bridge to send a frame back through the port that it came
// from. A task needs this to reach itself through a published port if
// br_netfilter is loaded, as it is with dockerd.
func (l *netlinkLinks) hairpin(port netlink.Link) error {
	if err := l.host.LinkSetHairpin(port, true); err != nil {
		return fmt.Errorf("set hairpin mode of %s: %w", port.Attrs().Name, err)
	}
	return nil
}

func (l *netlinkLinks) detach(ctx context.Context, containerID string, wires []wire, _ time.Duration) error {
	var errs []error
	for _, w := range wires {
		errs = append(errs, l.unplug(ctx, containerID, w))
	}
	if len(wires) == 0 && isNetns(l.netns(containerID)) {
		// Without a lease, look for links with the container's mark. Without a name, the
		// namespace ends with the container, and its links with it.
		all, err := l.owned(ctx)
		errs = append(errs, err)
		for _, o := range all {
			if o.Kind == "c" && o.ID == containerID && !strings.HasPrefix(o.Name, l.mark.nsPrefix()) {
				errs = append(errs, l.deleteLink(ctx, o.Name))
			}
		}
	}
	errs = append(errs, deleteNetns(l.netns(containerID)))
	return errors.Join(errs...)
}

func (l *netlinkLinks) unplug(ctx context.Context, containerID string, w wire) error {
	if w.LAN {
		return l.deleteMacvlan(containerID, w)
	}
	return l.deleteLink(ctx, l.mark.veth(containerID, w.Interface))
}

// setAddr makes want the link's only IPv4 address.
func setAddr(h *netlink.Handle, link netlink.Link, want netip.Prefix) error {
	has, err := retried(func() ([]netlink.Addr, error) { return h.AddrList(link, netlink.FAMILY_V4) })
	if err != nil {
		return fmt.Errorf("list addresses: %w", err)
	}
	found := false
	for _, a := range has {
		if p, ok := prefixOf(a.IPNet); ok && p == want {
			found = true
		} else if err := h.AddrDel(link, &a); err != nil {
			return fmt.Errorf("delete address %s: %w", a.IPNet, err)
		}
	}
	if found {
		return nil
	}
	addr := &netlink.Addr{
		IPNet:     &net.IPNet{IP: want.Addr().AsSlice(), Mask: net.CIDRMask(want.Bits(), 32)},
		Broadcast: lastOf(want).AsSlice(),
	}
	if err := h.AddrAdd(link, addr); err != nil {
		return fmt.Errorf("add address %s: %w", want, err)
	}
	return nil
}

// newLinks returns the links of the system whose tools are used.
func newLinks(m mark, netnsDir string, j *stateFile) (links, error) {
	if platform.OS == "freebsd" {
		return newIfconfigLinks(m, j, command.Run, bsdsys.Host, setFrame), nil
	}
	return newNetlinkLinks(m, netnsDir)
}

func (*netlinkLinks) uplinks(context.Context) ([]string, error) {
	return nil, fmt.Errorf("list uplinks: %w", errdefs.ErrNotImplemented)
}

func (*netlinkLinks) pinner() pinner { return nil }
