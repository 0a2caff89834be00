// SPDX-License-Identifier: BSD-2-Clause

package nft

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"satld/internal/host/command"
	"satld/test/nettest"
	"satld/test/testutil"
	"satld/traffic/redirect"
)

// countCalls counts how often a Redirector runs nft(8).
func countCalls(r *Redirector) *int {
	calls, run := 0, r.run
	r.run = func(ctx context.Context, c command.Command) (string, error) {
		calls++
		return run(ctx, c)
	}
	return &calls
}

// listed returns the chains and sets of a Redirector's tables as nft(8) prints them, in no order of creation.
func listed(t testing.TB, r *Redirector) string {
	var all []string
	for _, f := range r.families {
		text := nft(t, fmt.Sprintf("list table %s %s\n", f, r.table))
		_, body, _ := strings.Cut(strings.TrimSuffix(text, "\n}\n"), "\n")
		all = append(all, slices.Sorted(strings.SplitSeq(body, "\n\n"))...)
	}
	return strings.Join(all, "\n")
}

// anyRules draws rules from few ports and addresses, so that two draws have much in common.
var anyRules = rapid.Custom(func(t *rapid.T) (r redirect.Rules) {
	oneOf := func(n int) int { return rapid.IntRange(0, n-1).Draw(t, "choice") }
	for _, s := range []redirect.Subnet{front, front6} {
		s.Remote = oneOf(2) == 0
		r.Subnets = append(r.Subnets, s)
		at := func(i int) netip.Addr {
			b := s.Prefix.Addr().AsSlice()
			b[len(b)-1] = byte(i)
			a, _ := netip.AddrFromSlice(b)
			return a
		}
		tasks := func() (out []netip.Addr) {
			for i := range []int{0, 1, 2, 33, 40}[oneOf(5)] {
				out = append(out, at(20+i))
			}
			return out
		}
		hosts := addrs("0.0.0.0", "192.0.2.1")
		if s.Prefix.Addr().Is6() {
			hosts = addrs("::", "2001:db8::1")
		}
		for range oneOf(6) {
			p := redirect.Pool{Port: redirect.Port{
				Proto: []string{"udp", "tcp", "sctp"}[oneOf(3)], HostIP: hosts[oneOf(2)], Published: []uint16{40000, 80}[oneOf(2)], ProxyProtocol: oneOf(5) == 4,
			}}
			for _, a := range tasks() {
				p.Endpoints = append(p.Endpoints, netip.AddrPortFrom(a, 8080))
			}
			r.Pools = append(r.Pools, p)
		}
		v, owned := &r.Virtual, make([][]netip.Addr, 3) // by two services, or by none
		for i := 2; i < 6; i++ {
			lists := []*[]netip.Addr{&r.Local, &v.Local}
			if state := oneOf(3); state < 2 {
				lists = []*[]netip.Addr{[]*[]netip.Addr{&v.Taken, &v.Shared}[state], &owned[oneOf(3)], lists[oneOf(2)]}
			}
			for _, list := range lists {
				*list = append(*list, at(i))
			}
		}
		for i, own := range owned[:2] {
			if len(own) > 0 {
				slot := redirect.VirtualPool{Service: fmt.Sprint(i), Slot: "1", Bridge: s.Bridge, Prefix: s.Prefix, Addrs: own[:1], Endpoints: []netip.Addr{at(20), at(21)}[oneOf(3):]}
				v.Pools = append(v.Pools, slot, redirect.VirtualPool{Service: slot.Service, Bridge: s.Bridge, Prefix: s.Prefix, Addrs: own, Endpoints: tasks()})
			}
		}
	}
	return r
})

// A table that was changed step by step is the one that nft(8) writes from scratch.
func TestChangesAddUp(t *testing.T) {
	r := newLab(t).r
	calls := countCalls(r)
	for round := range 5 {
		rules := anyRules.Example(round)
		nettest.Must(t, r.Apply(t.Context(), rules))
		for step := range 20 {
			rules = anyRules.Example(100*round + step + 10)
			*calls = 0
			wantCalls := 0
			if round%2 == 1 && step >= 16 { // the networks change as well
				rules.Subnets[0].Bridge, rules.Subnets[1].Internal, wantCalls = fmt.Sprint("br", step), step%2 == 0, 1
			}
			nettest.Must(t, r.Apply(t.Context(), rules))
			nettest.Must(t, r.Apply(t.Context(), rules))
			if *calls != wantCalls {
				t.Errorf("round %d, step %d: %d calls of nft", round, step, *calls)
			}
		}
		got := listed(t, r)
		r.known = 0
		if same, err := r.Audit(t.Context()); !same || err != nil {
			t.Errorf("round %d: audit: %t, %v", round, same, err)
		}
		nettest.Must(t, r.Clear(t.Context()))
		nettest.Must(t, r.Apply(t.Context(), rules))
		if want := listed(t, r); got != want {
			t.Fatalf("round %d: step by step:\n%s\nfrom scratch:\n%s", round, got, want)
		}
	}
	// What nft(8) lists can be loaded again, as from /etc/nftables.conf.
	nft(t, "flush ruleset\n"+nft(t, "list ruleset\n"))
	if same, err := r.Audit(t.Context()); !same || err != nil {
		t.Errorf("audit of a restored copy: %t, %v", same, err)
	}
}

