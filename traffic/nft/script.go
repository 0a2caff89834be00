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

// table is everything that the table of a family holds, as text for nft(8).
type table struct {
	family   family
	chains   []string // all but baseChains
	rules    []rule
	elements map[string][]string // by the name of their set, sorted
}

// plan returns the family's table. egress is that of Config.
func plan(r redirect.Rules, egress string, f family) table {
	r = r.Normalise().Family(f == ipv6)
	c := contentsOf(r)
	c.add(summary(r, f)...)
	pools := slices.Sorted(maps.Keys(c.chains))
	t := table{f, slices.Concat(fixedChains, pools), fixedRules(r.Subnets, egress, f), make(map[string][]string)}
	for _, chain := range pools {
		for _, turn := range c.chains[chain] {
			t.rules = append(t.rules, rule{chain, turn.String()})
		}
	}
	for e := range c.elements {
		t.elements[e.set.name] = append(t.elements[e.set.name], e.String())
	}
	for _, list := range t.elements {
		slices.Sort(list)
	}
	return t
}

// ourChain matches the names of the pools' chains, and of those that only earlier releases have.
var ourChain = regexp.MustCompile(`^((` + portPrefix + `|` + virtualPrefix + `)[\w.]+|remote|local)$`)

// script returns the input of nft(8) that makes the table hold exactly t, in one transaction: it declares the
// chains and sets, which does nothing if they exist, empties them and fills them again. Of the chains that
// the table had, it deletes those of ours that t lacks.
func (t table) script(name string, had []string) string {
	var b strings.Builder
	in := fmt.Sprintf("%s %s", t.family, name)
	fmt.Fprintf(&b, "table %s {\n", in)
	for _, s := range sets {
		types := strings.TrimSuffix(s.key+" : "+s.value, " : ")
		fmt.Fprintf(&b, "\t%s %s { type %s; }\n", s.kind(), s.name, strings.ReplaceAll(types, "ADDR", t.family.addrType()))
	}
	for _, c := range baseChains {
		fmt.Fprintf(&b, "\tchain %s { type %s hook %s priority %d; policy accept; }\n", c.name, c.kind, c.hook, c.priority)
	}
	wanted := make(map[string]bool)
	for _, chain := range t.chains {
		wanted[chain] = true
		fmt.Fprintf(&b, "\tchain %s { }\n", chain)
	}
	fmt.Fprintf(&b, "}\nflush table %s\n", in)
	for _, s := range sets {
		fmt.Fprintf(&b, "flush %s %s %s\n", s.kind(), in, s.name)
	}
	for _, r := range t.rules {
		fmt.Fprintf(&b, "add rule %s %s %s comment %q\n", in, r.chain, r.text, r.comment())
	}
	for _, s := range sets {
		if elements := t.elements[s.name]; len(elements) > 0 {
			fmt.Fprintf(&b, "add element %s %s { %s }\n", in, s.name, strings.Join(elements, ", "))
		}
	}
	for _, chain := range had {
		if !wanted[chain] && ourChain.MatchString(chain) {
			fmt.Fprintf(&b, "add chain %s %s\ndelete chain %[1]s %[2]s\n", in, chain)
		}
	}
	return b.String()
}

// removal returns the input of nft(8) that deletes the table if it exists.
func removal(f family, table string) string {
	return fmt.Sprintf("table %s %s {\n}\ndelete table %s %s\n", f, table, f, table)
}
