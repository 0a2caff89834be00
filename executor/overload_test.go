// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"context"
	"net/netip"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"satld/healthcheck"
	"satld/healthcheck/probe"
	"satld/internal/host/sockets"
	"satld/internal/model/condition"
	"satld/internal/model/policy"
	"satld/internal/util/loop"
	"satld/traffic"
)

// slowServer passes at once until a time, and then answers with a status after a delay.
type slowServer struct {
	from    time.Time
	hang    time.Duration // from then; it never answers the probes of that time
	delay   time.Duration
	status  string
	waiting atomic.Int32
	most    atomic.Int32 // that have waited at once
}

func (s *slowServer) NewProbe(healthcheck.Settings, probe.Target) probe.Probe { return s }

func (s *slowServer) Attempt(ctx context.Context, o probe.Order) probe.Result {
	o.Started()
	r := probe.Result{Start: time.Now(), End: time.Now()}
	if r.Start.Before(s.from) {
		return r
	}
	s.most.Store(max(s.waiting.Add(1), s.most.Load()))
	defer s.waiting.Add(-1)
	delay := s.delay
	if r.Start.Before(s.from.Add(s.hang)) {
		delay = time.Hour
	}
	loop.Sleep(ctx, min(delay, o.Timeout))
	r.End, r.Outcome = time.Now(), s.status
	if delay > o.Timeout {
		r.Outcome = "timed_out"
	}
	if r.Outcome != "200" {
		r.ExitCode = 1
	}
	return r
}

func TestLateProbe(t *testing.T) {
	const (
		serves    = "serves"
		withdrawn = "withdrawn"
		relieved  = "waits for a successor"
		stopped   = "stopped"
	)
	for _, c := range []struct {
		name, status       string
		hang, delay        time.Duration
		noPreset, withCalm bool
		want               [3]string // after 15 s, 40 s and 10 minutes
		atOnce             int32
	}{
		{name: "a short queue", status: "200", delay: 5 * time.Second, want: [3]string{serves, serves, serves}, atOnce: 2},
		{name: "a long one", status: "200", delay: 28 * time.Second, want: [3]string{relieved, serves, serves}, atOnce: 3},
		{name: "a queue after a hang", status: "200", hang: 20 * time.Second, delay: 5 * time.Second, want: [3]string{relieved, serves, serves}, atOnce: 3},
		{name: "beside a calm task", status: "200", delay: 20 * time.Second, withCalm: true, want: [3]string{relieved, withdrawn, withdrawn}, atOnce: 2},
		{name: "slow errors", status: "500", delay: 5 * time.Second, want: [3]string{stopped, stopped, stopped}, atOnce: 2},
		{name: "a deadlock", delay: time.Hour, want: [3]string{relieved, stopped, stopped}, atOnce: 3},
		{name: "only 503", status: "503", want: [3]string{relieved, stopped, stopped}, atOnce: 1},
		{name: "no preset", status: "200", delay: 5 * time.Second, noPreset: true, want: [3]string{stopped, stopped, stopped}, atOnce: 1},
	} {
		synctest.Test(t, func(t *testing.T) {
			b := newBench(t, withLeader, func(b *bench) {
				b.traffic.backends["other"] = traffic.Backend{ServiceID: "service1", ServiceName: "web", Serving: c.withCalm, Process: true}
			})
			defer b.close()
			b.leader.may = true
			server := &slowServer{from: time.Now().Add(time.Minute), hang: c.hang, delay: c.delay, status: c.status}
			b.node.taskExecutor.probes.newProbe = server.NewProbe
			labels := map[string]string{policy.Label: policy.Production}
			if c.noPreset {
				labels = nil
			}
			running(t, b, everySecond(2), labels)
			var got [3]string
			for i, after := range []time.Duration{15 * time.Second, 40 * time.Second, 10 * time.Minute} {
				time.Sleep(time.Until(server.from.Add(after)))
				now := b.node.List()[0].Condition
				got[i] = map[condition.Verdict]string{condition.Passing: serves, condition.Failing: withdrawn, condition.Replaceable: relieved}[now.Health]
				if now.Stop == condition.Live {
					continue
				}
				got[i] = stopped
				if server.waiting.Load() > 0 {
					t.Errorf("%s: a probe has outlived its task", c.name)
				}
			}
			if got != c.want || server.most.Load() != c.atOnce {
				t.Errorf("%s: %q with %d probes at once, want %q and %d", c.name, got, server.most.Load(), c.want, c.atOnce)
			}
		})
	}
}

// A task that is slow beside a calm one is probably frozen. If it had no calm neighbour at first, a burst may have hit them all.
func TestQueueOfTaskInDoubt(t *testing.T) {
	client := netip.MustParseAddrPort("10.0.0.7:1")
	for calmAfter, reset := range map[time.Duration]bool{0: true, 6 * time.Second: false} {
		synctest.Test(t, func(t *testing.T) {
			b := newBench(t, withLeader, func(b *bench) {
				b.nets = &fakeNetworks{j: b.j, sockets: func() (sockets.Sample, error) {
					return sockets.Sample{Conns: []sockets.Conn{{Remote: client, Inbound: true, Unread: 80}}}, nil
				}}
			})
			defer b.close()
			server := &slowServer{from: time.Now().Add(time.Minute), delay: 28 * time.Second, status: "200"}
			b.node.taskExecutor.probes.newProbe = server.NewProbe
			running(t, b, everySecond(2), map[string]string{policy.Label: policy.Production})
			time.Sleep(time.Until(server.from.Add(calmAfter)))
			b.traffic.mu.Lock()
			b.traffic.backends["other"] = traffic.Backend{ServiceID: "service1", ServiceName: "web", Serving: true, Process: true}
			b.traffic.mu.Unlock()
			time.Sleep(time.Until(server.from.Add(server.delay)))
			if got := b.j.at("drop "+client.String()) >= 0; got != reset {
				t.Errorf("with a calm task after %v: reset %t", calmAfter, got)
			}
		})
	}
}
