// SPDX-License-Identifier: BSD-2-Clause

package nft

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"log/slog"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"satld/internal/host/command"
	"satld/test/testutil"
	"satld/traffic/redirect"
)

var update = flag.Bool("update", false, "update the golden files")

func ports(list ...string) (out []netip.AddrPort) {
	for _, s := range list {
		out = append(out, netip.MustParseAddrPort(s))
	}
	return out
}

func addrs(list ...string) (out []netip.Addr) {
	for _, s := range list {
		out = append(out, netip.MustParseAddr(s))
	}
	return out
}

var (
	front    = redirect.Subnet{Bridge: "satl0", Prefix: netip.MustParsePrefix("10.88.0.0/20")}
	back     = redirect.Subnet{Bridge: "sb0123456789", Prefix: netip.MustParsePrefix("10.88.16.0/20")}
	internal = redirect.Subnet{Bridge: "sb9876543210", Prefix: netip.MustParsePrefix("10.88.32.0/20"), Internal: true}
	across   = redirect.Subnet{Bridge: "sbaaaaaaaaaa", Prefix: netip.MustParsePrefix("10.0.1.0/24"), BridgeAddr: netip.MustParseAddr("10.0.1.7"), Remote: true}
	shared   = redirect.Subnet{Bridge: "sbbbbbbbbbbb", Prefix: netip.MustParsePrefix("10.0.2.0/24"), BridgeAddr: netip.MustParseAddr("10.0.2.7"), Remote: true}

	front6    = redirect.Subnet{Bridge: "satl0", Prefix: netip.MustParsePrefix("fd00:88::/64")}
	internal6 = redirect.Subnet{Bridge: "sb9876543210", Prefix: netip.MustParsePrefix("fd00:89::/64"), Internal: true}
)

func TestGolden(t *testing.T) {
	hostIP, hostIP6, anyIPv6 := netip.MustParseAddr("192.0.2.1"), netip.MustParseAddr("2001:db8::1"), netip.IPv6Unspecified()
	for name, r := range map[string]redirect.Rules{
		"nothing":  {},
		"networks": {Subnets: []redirect.Subnet{internal, back, front}},
		"egress":   {Subnets: []redirect.Subnet{front}},
		"pools": {Subnets: []redirect.Subnet{front}, Pools: []redirect.Pool{
			{Port: redirect.Port{Proto: "tcp", Published: 8080}, Endpoints: ports("10.88.0.3:80", "10.88.0.2:80")},
			{Port: redirect.Port{Proto: "tcp", Published: 8081}, Endpoints: ports("10.88.0.2:80", "10.88.0.4:8000")},
			{Port: redirect.Port{Proto: "udp", Published: 53}, Endpoints: ports("10.88.0.5:5353")},
			{Port: redirect.Port{Proto: "sctp", Published: 9}, Endpoints: ports("10.88.0.5:9")},
		}},
		"empty": {Subnets: []redirect.Subnet{front}, Pools: []redirect.Pool{
			{Port: redirect.Port{Proto: "tcp", Published: 8080}}, {Port: redirect.Port{Proto: "udp", Published: 53}}, {Port: redirect.Port{Proto: "sctp", Published: 9}},
		}},
		"hostip": {Subnets: []redirect.Subnet{front}, Pools: []redirect.Pool{
			{Port: redirect.Port{Proto: "tcp", Published: 8080}, Endpoints: ports("10.88.0.2:80")},
			{Port: redirect.Port{Proto: "tcp", HostIP: hostIP, Published: 8080}},
			{Port: redirect.Port{Proto: "udp", Published: 53}},
			{Port: redirect.Port{Proto: "udp", HostIP: hostIP, Published: 53}, Endpoints: ports("10.88.0.5:5353")},
		}},
		"proxied": {Subnets: []redirect.Subnet{front, internal}, Pools: []redirect.Pool{
			{Port: redirect.Port{Proto: "tcp", Published: 8080, ProxyProtocol: true}, Endpoints: ports("10.88.0.2:80")},
			{Port: redirect.Port{Proto: "tcp", Published: 8081, ProxyProtocol: true}},
		}},
		// Networks that reach other nodes: one has a task of this node, too.
		"remote": {Subnets: []redirect.Subnet{across, shared}, Local: []netip.Addr{netip.MustParseAddr("10.0.2.9")}, Pools: []redirect.Pool{
			{Port: redirect.Port{Proto: "tcp", Published: 8080}, Endpoints: ports("10.0.1.3:80", "10.0.2.3:80", "10.0.2.9:80")},
		}},
		// A virtual IP, an ended task's address that refuses, and a stopping task with a successor.
		"virtual": {Subnets: []redirect.Subnet{shared}, Virtual: redirect.Virtual{
			Taken: addrs("10.0.2.2", "10.0.2.5"), Shared: addrs("10.0.2.3"), Local: addrs("10.0.2.3", "10.0.2.9"),
			Pools: []redirect.VirtualPool{
				{Service: "web", Slot: "1", Bridge: shared.Bridge, Prefix: shared.Prefix, Addrs: addrs("10.0.2.3"), Endpoints: addrs("10.0.2.9")},
				{Service: "web", Bridge: shared.Bridge, Prefix: shared.Prefix, Addrs: addrs("10.0.2.2", "10.0.2.3"), Endpoints: addrs("10.0.2.4", "10.0.2.9")},
			},
		}},
		// Of these rules, the table for IPv6 has what concerns IPv6.
		"ipv6": {Subnets: []redirect.Subnet{front, front6, internal6}, Pools: []redirect.Pool{
			{Port: redirect.Port{Proto: "tcp", Published: 8080}, Endpoints: ports("10.88.0.2:80")},
			{Port: redirect.Port{Proto: "tcp", HostIP: anyIPv6, Published: 8080}, Endpoints: ports("[fd00:88::2]:80", "[fd00:88::3]:80")},
			{Port: redirect.Port{Proto: "tcp", HostIP: anyIPv6, Published: 8081}, Endpoints: ports("10.88.0.2:80")}, // for package forward
			{Port: redirect.Port{Proto: "tcp", HostIP: hostIP6, Published: 8081}, Endpoints: ports("10.88.0.2:80")},
			{Port: redirect.Port{Proto: "udp", HostIP: anyIPv6, Published: 53}},
			{Port: redirect.Port{Proto: "udp", HostIP: hostIP6, Published: 53}, Endpoints: ports("[fd00:88::2]:5353")},
		}},
	} {
		egress, f := map[string]string{"egress": "eth1"}[name], ipv4
		if name == "ipv6" {
			f = ipv6
		}
		got := plan(r, egress, f).script("satl_test", nil)
		path := filepath.Join("testdata", name+".nft")
		if *update {
			if err := os.WriteFile(path, []byte(got), 0o644); err != nil {
				t.Fatal(err)
			}
		}
		want, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		if got != string(want) {
			t.Errorf("%s (go test -update rewrites it):\n%s", path, got)
		}
	}
}