// The whole table is written if it is not what a difference was made for, but not for the rules of other programs.
func TestWholeTableFollowsDoubt(t *testing.T) {
	l := newLab(t)
	calls := countCalls(l.r)
	apply := func(what string, task netip.Addr, want string, wantCalls int) {
		t.Helper()
		*calls = 0
		l.apply(t, l.pool("tcp", task))
		if got, err := l.remote.Ask("tcp4", "192.0.2.1:18081"); got != want || *calls != wantCalls {
			t.Errorf("%s: %q, %v after %d calls of nft; want %q after %d", what, got, err, *calls, want, wantCalls)
		}
	}
	apply("at first", l.addrA, "a", 1)
	apply("a change", l.addrB, "b", 0)
	nft(t, "table ip foreign {\n}\ndelete table ip foreign\n")
	apply("after another program's own change", l.addrA, "a", 0)
	nft(t, "delete table ip "+l.r.table+"\n")
	apply("after it has deleted ours", l.addrB, "b", 1)
	nft(t, "flush chain ip "+l.r.table+" prerouting\n")
	l.apply(t, l.pool("tcp", l.addrA, l.addrB))
	if same, err := l.r.Audit(t.Context()); same || err != nil {
		t.Errorf("a change hides that of another program from the audit: %t, %v", same, err)
	}
	apply("after the audit", l.addrA, "a", 1)
	apply("a change", l.addrB, "b", 0)

	l.foreign.Internal = true
	nft(t, "flush map ip "+l.r.table+" port_pools\n")
	apply("other networks after another program", l.addrB, "b", 1)

	l.r.written.Pools[0].Published++ // so that the kernel refuses the next difference
	apply("after a refusal", l.addrA, "a", 1)

	l.r.known = 0
	ended, end := context.WithCancel(t.Context())
	end()
	if err := l.r.Apply(ended, l.rules()); err == nil {
		t.Error("nft ran although the context had ended")
	}
	apply("after a failure", l.addrB, "b", 1)

	nft(t, "table ip foreign {\n}\ndelete table ip foreign\n")
	if same, err := l.r.Audit(t.Context()); !same || err != nil {
		t.Errorf("audit: %t, %v", same, err)
	}
	apply("a change after an audit", l.addrA, "a", 0)
	apply("the same rules after an audit", l.addrA, "a", 1)
	apply("the same rules again", l.addrA, "a", 0)
}

// The endpoints of a pool with several chains take turns as well.
func TestLargePoolTakesTurns(t *testing.T) {
	l := newLab(t)
	l.apply(t)
	l.a.Handle(t, "0.0.0.0:90", func(c net.Conn) { _, _ = io.WriteString(c, c.LocalAddr().String()) })
	ip(t, l.a, "route add local 10.88.1.0/24 dev lo")
	p := l.pool("tcp")
	for i := 20; i < 70; i++ {
		p.Endpoints = append(p.Endpoints, netip.AddrPortFrom(netip.AddrFrom4([4]byte{10, 88, 1, byte(i)}), 90))
	}
	l.apply(t, p)
	for i := range 2 * len(p.Endpoints) {
		if got, err := l.remote.Ask("tcp4", "192.0.2.1:18081"); got != p.Endpoints[i%len(p.Endpoints)].String() {
			t.Fatalf("connection %d: %q, %v", i, got, err)
		}
	}
}

// A table with a rule for each endpoint in one chain, as earlier releases leave it, becomes ours in place,
// and its connections continue.
func TestTakeover(t *testing.T) {
	l := newLab(t)
	l.a.Handle(t, "0.0.0.0:90", func(c net.Conn) { _, _ = io.Copy(c, c) })
	earlier, err := os.ReadFile("testdata/earlier.nft")
	nettest.Must(t, err)
	nft(t, strings.ReplaceAll(string(earlier), "satl_test", l.r.table))
	var open []net.Conn
	connect := func() {
		t.Helper()
		for ns, to := range map[*nettest.NS]string{l.remote: "192.0.2.1:18081", nil: "10.88.0.100:90"} {
			c, err := ns.Dial("tcp4", to)
			nettest.Must(t, err)
			t.Cleanup(func() { c.Close() })
			open = append(open, c)
		}
		for _, c := range open {
			nettest.Must(t, c.SetDeadline(time.Now().Add(testutil.Scaled(3*time.Second))))
			_, err := io.WriteString(c, "x")
			nettest.Must(t, err)
			_, err = c.Read(make([]byte, 1))
			nettest.Must(t, err)
		}
	}
	connect()
	rules := l.rules(redirect.Pool{Port: redirect.Port{Proto: "tcp", Published: 18081}, Endpoints: ports("10.88.0.2:90")})
	rules.Virtual = redirect.Virtual{Taken: addrs("10.88.0.100"), Pools: []redirect.VirtualPool{
		{Service: "web", Bridge: l.subnet.Bridge, Prefix: l.subnet.Prefix, Addrs: addrs("10.88.0.100"), Endpoints: addrs("10.88.0.2")},
	}}
	calls := countCalls(l.r)
	nettest.Must(t, l.r.Apply(t.Context(), rules))
	if *calls != 1 {
		t.Errorf("%d calls of nft: the table was recreated", *calls)
	}
	connect()
	got := listed(t, l.r)
	nettest.Must(t, l.r.Clear(t.Context()))
	nettest.Must(t, l.r.Apply(t.Context(), rules))
	if want := listed(t, l.r); got != want {
		t.Errorf("taken over:\n%s\nfrom scratch:\n%s", got, want)
	}
}
