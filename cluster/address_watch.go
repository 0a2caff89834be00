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

	"satld/cluster/internal/hostaddr"
	"satld/internal/loop"
)

const (
	// The pause after a look at the machine's addresses is addressRest times as long as the look, which
	// grows with the number of interfaces.
	addressRest                    = 1000
	minAddressPoll, maxAddressPoll = time.Second, 5 * time.Second
	// followerPatience is how long a node that does not lead keeps an address that it still has. Two nodes
	// that share two networks could otherwise trade places forever.
	followerPatience = 8 * time.Second
	// recordedPeers limits clusterRecord.Peers.
	recordedPeers = 5
)

// addressChanged ends a membership. The next one advertises the new address.
type addressChanged struct{ to string }

func (e addressChanged) Error() string { return "this node's address changed to " + e.to }

// machine returns the addresses and routes of this machine.
func (c Config) machine() hostaddr.Machine {
	routes, simulated := c.Sockets.(hostaddr.Routes)
	if !simulated {
		routes = hostaddr.Kernel{}
	}
	return hostaddr.Machine{Routes: routes, Own: c.OwnAddress}
}

// chooseAddr returns the address that a node with a record should advertise now. It also reports whether that
// follows the machine's addresses, and is not fixed by an operator.
func (c Config) chooseAddr(ctx context.Context, r clusterRecord, listening net.Addr) (addr string, follows bool, err error) {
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
		return c.machine().Choose(ctx, ipOf(r.Address), r.peerHosts())
	})
	return addr, follows, err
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
	gone   bool          // the machine does not have the advertised one
}

// lookAtAddress compares the advertised address with those of the machine.
func (m *membership) lookAtAddress(ctx context.Context, loaded bool) (addressView, error) {
	v := addressView{record: m.record.get()}
	v.record.Address = m.advertise
	if loaded {
		nodes := otherNodes(m.store, m.id.NodeID(), func(api.NodeStatus) bool { return true })
		v.record.Peers = nil
		for _, p := range nodes[:min(len(nodes), recordedPeers)] {
			v.record.Peers = append(v.record.Peers, hostOf(p.Addr))
		}
	}
	best, follows, err := m.cfg.chooseAddr(ctx, v.record, m.listener.Addr())
	if err == nil && follows {
		v.gone, err = m.lacks(ctx, m.advertise)
	}
	if err != nil {
		return v, err
	}
	v.best = best
	m.addressGone.Store(v.gone)
	return v, nil
}

// watchAddress returns addressChanged when this node should advertise another address, or nil when ctx is done.
func (m *membership) watchAddress(ctx context.Context) error {
	lastRight, failing := time.Now(), false
	var spare []netip.Addr
	listed := false // only once, because it is slow with many interfaces
	for pause := time.Duration(0); loop.Sleep(ctx, pause); {
		begun := time.Now()
		v, err := m.lookAtAddress(ctx, loop.Closed(m.ready.loaded))
		pause = min(max(addressRest*time.Since(begun), minAddressPoll), maxAddressPoll)

		leads := m.raft != nil && m.raft.Leads()
		switch {
		case err != nil, ctx.Err() != nil:
		case v.best == m.advertise && v.gone:
			lastRight = begun // its next address must not be recorded as a spare one
		case v.best == m.advertise:
			lastRight = begun
			if !listed {
				spare, err = m.cfg.machine().Others(ipOf(m.advertise))
				listed = err == nil
			}
			err = errors.Join(err, m.record.setAddress(m.advertise, spare, v.record.Peers))
		case v.gone && begun.Sub(lastRight) < sparePatience && m.mayLeadNowhere(ctx, v):
		case v.gone, leads, begun.Sub(lastRight) >= followerPatience:
			m.log.Info("address changed", "from", m.advertise, "to", v.best)
			return addressChanged{v.best}
		}
		if err != nil && !failing {
			m.log.Warn("cannot keep track of this node's address; retrying", "err", err)
		}
		failing = err != nil
	}
	return nil
}
