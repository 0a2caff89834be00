// SPDX-License-Identifier: BSD-2-Clause

package traffic

import (
	"net/netip"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"satld/internal/model/condition"
	"satld/network"
	"satld/traffic/redirect"
)

func failing(b *Backend) { b.Serving, b.Failing = true, true }

func inPenalty(b *Backend) { *b = b.With(condition.Standing{Checks: condition.InPenalty}) }

func appUnhealthy(b *Backend) { *b = b.With(condition.Standing{AppUnhealthy: true}) }

// The limit holds for the tasks of all nodes together, in pools and in names.
func TestEjection(t *testing.T) {
	f := new(fakeFilter)
	bubble(t, f, func(t *testing.T, tab *Table) {
		for _, step := range []struct {
			name   string
			own    Backend
			others []Backend
			want   []byte
		}{
			{"the only one", task(2, failing), nil, []byte{2}},
			{"one of two", task(2, failing), []Backend{task(3, serving)}, []byte{3}},
			{"both", task(2, failing), []Backend{task(3, failing)}, []byte{2, 3}},
			{"on another node", task(2, serving), []Backend{task(3, failing)}, []byte{2}},
			{"two of three", task(2, failing), []Backend{task(3, failing), task(4, serving)}, []byte{3, 4}},
			{"two of four", task(2, failing), []Backend{task(3, failing), task(4, serving), task(5, serving)}, []byte{4, 5}},
			{"one is in its penalty time", task(2, inPenalty), []Backend{task(3, serving), task(4, serving)}, []byte{3, 4}},
			{"and another breaks", task(2, inPenalty), []Backend{task(3, failing), task(4, serving)}, []byte{2, 4}},
			{"the others are withdrawn", task(2, failing), []Backend{task(3, unhealthy), task(4, unhealthy)}, []byte{2}},
			{"beside another service", task(2, failing), []Backend{task(3, serving, service("web2"), func(b *Backend) { b.Ports = nil })}, []byte{2}},
			{"all pass", task(2, serving), []Backend{task(3, serving)}, []byte{2, 3}},
		} {
			tab.SetRemote(step.others)
			if err := tab.Put(t.Context(), step.own); err != nil {
				t.Fatal(err)
			}
			synctest.Wait()
			var want, pool []netip.Addr
			for _, n := range step.want {
				want = append(want, addr(n))
			}
			f.with(func() {
				for _, e := range f.rules.Endpoints(step.own.Ports[0].Key()) {
					pool = append(pool, e.Addr())
				}
			})
			named, _ := tab.Lookup(netip.Addr{}, "web")
			standby, _ := tab.Snapshot().Table().Lookup(netip.Addr{}, "web")
			own, _ := tab.Choice(step.own.ContainerID)
			ejected := own.Reason == condition.ReasonEjected
			if !slices.Equal(pool, want) || !slices.Equal(named, want) || !slices.Equal(standby, want) || ejected == slices.Contains(want, addr(2)) {
				t.Errorf("%s: pool %v, name %v, in a snapshot %v; want %v", step.name, pool, named, standby, want)
			}
		}
	})
}

func TestOnlyPortsAvoidAnUnhealthyApplication(t *testing.T) {
	tab := New(Config{})
	tab.SetRemote([]Backend{task(2, serving), task(3, appUnhealthy)})
	for _, pool := range tab.Pools() {
		if len(pool.Endpoints) != 1 || pool.Endpoints[0].Addr() != addr(2) {
			t.Errorf("pool %s has %v", pool.Key(), pool.Endpoints)
		}
	}
	for _, names := range []*Table{tab, tab.Snapshot().Table()} {
		if named, _ := names.Lookup(netip.Addr{}, "web"); len(named) != 2 {
			t.Errorf("the name leads to %v", named)
		}
	}
}

