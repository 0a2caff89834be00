// SPDX-License-Identifier: BSD-2-Clause

package network

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"satld/internal/host/bsdsys"
)

// tunnel implements links with a VXLAN interface, which is a member of the
// network's bridge. It neither learns addresses nor floods: forwarding entries
// determine the node for each frame, and the kernel answers ARP requests and
// neighbour solicitations from the neighbour entries.
func (l *netlinkLinks) tunnel(ctx context.Context, n Network, local netip.Addr, peers []Peer) error {
	name := l.mark.tunnel(n.ID)
	link, err := l.host.LinkByName(name)
	if err != nil && !notFound(err) {
		return fmt.Errorf("find interface %s: %w", name, err)
	}
	if v, ok := link.(*netlink.Vxlan); err == nil && (!ok || !v.SrcAddr.Equal(local.AsSlice()) || uint32(v.VxlanId) != n.VNI || v.Port != n.port() || isUnderlaid(v) != n.Encrypted) {
		if err := l.deleteLink(ctx, name); err != nil {
			return err
		}
		link = nil
	}
	if link == nil {
		if len(peers) == 0 {
			return nil
		}
		if link, err = l.addTunnel(n, name, local); err != nil {
			return err
		}
	}
	if err := l.plugTunnel(n, link); err != nil {
		return err
	}
	if n.Subnet6.IsValid() {
		// The kernel refuses IPv6 neighbours while IPv6 is off. The link needs no address.
		conf := "net/ipv6/conf/" + name + "/"
		if err := errors.Join(setSysctl(conf+"addr_gen_mode", "1"), switchIPv6On(conf)); err != nil {
			return fmt.Errorf("enable IPv6 on %s: %w", name, err)
		}
	}
	return l.syncPeers(n, link.Attrs().Index, peers)
}

func (l *netlinkLinks) addTunnel(n Network, name string, local netip.Addr) (netlink.Link, error) {
	attrs := netlink.NewLinkAttrs()
	attrs.Name, attrs.MTU = name, n.mtu()
	vxlan := &netlink.Vxlan{LinkAttrs: attrs, VxlanId: int(n.VNI), SrcAddr: local.AsSlice(), Port: n.port(), Proxy: true}
	add := l.add
	if n.Encrypted {
		add = l.addUnderlaid
	}
	if err := add(vxlan, l.mark.label("n", n.ID)); err != nil {
		return nil, fmt.Errorf("add vxlan %s: %w", name, err)
	}
	_ = setSysctl("net/ipv6/conf/"+name+"/disable_ipv6", "1")
	return l.host.LinkByName(name)
}

// plugTunnel adds the link to the network's bridge and brings it up.
func (l *netlinkLinks) plugTunnel(n Network, link netlink.Link) error {
	bridge, err := l.host.LinkByName(n.Bridge)
	if err != nil {
		return fmt.Errorf("find bridge %s: %w", n.Bridge, err)
	}
	if link.Attrs().MTU != n.mtu() {
		if err := l.host.LinkSetMTU(link, n.mtu()); err != nil {
			return fmt.Errorf("set the MTU of %s to %d: %w", link.Attrs().Name, n.mtu(), err)
		}
	}
	if link.Attrs().MasterIndex != bridge.Attrs().Index {
		if err := l.host.LinkSetMaster(link, bridge); err != nil {
			return fmt.Errorf("add %s to bridge %s: %w", link.Attrs().Name, n.Bridge, err)
		}
		if err := l.host.LinkSetLearning(link, false); err != nil {
			return fmt.Errorf("disable learning on %s: %w", link.Attrs().Name, err)
		}
	}
	if link.Attrs().Flags&net.FlagUp == 0 {
		if err := l.host.LinkSetUp(link); err != nil {
			return fmt.Errorf("bring up %s: %w", link.Attrs().Name, err)
		}
	}
	return nil
}

// vxlans implements links.
func (l *netlinkLinks) vxlans(context.Context) (map[string]bsdsys.VXLAN, error) {
	all, err := retried(l.host.LinkList)
	found := make(map[string]bsdsys.VXLAN)
	for _, link := range all {
		if v, ok := link.(*netlink.Vxlan); ok {
			local, _ := netip.AddrFromSlice(v.SrcAddr)                                                                     // another program's tunnel may have none
			found[v.Name] = bsdsys.VXLAN{VNI: uint32(v.VxlanId), Local: netip.AddrPortFrom(local.Unmap(), uint16(v.Port))} //nolint:gosec // the kernel's fields are no wider
		}
	}
	return found, err
}

func (*netlinkLinks) stopOffload(name string) error {
	if err := ethtool(name, &ethtoolValue{cmd: unix.ETHTOOL_STXCSUM}); err != nil {
		return fmt.Errorf("turn off checksum offload of %s: %w", name, err)
	}
	return nil
}

// entry is a neighbour or forwarding entry.
type entry struct{ ip, mac string }

