// SPDX-License-Identifier: BSD-2-Clause

package traffic

import (
	"context"
	"iter"
	"net/netip"
	"slices"
	"sync"
	"time"

	"satld/internal/model/condition"
	"satld/network"
	"satld/traffic/redirect"
)

// Addresses is the part of network.Manager that virtual addresses need.
type Addresses interface {
	// Claims returns read-only snapshots, which stay valid after later changes.
	Claims() (network.Claims, map[string]network.Service)
	NamedVIP(serviceID, networkID string) netip.Addr
	Take(ctx context.Context, taken, attracted []netip.Addr) error
	// Relay draws the packets of other nodes for some addresses to the host.
	Relay(ctx context.Context, addrs, ended []netip.Addr) error
	// Used reports addresses through which clients have reached a service. It must not block.
	Used(addrs []netip.Addr)
}

// virtualView is what the virtual addresses of a node depend on.
type virtualView struct {
	backends []*record
	subnets  []redirect.Subnet
	claims   network.Claims
	services map[string]network.Service
	removed  map[netip.Addr]bool  // addresses of backends that were removed before their claims ended
	watch    bool                 // see Config.WatchDraining
	diverted map[string]diversion // by container ID: the tasks whose addresses were recently redirected
	outages  map[string]time.Time // by service: when its RecoveryGrace ends; zero while no task serves
	relays   map[netip.Addr]Relay
}

// watchReturned is how long the host forwards the packets of a task that has returned. The connections that were redirected
// to other tasks break without that. Proxies close idle ones sooner.
const watchReturned = 2 * time.Minute

// RecoveryGrace is how long withdrawn tasks keep their clients once another task serves after an outage of
// their whole service. They have probably recovered too, and only await their next probes.
const RecoveryGrace = 10 * time.Second

// diversion is what remains of a time in which the addresses of a living task led to others.
type diversion struct {
	service string
	until   time.Time
}

// broken reports whether a task's clients should be moved to other tasks.
func (r *record) broken() bool { return r.choice.Broken() && !r.KeepConnections }

// plan decides where the addresses that services have claimed lead:
//
//   - A virtual IP leads to the serving tasks of its service in that network, or else to those that NotReadyNames lists.
//   - So does the address of an ended task, unless the tasks are distinct. Then it refuses connections.
//   - So does that of a task that is handed over, if it has a task to lead to.
//   - So does that of a task that is withdrawn for its health, until it returns: a proxy may never resolve its name again.
//     That does not apply if clients address the tasks by their slots.
//   - So does that of a healthy single replica while its successor or its canary serves: see sharesClients.
//   - These lead only to the task's successor while that serves. A proxy avoids an address for a while
//     after a failed request, so one crash must not fail the requests to all of its addresses.
func (v virtualView) plan() (out redirect.Virtual) {
	holders, serving := v.tasks()
	pools := make(map[poolKey]*redirect.VirtualPool)
	add := func(key poolKey, bridge string, a netip.Addr) {
		if pools[key] == nil {
			pools[key] = &redirect.VirtualPool{Service: key.service, Slot: key.slot, Bridge: bridge, Prefix: key.prefix, Endpoints: serving[key]}
		}
		pools[key].Addrs = append(pools[key].Addrs, a)
	}
	for addr, c := range v.claims {
		if c.ServiceID == "" {
			continue
		}
		holder, held := holders[addr]
		replaceable := replaceable(v.services, c.ServiceID) || v.relays[addr].Published
		for _, a := range []netip.Addr{addr, c.Addr6} {
			i := slices.IndexFunc(v.subnets, func(s redirect.Subnet) bool { return s.Prefix.Contains(a) })
			if i < 0 {
				continue
			}
			key := poolKey{service: c.ServiceID, prefix: v.subnets[i].Prefix}
			endpoints := serving[key]
			diverted := held && v.diverted[holder.ContainerID].service != ""
			mayDivert := held && !holder.KeepConnections && !v.services[c.ServiceID].BySlot
			switch {
			case held && holder.choice.Address == condition.Ended, !held && (c.VIP || c.Ended || v.removed[addr]):
				out.Taken = append(out.Taken, a)
				if !c.VIP && !replaceable {
					continue
				}
			case !held || !replaceable || holder.ServiceID != c.ServiceID:
				continue
			case v.sharesClients(holder, a, key, serving):
				out.Shared, out.Diverted = append(out.Shared, a), append(out.Diverted, a)
				add(key, v.subnets[i].Bridge, a)
				continue
			case len(endpoints) == 0 || slices.Contains(endpoints, a):
				if diverted || v.watch && holder.choice.Address != condition.Live && len(endpoints) == 0 {
					out.Watched = append(out.Watched, a)
				}
				continue
			case holder.choice.Address == condition.HandedOver:
				out.Shared = append(out.Shared, a)
			case mayDivert && holder.choice.Broken() && v.outages[c.ServiceID].IsZero(), mayDivert && diverted:
				out.Shared, out.Diverted = append(out.Shared, a), append(out.Diverted, a)
			case diverted, v.watch && holder.choice.Address != condition.Live:
				out.Watched = append(out.Watched, a)
				continue
			default:
				continue
			}
			add(key, v.subnets[i].Bridge, a)
			key.slot = c.Slot
			if _, occupied := serving[key]; occupied && c.Slot != "" {
				add(key, v.subnets[i].Bridge, a)
			}
		}
	}
	lists := [][]netip.Addr{out.Taken, out.Shared, out.Diverted, out.Watched}
	for _, p := range pools {
		out.Pools, lists = append(out.Pools, *p), append(lists, p.Addrs, p.Endpoints)
	}
	for _, list := range lists {
		slices.SortFunc(list, netip.Addr.Compare)
	}
	slices.SortFunc(out.Pools, redirect.VirtualPool.Compare)
	return out
}

