// SPDX-License-Identifier: BSD-2-Clause

package fakefreebsd

import (
	"net"
	"net/netip"
	"slices"
	"strings"

	"satld/test/fakefreebsd/pfconf"
	"satld/test/fakefreebsd/world"
)

// Verdict is what pf does with a packet.
type Verdict struct {
	// Backend is where the packet is redirected; invalid if it is not
	// translated.
	Backend netip.AddrPort
	// Refused means that a "block return" rule answers. Dropped means that
	// there is no answer, as for a redirect to an empty table. If neither is
	// set and Backend is invalid, the host itself answers.
	Refused, Dropped bool
}

// Packet returns what pf does with a packet of a flow, such as "tcp",
// "198.51.100.7:4000", "192.0.2.10:8080", and creates or renews states as pf
// would. The first TCP packet of a flow leaves its state half open; the second
// establishes it.
//
// Packets from one of the host's own addresses are redirected only if
// net.pf.filter_local is 1 and they go to a non-loopback address.
func (f *Fake) Packet(proto, from, to string) (v Verdict) {
	f.t.Helper()
	f.Change(func(w *world.World) {
		v = evaluate(w, pfconf.Packet{Proto: proto, From: netip.MustParseAddrPort(from), To: netip.MustParseAddrPort(to)})
	})
	return v
}

// States returns the pf states in which addr is the client, the dialled address
// or the backend. An empty addr selects all.
func (f *Fake) States(addr string) []world.State {
	f.t.Helper()
	return slices.DeleteFunc(f.World().PF.States, func(s world.State) bool {
		return addr != "" && !slices.ContainsFunc([]string{s.Client, s.Dialled, s.Backend}, func(e string) bool {
			return strings.HasPrefix(e, net.JoinHostPort(addr, ""))
		})
	})
}

// Anchor returns the ruleset text that was loaded into an anchor, "" for the
// main ruleset.
func (f *Fake) Anchor(name string) (text string, ok bool) {
	f.t.Helper()
	a := f.World().PF.Anchors[name]
	if a == nil {
		return "", false
	}
	return a.Text, true
}

// Table returns the addresses in a table of an anchor. ok is false if the table
// does not exist.
func (f *Fake) Table(anchor, table string) (addrs []string, ok bool) {
	f.t.Helper()
	if a := f.World().PF.Anchors[anchor]; a != nil && a.Tables[table] != nil {
		return a.Tables[table].Addrs, true
	}
	return nil, false
}

// MainRuleset loads another pf.conf, as an operator would. Anchors keep their
// contents.
func (f *Fake) MainRuleset(text string) {
	f.t.Helper()
	f.Change(func(w *world.World) {
		if err := w.PF.Load("", text); err != nil {
			f.t.Error(err)
		}
	})
}

// evaluate passes a packet through the state table, then through the rules.
func evaluate(w *world.World, p pfconf.Packet) Verdict {
	if s := stateOf(w, p, p.To.String(), true); s != nil { // a state wins over the table's current contents
		s.Packets++
		s.HalfOpen = false
		if s.Backend == "" {
			return Verdict{}
		}
		outbound(w, p, s.Backend, false)
		return Verdict{Backend: netip.MustParseAddrPort(s.Backend)}
	}
	arrive(w, &p)
	v, passed := translate(w, p)
	if !passed && !v.Dropped {
		v = filter(w, p, v.Backend)
	}
	if v.Refused || v.Dropped {
		return v
	}
	s := world.State{Proto: p.Proto, In: true, Client: p.From.String(), Dialled: p.To.String(), Packets: 1, HalfOpen: p.Proto == "tcp"}
	if v.Backend.IsValid() {
		s.Backend = v.Backend.String()
	}
	w.PF.AddState(s)
	if v.Backend.IsValid() {
		outbound(w, p, s.Backend, s.HalfOpen)
	}
	return v
}

func stateOf(w *world.World, p pfconf.Packet, dialled string, in bool) *world.State {
	for i, s := range w.PF.States {
		if s.In == in && s.Proto == p.Proto && s.Client == p.From.String() && s.Dialled == dialled {
			return &w.PF.States[i]
		}
	}
	return nil
}

