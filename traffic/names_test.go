// SPDX-License-Identifier: BSD-2-Clause

package traffic

import (
	"context"
	"errors"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func table(t *testing.T, backends ...Backend) *Table {
	t.Helper()
	tab := New(Config{})
	for _, b := range backends {
		if err := tab.Put(t.Context(), b); err != nil {
			t.Fatal(err)
		}
	}
	return tab
}

func notReady(b *Backend) { b.NotReadyNames = true }
func alias(names ...string) func(*Backend) {
	return func(b *Backend) { b.Endpoints[0].Aliases = names }
}
func inNetwork(id string) func(*Backend) {
	return func(b *Backend) { b.Endpoints[0].NetworkID = id }
}

// TestNames checks the table in the documentation of Lookup. TestServing checks which
// tasks a name leads to.
func TestNames(t *testing.T) {
	tab := table(t,
		task(2, serving, alias("www", "db.1")),
		task(3),
		task(4, unhealthy),
		task(5, service("db"), notReady, alias("postgres")),
		task(6, service("db"), notReady, serving, alias("postgres", "tasks.own")),
		task(7, service("db"), notReady, ended),
		task(8, service("db"), notReady, unhealthy),
		task(9, service("Mixed"), serving, inNetwork("back")),
		Backend{ContainerID: "fedcba9876543210", Name: "loose", Process: true, Serving: true, Endpoints: []Endpoint{{NetworkID: "front", Addr: addr(10)}, {NetworkID: "back", Addr: addr(110)}}},
		Backend{ContainerID: "0000000000000000", Name: "web", Process: true, Serving: true, Endpoints: []Endpoint{{NetworkID: "front", Addr: addr(11)}}},
		Backend{ContainerID: "1111111111111111", Name: "dual", Process: true, Serving: true, Endpoints: []Endpoint{{NetworkID: "front", Addr: addr(20), Addr6: netip.MustParseAddr("fd00::20")}}},
		task(12, service("gone")),
		task(13, service("drained"), notReady, serving),
		task(14, service("open"), failOpen, unhealthy, alias("door")),
	)
	done, cancel := context.WithCancel(t.Context())
	cancel()
	if err := tab.Withdraw(done, "container000013"); !errors.Is(err, context.Canceled) {
		t.Fatalf("without Run, Withdraw returned %v", err)
	}
	host, inFront, inBack := netip.MustParseAddr("127.0.0.1"), addr(3), addr(9)
	for _, c := range []struct {
		asker netip.Addr
		name  string
		want  string // "-": not known
	}{
		{host, "web", "10.88.0.2"},
		{host, "WEB.", "10.88.0.2"},
		{host, "tasks.web", "10.88.0.2"},
		{host, "www", "10.88.0.2"},
		{host, "web.3", "10.88.0.3"},
		{host, "web.3.task3", "10.88.0.3"},
		{host, "container000", "10.88.0.2 10.88.0.3 10.88.0.4 10.88.0.5 10.88.0.6 10.88.0.8 10.88.0.9 10.88.0.12 10.88.0.13 10.88.0.14"}, // same first 12 here
		{host, "fedcba987654", "10.88.0.10 10.88.0.110"},
		{host, "fedcba98765", "-"},
		{host, "loose", "10.88.0.10 10.88.0.110"},
		{host, "db", "10.88.0.6"},
		{host, "tasks.db", "10.88.0.5 10.88.0.6 10.88.0.8"},
		{host, "postgres", "10.88.0.6"},
		{host, "tasks.Postgres", "10.88.0.5 10.88.0.6"},
		{host, "tasks.www", "10.88.0.2"},
		{host, "tasks.own", "10.88.0.6"},
		{host, "db.7", ""},
		{host, "db.1", "10.88.0.2"}, // an alias goes before a container
		{host, "db.5.task5", "10.88.0.5"},
		{host, "gone", ""},
		{host, "tasks.gone", ""},
		{host, "drained.13", "10.88.0.13"},
		{host, "door", "10.88.0.14"},
		{host, "mixed", "10.88.0.9"},
		{host, "unknown", "-"},
		{host, "tasks.unknown", "-"},
		{host, "tasks.", "-"},
		{host, "", "-"},
		{host, "web.example.com", "-"},
		{host, "web.0", "-"},
		// A starting task resolves others and itself.
		{inFront, "web", "10.88.0.2"},
		{inFront, "web.3", "10.88.0.3"},
		{inFront, "loose", "10.88.0.10"},
		{inFront, "mixed", "-"},
		{inFront, "dual", "10.88.0.20 fd00::20"},
		{inBack, "loose", "10.88.0.110"},
		{inBack, "web", "-"},
		{inBack, "mixed", "10.88.0.9"},
		{addr(110), "web", "10.88.0.2"}, // asks through its other network
	} {
		addrs, known := tab.Lookup(c.asker, c.name)
		var texts []string
		for _, a := range addrs {
			texts = append(texts, a.String())
		}
		got := strings.Join(texts, " ")
		if !known {
			got = "-"
			if len(addrs) > 0 {
				t.Errorf("%s: unknown with addresses %v", c.name, addrs)
			}
		}
		if got != c.want {
			t.Errorf("%s asks for %s: %q, want %q", c.asker, c.name, got, c.want)
		}
	}
	if name, known := tab.Reverse(host, addr(3)); name != "web.3.task3" || !known {
		t.Errorf("reverse: %q, %t", name, known)
	}
	if name, known := tab.Reverse(host, netip.MustParseAddr("fd00::20")); name != "dual" || !known {
		t.Errorf("reverse of an IPv6 address: %q, %t", name, known)
	}
	for _, a := range []netip.Addr{addr(7), addr(99)} {
		if name, known := tab.Reverse(host, a); known {
			t.Errorf("reverse of %s: %q", a, name)
		}
	}
}

// A service without backends is known in its networks. Elsewhere it is like any name that does
// not exist.
func TestNameOfServiceWithoutTasks(t *testing.T) {
	tab := New(Config{Known: func(name string) []Backend {
		network := map[string]string{"web": "front", "hidden": "back"}[name]
		if network == "" {
			return nil
		}
		return []Backend{{ServiceName: name, Endpoints: []Endpoint{{NetworkID: network}}}}
	}})
	if err := tab.Put(t.Context(), task(2, service("asks"), serving, noPorts, inNetwork("front"))); err != nil {
		t.Fatal(err)
	}
	host := netip.MustParseAddr("127.0.0.1")
	for _, c := range []struct {
		asker netip.Addr
		name  string
		want  bool
	}{
		{addr(2), "web", true}, {addr(2), "tasks.web", true}, {addr(2), "db", false},
		{addr(2), "hidden", false}, {addr(2), "tasks.hidden", false}, {host, "hidden", true},
	} {
		if addrs, known := tab.Lookup(c.asker, c.name); known != c.want || len(addrs) > 0 {
			t.Errorf("%s asks for %s: %v, %t, want %t", c.asker, c.name, addrs, known, c.want)
		}
	}
}

// A backend in a network that the asker is not in does not make its service known.
func TestNameOfServiceElsewhere(t *testing.T) {
	tab := New(Config{Known: func(name string) []Backend {
		return []Backend{{ServiceName: "db", Endpoints: []Endpoint{{NetworkID: "back"}}}}
	}})
	for _, b := range []Backend{task(2, serving, noPorts, inNetwork("front")), task(3, service("db"), serving, noPorts, inNetwork("back"))} {
		if err := tab.Put(t.Context(), b); err != nil {
			t.Fatal(err)
		}
	}
	if addrs, known := tab.Lookup(addr(2), "db"); known || len(addrs) > 0 {
		t.Errorf("%v, %t", addrs, known)
	}
	if addrs, known := tab.Lookup(addr(3), "db"); !known || len(addrs) != 1 {
		t.Errorf("from its own network: %v, %t", addrs, known)
	}
}

// After a start, unknown names wait until other nodes have reported, or the time for that is
// over.
func TestUnknownNamesWaitForOtherNodes(t *testing.T) {
	for _, told := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			tab := New(Config{SettleRemote: 5 * time.Second})
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			go tab.Run(ctx)
			tab.Settled()
			begun := time.Now()
			soon, end := context.WithTimeout(ctx, 2*time.Second)
			defer end()
			if tab.Await(soon, addr(2), "web") || time.Since(begun) != 2*time.Second {
				t.Errorf("Await returned after %v, before its context was done", time.Since(begun))
			}
			if !tab.Await(ctx, addr(2), "example.com") || time.Since(begun) != 2*time.Second {
				t.Error("a name that no service can have waited")
			}
			if told {
				time.AfterFunc(time.Second, func() { tab.SetRemote(nil) })
			}
			want := map[bool]time.Duration{true: 3 * time.Second, false: 5 * time.Second}[told]
			if !tab.Await(ctx, addr(2), "tasks.web.") || time.Since(begun) != want {
				t.Errorf("settled after %v, want %v", time.Since(begun), want)
			}
		})
	}
}

