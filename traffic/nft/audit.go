// SPDX-License-Identifier: BSD-2-Clause

package nft

import (
	"context"
	"errors"
	"maps"
	"slices"
)

// listing is what the kernel has in a table.
type listing struct {
	chains   []listedChain
	rules    []listedRule
	elements int // of the maps
}

// listedChain is a chain in a listing. Unless it is a base chain, it has only a name.
type listedChain struct {
	baseChain
	drops bool // by its policy
}

type listedRule struct{ chain, comment string }

var errInterrupted = errors.New("the rules changed while they were read")

// uninterrupted calls read again while it returns errInterrupted, for up to Timeout.
func uninterrupted[T any](ctx context.Context, read func() (T, error)) (T, error) {
	ctx, cancel := context.WithTimeout(ctx, Timeout)
	defer cancel()
	for {
		if v, err := read(); !errors.Is(err, errInterrupted) || ctx.Err() != nil {
			return v, err
		}
	}
}

// holds reports whether a listing has exactly the rules that were written: the base
// chains with their hooks and priorities, and in each chain the same rules in the
// same order. Rules are compared by their comments, which hash their text: nftables
// cannot change a rule without replacing it. The elements of the maps are counted.
func (l listing) holds(written []rule) bool {
	want, got := make(map[string][]string), make(map[string][]string)
	elements := 0
	for _, r := range written {
		if r.element() {
			elements++
		} else {
			want[r.chain] = append(want[r.chain], r.comment())
		}
	}
	for _, r := range l.rules {
		got[r.chain] = append(got[r.chain], r.comment)
	}
	for _, c := range baseChains {
		if !slices.Contains(l.chains, listedChain{baseChain: c}) {
			return false
		}
	}
	return elements == l.elements && maps.EqualFunc(want, got, slices.Equal)
}
