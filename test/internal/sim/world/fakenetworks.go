// SPDX-License-Identifier: BSD-2-Clause

package world

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/netip"
	"slices"
	"time"

	"github.com/containerd/errdefs"

	"satld/internal/host/sockets"
	"satld/internal/util/loop"
	"satld/network"
	"satld/test/internal/operator"
	"satld/test/internal/promise"
	"satld/traffic"
	"satld/traffic/redirect"
)

// fakeNetworks has the networks of a machine, and the addresses of its containers.
type fakeNetworks struct{ d *daemon }

func (f fakeNetworks) Ensure(_ context.Context, n network.Network) (network.Network, error) {
	defer f.d.table.Nudge()
	n.Bridge = fmt.Sprint("br", n.VNI)
	return n, f.d.act(func(m *machine) error { m.networks[n.ID] = n; return nil })
}

func (f fakeNetworks) Remove(_ context.Context, id string) error {
	defer f.d.table.Nudge()
	return f.d.act(func(m *machine) error {
		for _, lease := range m.leases {
			if slices.ContainsFunc(lease, func(a network.Attachment) bool { return a.NetworkID == id }) {
				return errdefs.ErrConflict.WithMessage("network has containers")
			}
		}
		delete(m.networks, id)
		return nil
	})
}

func (f fakeNetworks) Get(id string) (n network.Network, ok bool) {
	f.d.m.w.locked(func() { n, ok = f.d.m.networks[id] })
	return n, ok
}

func (f fakeNetworks) List() (all []network.Network) {
	f.d.m.w.locked(func() { all = slices.Collect(maps.Values(f.d.m.networks)) })
	return all
}

var errAddressInUse = fmt.Errorf("address already in use: %w", errdefs.ErrConflict)

// Lease waits for a fixed address as long as network.Manager does.
func (f fakeNetworks) Lease(ctx context.Context, id string, places []network.Place) ([]network.Attachment, error) {
	const poll, limit = 250 * time.Millisecond, 2 * time.Minute
	for begun := time.Now(); ; {
		lease, err := f.lease(id, places)
		if !errors.Is(err, errAddressInUse) || !within(limit, begun) {
			return lease, err
		}
		if !loop.Sleep(ctx, poll) {
			return nil, ctx.Err()
		}
	}
}

func (f fakeNetworks) lease(id string, places []network.Place) (lease []network.Attachment, err error) {
	err = f.d.act(func(m *machine) error {
		if lease = slices.Clone(m.leases[id]); lease != nil {
			return nil
		}
		if slices.ContainsFunc(places, m.mustTakeTurns) {
			return errAddressInUse
		}
		for _, p := range places {
			n, ok := m.networks[p.NetworkID]
			if !ok {
				return errdefs.ErrNotFound.WithMessage("no such network: " + p.NetworkID)
			}
			if !p.Addr.IsValid() {
				m.lastLease = m.lastLease.Next()
				p.Addr = m.lastLease
			}
			lease = append(lease, network.Attachment{NetworkID: n.ID, Addr: netip.PrefixFrom(p.Addr, n.Subnet.Bits()), Gateway: n.Gateway})
		}
		m.leases[id] = slices.Clone(lease)
		return nil
	})
	return lease, err
}

func (f fakeNetworks) Attach(ctx context.Context, id string, places []network.Place) (string, []network.Attachment, error) {
	lease, err := f.Lease(ctx, id, places)
	return "/nonexistent/" + id, lease, err
}

func (f fakeNetworks) Attachments(id string) (lease []network.Attachment) {
	f.d.m.w.locked(func() { lease = slices.Clone(f.d.m.leases[id]) })
	return lease
}

func (fakeNetworks) Leave(context.Context, string, string) error { return errors.ErrUnsupported }

func (f fakeNetworks) Detach(_ context.Context, id string) error {
	return f.d.act(func(m *machine) error { delete(m.leases, id); return nil })
}

func (f fakeNetworks) Sweep(_ context.Context, keep map[string]bool) error {
	return f.d.act(func(m *machine) error {
		maps.DeleteFunc(m.leases, func(id string, _ []network.Attachment) bool { return !keep[id] })
		return nil
	})
}

// Sockets lets a drain see the requests of the simulated clients.
func (f fakeNetworks) Sockets(_ context.Context, id string) (s sockets.Sample, err error) {
	f.d.m.w.locked(func() { // also for a frozen daemon, which reads them without changing anything
		p := f.d.m.processes[id]
		if p == nil || f.d.dead {
			err = errdefs.ErrNotFound.WithMessage("No such container: " + id)
			return
		}
		s.Accepted, s.Conns = p.accepted, slices.Concat(p.connections(), p.requestSockets())
	})
	return s, err
}

func (f fakeNetworks) Drop(_ context.Context, id string, conns []sockets.Conn) error {
	return fakeRuntime{d: f.d}.with(id, func(p *process) {
		selected := func(from netip.AddrPort) bool {
			return slices.ContainsFunc(conns, func(c sockets.Conn) bool { return c.Remote == from })
		}
		p.drop(promise.LongRequest, func(r request) bool { return selected(r.from) })
		for m := range p.clients {
			if selected(netip.AddrPortFrom(m.addr, idlePort)) {
				p.reset(m, p.m)
			}
		}
	})
}

// Servers returns the one socket of a process that listens.
func (f fakeNetworks) Servers(_ context.Context, id string, _ bool) (all []sockets.Server, err error) {
	err = fakeRuntime{d: f.d}.with(id, func(p *process) {
		if p.listening() {
			all = []sockets.Server{{Proto: "tcp", Addr: netip.AddrPortFrom(netip.IPv4Unspecified(), operator.ListenPort(p.revision))}}
		}
	})
	return all, err
}

func (f fakeNetworks) Ports(id string) (sockets.Ports, error) { return fakePorts{f.d.m, id}, nil }

// fakePorts tells when a process listens.
type fakePorts struct {
	m  *machine
	id string
}

func (f fakePorts) Listening([]uint16) (ports []uint16, _ error) {
	f.m.w.locked(func() {
		if p := f.m.processes[f.id]; p != nil && p.listening() {
			ports = []uint16{operator.ListenPort(p.revision)}
		}
	})
	return ports, nil
}

func (fakePorts) Close() error { return nil }

func (f fakeNetworks) subnets() (all []redirect.Subnet) {
	for _, n := range f.List() {
		all = append(all, redirect.Subnet{Bridge: n.Bridge, Prefix: n.Subnet, BridgeAddr: n.Gateway, Tunnel: n.VNI != 0})
	}
	return all
}

func (f fakeNetworks) named(id string) traffic.Network {
	n, _ := f.Get(id)
	return traffic.Network{ID: id, Name: n.Name, Overlay: n.VNI != 0, Default: id == network.DefaultID}
}

func (fakeNetworks) CheckPlaces(context.Context, []network.Place) error { return nil }
func (fakeNetworks) Kept(string, network.Owner) netip.Addr              { return netip.Addr{} }
func (fakeNetworks) CloseIdle(string)                                   {}

func (fakeNetworks) DialInside(context.Context, string, netip.AddrPort) (net.Conn, error) {
	return nil, errors.ErrUnsupported // no task is on a LAN
}

func (fakeNetworks) VIP(string, string) netip.Addr { return netip.Addr{} }
