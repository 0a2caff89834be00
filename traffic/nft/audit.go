// SPDX-License-Identifier: BSD-2-Clause

package nft

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
)

// listing is the part of `nft -j list table` that we use (libnftables-json(5)).
type listing struct {
	Nftables []struct {
		Chain *struct {
			Name   string `json:"name"`
			Type   string `json:"type"`
			Hook   string `json:"hook"`
			Prio   int    `json:"prio"`
			Policy string `json:"policy"`
		} `json:"chain"`
		Set  *listedSet `json:"set"`
		Map  *listedSet `json:"map"`
		Rule *struct {
			Chain   string `json:"chain"`
			Comment string `json:"comment"`
		} `json:"rule"`
	} `json:"nftables"`
}

type listedSet struct {
	Name string            `json:"name"`
	Elem []json.RawMessage `json:"elem"`
}

var word = regexp.MustCompile(`[^\s"{}\[\],]+`)

// words returns what an element's text and its JSON have in common: the parts of its key and its value.
func words(element string) string {
	return strings.Join(slices.DeleteFunc(word.FindAllString(element, -1), func(w string) bool {
		return w == "." || w == ":" || w == "concat" || w == "target"
	}), " ")
}

// holds reports whether a listing has exactly what was written: the base
// chains with their hooks and priorities, the elements, and in each chain the same rules in the
// same order. Rules are compared by their comments, which hash their text: nftables
// cannot change a rule without replacing it.
func holds(text []byte, written table) (bool, error) {
	var l listing
	if err := json.Unmarshal(text, &l); err != nil {
		return false, fmt.Errorf("parse listing of nft: %w", err)
	}
	want, got := make(map[string][]string), make(map[string][]string)
	for _, r := range slices.Concat(written.fixed, written.rules()) {
		want[r.chain] = append(want[r.chain], r.comment())
	}
	missing := make(map[[2]string]bool) // set and element
	for e := range written.elements {
		missing[[2]string{e.set.name, words(e.String())}] = true
	}
	found := make(map[baseChain]bool)
	for _, o := range l.Nftables {
		if r := o.Rule; r != nil {
			got[r.Chain] = append(got[r.Chain], r.Comment)
		}
		if s := cmp.Or(o.Set, o.Map); s != nil && slices.ContainsFunc(sets, func(ours *set) bool { return ours.name == s.Name }) {
			for _, e := range s.Elem {
				key := [2]string{s.Name, words(string(e))}
				if !missing[key] {
					return false, nil
				}
				delete(missing, key)
			}
		}
		if c := o.Chain; c != nil && c.Policy == "accept" {
			found[baseChain{c.Name, c.Type, c.Hook, c.Prio}] = true
		}
	}
	for _, c := range baseChains {
		if !found[c] {
			return false, nil
		}
	}
	return len(missing) == 0 && maps.EqualFunc(want, got, slices.Equal), nil
}