// withdrawn returns the rules without the first task of the service in the middle.
func withdrawn(r redirect.Rules) redirect.Rules {
	r.Pools, r.Virtual.Pools = slices.Clone(r.Pools), slices.Clone(r.Virtual.Pools)
	p, v := &r.Pools[len(r.Pools)/2], &r.Virtual.Pools[len(r.Pools)/2]
	p.Endpoints, v.Endpoints = p.Endpoints[1:], v.Endpoints[1:]
	return r
}

// Neither a change nor the rules that a packet passes grow with the number of services.
func TestWorkDoesNotGrow(t *testing.T) {
	type work struct{ changed, allocations, fixedRules int }
	measure := func(services int) (w work) {
		all := manyRules(services).Normalise()
		without := all
		without.Pools, without.Virtual.Pools, without.Virtual.Taken = all.Pools[1:], all.Virtual.Pools[1:], all.Virtual.Taken[1:]
		for _, step := range [][2]redirect.Rules{{all, withdrawn(all)}, {without, all}, {all, without}} {
			var list []change
			w.allocations += int(testing.AllocsPerRun(20, func() {
				if err := check(step[1]); err != nil {
					t.Fatal(err)
				}
				list = changes(step[0], step[1].Normalise(), []family{ipv4, ipv6})
			}))
			w.changed += list[0].size()
		}
		w.fixedRules = len(plan(all, "", ipv4).fixed)
		return w
	}
	// The race detector makes fmt allocate at random.
	if small, large := measure(30), measure(300); large.changed != small.changed || large.fixedRules != small.fixedRules || large.allocations > small.allocations*5/4 {
		t.Errorf("beside 30 services %+v, beside 300 %+v", small, large)
	}
}

func TestLargePoolChangesInPart(t *testing.T) {
	pool := redirect.Pool{Port: redirect.Port{Proto: "tcp", Published: 80}}
	for a := front.Gateway().Next(); len(pool.Endpoints) < 1000; a = a.Next() {
		pool.Endpoints = append(pool.Endpoints, netip.AddrPortFrom(a, 80))
	}
	old := redirect.Rules{Pools: []redirect.Pool{pool}}.Normalise()
	pool.Endpoints = slices.Delete(slices.Clone(pool.Endpoints), 500, 501)
	written := 0
	for _, turns := range changes(old, redirect.Rules{Pools: []redirect.Pool{pool}}.Normalise(), []family{ipv4})[0].added.chains {
		written += len(turns)
	}
	if written > 64 {
		t.Errorf("withdrawing one of 1000 endpoints writes %d rules", written)
	}
}

