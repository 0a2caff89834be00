// SPDX-License-Identifier: BSD-2-Clause

package network

import (
	"context"
	"fmt"
	"maps"
	"net/netip"
	"strings"
	"sync"

	"satld/internal/host/bsdsys"
	"satld/internal/host/command"
)

// tunnelTables decides where frames for other nodes go on FreeBSD. The bridge's
// addresses select the frames that enter the tunnel, and the tunnel's entries the
// node to which each is sent. This host answers ARP requests and neighbour
// solicitations for addresses on other nodes.
//
// Only syncProxies may run concurrently with its other methods.
type tunnelTables struct {
	*ifconfig
	mark     mark
	setFrame framer
	last     map[string]map[string]netip.Addr // entries that syncFrames set, by tunnel

	proxying sync.Mutex
	proxies  map[string]proxies // by network ID
}

// maxDump is how many entries of a tunnel the kernel can surely print. It uses
// one page of memory.
const maxDump = 64

// frames returns the entries of a tunnel: the node for each hardware address. If
// there are more than the kernel can print, it returns those that were set last.
// known is false if their number does not match.
func (t *tunnelTables) frames(ctx context.Context, tunnel bsdsys.Interface) (has map[string]netip.Addr, known bool, err error) {
	kind, _, _ := t.mark.parse(tunnel.Description)
	table := "net.link.vxlan." + strings.TrimPrefix(kind, "x") + ".ftable."
	count, err := t.kernel.Number(ctx, table+"count")
	if err != nil {
		return nil, false, err
	}
	if count > maxDump {
		has, known = t.last[tunnel.Name]
		return has, known && len(has) == count, nil
	}
	out, err := t.kernel.Text(ctx, table+"dump")
	if err != nil {
		return nil, false, err
	}
	has = parseFrames(out)
	return has, len(has) == count, nil
}

// syncFrames makes want the entries of a tunnel.
func (t *tunnelTables) syncFrames(ctx context.Context, tunnel bsdsys.Interface, want map[string]netip.Addr) error {
	has, known, err := t.frames(ctx, tunnel)
	if err != nil {
		return err
	}
	delete(t.last, tunnel.Name) // until all are set
	if !known {
		if _, err := t.run(ctx, command.New("ifconfig", tunnel.Name, "vxlanflushall")); err != nil {
			return err
		}
		has = nil
	}
	for _, f := range frameChanges(has, want) {
		if err := t.setFrame(tunnel.Name, f); err != nil {
			return fmt.Errorf("set that of %s to %s: %w", f.mac, f.to, err)
		}
	}
	t.last[tunnel.Name] = want
	return nil
}

// syncBridge makes the bridge send exactly the frames for the hardware addresses
// in want into the tunnel.
func (t *tunnelTables) syncBridge(ctx context.Context, bridge, tunnel string, want map[string]netip.Addr) error {
	has, err := t.kernel.BridgeAddrs(ctx, bridge)
	if err != nil {
		return err
	}
	return t.change(ctx, bsdsys.Set(bridge, bridgeAddrs(has, want, tunnel)...))
}

// proxies are the addresses for which this host answers on a bridge, with their hardware
// addresses. A nil map is not known yet: the entries of the last daemon stay.
type proxies struct {
	peers map[netip.Addr]string // on other nodes
	taken map[netip.Addr]string // virtual addresses, which have precedence
}

// syncNeighbours makes this host answer for exactly these peers of a network.
func (t *tunnelTables) syncNeighbours(ctx context.Context, n Network, peers []Peer) error {
	want := make(map[netip.Addr]string)
	for _, p := range peers {
		if want[p.Addr] = macOf(p.Addr); n.Subnet6.IsValid() {
			want[n.addr6(p.Addr)] = macOf(p.Addr)
		}
	}
	return t.syncProxies(ctx, n, macOf(n.Gateway), func(p *proxies) { p.peers = want })
}

// syncProxies changes for which addresses this host answers ARP requests and neighbour
// solicitations on a network's bridge, whose own hardware address is given.
func (t *tunnelTables) syncProxies(ctx context.Context, n Network, own string, change func(*proxies)) error {
	t.proxying.Lock()
	defer t.proxying.Unlock()
	p := t.proxies[n.ID]
	change(&p)
	t.proxies[n.ID] = p
	update := func(ipv6 bool) error {
		has, err := t.kernel.Proxies(ctx, n.Bridge, ipv6)
		if err != nil {
			return err
		}
		want := maps.Clone(has)
		maps.DeleteFunc(want, func(_ netip.Addr, mac string) bool {
			return mac == own && p.taken != nil || mac != own && (p.peers != nil || n.VNI == 0)
		})
		maps.Copy(want, p.peers)
		maps.Copy(want, p.taken)
		maps.DeleteFunc(want, func(a netip.Addr, _ string) bool { return a.Is6() != ipv6 })
		return t.kernel.SetProxies(ctx, n.Bridge, proxyChanges(has, want))
	}
	if err := update(false); err != nil || !n.Subnet6.IsValid() {
		return err
	}
	return update(true)
}
