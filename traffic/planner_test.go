// SPDX-License-Identifier: BSD-2-Clause

package traffic

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"satld/internal/model/condition"
	"satld/network"
	"satld/traffic/redirect"
)

// fakeAddresses implements Addresses.
type fakeAddresses struct {
	vip      netip.Addr
	claims   network.Claims
	services map[string]network.Service
	taken    []netip.Addr
	reads    int
}

func (f *fakeAddresses) Claims() (network.Claims, map[string]network.Service) {
	f.reads++
	return f.claims, f.services
}
func (f *fakeAddresses) NamedVIP(string, string) netip.Addr                      { return f.vip }
func (f *fakeAddresses) Used([]netip.Addr)                                       {}
func (f *fakeAddresses) Relay(context.Context, []netip.Addr, []netip.Addr) error { return nil }
func (f *fakeAddresses) Take(_ context.Context, taken, _ []netip.Addr) error {
	f.taken = taken
	return nil
}

// steppedTable is a Table whose test takes the place of Run.
type steppedTable struct {
	*Table
	addrs   fakeAddresses
	filter  fakeFilter
	subnets []redirect.Subnet
	loop    *reconciler
	done    context.Context // has ended, so that no change waits
}

func newSteppedTable(watch bool) *steppedTable {
	s := new(steppedTable)
	s.Table = New(Config{
		Redirector: &s.filter, Addresses: &s.addrs, WatchDraining: watch, Logger: slog.New(slog.DiscardHandler),
		Subnets: func() []redirect.Subnet { return s.subnets },
	})
	done, cancel := context.WithCancel(context.Background())
	cancel()
	s.loop, s.done = newReconciler(s.Table), done
	return s
}

// step reconciles at a time that stands still, and waits for the Cut that this starts.
func (s *steppedTable) step() {
	ctx := context.Background()
	s.loop.reconcile(ctx, time.Unix(1, 0))
	if s.loop.cuts.running != nil {
		s.loop.cuts.finish(ctx, <-s.loop.cuts.done())
	}
}

var (
	anyID      = rapid.SampledFrom([]string{"c1", "c2", "c3", "c4", "c5", "c6", "c7-with-a-long-id"})
	anyService = rapid.SampledFrom([]string{"", "a", "b", "c"})
	anyHost    = rapid.ByteRange(2, 5)
	anyNetwork = rapid.ByteRange(0, 1)
)

func addrsIn(net, host byte) (v4, v6 netip.Addr) {
	return netip.AddrFrom4([4]byte{10, 0, net, host}), netip.AddrFrom16([16]byte{0: 0xfd, 1: net, 15: host})
}

// anyRange draws one port or a few consecutive ones, around the border of two blocks.
var anyRange = rapid.Custom(func(t *rapid.T) (ports []redirect.Port) {
	p := redirect.Port{
		Proto:         rapid.SampledFrom([]string{"tcp", "tcp", "udp"}).Draw(t, "proto"),
		HostIP:        rapid.SampledFrom([]netip.Addr{{}, {}, netip.MustParseAddr("192.0.2.1")}).Draw(t, "host"),
		Published:     rapid.Uint16Range(blockSize-2, blockSize+1).Draw(t, "published"),
		Target:        rapid.Uint16Range(80, 81).Draw(t, "target"),
		ProxyProtocol: rapid.Bool().Draw(t, "proxy"),
	}
	for range rapid.IntRange(1, 4).Draw(t, "length") {
		ports = append(ports, p)
		p.Published++
		p.Target++
	}
	return ports
})

