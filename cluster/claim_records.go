// SPDX-License-Identifier: BSD-2-Clause

package cluster

import (
	"context"
	"errors"
	"net/netip"
	"time"

	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/network"
)

// claimKind is the kind of the resources that hold the claims in overlay networks. Each claim is
// one, so that a task adds a small write, and its service's version stays.
const claimKind = "satl.claim"

// storedClaim is the payload of such a resource.
type storedClaim struct {
	Addr netip.Addr
	network.Claim
}

func (c storedClaim) id() string { return c.NetworkID + "." + c.Addr.String() }

// overlayClaims are claims by the ID of their network. The subnets of removed networks may overlap others.
type overlayClaims map[string]network.Claims

func (o overlayClaims) set(c storedClaim) {
	if o[c.NetworkID] == nil {
		o[c.NetworkID] = make(network.Claims)
	}
	o[c.NetworkID][c.Addr] = c.Claim
}

// readClaims returns the claims in the store. If one cannot be read, it returns the others and an error.
func readClaims(tx store.ReadTx) (overlayClaims, error) {
	claims := make(overlayClaims)
	found, err := store.FindResources(tx, store.ByKind(claimKind))
	for _, r := range found {
		var c storedClaim
		if decodeErr := decodeResource(r, &c); decodeErr != nil {
			err = errors.Join(err, decodeErr)
		} else {
			claims.set(c)
		}
	}
	return claims, err
}

// changeClaim applies edit to a claim, if the store has it. edit reports whether to write the result.
func changeClaim(tx store.Tx, networkID string, addr netip.Addr, edit func(*network.Claim) bool) error {
	c := storedClaim{addr, network.Claim{NetworkID: networkID}}
	r := store.GetResource(tx, c.id())
	if r == nil {
		return nil
	}
	if err := decodeResource(r, &c); err != nil || !edit(&c.Claim) {
		return err
	}
	return putResource(tx, claimKind, c.id(), c)
}

// VirtualIPs returns the virtual IPs of services in overlay networks, by the IDs of the service and the network.
func VirtualIPs(tx store.ReadTx) (map[string]map[string]netip.Addr, error) {
	all, err := readClaims(tx)
	vips := make(map[string]map[string]netip.Addr)
	for id, claims := range all {
		for a, c := range claims {
			if !c.VIP {
				continue
			}
			if vips[c.ServiceID] == nil {
				vips[c.ServiceID] = make(map[string]netip.Addr)
			}
			vips[c.ServiceID][id] = a
		}
	}
	return vips, err
}

// usedAddresses is the body of callReportUsed: addresses by the ID of their network.
type usedAddresses map[string][]netip.Addr

// ReportUsed tells the leader that clients still connect to addresses of ended tasks, so that it
// reclaims others first. used is keyed by the ID of the overlay network.
func (n *Node) ReportUsed(ctx context.Context, used map[string][]netip.Addr) error {
	return n.current.Load().calls.askLeader(ctx, callReportUsed, usedAddresses(used), nil)
}

func (h *leaderHandlers) receiveUsed(_ context.Context, _ string, in usedAddresses) (any, error) {
	return nil, markUsed(h.store, in, time.Now())
}

// usedPrecision spares the store a write for each node that reports the same address.
const usedPrecision = 5 * time.Second

func markUsed(s *store.MemoryStore, in usedAddresses, now time.Time) error {
	mark := func(c *network.Claim) bool {
		due := !c.VIP && now.Sub(c.Used).Abs() >= usedPrecision
		c.Used = now.UTC()
		return due
	}
	return s.Batch(func(batch *store.Batch) error {
		for id, addrs := range in {
			for _, a := range addrs {
				if err := batch.Update(func(tx store.Tx) error { return changeClaim(tx, id, a, mark) }); err != nil {
					return err
				}
			}
		}
		return nil
	})
}