// Case gate-dns-4, as far as names are concerned.
func TestStaleAddresses(t *testing.T) {
	tab := table(t, task(2, serving, noPorts), task(3, serving, noPorts))
	if err := tab.Withdraw(t.Context(), "container000002"); err != nil {
		t.Fatal(err)
	}
	if got, _ := tab.Lookup(netip.Addr{}, "web"); !slices.Equal(got, []netip.Addr{addr(3)}) {
		t.Errorf("%v", got)
	}
	if err := tab.Remove(t.Context(), "container000003"); err != nil {
		t.Fatal(err)
	}
	if got, known := tab.Lookup(netip.Addr{}, "web"); len(got) > 0 || !known {
		t.Errorf("%v, %t", got, known)
	}
	// Another service gets the address.
	if err := tab.Put(t.Context(), task(3, service("db"), serving, noPorts)); err != nil {
		t.Fatal(err)
	}
	if got, _ := tab.Lookup(netip.Addr{}, "web"); len(got) > 0 {
		t.Errorf("web has the address of db: %v", got)
	}
}

func noPorts(b *Backend) { b.Ports = nil }

func BenchmarkLookup(b *testing.B) {
	tab := New(Config{})
	for i := range 1000 {
		backend := task(byte(i), serving, noPorts)
		backend.ContainerID = strings.Repeat("x", 20) + string(rune(i+1000))
		backend.Endpoints[0].Addr = netip.AddrFrom4([4]byte{10, 88, byte(i >> 8), byte(i)})
		_ = tab.Put(b.Context(), backend)
	}
	for b.Loop() {
		tab.Lookup(addr(2), "unknown")
	}
}