// anyBackend draws from so few containers, services, addresses and ports that they often collide.
var anyBackend = rapid.Custom(func(t *rapid.T) Backend {
	flag := func(name string) bool { return rapid.Bool().Draw(t, name) }
	b := Backend{
		ContainerID: anyID.Draw(t, "id"), ServiceID: anyService.Draw(t, "service"), Slot: rapid.Uint64Range(0, 2).Draw(t, "slot"),
		Serving: flag("serving"), Unhealthy: flag("unhealthy"), FailOpen: flag("fail open"), Process: flag("process") || flag("likely a process"), Canary: flag("canary"),
		Failing: flag("failing"),
		Stage:   rapid.SampledFrom([]Stage{"", Draining, HandedOver, Ended}).Draw(t, "stage"),
	}
	s := b.Standing()
	s.AppUnhealthy = flag("application")
	s.Reach.Daemon = rapid.SampledFrom([]condition.Daemon{0, 0, condition.DaemonSilent, condition.DaemonDown}).Draw(t, "daemon")
	s.Reach.Machine = rapid.SampledFrom([]condition.Machine{0, 0, condition.MachineUnconfirmed, condition.MachineLost}).Draw(t, "machine")
	b = b.With(s)
	b.Name, b.ServiceName = "Box-"+b.ContainerID, strings.ToUpper(b.ServiceID)
	for range rapid.IntRange(0, 2).Draw(t, "endpoints") {
		net := anyNetwork.Draw(t, "network")
		e := Endpoint{NetworkID: fmt.Sprint("n", net), Aliases: rapid.SliceOfN(rapid.SampledFrom([]string{"DB", "a"}), 0, 2).Draw(t, "aliases")}
		if e.Addr, e.Addr6 = addrsIn(net, anyHost.Draw(t, "host")); flag("only IPv4") {
			e.Addr6 = netip.Addr{}
		}
		b.Endpoints = append(b.Endpoints, e)
	}
	for range rapid.IntRange(0, 2).Draw(t, "ports") {
		b.Ports = append(b.Ports, anyRange.Draw(t, "range")...)
	}
	return b
})

// change makes any change of what rules and names depend on.
func (s *steppedTable) change(t *rapid.T) {
	// The errors say that the packet filter is not written yet.
	switch rapid.IntRange(0, 10).Draw(t, "change") {
	case 0, 1:
		_ = s.Put(s.done, anyBackend.Draw(t, "local"))
	case 2:
		_ = s.Withdraw(s.done, anyID.Draw(t, "withdrawn"))
	case 3:
		_ = s.Remove(s.done, anyID.Draw(t, "removed"))
	case 4:
		s.UpdateRemote(rapid.SliceOfN(anyBackend, 0, 2).Draw(t, "remote"), rapid.SliceOfN(anyID, 0, 2).Draw(t, "gone"))
	case 5:
		s.SetRemote(rapid.SliceOfN(anyBackend, 0, 4).Draw(t, "all remote"))
	case 6, 7, 8:
		old := s.addrs.claims
		s.addrs.claims = network.Claims{}
		maps.Copy(s.addrs.claims, old)
		a, a6 := addrsIn(anyNetwork.Draw(t, "network"), anyHost.Draw(t, "host"))
		kind := rapid.IntRange(0, 4).Draw(t, "claim")
		owner := network.Owner{ServiceID: anyService.Draw(t, "owner"), Slot: rapid.SampledFrom([]network.Slot{"", "1", "2"}).Draw(t, "slot")}
		if s.addrs.claims[a] = (network.Claim{Owner: owner, Addr6: a6, VIP: kind == 2, Ended: kind == 3}); kind == 4 {
			delete(s.addrs.claims, a)
		}
		s.ClaimsChanged()
	case 9:
		s.addrs.services = rapid.MapOf(anyService, rapid.SampledFrom([]network.Service{{}, {Distinct: true}})).Draw(t, "services")
		s.ClaimsChanged()
	case 10:
		s.subnets = rapid.SliceOfDistinct(rapid.SampledFrom(someSubnets), func(s redirect.Subnet) netip.Prefix { return s.Prefix }).Draw(t, "subnets")
	}
}

var someSubnets = []redirect.Subnet{
	{Bridge: "a", Prefix: netip.MustParsePrefix("10.0.0.0/24"), Tunnel: true},
	{Bridge: "a", Prefix: netip.MustParsePrefix("fd00::/64"), Tunnel: true},
	{Bridge: "b", Prefix: netip.MustParsePrefix("10.0.1.0/24")},
	{Bridge: "b", Prefix: netip.MustParsePrefix("fd01::/64")},
	{Bridge: "b", Prefix: netip.MustParsePrefix("fd01::/64"), Internal: true},
	{Bridge: "c", Prefix: netip.MustParsePrefix("10.0.0.0/16")},
}

// standings returns the backends of all nodes, without the choices.
func (s *steppedTable) standings() []Backend {
	return sorted(s.records(), func(r *record) Backend { return r.Backend })
}

func failingOpen(records []*record) []string {
	open := make(map[string]bool)
	for _, r := range records {
		if r.choice.FailsOpen() {
			open[r.group()] = true
		}
	}
	return slices.Sorted(maps.Keys(open))
}

