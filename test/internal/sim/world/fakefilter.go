// SPDX-License-Identifier: BSD-2-Clause

package world

import (
	"context"
	"errors"
	"net/netip"
	"slices"
	"time"

	"satld/network"
	"satld/test/internal/operator"
	"satld/test/internal/schedule"
	"satld/traffic/redirect"
)

// fakeFilter is the packet filter of a machine, for published ports and virtual addresses over IPv4.
type fakeFilter struct{ d *daemon }

func (f fakeFilter) Apply(_ context.Context, rules redirect.Rules) error {
	pools := map[uint16][]netip.AddrPort{}
	for _, pool := range rules.Pools {
		if !pool.Key().IPv6() {
			pools[pool.Published] = pool.Endpoints
		}
	}
	return f.d.act(func(m *machine) error {
		before := m.pools
		m.pools, m.relays, m.virtual = pools, relaysOf(rules.Virtual), rules.Virtual
		for _, name := range schedule.Services {
			if port := operator.Port(name); !slices.Equal(before[port], pools[port]) {
				m.w.logf("    %v routes %s to %v", m.name, name, m.pool(name))
			}
		}
		for _, p := range m.processes {
			routed := slices.Contains(m.pool(p.service.name), p)
			if p.routed && !routed {
				p.withdrawn = time.Now()
			}
			if routed && p.entered.IsZero() {
				p.entered = time.Now()
			}
			if routed && !p.routed {
				p.returned = time.Now()
			}
			p.routed = routed
		}
		return nil
	})
}

func (fakeFilter) Audit(context.Context) (bool, error)        { return true, nil }
func (fakeFilter) Cut(context.Context, []redirect.Flow) error { return nil }
func (fakeFilter) Watch(context.Context, func()) error        { return nil }
func (fakeFilter) Clear(context.Context) error                { return errors.ErrUnsupported }

// pool returns the processes to which the machine sends the requests for a service. An address
// that none ever had yields nil.
func (m *machine) pool(name string) (pool []*process) {
	for _, e := range m.pools[operator.Port(name)] {
		pool = append(pool, m.processAt(e.Addr()))
	}
	return pool
}

// redirect returns the addresses to which the machine leads its containers' connections to an address. None means that it refuses them.
func (m *machine) redirect(addr netip.Addr) []netip.Addr {
	for _, p := range m.virtual.Pools { // that of a slot comes first
		if slices.Contains(p.Addrs, addr) && len(p.Endpoints) > 0 {
			return p.Endpoints
		}
	}
	if slices.Contains(m.virtual.Taken, addr) {
		return nil
	}
	return []netip.Addr{addr}
}

// processAt returns the process that was last started with an address.
func (m *machine) processAt(addr netip.Addr) (last *process) {
	local := m.networks[network.DefaultID].Subnet.Contains(addr)
	for _, s := range m.w.services {
		for _, p := range s.processes {
			if slices.Contains(p.addrs, addr) && (!local || p.m == m) && (last == nil || p.started.After(last.started)) {
				last = p
			}
		}
	}
	return last
}
