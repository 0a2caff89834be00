// SPDX-License-Identifier: BSD-2-Clause

package peertraffic

import (
	"context"
	"errors"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"satld/cluster/peers"
	"satld/internal/model/datapath"
	"satld/traffic"
)

// fakeTunnels loses the probes for some addresses.
type fakeTunnels struct {
	mu     sync.Mutex
	losses map[netip.Addr]datapath.Loss
	err    error
	sent   int
}

func (f *fakeTunnels) PathKind(string) (datapath.Kind, bool) {
	return datapath.Kind{Port: 4789, MTU: 1450}, true
}

func (f *fakeTunnels) Probe(_ context.Context, _ string, probes []datapath.Probe) ([]datapath.Probe, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.sent += len(probes)
	return slices.DeleteFunc(slices.Clone(probes), func(p datapath.Probe) bool {
		return f.losses[p.Addr] == datapath.All || f.losses[p.Addr] == datapath.Large && p.Form == datapath.LargeEcho
	}), f.err
}

// set sets the losses for the first tasks, and returns how many probes were sent since the last call.
func (f *fakeTunnels) set(err error, losses ...datapath.Loss) (sent int) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.losses, f.err, sent, f.sent = make(map[netip.Addr]datapath.Loss), err, f.sent, 0
	for i, loss := range losses {
		f.losses[netip.AddrFrom4([4]byte{10, 1, 0, byte(i + 1)})] = loss
	}
	return sent
}

func TestBrokenPaths(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, _ := simulate(t, "a", "b", "w")
		a, b, tunnels := s.start("a", nil, "m"), s.start("b", nil, "m"), new(fakeTunnels)
		s.tunnels = tunnels
		w := s.start("w", nil, "m")
		onA, onB := s.addTask(a, "web", true), s.addTask(b, "web", true)
		warns := func(want string) {
			t.Helper()
			if got := strings.Join(w.exchange.Paths.Warnings(), "\n"); !strings.Contains(got, want) || want == "" && got != "" {
				t.Errorf("warnings %q, want %q", got, want)
			}
		}
		w.expect("at first", onA, onB)

		tunnels.set(nil, datapath.All)
		time.Sleep(pathInterval + 7*pathRound)
		if synctest.Wait(); w.serves(onA) || w.exchange.Observer.Verdict(onA) != peers.NoPath || !w.choices()[onA].Lost() || w.exchange.Disowned(onA) {
			t.Errorf("the task behind the broken path has the verdict %q", w.exchange.Observer.Verdict(onA))
		}
		warns("allow UDP port 4789")
		b.hangs.Store(true)
		w.expect("a silent daemon is better than a broken path", onB)
		b.hangs.Store(false)

		tunnels.set(nil, datapath.All, datapath.Large)
		w.expect("small packets are better than none", onB)
		tunnels.set(nil, datapath.All, datapath.All)
		w.expect("no pool becomes empty", onA, onB)
		w.editOwn(func([]traffic.Backend) []traffic.Backend {
			return []traffic.Backend{{TaskID: "own", ServiceID: "web", Serving: true, Process: true, Endpoints: []traffic.Endpoint{{NetworkID: "n"}}}}
		})
		w.expect("a local task serves")

		tunnels.set(nil, datapath.Large)
		if w.expect("large packets are lost", onB); w.choices()[onA].Lost() {
			t.Error("connections are reset, although their small packets arrive")
		}
		warns("large packets (1450 bytes)")
		tunnels.set(errors.New("not permitted"), datapath.All, datapath.All)
		w.expect("probes cannot be sent", onA, onB)
		warns("")

		tunnels.set(nil, datapath.All)
		a.hangs.Store(true)
		w.expect("the whole machine is away", onB)
		warns("")
		tunnels.set(nil)
		a.hangs.Store(false)
		w.expect("all is well", onA, onB)

		for range 20 {
			s.addTask(a, "db", true)
		}
		tunnels.set(nil)
		time.Sleep(10 * pathInterval)
		if sent := tunnels.set(nil); sent > 2*11 {
			t.Errorf("%d probes in ten rounds with two nodes", sent)
		}
	})
}
