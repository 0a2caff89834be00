// SPDX-License-Identifier: BSD-2-Clause

package world

import (
	"fmt"
	"maps"
	"slices"

	"satld/test/fakefreebsd/pfconf"
)

// PF is the state of the packet filter.
type PF struct {
	Anchors map[string]*Anchor // by name; "" is the main ruleset
	States  []State
	NextID  int
	HostID  int // changes with each load of the main ruleset
}

// Anchor is a ruleset with its tables.
type Anchor struct {
	Text   string
	Tables map[string]*Table
}

// Table is a table of addresses, sorted.
type Table struct {
	Addrs   []string
	Persist bool
	Next    int // of round-robin
}

// State is one entry of pf's state table. A redirected flow has two.
type State struct {
	ID       string
	Creator  int // the HostID of its time
	Proto    string
	In       bool   // made by an arriving packet
	Client   string // address:port
	Dialled  string
	Backend  string // "" when nothing was translated
	Packets  int
	HalfOpen bool
}

// Redirected reports whether s is the inbound state of a redirected flow, the
// one with the published address.
func (s State) Redirected() bool { return s.In && s.Backend != "" }

// Load replaces an anchor's rules and sets the declared tables. Other tables
// stay if they are persistent. An anchor without rules and tables disappears.
func (p *PF) Load(anchor, text string) error {
	rules, err := pfconf.Parse(text)
	if err != nil {
		return err
	}
	if anchor == "" {
		p.HostID++
	}
	next := &Anchor{Text: text, Tables: make(map[string]*Table)}
	if old := p.Anchors[anchor]; old != nil {
		maps.Copy(next.Tables, old.Tables)
		maps.DeleteFunc(next.Tables, func(_ string, t *Table) bool { return !t.Persist })
	}
	for _, t := range rules.Tables {
		if !t.Listed && next.Tables[t.Name] != nil { // it keeps its addresses
			continue
		}
		next.Tables[t.Name] = &Table{Persist: t.Persist}
		next.Tables[t.Name].Set(t.Addrs)
	}
	p.Anchors[anchor] = next
	if len(rules.Rules)+len(next.Tables) == 0 {
		delete(p.Anchors, anchor)
	}
	return nil
}

// Set replaces the addresses of a table.
func (t *Table) Set(addrs []string) {
	t.Addrs = slices.Clone(addrs)
	slices.SortFunc(t.Addrs, func(x, y string) int {
		a, _ := pfconf.ParseAddr(x)
		b, _ := pfconf.ParseAddr(y)
		return a.Addr().Compare(b.Addr())
	})
	t.Addrs = slices.Compact(t.Addrs)
}

// Rules returns the rules of an anchor, which Load has checked.
func (p *PF) Rules(anchor string) pfconf.Ruleset {
	if p.Anchors[anchor] == nil {
		return pfconf.Ruleset{}
	}
	rules, _ := pfconf.Parse(p.Anchors[anchor].Text)
	return rules
}

// AnchorNames returns the sorted names of all anchors below the main ruleset.
func (p *PF) AnchorNames() []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(p.Anchors)), func(n string) bool { return n == "" })
}

// AddState adds a state with a new ID.
func (p *PF) AddState(s State) {
	p.NextID++
	s.ID, s.Creator = fmt.Sprintf("a48e0c6b%08x", p.NextID), p.HostID
	p.States = append(p.States, s)
}
