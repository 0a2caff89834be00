// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"net/netip"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/moby/swarmkit/v2/api"

	"satld/healthcheck"
	"satld/internal/host/sockets"
	"satld/traffic"
)

func TestConnectionsOfWithdrawnTask(t *testing.T) {
	idle, busy, sibling, probe := netip.MustParseAddrPort("10.0.0.7:1"), netip.MustParseAddrPort("10.0.0.7:2"), netip.MustParseAddrPort("10.0.0.8:3"), netip.MustParseAddrPort("10.0.0.1:4")
	sample := sockets.Sample{Conns: []sockets.Conn{
		{Remote: idle, Inbound: true, Idle: time.Hour}, {Remote: busy, Inbound: true, Unanswered: true}, {Remote: sibling, Inbound: true, Idle: time.Hour},
		{Remote: probe, Inbound: true, Idle: time.Hour}, {Remote: netip.MustParseAddrPort("10.0.0.9:5432"), Idle: time.Hour},
	}}
	for _, c := range []struct {
		name        string
		labels      map[string]string
		alone       bool
		soon, later []netip.AddrPort // closed after 10 s and after 30 s
	}{
		{name: "another task serves", soon: []netip.AddrPort{idle}, later: []netip.AddrPort{idle, busy}},
		{name: "with a drain time", labels: drainOf("3s"), soon: []netip.AddrPort{idle, busy}, later: []netip.AddrPort{idle, busy}},
		{name: "the last task", alone: true},
		{name: "keeps them", labels: map[string]string{healthcheck.LabelKeepConnections: "true"}},
	} {
		synctest.Test(t, func(t *testing.T) {
			b := newBench(t, func(b *bench) {
				b.nets = &fakeNetworks{j: b.j, sockets: func() (sockets.Sample, error) { return sockets.Sample{Conns: slices.Clone(sample.Conns)}, nil }}
				b.traffic.backends["other"] = traffic.Backend{
					ServiceID: "service1", ServiceName: "web", Serving: !c.alone, Process: true, Endpoints: []traffic.Endpoint{{Addr: sibling.Addr()}},
				}
			})
			defer b.close()
			bad, task := failingSwitch(b), webTask(everySecond(1))
			task.ServiceAnnotations.Labels, task.Spec.GetContainer().Labels = c.labels, map[string]string{"satl.health.action": "unroute"}
			if err := prepared(t, b, task).Start(t.Context()); err != nil {
				t.Fatal(err)
			}
			ctr, _ := b.node.taskExecutor.registry.byID(taskContainerID("task1"))
			ctr.probing.Store(probe, true)
			expect := func(after time.Duration, want []netip.AddrPort) {
				t.Helper()
				time.Sleep(after)
				var got []netip.AddrPort
				for _, conn := range sample.Conns {
					if b.j.at("drop "+conn.Remote.String()) >= 0 {
						got = append(got, conn.Remote)
					}
				}
				if !slices.Equal(got, want) {
					t.Errorf("%s: closed %v, want %v", c.name, got, want)
				}
			}
			expect(time.Minute, nil)
			bad.Store(true)
			expect(10*time.Second, c.soon)
			expect(20*time.Second, c.later)
		})
	}
}

func TestEjectionWithCommandProbe(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		closed, reopened := time.Now().Add(time.Minute), time.Now().Add(2*time.Minute)
		b := newBench(t, func(b *bench) {
			b.nets = &fakeNetworks{j: b.j, sockets: func() (s sockets.Sample, _ error) {
				if now := time.Now(); now.Before(closed) || now.After(reopened) {
					s.Listeners = []netip.AddrPort{netip.AddrPortFrom(netip.Addr{}, 80)}
				}
				return s, nil
			}}
		})
		defer b.close()
		bad, id := failingSwitch(b), taskContainerID("task1")
		task, c := running(t, b, everySecond(30), map[string]string{healthcheck.LabelEject: "true"})
		expect := func(at time.Time, want string) {
			t.Helper()
			time.Sleep(time.Until(at))
			synctest.Wait()
			s := b.node.List()[0]
			if !strings.HasPrefix(s.NotServing, want) || b.traffic.backend(id).Failing != (want != "") || s.Health.Status == healthcheck.Unhealthy {
				t.Fatalf("%q and %v, want %q without a verdict", s.NotServing, s.Health.Status, want)
			}
		}
		expect(closed, "")
		expect(closed.Add(time.Second), "ejected: it no longer listens on port 80")
		expect(reopened.Add(time.Second), "")
		bad.Store(true)
		expect(time.Now().Add(2*time.Second), "ejected: its last probe failed")

		unlabelled := task.Copy()
		unlabelled.ServiceAnnotations.Labels = nil
		if err := c.Update(t.Context(), unlabelled); err != nil {
			t.Fatal(err)
		}
		expect(time.Now().Add(2*time.Second), "")
	})
}

// New checks have never seen the port open.
func TestClosedPortIsRemembered(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		closed, reopened := time.Now().Add(time.Minute), time.Now().Add(time.Hour)
		b := newBench(t, func(b *bench) {
			b.nets = &fakeNetworks{j: b.j, sockets: func() (s sockets.Sample, _ error) {
				if now := time.Now(); now.Before(closed) || now.After(reopened) {
					s.Listeners = []netip.AddrPort{netip.AddrPortFrom(netip.Addr{}, 80)}
				}
				return s, nil
			}}
		})
		defer b.close()
		expect := func(when string, at time.Time, failing bool) {
			t.Helper()
			time.Sleep(time.Until(at) + 5*time.Second)
			if got := b.traffic.backend(taskContainerID("task1")).Failing; got != failing {
				t.Errorf("%s: failing is %t", when, got)
			}
		}
		task, c := running(t, b, nil, map[string]string{healthcheck.LabelEject: "true"})
		expect("after the port has closed", closed, true)

		unlabelled := task.Copy()
		unlabelled.ServiceAnnotations.Labels = nil
		for _, version := range []*api.Task{unlabelled, task} {
			if err := c.Update(t.Context(), version); err != nil {
				t.Fatal(err)
			}
			expect("after a change of the label", time.Now(), version == task)
		}
		b.close()
		b.open()
		expect("after a restart", time.Now(), true)
		expect("after the port has opened", reopened, false)
	})
}