// After any changes, the packet filter has what a computation from scratch gives.
func TestPlannerAgreesWithPlan(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		s := newSteppedTable(rapid.Bool().Draw(t, "watch"))
		s.subnets, s.addrs.services = someSubnets[:4], map[string]network.Service{"a": {}, "b": {}}
		removed := map[netip.Addr]bool{}
		for range 30 {
			for range rapid.IntRange(1, 3).Draw(t, "changes") {
				s.change(t)
			}
			backends := s.Backends()
			for _, b := range s.ended {
				for _, e := range b.Endpoints {
					removed[e.Addr] = true
				}
			}
			maps.DeleteFunc(removed, func(a netip.Addr, _ bool) bool {
				c, claimed := s.addrs.claims[a]
				return !claimed || c.Ended || slices.ContainsFunc(backends, func(b Backend) bool { return (&record{Backend: b}).has(a) })
			})
			earlier, text := s.filter.rules, fmt.Sprint(s.filter.rules)
			s.step()
			want := Plan(backends, s.subnets)
			want.Pools = planPools(pickAll(s.standings()), s.subnets)
			want.Virtual = virtualView{pickAll(s.standings()), s.subnets, s.addrs.claims, s.addrs.services, removed, s.cfg.WatchDraining, s.loop.planner.diverted, s.loop.planner.outages, nil}.planWhole()
			if !s.filter.rules.Equal(want) || !slices.Equal(s.addrs.taken, want.Virtual.Taken) {
				t.Fatalf("got %+v\nand %v are taken, want %+v", s.filter.rules, s.addrs.taken, want)
			}
			if fmt.Sprint(earlier) != text {
				t.Fatal("rules were modified after they were applied")
			}
			if want.Virtual.Outdates(earlier.Virtual) && !outdates(earlier, want) || want.Virtual.Revives(earlier.Virtual) && !revives(earlier, want) {
				t.Fatalf("a difference is missed between %+v and %+v", earlier.Virtual, want.Virtual)
			}
		}
	})
}

// After any changes, the indexes have what a scan of all backends finds.
func TestCatalogueAgreesWithScan(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		s := newSteppedTable(false)
		for range 30 {
			s.change(t)
			if got, want := openServices(s.Table), failingOpen(pickAll(s.standings())); !slices.Equal(got, want) {
				t.Fatalf("%v fail open, want %v", got, want)
			}
			name := rapid.SampledFrom([]string{"a", "b", "db", "tasks.a", "tasks.db", "canary.b", "canary.db", "a.1", "box-c1", "c7-with-a-lo"}).Draw(t, "name")
			asker, _ := addrsIn(anyNetwork.Draw(t, "network"), anyHost.Draw(t, "host"))
			in := s.scopeOf(asker)
			found := s.named(in, name)
			serving, served := 0, false
			for _, r := range s.records() {
				for _, e := range r.Endpoints {
					if _, visible := in.rank(e.NetworkID); visible && r.match(e, query{name: name}) != noMatch && !slices.Contains(found, r) {
						t.Fatalf("%s is not found as %s", r.ContainerID, name)
					}
				}
				if r.has(asker) != slices.Contains(s.at(asker), r) {
					t.Fatalf("%s is misplaced at %s", r.ContainerID, asker)
				}
				if r.ServiceID == "a" && r.choice.Available() {
					serving++
				}
				served = served || r.ServiceID == "a" && r.choice.Serves()
			}
			if a := s.Availability("a", ""); a.Local+a.Remote != serving || s.Served("a") != served {
				t.Fatalf("%+v and served: %t, want %d and %t", a, s.Served("a"), serving, served)
			}
		}
		s.SetRemote(nil)
		for _, b := range s.Backends() {
			_ = s.Remove(s.done, b.ContainerID)
		}
		if got, want := fmt.Sprint(s.catalogue), fmt.Sprint(newCatalogue()); got != want {
			t.Fatalf("without backends, %s remains", got)
		}
	})
}

