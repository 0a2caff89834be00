// SPDX-License-Identifier: BSD-2-Clause

package resolver

import (
	"fmt"
	"log/slog"
	"maps"
	"net"
	"net/netip"
	"reflect"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"satld/traffic"
)

// pair is the names of a daemon, and its standby.
type pair struct {
	names
	listeners map[key]listenerState
	network   string // the name of each
	copied    copied
	standby   Standby
}

func newPair(remote int) *pair {
	p := &pair{listeners: map[key]listenerState{}}
	p.Table = traffic.New(traffic.Config{
		Network: func(id string) traffic.Network { return traffic.Network{ID: id, Name: p.network} },
		Logger:  slog.New(slog.DiscardHandler),
	})
	p.services = new(Services)
	p.SetRemote(tasks(100, remote))
	return p
}

func tasks(first, count int) (out []traffic.Backend) {
	for i := first; i < first+count; i++ {
		out = append(out, traffic.Backend{
			ContainerID: fmt.Sprintf("%064d", i), ServiceName: "web", Process: true, Serving: true,
			Endpoints: []traffic.Endpoint{{NetworkID: fmt.Sprint("net", min(i, 5)), Addr: netip.AddrFrom4([4]byte{10, 0, byte(i >> 8), byte(i)})}},
		})
	}
	return out
}

// update passes the next message to the standby, and returns it.
func (p *pair) update(t rapid.TB) message {
	listeners := maps.Clone(p.listeners)
	if reflect.DeepEqual(listeners, p.copied.state.Listeners) {
		listeners = nil
	}
	m, err := p.copied.next(&p.names, listeners)
	if err == nil {
		err = p.standby.handle(nil, m)
	}
	if err != nil {
		t.Fatal(err)
	}
	return m
}

// check compares what the standby would give to the next daemon with the daemon's state.
func (p *pair) check(t rapid.TB) {
	body, err := p.standby.replica.whole()
	if err != nil {
		t.Fatal(err)
	}
	got, err := decode[state](body)
	if err != nil {
		t.Fatal(err)
	}
	want := state{Names: p.Snapshot(), Listeners: p.listeners}
	want.Names.Services = p.services.known()
	for _, s := range []state{got, want} {
		slices.SortFunc(s.Names.Backends, func(a, b traffic.Backend) int { return strings.Compare(a.ContainerID, b.ContainerID) })
	}
	if fmt.Sprint(got) != fmt.Sprint(want) {
		t.Fatalf("the standby has %v, want %v", got, want)
	}
}

func TestChangesLeadToTheState(t *testing.T) {
	ctx := t.Context()
	rapid.Check(t, func(t *rapid.T) {
		p := newPair(40)
		for range 12 {
			b := tasks(rapid.IntRange(1, 3).Draw(t, "task"), 1)[0]
			var err error
			switch on := rapid.Bool().Draw(t, "on"); rapid.IntRange(0, 7).Draw(t, "change") {
			case 0:
				b.Serving = on
				err = p.Put(ctx, b)
			case 1:
				err = p.Withdraw(ctx, b.ContainerID)
			case 2:
				err = p.Remove(ctx, b.ContainerID)
			case 3:
				b.Serving = on
				p.UpdateRemote([]traffic.Backend{b}, nil)
			case 4:
				p.UpdateRemote(nil, []string{b.ContainerID})
			case 5:
				if p.listeners[key(b.ContainerID)] = (listenerState{Addr: netip.AddrPortFrom(b.Endpoints[0].Addr, port)}); !on {
					delete(p.listeners, key(b.ContainerID))
				}
			case 6:
				p.network = fmt.Sprint(on)
			case 7:
				p.services.Find = func(string) []traffic.Backend { return map[bool][]traffic.Backend{true: {b}}[on] }
				p.services.Named("idle")
			}
			if err != nil {
				t.Fatal(err)
			}
			if rapid.Bool().Draw(t, "sent") {
				p.update(t)
			}
		}
		p.update(t)
		p.check(t)
	})
}

// Changes apply only to the state that their own connection has sent.
func TestChangesAfterAnotherState(t *testing.T) {
	var s Standby
	earlier, current := new(net.UnixConn), new(net.UnixConn)
	for _, c := range []*net.UnixConn{current, earlier} {
		if err := s.handle(c, message{kind: kindState}); err != nil {
			t.Fatal(err)
		}
	}
	for _, k := range []kind{kindChanges, kindAlive} {
		if s.handle(current, message{kind: k}) == nil {
			t.Errorf("a message of kind %d leaves the daemon believing that its names are there", k)
		}
	}
}

func TestMessagesDoNotGrow(t *testing.T) {
	var sizes []int
	for _, remote := range []int{30, 5000} {
		p := newPair(remote)
		p.update(t)
		if m := p.update(t); m.kind != kindAlive {
			t.Errorf("a message of kind %d without a change", m.kind)
		}
		if err := p.Put(t.Context(), tasks(99, 1)[0]); err != nil {
			t.Fatal(err)
		}
		sizes = append(sizes, len(p.update(t).body))
		p.SetRemote(tasks(10000, remote)) // at the larger size, more than the table remembers
		p.update(t)
		p.check(t)
	}
	if sizes[0] != sizes[1] {
		t.Errorf("a change takes %d bytes beside 30 backends, and %d beside 5000", sizes[0], sizes[1])
	}
}
