// SPDX-License-Identifier: BSD-2-Clause

package nft

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"syscall"
	"testing"

	"satld/internal/util/loop"
	"satld/test/nettest"
	"satld/traffic/redirect"
)

// Ranges and single ports serve side by side, and a port on one address has precedence in either form.
func TestRangeBesideSinglePorts(t *testing.T) {
	l := newLab(t)
	for ns, name := range map[*nettest.NS]string{l.a: "a", l.b: "b"} {
		for _, addr := range []string{"0.0.0.0:1000", "0.0.0.0:1299", "0.0.0.0:1300"} {
			ns.Serve(t, addr, name)
			ns.ServeUDP(t, addr, name)
		}
	}
	const all, one = "0.0.0.0", "192.0.2.1"
	for _, proto := range []string{"tcp", "udp"} {
		for _, c := range []struct {
			name        string
			long, other []redirect.Pool
			want        string // the answers of the three ports; - is a refusal
		}{
			{"alone", consecutive(proto, all, 1000, 300, l.addrA), nil, "aa-"},
			{"in turn", consecutive(proto, all, 1000, 300, l.addrA, l.addrB), nil, "ab-"},
			{"a neighbour", consecutive(proto, all, 1000, 300, l.addrA), consecutive(proto, all, 1300, 1, l.addrB), "aab"},
			{"empty", consecutive(proto, all, 1000, 300), consecutive(proto, all, 1300, 1, l.addrB), "--b"},
			{"below a port", consecutive(proto, all, 1000, 300, l.addrA), consecutive(proto, one, 1299, 1, l.addrB), "ab-"},
			{"below an empty port", consecutive(proto, all, 1000, 300, l.addrA), consecutive(proto, one, 1299, 1), "a--"},
			{"below a range", consecutive(proto, all, 1000, 300, l.addrA), consecutive(proto, one, 1299, 300, l.addrB), "abb"},
			{"above a port", consecutive(proto, one, 1000, 300, l.addrA), consecutive(proto, all, 1299, 2, l.addrB), "aab"},
			{"empty above a port", consecutive(proto, one, 1000, 300), consecutive(proto, all, 1299, 2, l.addrB), "--b"},
			{"on another address", consecutive(proto, "127.0.0.1", 1000, 300, l.addrA), nil, "---"},
		} {
			l.apply(t, slices.Concat(c.long, c.other)...)
			nettest.Forget(t)
			got := ""
			for _, port := range []int{1000, 1299, 1300} {
				// From the host, because the kernel limits the rate of ICMP errors to others.
				answer, err := (*nettest.NS)(nil).Ask(proto+"4", fmt.Sprint(one, ":", port))
				if errors.Is(err, syscall.ECONNREFUSED) {
					answer, err = "-", nil
				}
				nettest.Must(t, err)
				got += answer
			}
			if got != c.want {
				t.Errorf("%s, %s: answers %q, want %q", proto, c.name, got, c.want)
			}
		}
	}
}

// Only a change of a range's ports runs nft(8), and each step leaves what a whole write would.
func TestChangesOfRangesAddUp(t *testing.T) {
	l := newLab(t)
	l.apply(t)
	calls := countCalls(l.r)
	with := func(n int, tasks ...string) (pools []redirect.Pool) {
		for _, proto := range []string{"udp", "sctp"} {
			pools = slices.Concat(pools, consecutive(proto, "0.0.0.0", 40000, n, addrs(tasks...)...), consecutive(proto, "2001:db8::1", 40000, n, addrs(tasks...)...))
		}
		return pools
	}
	for i, step := range []struct {
		pools []redirect.Pool
		calls int
		has   string
	}{
		{with(300), 1, "udp sport 40000-40299 masquerade"},
		{with(300, "10.88.0.2"), 0, "jump " + redirectedChain},
		{append(with(300, "10.88.0.2"), l.pool("tcp", l.addrB)), 0, "dnat to 10.88.0.3:80"},
		{with(400, "10.88.0.2"), 1, "udp dport 40000-40399 jump"},
		{with(400), 0, "jump " + emptyChain},
		{with(1, "10.88.0.2"), 1, "dnat to 10.88.0.2:40000"},
	} {
		*calls = 0
		l.apply(t, step.pools...)
		got := listed(t, l.r)
		if *calls != step.calls || !strings.Contains(got, step.has) {
			t.Errorf("step %d: %d calls of nft, want %d and %q in\n%s", i, *calls, step.calls, step.has, got)
		}
		l.r.known = 0
		if same, err := l.r.Audit(t.Context()); !same || err != nil {
			t.Errorf("step %d: audit: %t, %v", i, same, err)
		}
		nettest.Must(t, l.r.Clear(t.Context()))
		l.apply(t, step.pools...)
		if want := listed(t, l.r); got != want {
			t.Fatalf("step %d:\n%s\nfrom scratch:\n%s", i, got, want)
		}
	}
}

// No connection fails while single ports become a range, as at an upgrade, or the reverse.
func TestNoGapBetweenPortsAndRange(t *testing.T) {
	l := newLab(t)
	l.a.Serve(t, "0.0.0.0:1000", "a")
	apply := func(n int) {
		l.apply(t, append(consecutive("tcp", "0.0.0.0", 1000, n, l.addrA), l.pool("tcp", l.addrB))...)
	}
	apply(1)
	if l.r.standby.unsupported {
		t.Skip("needs the standby, which redirects a packet that meets the old rules and the new maps")
	}
	ctx, stop := context.WithCancel(t.Context())
	asking := loop.Go(func() {
		for ctx.Err() == nil {
			for addr, want := range map[string]string{"192.0.2.1:1000": "a", "192.0.2.1:18081": "b"} {
				if got, err := l.remote.Ask("tcp4", addr); got != want {
					t.Errorf("%s: %q, %v", addr, got, err)
					return
				}
			}
		}
	})
	defer func() { stop(); <-asking }()
	for i := range 18 {
		if i%3 == 0 {
			l.r.known, l.r.standby.current = 0, false
		}
		apply(minRange - i%2)
	}
}