// Leases change claims without a call of ClaimsChanged.
func TestUnannouncedClaims(t *testing.T) {
	for name, then := range map[string]func(s *steppedTable, b Backend){
		"new backend":     func(s *steppedTable, b Backend) { b.ContainerID = "other"; _ = s.Put(s.done, b) },
		"other addresses": func(s *steppedTable, b Backend) { b.Endpoints = nil; _ = s.Put(s.done, b) },
		"removal":         func(s *steppedTable, b Backend) { _ = s.Remove(s.done, b.ContainerID) },
		"other subnets":   func(s *steppedTable, _ Backend) { s.subnets = append(s.subnets, someSubnets[1]) },
		"audit":           func(s *steppedTable, _ Backend) { s.loop.auditAt = time.Time{} },
	} {
		s, b := crowded(1)
		s.addrs.claims = nil
		then(s, b)
		if s.step(); len(s.filter.rules.Virtual.Taken) > 0 {
			t.Errorf("%s: the claims are not read again", name)
		}
	}
}

// crowded returns a table with so many services, each with a port, a virtual IP, a task here and two elsewhere.
func crowded(services int) (s *steppedTable, first Backend) {
	s = newSteppedTable(false)
	s.subnets = []redirect.Subnet{{Bridge: "br", Prefix: netip.MustParsePrefix("10.0.0.0/8"), Tunnel: true}}
	s.addrs.claims, s.addrs.services = network.Claims{}, map[string]network.Service{}
	var remote []Backend
	for i := range services {
		id := fmt.Sprint("s", i)
		at := func(slot byte) netip.Addr { return netip.AddrFrom4([4]byte{10, byte(i >> 8), byte(i), slot}) }
		s.addrs.services[id] = network.Service{}
		s.addrs.claims[at(9)] = network.Claim{Owner: network.Owner{ServiceID: id}, VIP: true}
		for slot := byte(1); slot <= 3; slot++ {
			b := Backend{
				ContainerID: fmt.Sprint(id, "-", slot), ServiceID: id, ServiceName: id, Slot: uint64(slot), Serving: true, Process: true,
				Endpoints: []Endpoint{{NetworkID: id, Addr: at(slot), Aliases: []string{"db"}}},
				Ports:     []redirect.Port{{Proto: "tcp", Published: uint16(1000 + i), Target: 80}},
			}
			s.addrs.claims[at(slot)] = network.Claim{Owner: network.Owner{ServiceID: id}}
			if slot > 1 {
				remote = append(remote, b)
			} else if _ = s.Put(s.done, b); i == 0 {
				first = b
			}
		}
	}
	s.SetRemote(remote)
	s.step()
	return s, first
}

// operations are changes that end where they began, and questions.
var operations = map[string]func(s *steppedTable, b Backend){
	"withdraw": func(s *steppedTable, b Backend) {
		_ = s.Withdraw(s.done, b.ContainerID)
		s.step()
		_ = s.Put(s.done, b)
		s.step()
	},
	"remote task": func(s *steppedTable, b Backend) {
		b.ContainerID, b.Endpoints = "other", []Endpoint{{NetworkID: "s0", Addr: netip.AddrFrom4([4]byte{10, 0, 0, 4})}}
		s.UpdateRemote([]Backend{b}, nil)
		s.step()
		s.UpdateRemote(nil, []string{b.ContainerID})
		s.step()
	},
	"query": func(s *steppedTable, b Backend) {
		s.Lookup(b.Endpoints[0].Addr, "db")
		s.Lookup(b.Endpoints[0].Addr, "example.org")
		s.Lookup(netip.Addr{}, b.ServiceName)
		s.Reverse(b.Endpoints[0].Addr, b.Endpoints[0].Addr)
		s.Availability(b.ServiceName, "")
	},
}

func TestWorkDoesNotGrow(t *testing.T) {
	small, b := crowded(30)
	large, _ := crowded(1000)
	reads := large.addrs.reads
	for name, do := range operations {
		few, many := testing.AllocsPerRun(5, func() { do(small, b) }), testing.AllocsPerRun(5, func() { do(large, b) })
		if many > 1.2*few {
			t.Errorf("%s: %.0f allocations beside 30 services, and %.0f beside 1000", name, few, many)
		}
	}
	if large.addrs.reads != reads {
		t.Error("all claims are read, though none can have changed")
	}
	if found := large.named(large.scopeOf(b.Endpoints[0].Addr), "db"); len(found) != 3 {
		t.Errorf("a query looks at %d backends", len(found))
	}
}

func BenchmarkOperations(b *testing.B) {
	for _, services := range []int{30, 300, 10000} {
		s, first := crowded(services)
		for name, do := range operations {
			b.Run(fmt.Sprint(name, "/", services), func(b *testing.B) {
				b.ReportAllocs()
				for b.Loop() {
					do(s, first)
				}
			})
		}
	}
}
