// SPDX-License-Identifier: BSD-2-Clause

package network

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netns"
	"golang.org/x/sys/unix"
)

// checkParent implements lan.
func (l *netlinkLinks) checkParent(_ context.Context, n Network) error {
	parent, err := l.host.LinkByName(n.Parent)
	if notFound(err) {
		fix := ""
		if card, tag, isVLAN := vlanOf(n.Parent); isVLAN {
			fix = fmt.Sprintf("ip link add link %s name %s up type vlan id %d", card, n.Parent, tag)
		}
		return unfitParent(n, "does not exist on this node", fix)
	}
	if err != nil {
		return fmt.Errorf("find %s: %w", n.Parent, err)
	}
	a := parent.Attrs()
	switch {
	case l.ours(parent):
		return unfitParent(n, "is satld's own, and leads to no LAN", "")
	case a.EncapType != "ether":
		return unfitParent(n, "is no Ethernet interface", "")
	case a.Flags&net.FlagUp == 0:
		return unfitParent(n, "is down", "ip link set "+n.Parent+" up")
	case a.MasterIndex == 0:
		return nil
	}
	master, err := l.host.LinkByIndex(a.MasterIndex)
	if err != nil {
		return fmt.Errorf("find the master of %s: %w", n.Parent, err)
	}
	if master.Type() == "vrf" {
		return nil
	}
	return unfitParent(n, "belongs to another interface: use parent="+master.Attrs().Name, "")
}

// ensureMacvlan returns a container's interface on a LAN, and creates it if it is missing. It has no end on the host.
func (l *netlinkLinks) ensureMacvlan(inside *netlink.Handle, nsFd int, w wire) (netlink.Link, error) {
	if eth, err := inside.LinkByName(w.Interface); !notFound(err) {
		return eth, err
	}
	parent, err := l.host.LinkByName(w.Bridge)
	if err != nil {
		return nil, fmt.Errorf("find parent %s: %w", w.Bridge, err)
	}
	attrs := netlink.NewLinkAttrs()
	attrs.Name, attrs.ParentIndex, attrs.Namespace = l.mark.inner("", w.MAC), parent.Attrs().Index, netlink.NsFd(nsFd)
	if attrs.HardwareAddr, err = net.ParseMAC(w.MAC); err != nil {
		return nil, err
	}
	// Older kernels refuse a name that the host has, such as eth0, although the link is for another namespace.
	err = l.host.LinkAdd(&netlink.Macvlan{LinkAttrs: attrs, Mode: netlink.MACVLAN_MODE_BRIDGE})
	if err != nil && !errors.Is(err, unix.EEXIST) {
		return nil, fmt.Errorf("add macvlan on %s: %w", w.Bridge, err)
	}
	eth, err := inside.LinkByName(attrs.Name)
	if err == nil {
		err = inside.LinkSetName(eth, w.Interface)
	}
	if err != nil {
		return nil, fmt.Errorf("name its macvlan: %w", err)
	}
	return eth, nil
}

// inside calls do with a handle for a container's namespace, unless that is gone.
func (l *netlinkLinks) inside(containerID string, do func(*netlink.Handle) error) error {
	path := l.netns(containerID)
	if !isNetns(path) {
		return nil
	}
	ns, err := netns.GetFromPath(path)
	if err != nil {
		return fmt.Errorf("open %s: %w", path, err)
	}
	defer ns.Close()
	h, err := netlink.NewHandleAt(ns, unix.NETLINK_ROUTE)
	if err != nil {
		return fmt.Errorf("open rtnetlink in %s: %w", path, err)
	}
	defer h.Close()
	return do(h)
}

// deleteMacvlan takes a container off a LAN. The kernel would do that only some time after the end of its namespace.
func (l *netlinkLinks) deleteMacvlan(containerID string, w wire) error {
	return l.inside(containerID, func(h *netlink.Handle) error {
		eth, err := h.LinkByName(w.Interface)
		if err == nil {
			err = h.LinkDel(eth)
		}
		if err != nil && !notFound(err) {
			return fmt.Errorf("delete interface %s: %w", w.Interface, err)
		}
		return nil
	})
}

// macvlanFaults reports a container's interface that has gone with its parent, as when the host's network restarts.
func (l *netlinkLinks) macvlanFaults(containerID string, w wire) (out []Fault, err error) {
	err = l.inside(containerID, func(h *netlink.Handle) error {
		_, err := h.LinkByName(w.Interface)
		if notFound(err) {
			out = append(out, linkGone(w.Interface, containerID))
			return nil
		}
		return err
	})
	return out, err
}

// socket implements socketSource.
func (l *netlinkLinks) socket(_ context.Context, containerID string, family int) (fd int, err error) {
	ns, err := os.Open(l.netns(containerID))
	if err != nil {
		return -1, err
	}
	defer ns.Close()
	err = inNetns(ns, func() (err error) {
		fd, err = unix.Socket(family, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
		return os.NewSyscallError("socket", err)
	})
	return fd, err
}

// closeSpare implements socketSource. A socket is opened when it is needed.
func (l *netlinkLinks) closeSpare(string) {}
