// SPDX-License-Identifier: BSD-2-Clause

package peertraffic

import (
	"context"
	"log/slog"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"satld/cluster/internal/rpc"
	"satld/cluster/peers"
	"satld/internal/util/loop"
	"satld/traffic"
)

// relaying is a node, and its connections to the node "a".
type relaying struct {
	Table
	Conns
	rpc.Sockets
	t        *testing.T
	file     string
	exchange *Exchange
	stop     func()

	mu                  sync.Mutex
	own                 []traffic.Backend
	relayed             []byte // the last byte of each address
	stopped, poweredOff bool   // of "a"
}

func newRelaying(t *testing.T, tasks ...byte) *relaying {
	r := &relaying{t: t, file: filepath.Join(t.TempDir(), "routes.json")}
	r.run(tasks...)
	r.start("self")
	return r
}

func (r *relaying) start(self string) {
	reports := peers.NewReportSequence("boot")
	reports.Overlay = func(id string) bool { return id == "overlay" }
	r.exchange = New(Config{Self: self, Table: r, Conns: r, Sockets: r, Reports: reports, Settings: peers.DefaultSettings(), File: r.file, Log: slog.New(slog.DiscardHandler)})
	r.exchange.Applied.Set(peers.Page{Nodes: []peers.Peer{{ID: "a"}, {ID: self}}})
	r.exchange.restoreRelays()
	ctx, cancel := context.WithCancel(r.t.Context())
	done := loop.Go(func() { r.exchange.followAbsences(ctx) })
	r.stop = func() { cancel(); <-done }
	r.t.Cleanup(r.stop)
	synctest.Wait()
}

func overlayAddr(last byte) netip.Addr { return netip.AddrFrom4([4]byte{10, 1, 0, last}) }

// run replaces the node's tasks.
func (r *relaying) run(tasks ...byte) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.own = nil
	for _, i := range tasks {
		r.own = append(r.own, traffic.Backend{ContainerID: string(rune('a' + i)), ServiceID: "web", Serving: true, Process: true, Endpoints: []traffic.Endpoint{
			{NetworkID: "bridge", Addr: netip.AddrFrom4([4]byte{10, 88, 0, 100 + i})}, {NetworkID: "overlay", Addr: overlayAddr(i)},
		}})
	}
}

// other changes the state of "a", and sends it a report as a stop does.
func (r *relaying) other(stopped, poweredOff bool) {
	r.mu.Lock()
	r.stopped, r.poweredOff = stopped, poweredOff
	r.mu.Unlock()
	if _, err := r.exchange.Confirmer.Send(r.t.Context(), peers.Peer{ID: "a"}, peers.Report{}); (err != nil) != stopped {
		r.t.Errorf("receipt: %v", err)
	}
}

func (r *relaying) expect(when string, after time.Duration, want ...byte) {
	r.t.Helper()
	time.Sleep(after)
	synctest.Wait()
	r.mu.Lock()
	defer r.mu.Unlock()
	if !slices.Equal(r.relayed, want) {
		r.t.Errorf("%s: relays %v, want %v", when, r.relayed, want)
	}
}

func (r *relaying) LocalBackends() ([]traffic.Backend, <-chan struct{}) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.own, nil
}

func (r *relaying) SetRelays(relays []traffic.Relay) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.relayed = nil
	for _, relay := range relays {
		r.relayed = append(r.relayed, relay.Addr.As4()[3])
	}
	slices.Sort(r.relayed)
}

func (r *relaying) CallNode(context.Context, string, string, string, any, any) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.stopped {
		return status.Error(codes.Unavailable, "connection refused")
	}
	return nil
}

func (r *relaying) Dial(context.Context, string) (net.Conn, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.poweredOff {
		return nil, syscall.EHOSTUNREACH
	}
	return nil, syscall.ECONNREFUSED
}

func TestRelaysFollowAnAbsence(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRelaying(t, 1, 2, 3)
		r.run(2, 3)
		r.expect("all nodes confirm", 2*absentUnnoticed)
		r.run(3) // a crash, which no node has to confirm
		r.other(true, false)
		r.expect("a has no daemon", 0, 2, 3)
		r.run(3, 4)
		r.expect("a cannot know the new task", 24*time.Hour, 2, 3)
		r.stop()
		r.start("self")
		r.expect("after a restart", time.Minute, 2, 3)
		r.other(false, false)
		r.expect("a is back, with connections to the ended task", time.Minute, 2)
		r.expect("these have had their time", relayLinger)
		if _, err := os.Stat(r.exchange.relaysPath()); !os.IsNotExist(err) {
			t.Errorf("the file is left: %v", err)
		}
	})
}

func TestRelaysEnd(t *testing.T) {
	for name, change := range map[string]func(*relaying){
		"the machine is off":  func(r *relaying) { r.other(true, true) },
		"the node is removed": func(r *relaying) { r.exchange.Applied.Set(peers.Page{Nodes: []peers.Peer{{ID: "self"}}}) },
		"in another cluster":  func(r *relaying) { r.stop(); r.start("other") },
		"a node has got the address": func(r *relaying) {
			e := &peers.Entry{NodeID: "new", Backend: traffic.Backend{ContainerID: "node.new", Endpoints: []traffic.Endpoint{{Addr: overlayAddr(1)}}}}
			r.exchange.held.take("self", peers.Items{e.Key(): {Entry: e}})
		},
		"the file is damaged": func(r *relaying) {
			r.stop()
			if err := os.WriteFile(r.exchange.relaysPath(), []byte(`{"Self":"self","Rel`), 0o600); err != nil {
				r.t.Fatal(err)
			}
			r.start("self")
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			r := newRelaying(t, 1)
			r.other(true, false)
			r.expect(name+", before", time.Minute, 1)
			change(r)
			r.expect(name, time.Minute)
		})
	}
}
