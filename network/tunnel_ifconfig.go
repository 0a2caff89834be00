// SPDX-License-Identifier: BSD-2-Clause

package network

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/containerd/errdefs"

	"satld/internal/host/bsdsys"
)

// tunnel implements links with a vxlan(4) interface, which is a member of the
// network's bridge. Neither learns addresses, and the bridge does not flood
// unknown frames to the tunnel: tunnelTables decides where frames go.
func (l *ifconfigLinks) tunnel(ctx context.Context, n Network, local netip.Addr, peers []Peer) error {
	if err := l.maker.removeUnfinished(ctx, n.ID); err != nil {
		return err
	}
	if !local.Is4() && len(peers) > 0 {
		return fmt.Errorf("tunnel from %s: IPv6 between nodes is not supported on FreeBSD: %w", local, errdefs.ErrNotImplemented)
	}
	name := l.mark.tunnel(n.ID)
	all, err := l.list(ctx)
	if err != nil {
		return err
	}
	link, found := find(all, name)
	switch want := vxlanOf(n, local); {
	case !found && len(peers) == 0:
		return nil
	case found && !l.mark.owns(link):
		return fmt.Errorf("interface %s exists and does not belong to this satld: %w", name, errdefs.ErrConflict)
	case found && link.VXLAN != want:
		if err := l.destroy(ctx, name); err != nil {
			return err
		}
		fallthrough
	case !found:
		delete(l.tables.last, name)
		err := l.maker.make(ctx, vxlanArgs(want), unfinished{For: n.ID, As: name}, func(made string, unit int) []bsdsys.Change {
			return []bsdsys.Change{l.mark.marking(made, fmt.Sprintf("x%d", unit), n.ID, name)}
		})
		if err != nil {
			return err
		}
		if all, err = l.list(ctx); err != nil {
			return err
		}
	}
	return l.syncTunnel(ctx, n, name, all, peers)
}

func vxlanOf(n Network, local netip.Addr) bsdsys.VXLAN {
	port := uint16(n.port()) //nolint:gosec // it is a UDP port
	return bsdsys.VXLAN{VNI: n.VNI, Local: netip.AddrPortFrom(local, port), Remote: netip.AddrPortFrom(nowhere(n), port)}
}

// nowhere returns the tunnel's destination for frames without an entry, which
// vxlan(4) requires. They must not be sent, so it is the network's broadcast
// address: the kernel refuses to send a tunnel's datagrams there (ip_output,
// EACCES).
func nowhere(n Network) netip.Addr { return lastOf(n.Subnet) }

// vxlanArgs returns the kind of interface and the arguments to create it.
func vxlanArgs(v bsdsys.VXLAN) []string {
	return []string{"vxlan", "vxlanid", fmt.Sprint(v.VNI), "vxlanlocal", v.Local.Addr().String(), "vxlanremote", v.Remote.Addr().String(),
		"vxlanlocalport", fmt.Sprint(v.Local.Port()), "vxlanremoteport", fmt.Sprint(v.Remote.Port()), "-vxlanlearn"}
}

// syncTunnel connects an existing tunnel to exactly the peers.
func (l *ifconfigLinks) syncTunnel(ctx context.Context, n Network, name string, all []bsdsys.Interface, peers []Peer) error {
	link, found := find(all, name)
	bridge, bridged := find(all, n.Bridge)
	if !found || !bridged {
		return fmt.Errorf("interface %s or %s does not exist", name, n.Bridge)
	}
	want := make(map[string]netip.Addr)
	for _, p := range peers {
		want[macOf(p.Addr)] = p.Host
	}
	if err := l.tables.syncFrames(ctx, link, want); err != nil {
		return fmt.Errorf("forwarding entries of %s: %w", name, err)
	}
	if err := l.change(ctx, plugChanges(bridge, link)...); err != nil {
		return err
	}
	if err := l.tables.syncBridge(ctx, n.Bridge, name, want); err != nil {
		return fmt.Errorf("addresses of bridge %s: %w", n.Bridge, err)
	}
	if err := l.tables.syncNeighbours(ctx, n, peers); err != nil {
		return fmt.Errorf("neighbours on bridge %s: %w", n.Bridge, err)
	}
	if link.Running {
		return nil
	}
	// A tunnel that the kernel could not start is up, but not running.
	switch link, _, err := l.look(ctx, name); {
	case err != nil:
		return err
	case !link.Running:
		return fmt.Errorf("tunnel %s is not running: check that its local address belongs to this host and that UDP port %d is free (%s)", name, n.port(), link.VXLAN.Local)
	}
	return nil
}

// plugChanges add the tunnel to its bridge and bring it up. A tunnel that is up but not running is
// restarted, because its local address may exist by now.
func plugChanges(bridge, link bsdsys.Interface) (out []bsdsys.Change) {
	port, member := bridge.Ports[link.Name]
	var set []bsdsys.Setting
	if !member {
		if link.MTU != bridge.MTU { // a bridge takes that of its first member
			out = append(out, bsdsys.Set(link.Name, bsdsys.Setting{Op: bsdsys.SetMTU, MTU: bridge.MTU}))
		}
		set = append(set, bsdsys.Setting{Op: bsdsys.AddMember, Name: link.Name})
	}
	if !member || port.Learns {
		set = append(set, bsdsys.Setting{Op: bsdsys.NoLearning, Name: link.Name})
	}
	if !member || port.Discovers {
		set = append(set, bsdsys.Setting{Op: bsdsys.NoDiscovery, Name: link.Name})
	}
	out = append(out, bsdsys.Set(bridge.Name, set...))
	if link.Up && !link.Running {
		out = append(out, bsdsys.Set(link.Name, bsdsys.Setting{Op: bsdsys.Down}))
	}
	return append(out, portChange(bridge.Name, link, !link.Up || !link.Running))
}

func (l *ifconfigLinks) mtuOf(ctx context.Context, local netip.Addr) (int, error) {
	all, err := l.list(ctx)
	if err != nil {
		return 0, err
	}
	for _, i := range all {
		has := slices.ContainsFunc(i.Inet, func(p netip.Prefix) bool { return p.Addr() == local })
		if has && !i.Loopback {
			return i.MTU, nil
		}
	}
	return 0, nil
}

// resize changes only the inner ends, because a bridge applies its MTU to its
// members (if_bridge(4)).
func (l *ifconfigLinks) resize(ctx context.Context, jail string, wires []wire) error {
	for _, w := range wires {
		inner := l.mark.inner(jail, w.Interface)
		out, err := l.inJail(ctx, jail, "ifconfig", inner)
		if err != nil {
			continue // not created yet, or being removed
		}
		if !strings.Contains(out, fmt.Sprintf(" mtu %d\n", w.MTU)) {
			if _, err := l.inJail(ctx, jail, "ifconfig", inner, "mtu", strconv.Itoa(w.MTU)); err != nil {
				return err
			}
		}
	}
	return nil
}

func (*ifconfigLinks) stopOffload(string) error { return nil }
