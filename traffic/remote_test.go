// SPDX-License-Identifier: BSD-2-Clause

package traffic

import (
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"satld/traffic/redirect"
)

func remoteBackend(id, addr string, serving bool) Backend {
	return Backend{
		ContainerID: id, Name: "web.2." + id, TaskID: id, ServiceID: "s1", ServiceName: "web", Slot: 2, Serving: serving, Process: true,
		Endpoints: []Endpoint{{NetworkID: "over", Addr: netip.MustParseAddr(addr)}},
		Ports:     []redirect.Port{{Proto: "tcp", Published: 8080, Target: 80}},
	}
}

// Backends of other nodes are in pools and names like local ones, until a list lacks them.
func TestRemoteBackends(t *testing.T) {
	table := New(Config{})
	own := remoteBackend("a", "10.89.1.2", true)
	own.Slot = 1
	if err := table.Put(t.Context(), own); err != nil {
		t.Fatal(err)
	}
	table.SetRemote([]Backend{remoteBackend("b", "10.89.1.3", true), remoteBackend("c", "10.89.1.4", false), remoteBackend("a", "10.89.1.9", true)})
	if pools := table.Pools(); len(pools) != 2 || len(pools[0].Endpoints) != 2 || pools[0].Endpoints[1].String() != "10.89.1.3:80" {
		t.Errorf("pools %v", pools)
	}
	if addrs, known := table.Lookup(netip.MustParseAddr("10.89.1.2"), "web"); !known || len(addrs) != 2 {
		t.Errorf("names %v %t", addrs, known)
	}
	if addrs, _ := table.Lookup(netip.MustParseAddr("10.89.1.2"), "web.2"); len(addrs) != 1 { // the other task of slot 2 starts
		t.Errorf("the slot's name: %v", addrs)
	}
	if own, _ := table.LocalBackends(); len(own) != 1 {
		t.Errorf("own %v", own)
	}
	table.SetRemote(nil)
	if pools := table.Pools(); len(pools) != 2 || len(pools[0].Endpoints) != 1 {
		t.Errorf("pools %v", pools)
	}
}

// The connections of a removed remote backend are cut like those of a local one.
func TestRemoteFlowsAreCut(t *testing.T) {
	table := New(Config{})
	table.SetRemote([]Backend{remoteBackend("b", "10.89.1.3", true)})
	table.SetRemote([]Backend{remoteBackend("c", "10.89.1.4", true)})
	if cut := endedFlows(table.ended[0]); len(cut) != 2 || cut[0].Endpoint.String() != "10.89.1.3:80" || !cut[0].All {
		t.Errorf("ended %v", table.ended)
	}
}

// A list without changes does not wake the loop.
func TestSameRemote(t *testing.T) {
	table := New(Config{})
	table.SetRemote([]Backend{remoteBackend("b", "10.89.1.3", true)})
	gen := table.gen
	table.SetRemote([]Backend{remoteBackend("b", "10.89.1.3", true)})
	if table.gen != gen {
		t.Error("written again")
	}
	_, moved := table.LocalBackends()
	table.SetRemote(nil)
	select {
	case <-moved:
		t.Error("a change of remote backends is reported as a local one")
	default:
	}
}

// After a start, pools are not written before other nodes have reported. The wait is bounded,
// and ends at once if a local backend is withdrawn.
func TestPoolsWaitForOtherNodes(t *testing.T) {
	own, other := remoteBackend("a", "10.89.1.2", true), remoteBackend("b", "10.89.1.3", true)
	for name, c := range map[string]struct {
		then   func(t *testing.T, table *Table)
		after  time.Duration
		within time.Duration
		want   string
	}{
		"reported":    {func(_ *testing.T, table *Table) { table.SetRemote([]Backend{other}) }, time.Second, 0, "10.89.1.2 10.89.1.3"},
		"no backends": {func(_ *testing.T, table *Table) { table.SetRemote(nil) }, time.Second, 0, "10.89.1.2"},
		"unreported":  {func(*testing.T, *Table) {}, 0, 5 * time.Second, "10.89.1.2"},
		"leaving":     {func(t *testing.T, table *Table) { table.Withdraw(t.Context(), "a") }, time.Second, 0, ""},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := &fakeFilter{}
				table := New(Config{Redirector: f, SettleRemote: 5 * time.Second})
				if err := table.Put(t.Context(), own); err != nil {
					t.Fatal(err)
				}
				table.Settled()
				go table.Run(t.Context())
				time.Sleep(c.after)
				synctest.Wait()
				if n, _ := f.count(); n != 0 {
					t.Fatalf("written %d times before other nodes have reported", n)
				}
				c.then(t, table)
				time.Sleep(c.within)
				synctest.Wait()
				if n, _ := f.count(); n != 1 || f.endpoints() != c.want {
					t.Errorf("written %d times, endpoints %q, want %q", n, f.endpoints(), c.want)
				}
			})
		})
	}
}

// A drain that a new daemon continues must not take the silence of other nodes for an outage.
func TestServedWhileOtherNodesAreUnknown(t *testing.T) {
	for name, learn := range map[string]func(*Table){
		"reported":   func(table *Table) { table.SetRemote(nil) },
		"unreported": func(*Table) { time.Sleep(5 * time.Second) },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				table := New(Config{SettleRemote: 5 * time.Second})
				table.Settled()
				go table.Run(t.Context())
				if synctest.Wait(); !table.Served("web") {
					t.Error("the service counts as down before other nodes have reported")
				}
				learn(table)
				if synctest.Wait(); table.Served("web") {
					t.Error("the service counts as served without a backend")
				}
			})
		})
	}
}
