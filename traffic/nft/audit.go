// SPDX-License-Identifier: BSD-2-Clause

package nft

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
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
		Map *struct {
			Elem []json.RawMessage `json:"elem"`
		} `json:"map"`
		Rule *struct {
			Chain   string `json:"chain"`
			Comment string `json:"comment"`
		} `json:"rule"`
	} `json:"nftables"`
}

// holds reports whether a listing has exactly the rules that were written: the base
// chains with their hooks and priorities, and in each chain the same rules in the
// same order. Rules are compared by their comments, which hash their text: nftables
// cannot change a rule without replacing it. The elements of the maps are counted.
func holds(text []byte, written []rule) (bool, error) {
	var l listing
	if err := json.Unmarshal(text, &l); err != nil {
		return false, fmt.Errorf("parse listing of nft: %w", err)
	}
	want, got := make(map[string][]string), make(map[string][]string)
	missing := 0 // elements of the maps
	for _, r := range written {
		if r.element() {
			missing++
		} else {
			want[r.chain] = append(want[r.chain], r.comment())
		}
	}
	found := make(map[baseChain]bool)
	for _, o := range l.Nftables {
		if r := o.Rule; r != nil {
			got[r.Chain] = append(got[r.Chain], r.Comment)
		}
		if o.Map != nil {
			missing -= len(o.Map.Elem)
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
	return missing == 0 && maps.EqualFunc(want, got, slices.Equal), nil
}
