// SPDX-License-Identifier: BSD-2-Clause

package nft

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"satld/traffic/redirect"
)

// table is everything that the table of a family holds.
type table struct {
	family family
	fixed  []rule
	contents
}

// plan returns the family's table. egress is that of Config.
func plan(r redirect.Rules, egress string, f family) table {
	r, ranges := splitRanges(r.Normalise().Family(f == ipv6))
	t := table{f, fixedRules(r, ranges, egress, f), contentsOf(r)}
	t.addRanges(ranges)
	t.add(summary(r, f)...)
	return t
}

// rules returns those of all chains.
func (c contents) rules() (out []rule) {
	for _, chain := range slices.Sorted(maps.Keys(c.chains)) {
		for _, turn := range c.chains[chain] {
			out = append(out, rule{chain, turn.String()})
		}
	}
	return out
}

// ourChain matches the names of the pools' chains, and of those that only earlier releases have.
var ourChain = regexp.MustCompile(`^((` + portPrefix + `|` + virtualPrefix + `)[\w.]+|remote|local)$`)

// script returns the input of nft(8) that makes the table hold exactly t, in one transaction: it declares the
// chains and sets, which does nothing if they exist, empties them and fills them again. Of the chains that
// the table had, it deletes those of ours that t lacks.
func (t table) script(name string, had []string) string {
	s := newScript(t.family, name)
	fmt.Fprintf(s, "table %s {\n", s.table)
	for _, set := range sets {
		types := strings.TrimSuffix(set.key+" : "+set.value, " : ")
		fmt.Fprintf(s, "\t%s %s { type %s; }\n", set.kind(), set.name, strings.ReplaceAll(types, "ADDR", t.family.addrType()))
	}
	for _, c := range baseChains {
		fmt.Fprintf(s, "\tchain %s { type %s hook %s priority %d; policy accept; }\n", c.name, c.kind, c.hook, c.priority)
	}
	for _, chain := range fixedChains {
		fmt.Fprintf(s, "\tchain %s { }\n", chain)
	}
	fmt.Fprintf(s, "}\nflush table %s\n", s.table)
	for _, set := range sets {
		s.command("flush "+set.kind(), set.name)
	}
	strays := make(map[string][]turn)
	for _, chain := range had {
		if _, wanted := t.chains[chain]; !wanted && ourChain.MatchString(chain) {
			strays[chain] = nil
			s.command("add chain", chain) // in case the table is deleted first
		}
	}
	s.change(contents{chains: strays}, t.contents, t.fixed)
	return s.String()
}

// script returns the input of nft(8) that makes the change, and replaces the fixed rules.
func (c change) script(name string, fixed []rule) string {
	s := newScript(c.family, name)
	for _, chain := range baseChains {
		s.command("flush chain", chain.name)
	}
	for _, chain := range fixedChains {
		s.command("flush chain", chain)
	}
	s.change(c.gone, c.added, fixed)
	return s.String()
}

// script collects commands of nft(8) for a table.
type script struct {
	strings.Builder
	table string // with its family
}

func newScript(f family, name string) *script { return &script{table: string(f) + " " + name} }

func (s *script) command(verb, object string) { fmt.Fprintf(s, "%s %s %s\n", verb, s.table, object) }

func (s *script) addRules(rules []rule) {
	for _, r := range rules {
		s.command("add rule", fmt.Sprintf("%s %s comment %q", r.chain, r.text, r.comment()))
	}
}

// change replaces chains and elements, and adds the fixed rules. Chains exist before anything leads to them, and until nothing does.
func (s *script) change(gone, added contents, fixed []rule) {
	emptied := slices.Sorted(maps.Keys(gone.chains))
	for _, chain := range emptied {
		s.command("flush chain", chain)
	}
	for _, chain := range slices.Sorted(maps.Keys(added.chains)) {
		s.command("add chain", chain)
	}
	s.addRules(fixed)
	s.addRules(added.rules())
	s.elements("delete element", gone, element.keyText)
	s.elements("add element", added, element.String)
	for _, chain := range emptied {
		if _, stays := added.chains[chain]; !stays {
			s.command("delete chain", chain)
		}
	}
}

func (s *script) elements(verb string, c contents, text func(element) string) {
	lists := make(map[*set][]string)
	for e := range c.elements {
		lists[e.set] = append(lists[e.set], text(e))
	}
	for _, set := range sets {
		if list := lists[set]; len(list) > 0 {
			slices.Sort(list)
			s.command(verb, fmt.Sprintf("%s { %s }", set.name, strings.Join(list, ", ")))
		}
	}
}

// removal returns the input of nft(8) that deletes the table if it exists.
func removal(f family, table string) string {
	return fmt.Sprintf("table %s %s {\n}\ndelete table %s %s\n", f, table, f, table)
}