func TestCheck(t *testing.T) {
	for _, r := range []redirect.Rules{
		{Pools: []redirect.Pool{{Port: redirect.Port{Proto: "icmp", Published: 1}}}},
		{Pools: []redirect.Pool{{Port: redirect.Port{Proto: "tcp; flush ruleset", Published: 1}}}},
		{Pools: []redirect.Pool{{Port: redirect.Port{Proto: "tcp", HostIP: netip.MustParseAddr("fe80::1%eth0"), Published: 1}}}},
		{Pools: []redirect.Pool{{Port: redirect.Port{Proto: "tcp", Published: 1}, Endpoints: ports("[2001:db8::1]:80")}}},
		{Pools: []redirect.Pool{{Port: redirect.Port{Proto: "tcp", Published: 1}, Endpoints: ports("10.0.0.1:0")}}},
		{Subnets: []redirect.Subnet{{Bridge: "a\" drop\nx", Prefix: front.Prefix}}},
		{Subnets: []redirect.Subnet{{Bridge: "satl*", Prefix: front.Prefix}}},
		{Subnets: []redirect.Subnet{{Bridge: "satl0"}}},
	} {
		if check(r) == nil {
			t.Errorf("%+v passes", r)
		}
	}
}

// fake is a simulation of nft(8) for the tests of the Redirector's logic.
type fake struct {
	calls []string
	fail  func(command.Command) error
	list  string
}

func (f *fake) run(_ context.Context, c command.Command) (string, error) {
	f.calls = append(f.calls, c.String()+"\n"+c.Stdin)
	if f.fail != nil {
		if err := f.fail(c); err != nil {
			return "", err
		}
	}
	return f.list, nil
}

// refused returns an error of nft(8) with a message.
func refused(words string) error {
	return &command.Error{Command: command.New("nft", "-f", "-"), Status: 1, Err: errors.New("exit status 1"), Stderr: words}
}

func TestApplyFallsBackToANewTable(t *testing.T) {
	f := &fake{}
	f.fail = func(c command.Command) error {
		if !strings.HasPrefix(c.Stdin, removal(ipv4, "satl_t")) {
			return refused("Error: Could not process rule: File exists")
		}
		return nil
	}
	r := &Redirector{table: "satl_t", run: f.run, log: slog.New(slog.DiscardHandler), families: []family{ipv4, ipv6}}
	if err := r.Apply(t.Context(), redirect.Rules{}); err != nil || len(f.calls) != 2 {
		t.Errorf("%v after %d calls", err, len(f.calls))
	}
	// After other errors the table is not recreated, which could leave packets without rules.
	f.calls, f.fail = nil, func(command.Command) error { return refused("Error: Out of memory") }
	if err := r.Apply(t.Context(), redirect.Rules{}); !errors.Is(err, command.Message("Out of memory")) || len(f.calls) != 1 {
		t.Errorf("%v after %d calls", err, len(f.calls))
	}
}

func TestFailedApplyIsNotWritten(t *testing.T) {
	f := &fake{fail: func(command.Command) error { return refused("Error: no") }}
	r := &Redirector{table: "satl_t", run: f.run, log: slog.New(slog.DiscardHandler)}
	err := r.Apply(t.Context(), redirect.Rules{})
	if err == nil || !strings.Contains(err.Error(), "nft -f -: exit status 1: Error: no") {
		t.Errorf("%v", err)
	}
	if r.written != nil {
		t.Error("after a failed write the table counts as written")
	}
}

func TestBoundedTime(t *testing.T) {
	testutil.Slow(t, "takes two seconds")
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "nft"), []byte("#!/bin/sh\nsleep 60 & wait\n"), 0o755); err != nil {
		t.Fatal(err)
	}
	t.Setenv("PATH", dir+":"+os.Getenv("PATH"))
	r, err := New(Config{Table: "satl_t"})
	if err != nil {
		t.Fatal(err)
	}
	start := time.Now()
	err = r.Apply(t.Context(), redirect.Rules{})
	if took := time.Since(start); !errors.Is(err, context.DeadlineExceeded) || took > testutil.Scaled(Timeout+4*time.Second) { // two of them to kill it
		t.Errorf("%v after %s", err, took)
	}
}

