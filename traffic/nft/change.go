// SPDX-License-Identifier: BSD-2-Clause

package nft

import (
	"maps"
	"slices"

	"satld/traffic/redirect"
)

// change is what a transaction does to the table of a family. A chain that is in both is refilled.
type change struct {
	family      family
	gone, added contents
	ranges      []portRange // all that the table has afterwards
	otherRanges bool        // their ports differ from those before
}

func (c change) size() int {
	return len(c.gone.chains) + len(c.gone.elements) + len(c.added.chains) + len(c.added.elements)
}

// difference is what an Apply changes.
type difference struct {
	changes []change
	fixed   bool // the fixed rules differ as well
}

func (d difference) empty() bool {
	return !d.fixed && !slices.ContainsFunc(d.changes, func(c change) bool { return c.size() > 0 })
}

// changes returns what turns the chains of pools and the elements for the old rules into those for now,
// for each family. Both are normalised.
func changes(old, now redirect.Rules, families []family) (out []change) {
	old, oldRanges := splitRanges(old)
	now, ranges := splitRanges(now)
	gone, added := redirect.Differing(old, now)
	if !sameFixedRules(old.Subnets, now.Subnets) { // any address may be claimed on another bridge
		gone.Virtual.Taken, gone.Virtual.Shared = old.Virtual.Taken, old.Virtual.Shared
		added.Virtual.Taken, added.Virtual.Shared = now.Virtual.Taken, now.Virtual.Shared
	}
	for _, f := range families {
		c := change{family: f, gone: contentsOf(gone.Family(f == ipv6)), added: contentsOf(added.Family(f == ipv6)), ranges: rangesOf(ranges, f)}
		before := rangesOf(oldRanges, f)
		c.gone.addRanges(before)
		c.added.addRanges(c.ranges)
		c.otherRanges = !slices.EqualFunc(before, c.ranges, portRange.samePorts)
		if was, is := summary(old, f), summary(now, f); !slices.Equal(was, is) {
			c.gone.add(was...)
			c.added.add(is...)
		}
		dropCommon(c.gone.chains, c.added.chains, slices.Equal)
		dropCommon(c.gone.elements, c.added.elements, func(bool, bool) bool { return true })
		out = append(out, c)
	}
	return out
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
