// SPDX-License-Identifier: BSD-2-Clause

package cluster

import (
	"cmp"
	"context"
	"errors"
	"net"
	"net/netip"
	"time"

	"github.com/moby/swarmkit/v2/api"

	"satld/internal/host/hostaddr"
	"satld/internal/util/loop"
)

const (
	// The pause after a look at the machine's addresses is addressRest times as long as the look, which
	// grows with the number of interfaces.
	addressRest                    = 1000
	minAddressPoll, maxAddressPoll = time.Second, 5 * time.Second
	// recordedPeers limits clusterRecord.Peers.
	recordedPeers = 5
)

// addressChanged ends a membership. The next one advertises the new address.
type addressChanged struct {
	to      string
	vacated string // the last one, if no original of this machine has answered there
}

func (e addressChanged) Error() string { return "this node's address changed to " + e.to }

// machine returns the addresses and routes of this machine.
func (c Config) machine() hostaddr.Machine {
	routes := c.Routes
	if routes == nil {
		routes = hostaddr.Kernel{}
	}
	return hostaddr.Machine{Routes: routes, Own: c.OwnAddress}
}

// chooseAddr returns the address that a node with a record should advertise now. It also reports whether that
// follows the machine's addresses, and is not fixed by an operator. A settled node stays in its network.
func (c Config) chooseAddr(ctx context.Context, r clusterRecord, settled bool, listening net.Addr) (addr string, follows bool, err error) {
	want, follows, err := interfaceAddr(cmp.Or(r.Interface, r.Advertise, c.AdvertiseAddr))
	if r.Interface != "" && !follows {
		return r.lastAddr(listening) // a VPN may create its interface later
	}
	if errors.Is(err, errNoAddress) {
		return r.lastAddr(listening)
	}
	if err != nil {
		return "", false, err
	}
	addr, err = advertiseAddr(want, listening, func() (netip.Addr, error) {
		follows = true
		return c.machineAddr(ctx, r, settled)
	})
	return addr, follows, err
}

// machineAddr is chooseAddr if no operator has named an address or an interface.
func (c Config) machineAddr(ctx context.Context, r clusterRecord, settled bool) (netip.Addr, error) {
	machine, last, peers := c.machine(), ipOf(r.Address), r.peerHosts()
	if settled && len(peers) > 0 {
		return machine.Follow(ctx, last, r.Location, peers)
	}
	hadPeers := last.IsGlobalUnicast() && last == r.Prefix.Addr()
	if hadPeers && len(peers) == 0 {
		// The next node should join over the same network.
		if has, err := machine.Has(ctx, last); has || err != nil {
			return last, err
		}
	}
	return machine.Choose(ctx, last, peers)
}

// lastAddr is chooseAddr while the interface to advertise has no address.
func (r clusterRecord) lastAddr(listening net.Addr) (addr string, follows bool, err error) {
	addr, err = advertiseAddr(cmp.Or(r.Address, "127.0.0.1"), listening, nil)
	return addr, true, err
}

// ipOf returns the IP address in a host:port. It is invalid for a name.
func ipOf(addr string) netip.Addr {
	ip, _ := netip.ParseAddr(hostOf(addr))
	return ip
}

// lacks reports whether the host of addr is an IP address that this machine does not have.
func (m *membership) lacks(ctx context.Context, addr string) (bool, error) {
	ip := ipOf(addr)
	if !ip.IsValid() || ip == ipOf(m.listener.Addr().String()) {
		return false, nil
	}
	has, err := m.cfg.machine().Has(ctx, ip)
	return !has, err
}

// addressView is the result of one look at the machine's addresses.
type addressView struct {
	record clusterRecord // with the advertised address and the current peers
	best   string        // the address to advertise
	fixed  bool          // by an operator
	gone   bool          // the machine does not have the advertised one
}

// lookAtAddress compares the advertised address with those of the machine.
func (m *membership) lookAtAddress(ctx context.Context, loaded, settled bool) (addressView, error) {
	v := addressView{record: m.record.get()}
	v.record.Address = m.advertise
	if loaded {
		nodes := otherNodes(m.store, m.id.NodeID(), func(api.NodeStatus) bool { return true })
		v.record.Peers = nil
		for _, p := range nodes[:min(len(nodes), recordedPeers)] {
			v.record.Peers = append(v.record.Peers, hostOf(p.Addr))
		}
	}
	best, follows, err := m.cfg.chooseAddr(ctx, v.record, settled, m.listener.Addr())
	if err == nil && follows {
		v.gone, err = m.lacks(ctx, m.advertise)
	}
	if err != nil {
		return v, err
	}
	v.best, v.fixed = best, !follows
	m.addressGone.Store(v.gone)
	return v, nil
}

// watchAddress returns addressChanged when this node should advertise another address, or nil when ctx is done.
func (m *membership) watchAddress(ctx context.Context) error {
	// The first manager is not settled: only its first peer shows which network the cluster uses.
	settled := m.record.get().settled()
	located, failing := false, false
	for pause := time.Duration(0); loop.Sleep(ctx, pause); {
		begun, loaded := time.Now(), loop.Closed(m.ready.loaded)
		v, err := m.lookAtAddress(ctx, loaded, settled)
		pause = min(max(addressRest*time.Since(begun), minAddressPoll), maxAddressPoll)

		switch {
		case err != nil, ctx.Err() != nil:
		case !loaded && len(v.record.peerHosts()) == 0:
			// It may only seem to be alone, and would give up the address that it has just taken for its first peer.
		case v.best != m.advertise:
			m.log.Info("address changed", "from", m.advertise, "to", v.best)
			return m.leaveAddress(ctx, v)
		case !v.gone:
			settled = v.record.settled()
			if settled && !located { // only once, because it is slow with many interfaces
				located, err = m.recordLocation(v)
			} else {
				err = m.record.setAddress(m.advertise, v.record.Location, v.record.Peers)
			}
		}
		if err != nil && !failing {
			m.log.Warn("cannot keep track of this node's address; retrying", "err", err)
		}
		failing = err != nil
	}
	return nil
}

// leaveAddress asks for an original at the old address while this membership still runs. Usually nothing answers, and
// between two memberships the node would notice no lost machine or task for all of that wait.
func (m *membership) leaveAddress(ctx context.Context, v addressView) addressChanged {
	changed := addressChanged{to: v.best}
	if v.gone && len(v.record.peerHosts()) > 0 && !m.clones.IsCloneOf(ctx, m.advertise) {
		changed.vacated = m.advertise
	}
	return changed
}

// recordLocation records the advertised address with its location, and reports whether it has done so.
func (m *membership) recordLocation(v addressView) (bool, error) {
	at, found, err := m.cfg.machine().Locate(ipOf(m.advertise))
	if err != nil {
		return false, err
	}
	if !found && !v.fixed {
		return false, nil // it has just gone
	}
	if !found && v.record.Prefix.Addr() == ipOf(m.advertise) {
		at = v.record.Location // it applies when the operator no longer fixes the address
	}
	err = m.record.setAddress(m.advertise, at, v.record.Peers)
	return err == nil, err
}