func TestDiversionOverTime(t *testing.T) {
	f := new(fakeFilter)
	bubble(t, f, func(t *testing.T, tab *Table) {
		for _, step := range []struct {
			name              string
			own, other        func(*Backend)
			after             time.Duration
			diverted, watched int
		}{
			{"both fail", unhealthy, unhealthy, time.Minute, 0, 0},
			{"the other has just recovered", unhealthy, serving, RecoveryGrace - time.Second, 0, 0},
			{"it does not follow", unhealthy, serving, 10 * watchReturned, 1, 0},
			{"it has returned", serving, serving, watchReturned - time.Second, 0, 1},
			{"long ago", serving, serving, time.Minute, 0, 0},
			{"it fails alone", unhealthy, serving, time.Millisecond, 1, 0},
		} {
			tab.SetRemote([]Backend{task(2, step.own), task(3, step.other)})
			time.Sleep(step.after)
			f.with(func() {
				if v := f.rules.Virtual; len(v.Diverted) != step.diverted || len(v.Watched) != step.watched {
					t.Errorf("%s: %+v", step.name, v)
				}
			})
		}
	}, func(c *Config) {
		c.Subnets = func() []redirect.Subnet {
			return []redirect.Subnet{{Bridge: "br", Prefix: netip.PrefixFrom(addr(0), 24)}}
		}
		c.Addresses = &fakeAddresses{claims: network.Claims{addr(2): {Owner: network.Owner{ServiceID: "s-web"}}}, services: map[string]network.Service{"s-web": {}}}
	})
}

func TestConnectionsToLostMachine(t *testing.T) {
	f, told := new(fakeFilter), make(chan []netip.Addr, 9)
	lost := func(b *Backend) { b.Lost, b.Stage = true, HandedOver }
	cuts := func() (n int) {
		synctest.Wait()
		f.with(func() {
			for _, flow := range f.cuts {
				if flow.Lost == addr(2) {
					n++
				}
			}
		})
		return n
	}
	bubble(t, f, func(t *testing.T, tab *Table) {
		play := func(b Backend, d time.Duration) {
			tab.SetRemote([]Backend{b, task(3, serving)})
			time.Sleep(d)
		}
		play(task(2, lost), lostAfter-time.Millisecond)
		if play(task(2, serving), time.Minute); cuts()+len(told) > 0 {
			t.Fatal("connections are reset after a short interruption")
		}
		if play(task(2, lost), lostAfter); cuts() != 1 || len(told) != 1 || !slices.Equal(<-told, []netip.Addr{addr(2)}) {
			t.Fatalf("%d cuts after the loss", cuts())
		}
		if play(task(2, serving), time.Minute); cuts() != 1 {
			t.Error("the cut is repeated after the machine's return")
		}
	}, func(c *Config) { c.Lost = func(addrs []netip.Addr) { told <- addrs } })
}

func TestConnectionsToLastTaskOutOfReach(t *testing.T) {
	for name, c := range map[string]struct {
		machine condition.Machine
		then    []Backend
		reset   bool
	}{
		"it ends":              {condition.MachineLost, []Backend{task(2, ended)}, true},
		"it is removed":        {condition.MachineLost, nil, true},
		"it returns":           {condition.MachineLost, []Backend{task(2, serving)}, false},
		"it ends within reach": {condition.MachinePresent, nil, false},
	} {
		told := make(chan []netip.Addr, 9)
		bubble(t, new(fakeFilter), func(t *testing.T, tab *Table) {
			tab.SetRemote([]Backend{task(2).With(condition.Standing{Reach: condition.Reach{Machine: c.machine}})})
			if time.Sleep(time.Minute); len(told) > 0 {
				t.Fatalf("%s: the last task has lost its connections", name)
			}
			tab.SetRemote(c.then)
			if time.Sleep(lostAfter / 2); (len(told) == 1) != c.reset {
				t.Errorf("%s: %d resets", name, len(told))
			}
		}, func(c *Config) { c.Lost = func(addrs []netip.Addr) { told <- addrs } })
	}
}