// syncPeers gives the link exactly three entries for each peer: the neighbour,
// which maps its IP address to its MAC; the node that receives its frames; and the
// bridge's entry that sends them to this port. With IPv6 there is a second neighbour.
func (l *netlinkLinks) syncPeers(n Network, index int, peers []Peer) error {
	neighbours, remotes, ports := make(map[entry]bool), make(map[entry]bool), make(map[entry]bool)
	for _, p := range peers {
		mac := macOf(p.Addr)
		neighbours[entry{p.Addr.String(), mac}] = true
		if a := n.addr6(p.Addr); a.IsValid() {
			neighbours[entry{a.String(), mac}] = true
		}
		remotes[entry{p.Host.String(), mac}] = true
		ports[entry{"", mac}] = true
	}
	has, err := retried(func() ([]netlink.Neigh, error) { return l.host.NeighList(index, unix.AF_UNSPEC) })
	if err != nil {
		return fmt.Errorf("list neighbours: %w", err)
	}
	frames, err := retried(func() ([]netlink.Neigh, error) { return l.host.NeighList(index, unix.AF_BRIDGE) })
	if err != nil {
		return fmt.Errorf("list forwarding entries: %w", err)
	}
	for _, e := range append(has, frames...) {
		key, want := entry{"", e.HardwareAddr.String()}, neighbours
		switch {
		case e.Family == unix.AF_INET6 && e.IP.IsMulticast():
			continue // the kernel's own
		case e.Family != unix.AF_BRIDGE:
			key.ip = e.IP.String()
		case e.Flags&netlink.NTF_SELF != 0:
			key.ip, want = e.IP.String(), remotes
		default:
			want = ports
		}
		atPort := e.Family == unix.AF_BRIDGE && e.Flags&netlink.NTF_SELF == 0
		if e.State&(netlink.NUD_PERMANENT|netlink.NUD_NOARP) == 0 || atPort && e.State&netlink.NUD_PERMANENT != 0 {
			continue // the kernel's own entries: learned ones, and the port's own address
		}
		if want[key] {
			delete(want, key)
			continue
		}
		if err := l.host.NeighDel(&e); err != nil && !notFound(err) && err != unix.ENOENT {
			return fmt.Errorf("delete entry %s %s: %w", key.ip, key.mac, err)
		}
	}
	for e := range neighbours {
		family := unix.AF_INET
		if netip.MustParseAddr(e.ip).Is6() {
			family = unix.AF_INET6
		}
		if err := l.setNeighbour(index, family, 0, e); err != nil {
			return err
		}
	}
	for e := range remotes {
		if err := l.setNeighbour(index, unix.AF_BRIDGE, netlink.NTF_SELF, e); err != nil {
			return err
		}
	}
	for e := range ports {
		if err := l.setNeighbour(index, unix.AF_BRIDGE, netlink.NTF_MASTER, e); err != nil {
			return err
		}
	}
	return nil
}

func (l *netlinkLinks) setNeighbour(index, family, flags int, e entry) error {
	mac, err := net.ParseMAC(e.mac)
	if err != nil {
		return err
	}
	n := &netlink.Neigh{LinkIndex: index, Family: family, Flags: flags, State: netlink.NUD_PERMANENT, HardwareAddr: mac}
	if flags == netlink.NTF_MASTER {
		n.State = netlink.NUD_NOARP // NUD_PERMANENT would mark an address of the bridge itself
	}
	if e.ip != "" {
		n.IP = netip.MustParseAddr(e.ip).AsSlice() // of 4 bytes for IPv4
	}
	if family != unix.AF_BRIDGE {
		n.Type = unix.RTN_UNICAST
	}
	if err := l.host.NeighSet(n); err != nil {
		return fmt.Errorf("set entry %s %s: %w", e.ip, e.mac, err)
	}
	return nil
}

func (l *netlinkLinks) mtuOf(_ context.Context, local netip.Addr) (int, error) {
	addrs, err := retried(func() ([]netlink.Addr, error) { return l.host.AddrList(nil, netlink.FAMILY_ALL) })
	if err != nil {
		return 0, fmt.Errorf("list addresses: %w", err)
	}
	for _, a := range addrs {
		if p, ok := prefixOf(a.IPNet); !ok || p.Addr() != local {
			continue
		}
		link, err := l.host.LinkByIndex(a.LinkIndex)
		if err != nil || link.Attrs().Flags&net.FlagLoopback != 0 {
			return 0, err
		}
		return link.Attrs().MTU, nil
	}
	return 0, nil
}

// resize changes the inner ends first, so that containers send no packets that are
// too large for the bridge. A bridge takes the lowest MTU of its ports.
func (l *netlinkLinks) resize(_ context.Context, containerID string, wires []wire) error {
	return l.inside(containerID, func(inside *netlink.Handle) error {
		for _, w := range wires {
			if err := setMTU(inside, w.Interface, w.MTU); err != nil {
				return err
			}
			if err := setMTU(l.host, l.mark.veth(containerID, w.Interface), w.MTU); err != nil {
				return err
			}
		}
		return nil
	})
}

// setMTU sets a link's MTU if the link exists.
func setMTU(h *netlink.Handle, name string, mtu int) error {
	link, err := h.LinkByName(name)
	if notFound(err) || err == nil && link.Attrs().MTU == mtu {
		return nil
	}
	if err == nil {
		err = h.LinkSetMTU(link, mtu)
	}
	if err != nil {
		return fmt.Errorf("set the MTU of %s to %d: %w", name, mtu, err)
	}
	return nil
}