// sharesClients reports whether the address of a healthy task must lead to the pool of its service. A proxy may have
// that address in place of the virtual IP, if the service has one replica. Without the proxy's requests, an update would
// prove neither a successor nor a canary.
func (v virtualView) sharesClients(holder *record, a netip.Addr, pool poolKey, serving map[poolKey][]netip.Addr) bool {
	if v.watch {
		return false // pf would also redirect the open connections, which breaks them
	}
	if !v.services[pool.service].Named || holder.Canary || holder.choice.Address == condition.HandedOver {
		return false
	}
	endpoints := serving[pool]
	slot := poolKey{pool.service, network.SlotOf(holder.Slot, holder.NodeID), pool.prefix}
	if len(endpoints) == 0 || len(endpoints) != len(serving[slot]) {
		return false // no task serves, or other replicas do
	}
	if slices.Contains(endpoints, a) {
		return len(endpoints) > 1 // a canary, or a successor without a probe
	}
	return holder.choice.Reason == condition.ReasonSucceeded || holder.leaves()
}

// replaceable reports whether any task of a service can stand in for another.
func replaceable(services map[string]network.Service, id string) bool {
	service, known := services[id]
	return known && !service.Distinct
}

// localClients returns redirect.Virtual.Local for the backends of this node.
func localClients(shared []netip.Addr, subnets []redirect.Subnet, local iter.Seq[*Backend]) (out []netip.Addr) {
	for _, s := range subnets {
		if !s.Tunnel || len(within(shared, s.Prefix)) == 0 {
			continue
		}
		var here []netip.Addr
		for b := range local {
			for _, e := range b.Endpoints {
				for _, a := range []netip.Addr{e.Addr, e.Addr6} {
					if s.Prefix.Contains(a) {
						here = append(here, a)
					}
				}
			}
		}
		if slices.ContainsFunc(here, func(a netip.Addr) bool { return has(shared, a) }) {
			out = append(out, here...)
		}
	}
	slices.SortFunc(out, netip.Addr.Compare)
	return out
}

func has(sorted []netip.Addr, a netip.Addr) bool {
	_, found := slices.BinarySearchFunc(sorted, a, netip.Addr.Compare)
	return found
}

// poolKey identifies the pool of a service, or of one of its slots, in one address family of a network.
type poolKey struct {
	service string
	slot    network.Slot
	prefix  netip.Prefix
}

// tasks returns the backend that has each IPv4 address, and the endpoints of each pool. A slot whose
// task does not serve has an empty pool, so that a withdrawal changes only tables in pf, and no rules.
func (v virtualView) tasks() (holders map[netip.Addr]*record, serving map[poolKey][]netip.Addr) {
	holders, serving = make(map[netip.Addr]*record), make(map[poolKey][]netip.Addr)
	for _, b := range v.backends {
		for _, e := range b.Endpoints {
			if b.displaces(holders[e.Addr]) {
				holders[e.Addr] = b
			}
		}
	}
	unready := make(map[poolKey][]netip.Addr)
	for _, b := range v.backends {
		slot := network.SlotOf(b.Slot, b.NodeID)
		for _, e := range b.Endpoints {
			for _, s := range v.subnets {
				for _, a := range []netip.Addr{e.Addr, e.Addr6} {
					if b.ServiceID == "" || !s.Prefix.Contains(a) || holders[e.Addr] != b {
						continue
					}
					for _, key := range slices.Compact([]poolKey{{b.ServiceID, slot, s.Prefix}, {b.ServiceID, "", s.Prefix}}) {
						pool := serving[key]
						if b.choice.In(e.pool()) {
							pool = append(pool, a)
						}
						serving[key] = pool
					}
					if key := (poolKey{b.ServiceID, "", s.Prefix}); (target{b, e}).listedUnready() {
						unready[key] = append(unready[key], a)
					}
				}
			}
		}
	}
	for key, addrs := range unready {
		if len(serving[key]) == 0 {
			serving[key] = addrs
		}
	}
	return holders, serving
}

