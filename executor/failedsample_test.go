// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"context"
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"satld/executor/internal/stop"
	"satld/internal/host/sockets"
	"satld/traffic"
)

// failSamples makes samples of sockets time out for a while. Later ones have the given connections.
func failSamples(b *bench, lasting time.Duration, then ...sockets.Conn) {
	begun := time.Now()
	b.nets.sockets = func() (sockets.Sample, error) {
		if time.Since(begun) < lasting {
			return sockets.Sample{}, context.DeadlineExceeded
		}
		return sockets.Sample{Accepted: 7, Conns: append([]sockets.Conn(nil), then...)}, nil
	}
}

func TestFailedSampleEndsNoDrain(t *testing.T) {
	for lasting, want := range map[time.Duration]time.Duration{time.Second: stop.QuietTime, time.Hour: stop.DrainLimit + stop.SettleLimit} {
		synctest.Test(t, func(t *testing.T) {
			b, c := inUse(t, nil, nil, func(b *bench) { b.jails = true })
			defer b.close()
			failSamples(b, lasting)
			if took := timeToStop(t, c); took != want {
				t.Errorf("samples fail for %v: stopped after %v, want %v", lasting, took, want)
			}
		})
	}
}

func TestFailedSampleDelaysNoKill(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, c := inUse(t, nil, nil, func(b *bench) { b.jails = true })
		defer b.close()
		failSamples(b, time.Hour)
		begun := time.Now()
		if err := c.Terminate(t.Context()); err != nil || time.Since(begun) != 0 {
			t.Errorf("killed after %v: %v", time.Since(begun), err)
		}
	})
}

func TestFailedSampleEndsNoDelivery(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t)
		defer b.close()
		_, c := running(t, b, nil, drainOf("0s"))
		failSamples(b, time.Hour)
		timeToStop(t, c)
		for _, want := range []bool{false, true} { // the grace period is 2 s
			time.Sleep(1500 * time.Millisecond)
			if cut := b.j.at("remove") >= 0; cut != want {
				t.Errorf("connections are cut: %t, want %t", cut, want)
			}
		}
	})
}

func TestFailedSampleLeavesNoConnection(t *testing.T) {
	for _, lostMachine := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			b := newBench(t, func(b *bench) {
				b.nets = &fakeNetworks{j: b.j}
				b.traffic.backends["other"] = traffic.Backend{ServiceID: "service1", ServiceName: "web", Serving: true, Process: true}
				failSamples(b, time.Minute, sockets.Conn{Remote: neighbour, Inbound: true, Idle: time.Hour})
			})
			defer b.close()
			begun := time.Now()
			bad, task := failingSwitch(b), webTask(everySecond(1))
			task.Spec.GetContainer().Labels = map[string]string{"satl.health.action": "unroute"}
			if err := prepared(t, b, task).Start(t.Context()); err != nil {
				t.Fatal(err)
			}
			bad.Store(!lostMachine)
			time.Sleep(time.Minute - time.Second - time.Since(begun))
			if lostMachine {
				b.node.ResetConnections([]netip.Addr{neighbour.Addr()})
			}
			time.Sleep(10 * time.Second)
			if b.j.at("drop "+neighbour.String()) < 0 {
				t.Errorf("lost machine: %t: the connection is still open", lostMachine)
			}
		})
	}
}