func TestNew(t *testing.T) {
	for _, bad := range []string{"", "a b", "x;y", strings.Repeat("a", 40), "1a"} {
		if _, err := New(Config{Table: bad}); err == nil {
			t.Errorf("table name %q is accepted", bad)
		}
	}
	t.Setenv("PATH", t.TempDir())
	if _, err := New(Config{Table: "satl_t"}); err == nil || !strings.Contains(err.Error(), "apt install nftables") {
		t.Errorf("without nft: %v", err)
	}
}

// holds sees each difference in a listing.
func TestHolds(t *testing.T) {
	table := plan(redirect.Rules{Subnets: []redirect.Subnet{front}, Pools: []redirect.Pool{{Port: redirect.Port{Proto: "tcp", Published: 80}, Endpoints: ports("10.88.0.2:80")}, {Port: redirect.Port{Proto: "tcp", Published: 81}}}}, "", ipv4)
	table.elements = nil // see TestAuditSeesDrift
	written := slices.Concat(table.fixed, table.rules())
	render := func(rules []rule, chains []baseChain) []byte {
		var objects []map[string]any
		for _, c := range chains {
			objects = append(objects, map[string]any{"chain": map[string]any{"name": c.name, "type": c.kind, "hook": c.hook, "prio": c.priority, "policy": "accept"}})
		}
		for _, r := range rules {
			objects = append(objects, map[string]any{"rule": map[string]any{"chain": r.chain, "comment": r.comment(), "expr": r.text}})
		}
		text, err := json.Marshal(map[string]any{"nftables": objects})
		if err != nil {
			t.Fatal(err)
		}
		return text
	}
	if same, err := holds(render(written, baseChains), table); !same || err != nil {
		t.Fatalf("%t, %v", same, err)
	}
	for i := range written {
		without := append(append([]rule{}, written[:i]...), written[i+1:]...)
		if same, _ := holds(render(without, baseChains), table); same {
			t.Errorf("%v is missing, but the listing passes", written[i])
		}
		changed := append([]rule{}, written...)
		changed[i].text += " "
		if same, _ := holds(render(changed, baseChains), table); same {
			t.Errorf("%v is changed", written[i])
		}
		twice := append(append([]rule{}, written...), written[i])
		if same, _ := holds(render(twice, baseChains), table); same {
			t.Errorf("%v is there twice, but the listing passes", written[i])
		}
	}
	for i := range baseChains {
		without := append(append([]baseChain{}, baseChains[:i]...), baseChains[i+1:]...)
		if same, _ := holds(render(written, without), table); same {
			t.Errorf("chain %v is missing, but the listing passes", baseChains[i])
		}
	}
	extra := append(append([]rule{}, written...), rule{"foreign", "drop"})
	if same, _ := holds(render(extra, baseChains), table); same {
		t.Error("rules in an unknown chain are not noticed")
	}
	if _, err := holds([]byte("{"), table); err == nil {
		t.Error("a truncated listing is accepted")
	}
}

func FuzzHolds(f *testing.F) {
	f.Add(`{"nftables":[{"metainfo":{}},{"chain":{"name":"a"}},{"rule":{"chain":"b","comment":"c"}}]}`)
	f.Fuzz(func(t *testing.T, text string) {
		if same, _ := holds([]byte(text), plan(redirect.Rules{Subnets: []redirect.Subnet{front}}, "", ipv4)); same {
			t.Error("accepted")
		}
	})
}

// manyRules returns up to 400 services, each with a published port, a virtual IP and three tasks.
func manyRules(n int) redirect.Rules {
	r := redirect.Rules{Subnets: []redirect.Subnet{front}}
	for i := range n {
		p := redirect.Pool{Port: redirect.Port{Proto: "tcp", Published: uint16(20000 + i)}}
		v := redirect.VirtualPool{Service: fmt.Sprintf("s%04d", i), Bridge: front.Bridge, Prefix: front.Prefix, Addrs: addrs(fmt.Sprintf("10.88.%d.%d", 8+i/200, i%200+2))}
		for j := range 3 {
			p.Endpoints = append(p.Endpoints, netip.MustParseAddrPort(fmt.Sprintf("10.88.%d.%d:80", 2*j+i/200, i%200+2)))
			v.Endpoints = append(v.Endpoints, p.Endpoints[j].Addr())
		}
		r.Virtual.Pools, r.Virtual.Taken = append(r.Virtual.Pools, v), append(r.Virtual.Taken, v.Addrs...)
		r.Pools = append(r.Pools, p)
	}
	return r
}
