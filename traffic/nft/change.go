// SPDX-License-Identifier: BSD-2-Clause

package nft

import (
	"cmp"
	"maps"
	"net/netip"
	"slices"

	"satld/traffic/redirect"
)

// change is what a transaction does to the table of a family. A chain that is in both is refilled.
type change struct {
	family      family
	gone, added contents
}

func (c change) size() int {
	return len(c.gone.chains) + len(c.gone.elements) + len(c.added.chains) + len(c.added.elements)
}

// changes returns what turns the tables for the old rules into those for now, without the tables that stay as they are.
// Both are normalised, and have the same fixed rules. What they share is only compared.
func changes(old, now redirect.Rules, families []family) (out []change) {
	gone, added := redirect.Rules{Subnets: old.Subnets}, redirect.Rules{Subnets: now.Subnets}
	gone.Pools, added.Pools = differing(old.Pools, now.Pools, redirect.Pool.Equal, func(a, b redirect.Pool) int { return a.Key().Compare(b.Key()) })
	gone.Virtual.Pools, added.Virtual.Pools = differing(old.Virtual.Pools, now.Virtual.Pools, redirect.VirtualPool.Equal, func(a, b redirect.VirtualPool) int {
		return cmp.Or(cmp.Compare(a.Service, b.Service), a.Prefix.Addr().Compare(b.Prefix.Addr()), cmp.Compare(b.Slot, a.Slot))
	})
	gone.Local, added.Local = differingAddrs(old.Local, now.Local)
	gone.Virtual.Taken, added.Virtual.Taken = differingAddrs(old.Virtual.Taken, now.Virtual.Taken)
	gone.Virtual.Shared, added.Virtual.Shared = differingAddrs(old.Virtual.Shared, now.Virtual.Shared)
	gone.Virtual.Local, added.Virtual.Local = differingAddrs(old.Virtual.Local, now.Virtual.Local)
	for _, f := range families {
		c := change{f, contentsOf(gone.Family(f == ipv6)), contentsOf(added.Family(f == ipv6))}
		if was, is := summary(old, f), summary(now, f); !slices.Equal(was, is) {
			c.gone.add(was...)
			c.added.add(is...)
		}
		dropCommon(c.gone.chains, c.added.chains, slices.Equal)
		dropCommon(c.gone.elements, c.added.elements, func(bool, bool) bool { return true })
		if c.size() > 0 {
			out = append(out, c)
		}
	}
	return out
}

// differing returns two sorted lists without the items that both have.
func differing[T any](a, b []T, equal func(T, T) bool, compare func(T, T) int) (onlyA, onlyB []T) {
	for len(a) > 0 && len(b) > 0 {
		switch {
		case equal(a[0], b[0]):
			a, b = a[1:], b[1:]
		case compare(a[0], b[0]) < 0:
			onlyA, a = append(onlyA, a[0]), a[1:]
		default:
			onlyB, b = append(onlyB, b[0]), b[1:]
		}
	}
	return append(onlyA, a...), append(onlyB, b...)
}

func differingAddrs(a, b []netip.Addr) (onlyA, onlyB []netip.Addr) {
	return differing(a, b, func(x, y netip.Addr) bool { return x == y }, netip.Addr.Compare)
}

// dropCommon deletes the entries that both maps have.
func dropCommon[K comparable, V any](a, b map[K]V, equal func(V, V) bool) {
	maps.DeleteFunc(a, func(key K, value V) bool {
		other, found := b[key]
		if found = found && equal(value, other); found {
			delete(b, key)
		}
		return found
	})
}