// displaces reports whether a backend gets an address that another one, which may be nil, has too.
func (r *record) displaces(other *record) bool {
	if other == nil || other.choice.Address == condition.Ended {
		return true
	}
	return r.choice.Alive() && !other.choice.Alive()
}

// apply writes the rules, and then draws the packets for their virtual addresses to the host. Unless
// all is set, the last write has succeeded and its effects are intact.
func (r *reconciler) apply(ctx context.Context, rules redirect.Rules, all bool) error {
	t, v := r.table, rules.Virtual
	t.mu.Lock()
	if !redirect.Same(t.virtual, v.Taken) {
		added := slices.DeleteFunc(slices.Clone(v.Taken), func(a netip.Addr) bool { return has(t.virtual, a) })
		t.virtual = applyAddrs(difference[netip.Addr]{add: added}, t.virtual)
	}
	t.mu.Unlock()
	if err := t.cfg.Redirector.Apply(ctx, rules); err != nil {
		return err
	}
	if t.cfg.Addresses != nil && (all || !sameTakeover(*r.written, rules)) {
		if err := t.cfg.Addresses.Take(ctx, v.Taken, slices.Concat(v.Shared, v.Watched)); err != nil {
			return err
		}
	}
	r.relay(ctx, v)
	t.mu.Lock()
	defer t.mu.Unlock()
	t.virtual = v.Taken
	return nil
}

// sameTakeover reports whether both draw the same packets to the host.
func sameTakeover(a, b redirect.Rules) bool {
	v, w := a.Virtual, b.Virtual
	return redirect.Same(a.Subnets, b.Subnets) && redirect.Same(v.Taken, w.Taken) && redirect.Same(v.Shared, w.Shared) && redirect.Same(v.Watched, w.Watched)
}

// filtered reports whether the packet filter decides which connections a backend gets.
func (t *Table) filtered(b Backend) bool {
	return len(b.Ports) > 0 || t.cfg.Addresses != nil && b.ServiceID != "" && len(b.Endpoints) > 0
}

// taken reports whether the packet filter may still redirect an address of a new backend, which another
// container had before; the caller holds the lock.
func (t *Table) taken(b Backend) bool {
	return slices.ContainsFunc(b.Endpoints, func(e Endpoint) bool { return has(t.virtual, e.Addr) })
}

// releaseWait is how long the start of a container waits until its address is no longer redirected.
const releaseWait = 5 * time.Second

// awaitRelease waits for a limited time until the packet filter holds the generation that has a new backend.
func (t *Table) awaitRelease(ctx context.Context, b Backend, gen uint64) {
	ctx, cancel := context.WithTimeout(ctx, releaseWait)
	defer cancel()
	if err := t.progress.wait(ctx, gen); err != nil {
		t.log.Warn("address of a new container still leads to its previous service; retrying", "container", b.Name, "err", err)
	}
}

// namedVIP returns the virtual IP that the names of a service resolve to in a network, or an invalid address.
func (t *Table) namedVIP(serviceID, networkID string) netip.Addr {
	if t.cfg.Addresses == nil {
		return t.vips[vipKey(serviceID, networkID)]
	}
	return t.cfg.Addresses.NamedVIP(serviceID, networkID)
}

func vipKey(serviceID, networkID string) string { return serviceID + " " + networkID }

// claimView is a result of Addresses.Claims. It never changes.
type claimView struct {
	claims   network.Claims
	services map[string]network.Service
	vips     map[string]netip.Addr // those that names resolve to, by vipKey
	relays   map[netip.Addr]Relay
}

// forgetClaims makes currentClaims ask Config.Addresses again; the caller holds the lock. That copies all
// claims, so a verdict does without it.
func (t *Table) forgetClaims() {
	relays := t.relays
	t.claims = sync.OnceValue(func() *claimView {
		if t.cfg.Addresses == nil {
			return (&claimView{vips: t.vips}).addRelays(relays)
		}
		v := &claimView{vips: make(map[string]netip.Addr)}
		v.claims, v.services = t.cfg.Addresses.Claims()
		for a, c := range v.claims {
			if c.VIP && v.services[c.ServiceID].Named {
				v.vips[vipKey(c.ServiceID, c.NetworkID)] = a
			}
		}
		return v.addRelays(relays)
	})
}

// currentClaims returns the claims, which it reads again if fresh is set or they may have changed.
func (t *Table) currentClaims(fresh bool) *claimView {
	t.mu.Lock()
	if fresh {
		t.forgetClaims()
	}
	read := t.claims
	t.mu.Unlock()
	return read()
}

// ClaimsChanged makes the Table look at Config.Addresses again. It does so by itself when a backend
// of this node gets or loses an address, when the subnets change, and at each audit.
func (t *Table) ClaimsChanged() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.forgetClaims()
	t.changed()
}
