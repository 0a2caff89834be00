// SPDX-License-Identifier: BSD-2-Clause

package network

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strconv"

	"github.com/containerd/errdefs"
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
	case found && link.VXLAN != want.text():
		if err := l.destroy(ctx, name); err != nil {
			return err
		}
		fallthrough
	case !found:
		delete(l.tables.last, name)
		err := l.maker.make(ctx, want.create(), unfinished{For: n.ID, As: name}, func(made string, unit int) [][]string {
			return [][]string{l.mark.markArgs(made, fmt.Sprintf("x%d", unit), n.ID, name)}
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

// vxlan holds the settings of a tunnel that cannot be changed while it is up.
type vxlan struct {
	vni           uint32
	port          int
	local, remote netip.Addr
}

func vxlanOf(n Network, local netip.Addr) vxlan { return vxlan{n.VNI, n.port(), local, nowhere(n)} }

// nowhere returns the tunnel's destination for frames without an entry, which
// vxlan(4) requires. They must not be sent, so it is the network's broadcast
// address: the kernel refuses to send a tunnel's datagrams there (ip_output,
// EACCES).
func nowhere(n Network) netip.Addr { return lastOf(n.Subnet) }

// create returns the kind of interface and the arguments to create it.
func (v vxlan) create() []string {
	return []string{"vxlan", "vxlanid", fmt.Sprint(v.vni), "vxlanlocal", v.local.String(), "vxlanremote", v.remote.String(),
		"vxlanlocalport", strconv.Itoa(v.port), "vxlanremoteport", strconv.Itoa(v.port), "-vxlanlearn"}
}

// text returns the settings in ifconfig's format.
func (v vxlan) text() string {
	return fmt.Sprintf("vxlan vni %d local %s:%d remote %s:%d", v.vni, v.local, v.port, v.remote, v.port)
}

// syncTunnel connects an existing tunnel to exactly the peers.
func (l *ifconfigLinks) syncTunnel(ctx context.Context, n Network, name string, all []ifInfo, peers []Peer) error {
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
	commands := plugCommands(bridge, link)
	if err := l.runAll(ctx, commands); err != nil {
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
		return fmt.Errorf("tunnel %s is not running: check that its local address belongs to this host and that UDP port %d is free (%s)", name, n.port(), link.VXLAN)
	}
	return nil
}

// plugCommands returns the commands that add the tunnel to its bridge and bring it
// up. A tunnel that is up but not running is restarted, because its local address
// may exist by now.
func plugCommands(bridge, link ifInfo) (out [][]string) {
	flags := bridge.Ports[link.Name]
	var set []string
	if !slices.Contains(bridge.Members, link.Name) {
		if link.MTU != bridge.MTU { // a bridge takes that of its first member
			out = append(out, []string{"ifconfig", link.Name, "mtu", strconv.Itoa(bridge.MTU)})
		}
		set, flags = append(set, "addm", link.Name), []string{"LEARNING", "DISCOVER"}
	}
	if slices.Contains(flags, "LEARNING") {
		set = append(set, "-learn", link.Name)
	}
	if slices.Contains(flags, "DISCOVER") {
		set = append(set, "-discover", link.Name)
	}
	if len(set) > 0 {
		out = append(out, append([]string{"ifconfig", bridge.Name}, set...))
	}
	if link.Up && !link.Running {
		out = append(out, []string{"ifconfig", link.Name, "down"})
	}
	return append(out, portCommands(bridge.Name, link, !link.Up || !link.Running)...)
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
		if is, found := find(parseIfconfig(out), inner); found && is.MTU != w.MTU {
			if _, err := l.inJail(ctx, jail, "ifconfig", inner, "mtu", strconv.Itoa(w.MTU)); err != nil {
				return err
			}
		}
	}
	return nil
}