// A link is a name that only its own container can resolve.
func TestLinks(t *testing.T) {
	tab := table(t,
		Backend{ContainerID: "c1", Name: "pg", Process: true, Serving: true, Endpoints: []Endpoint{{NetworkID: "front", Addr: addr(1)}}},
		Backend{ContainerID: "c2", Name: "web", Process: true, Serving: true, Links: map[string]string{"DB": "pg", "gone": "other"}, Endpoints: []Endpoint{{NetworkID: "front", Addr: addr(2)}}},
	)
	for _, c := range []struct {
		asker netip.Addr
		name  string
		want  int // addresses
	}{{addr(2), "db", 1}, {addr(2), "pg", 1}, {addr(2), "gone", 0}, {addr(1), "db", 0}} {
		if addrs, _ := tab.Lookup(c.asker, c.name); len(addrs) != c.want {
			t.Errorf("%s asks for %s: %v", c.asker, c.name, addrs)
		}
	}
}

func TestTaskReachesItselfWhileNoneServes(t *testing.T) {
	tab := table(t, task(2, alias("www")), task(3, unhealthy), task(4, service("db")), task(5, service("db"), serving))
	for _, c := range []struct {
		asker netip.Addr
		name  string
		want  []netip.Addr
	}{
		{addr(2), "web", []netip.Addr{addr(2)}},
		{addr(2), "www", []netip.Addr{addr(2)}},
		{addr(3), "web", []netip.Addr{addr(3)}},
		{addr(2), "tasks.web", nil},
		{addr(4), "web", nil},
		{addr(4), "db", []netip.Addr{addr(5)}},
	} {
		if got, known := tab.Lookup(c.asker, c.name); !known || !slices.Equal(got, c.want) {
			t.Errorf("%s asks for %s: %v, want %v", c.asker, c.name, got, c.want)
		}
	}
}
