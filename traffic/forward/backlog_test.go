// SPDX-License-Identifier: BSD-2-Clause

package forward

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"net/netip"
	"slices"
	"testing"

	"satld/test/testutil"
	"satld/traffic/redirect"
)

// longRange is more ports than Apply changes itself.
const longRange = 3 * mostAtOnce

// rangeTo returns the pools of consecutive ports that lead to one container.
func rangeTo(container, proto string, first, n int) (out []redirect.Pool) {
	for i := range n {
		out = append(out, redirect.Pool{
			Port:      redirect.Port{Proto: proto, HostIP: loopback, Published: uint16(first + i)},
			Endpoints: []netip.AddrPort{netip.AddrPortFrom(netip.MustParseAddr(container), 9)},
		})
	}
	return out
}

// stepped returns a Forwarder whose backlog advances only when the test says so.
func stepped(t *testing.T, cfg Config) *Forwarder {
	cfg.Logger = slog.New(slog.DiscardHandler)
	f := New(cfg)
	t.Cleanup(func() { must(t, f.Run(t.Context())) }) // the context has ended by then
	return f
}

func drain(f *Forwarder) {
	for f.advance() {
		continue
	}
}

func portsOf(pools []redirect.Pool) (ports []redirect.Port) {
	for _, p := range pools {
		ports = append(ports, p.Port)
	}
	return ports
}

// waits reports whether AwaitPorts would block.
func waits(f *Forwarder, pools []redirect.Pool) bool {
	ended, end := context.WithCancel(context.Background())
	end()
	return f.AwaitPorts(ended, portsOf(pools)) != nil
}

// attempted counts the pools whose port leads to their endpoints, or is in use by another program.
func attempted(f *Forwarder, pools []redirect.Pool) (n int) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, want := range pools {
		p := f.ports[numberOf(want.Key())]
		if p == nil {
			continue
		}
		if s := p.sockets[want.HostIP]; s != nil && s.pool.Equal(want) || len(p.failures) > 0 {
			n++
		}
	}
	return n
}

func TestOtherServicesDoNotWaitForARange(t *testing.T) {
	for _, proto := range []string{"udp", "tcp"} {
		f, port := stepped(t, Config{}), testutil.FreePort(t)
		var before []redirect.Pool
		for i, step := range []struct {
			name string
			many []redirect.Pool
		}{
			{"starts", rangeTo("127.0.0.12", proto, 7000, longRange)},
			{"is updated", rangeTo("127.0.0.13", proto, 7000, longRange)},
			{"is removed", nil},
		} {
			web := at(port, serve(t, byte(2+i)))
			must(t, f.Apply(t.Context(), pools(append(slices.Clone(step.many), web)...)))
			if name, err := ask(t, loopback, port); name != string(rune('2'+i)) || waits(f, []redirect.Pool{web}) {
				t.Errorf("while the %s range %s, the other service answers %q, %v, or has to wait", proto, step.name, name, err)
			}
			own := slices.Concat(before, step.many)
			if !waits(f, own) {
				t.Errorf("the %s range %s, and does not wait for its sockets", proto, step.name)
			}
			drain(f)
			if n := attempted(f, step.many); n != len(step.many) || waits(f, own) {
				t.Errorf("the %s range %s, and %d of %d ports follow", proto, step.name, n, len(step.many))
			}
			before = step.many
		}
		if len(f.ports) != 1 {
			t.Errorf("%d ports are left", len(f.ports))
		}
	}
}

func TestRestingRangeIsLeftAlone(t *testing.T) {
	looked := map[uint16]bool{}
	f := stepped(t, Config{Yields: func(_ string, at netip.AddrPort) bool {
		looked[at.Port()] = true
		return false
	}})
	many, port := rangeTo("127.0.0.12", "udp", 7300, longRange), testutil.FreePort(t)
	must(t, f.Apply(t.Context(), pools(many...)))
	drain(f)
	if w := f.Warnings(); len(w) > 0 {
		t.Skipf("each Apply retries a port that is in use: %v", w)
	}
	clear(looked)
	rules := pools(append(many, at(port, serve(t, 2)))...)
	rules.Subnets = []redirect.Subnet{{Bridge: "b", Prefix: netip.MustParsePrefix("10.88.0.0/20")}}
	must(t, f.Apply(t.Context(), rules))
	if len(looked) != 1 || f.advance() {
		t.Errorf("a new service in a new network has touched %d ports, or left a backlog", len(looked))
	}
}

func TestRangesTakeTurns(t *testing.T) {
	f := stepped(t, Config{})
	long, short := rangeTo("127.0.0.12", "udp", 7500, longRange), rangeTo("127.0.0.13", "udp", 7700, mostAtOnce+1)
	must(t, f.Apply(t.Context(), pools(long...)))
	must(t, f.Apply(t.Context(), pools(slices.Concat(long, short)...)))
	for waits(f, short) {
		f.advance()
	}
	if !waits(f, long) {
		t.Error("the short range has waited for the end of the long one")
	}
}

// The packet filter stops redirecting right after Apply, so the clients of these ports need the sockets by then.
func TestRangeTurnsProxyProtocolOnWithoutAGap(t *testing.T) {
	f, many := stepped(t, Config{IPv4Redirected: true}), rangeTo("127.0.0.12", "tcp", 7800, longRange)
	must(t, f.Apply(t.Context(), pools(many...)))
	drain(f)
	for i := range many {
		many[i].ProxyProtocol = true
	}
	must(t, f.Apply(t.Context(), pools(many...)))
	if n := attempted(f, many); n != len(many) {
		t.Errorf("%d of %d ports are served", n, len(many))
	}
}

func TestRunWorksThroughTheBacklog(t *testing.T) {
	shim, many := startShim(t), rangeTo("127.0.0.12", "udp", 8100, longRange)
	f, _, _ := startDaemon(t, shimsOf(shim))
	must(t, f.Apply(t.Context(), pools(many...)))
	must(t, f.AwaitPorts(t.Context(), portsOf(many)))
	if n := attempted(f, many); n != len(many) {
		t.Errorf("%d of %d ports are served", n, len(many))
	}
	must(t, f.Apply(t.Context(), pools()))
	must(t, f.AwaitPorts(t.Context(), portsOf(many)))
	await(t, "the shim has closed its sockets", func() bool { return !shim.Busy() })
}

func TestAwaitPortsEndsWithRun(t *testing.T) {
	f, many := stepped(t, Config{}), rangeTo("127.0.0.12", "udp", 8400, longRange)
	must(t, f.Apply(t.Context(), pools(many...)))
	ended, end := context.WithCancel(t.Context())
	end()
	must(t, f.Run(ended))
	if err := f.AwaitPorts(t.Context(), portsOf(many)); !errors.Is(err, net.ErrClosed) {
		t.Errorf("got %v", err)
	}
}
