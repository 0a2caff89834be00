// SPDX-License-Identifier: BSD-2-Clause

package traffic

import (
	"net/netip"
	"slices"
	"testing"
)

func hostname(name string) func(*Backend) { return func(b *Backend) { b.Hostname.Name = name } }
func inSlot(slot uint64) func(*Backend)   { return func(b *Backend) { b.Slot = slot } }
func external(b *Backend)                 { b.Hostname.External = true }
func leaving(b *Backend)                  { b.Stage = Draining }

// stacked makes a task one of the service db in the stack shop.
func stacked(b *Backend) {
	service("shop_db")(b)
	b.App = "shop"
	b.Endpoints[0].Aliases = append(b.Endpoints[0].Aliases, "db")
}

// expectName checks that a name exists for task number asker, and leads to the tasks with the numbers in want.
func expectName(t *testing.T, tab *Table, asker byte, name string, want ...byte) {
	t.Helper()
	var addrs []netip.Addr
	for _, n := range want {
		addrs = append(addrs, addr(n))
	}
	if got, known := tab.Lookup(addr(asker), name); !known || !slices.Equal(got, addrs) {
		t.Errorf("task %d resolves %s to %v (known: %t), want %v", asker, name, got, known, addrs)
	}
}

func TestNamesOfOneTask(t *testing.T) {
	pg := hostname("pg")
	standby := func(b *Backend) { *b = b.AsStandby() }
	composed := func(b *Backend) { b.ComposeName = "Shop-db-1" }
	client := task(99, service("client"))
	client.Endpoints = append(client.Endpoints, Endpoint{NetworkID: "later", Addr: addr(199)})
	for title, c := range map[string]struct {
		tasks []Backend
		name  string
		want  []byte
	}{
		"starting":                   {[]Backend{task(1, pg), task(2, serving)}, "PG", []byte{1}},
		"unhealthy":                  {[]Backend{task(1, pg, unhealthy), task(2, serving)}, "pg", []byte{1}},
		"stopping":                   {[]Backend{task(1, pg, leaving)}, "pg", []byte{1}},
		"ended":                      {[]Backend{task(1, pg, ended)}, "pg", nil},
		"a canary without traffic":   {[]Backend{task(1, pg, serving, standby)}, "pg", nil},
		"shared by replicas":         {[]Backend{task(1, pg, serving), task(2, pg, unhealthy), task(3, pg)}, "pg", []byte{1}},
		"its predecessor stops":      {[]Backend{task(1, pg, leaving), task(2, pg)}, "pg", []byte{2}},
		"its service's name":         {[]Backend{task(1, hostname("web"))}, "web", nil},
		"its service's short name":   {[]Backend{task(1, stacked, hostname("db"))}, "db", nil},
		"also an alias":              {[]Backend{task(1, alias("pg"), stacked, pg)}, "pg", []byte{1}},
		"another service's name":     {[]Backend{task(1, pg, serving), task(2, service("pg"))}, "pg", nil},
		"a name in a later network":  {[]Backend{task(1, pg, serving), task(2, service("pg"), serving, inNetwork("later"))}, "pg", []byte{2}},
		"Compose's name":             {[]Backend{task(1, composed), task(2, serving)}, "shop-db-1", []byte{1}},
		"Compose's, in an update":    {[]Backend{task(1, composed, serving), task(2, composed)}, "shop-db-1", []byte{1}},
		"Compose's hides no alias":   {[]Backend{task(1, composed, serving), task(2, service("pg"), serving, inNetwork("later"), alias("shop-db-1"))}, "shop-db-1", []byte{2}},
		"a slot in a stack":          {[]Backend{task(1, stacked), task(2, stacked, serving)}, "db.1", []byte{1}},
		"a slot, during start-first": {[]Backend{task(1, serving), task(2, inSlot(1))}, "web.1", []byte{1}},
	} {
		t.Run(title, func(t *testing.T) {
			tab := table(t, client)
			tab.SetRemote(c.tasks)
			expectName(t, tab, 99, c.name, c.want...)
			expectName(t, tab.Snapshot().Table(), 99, c.name, c.want...)
		})
	}
}

func TestServiceWithoutTasksKeepsItsSlotsAndHidesHostnames(t *testing.T) {
	tab := Snapshot{
		Backends: []Backend{task(1, hostname("db"), serving)},
		Services: map[string][]Backend{"db": {task(0, stacked)}},
	}.Table()
	expectName(t, tab, 1, "db")
	expectName(t, tab, 1, "db.3")
}

func TestExternalHostnamesAreLeftToOtherServers(t *testing.T) {
	tab := table(t, task(1, hostname("n1"), external), task(2, hostname("n2"), external), task(3, service("client")))
	expectName(t, tab, 2, "n1", 1)
	for _, asker := range []byte{1, 3} {
		if got, known := tab.Lookup(addr(asker), "n1"); known {
			t.Errorf("task %d resolves n1 to %v", asker, got)
		}
		if got, _ := tab.LookupExternal(addr(asker), "n1"); !slices.Equal(got, []netip.Addr{addr(1)}) {
			t.Errorf("task %d falls back on %v", asker, got)
		}
	}
}