// outbound creates or renews the second state of a redirected flow. If it was
// killed, the next packet creates it again.
func outbound(w *world.World, p pfconf.Packet, backend string, halfOpen bool) {
	if s := stateOf(w, p, backend, false); s != nil {
		s.Packets++
		s.HalfOpen = halfOpen
		return
	}
	w.PF.AddState(world.State{Proto: p.Proto, Client: p.From.String(), Dialled: backend, Packets: 1, HalfOpen: halfOpen})
}

// arrive determines the interface a packet arrives on: lo0 for the host's own
// packets, else the one whose subnet contains the source, else the uplink.
func arrive(w *world.World, p *pfconf.Packet) {
	p.On = []string{"vtnet0"}
	for _, l := range w.Links {
		for _, text := range l.Inet {
			prefix := netip.MustParsePrefix(text)
			if l.Jail != "" {
				continue
			}
			p.Self = append(p.Self, prefix.Addr())
			if prefix.Contains(p.From.Addr()) {
				p.On = append([]string{l.Name}, l.Groups...)
			}
		}
	}
	if slices.Contains(p.Self, p.From.Addr()) {
		p.On = []string{"lo0"}
	}
}

// firstMatch returns the first relevant rule that matches, and the tables of its
// anchor. It looks in the main ruleset, and in the anchors that this evaluates
// with lines of kind hook, such as rdr-anchor.
func firstMatch(w *world.World, p pfconf.Packet, hook string, relevant func(pfconf.Rule) bool) (pfconf.Rule, map[string]*world.Table) {
	for _, h := range w.PF.Rules("").Rules {
		names, rules := []string{""}, func(string) []pfconf.Rule { return []pfconf.Rule{h} }
		if h.Anchor != "" {
			elsewhere := func(name string) bool {
				return h.Action != hook || !strings.HasPrefix(name, strings.TrimSuffix(h.Anchor, "*"))
			}
			names = slices.DeleteFunc(w.PF.AnchorNames(), elsewhere)
			rules = func(name string) []pfconf.Rule { return w.PF.Rules(name).Rules }
		}
		for _, name := range names {
			tables := w.PF.Anchors[name].Tables
			p.Tables = func(t string) []string {
				if tables[t] == nil {
					return nil
				}
				return tables[t].Addrs
			}
			for _, r := range rules(name) {
				if relevant(r) && r.Matches(p) {
					return r, tables
				}
			}
		}
	}
	return pfconf.Rule{}, nil
}

// translate applies the first matching rdr rule. They apply only to packets that
// arrive through an interface. passed reports that filter rules are skipped.
func translate(w *world.World, p pfconf.Packet) (v Verdict, passed bool) {
	if p.On[0] == "lo0" && (w.Sysctls["net.pf.filter_local"] != "1" || p.To.Addr().IsLoopback()) {
		return v, false
	}
	r, tables := firstMatch(w, p, "rdr-anchor", func(r pfconf.Rule) bool { return strings.Contains(r.Action, "rdr") })
	if r.Target == "" { // no rule, or "no rdr"
		return v, false
	}
	t := tables[strings.Trim(r.Target, "<>")]
	if t == nil || len(t.Addrs) == 0 { // FreeBSD 14 passes the packet to the host
		return Verdict{Dropped: w.Knobs.Release >= 15}, false
	}
	t.Next++
	return Verdict{Backend: netip.AddrPortFrom(netip.MustParseAddr(t.Addrs[t.Next%len(t.Addrs)]), r.Redirect(p.To.Port()))}, r.Action == "rdr pass"
}

// filter applies the first matching quick rule for arriving packets. It sees a redirected one with its tag and its backend.
func filter(w *world.World, p pfconf.Packet, backend netip.AddrPort) Verdict {
	if backend.IsValid() {
		p.To, p.Tagged = backend, true
	}
	r, _ := firstMatch(w, p, "anchor", func(r pfconf.Rule) bool { return strings.HasSuffix(r.Action, " in quick") })
	if strings.HasPrefix(r.Action, "block") {
		return Verdict{Refused: strings.HasPrefix(r.Action, "block return"), Dropped: strings.HasPrefix(r.Action, "block drop")}
	}
	return Verdict{Backend: backend}
}
