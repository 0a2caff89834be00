// SPDX-License-Identifier: BSD-2-Clause

package traffic

import (
	"cmp"
	"net/netip"
	"slices"

	"satld/traffic/redirect"
)

// difference has what is to leave a sorted list, and what is to enter it.
type difference[T any] struct{ drop, add []T }

// edit adds items (sign 1) or removes them (sign -1).
func (d *difference[T]) edit(sign int, items ...T) {
	if sign > 0 {
		d.add = append(d.add, items...)
	} else {
		d.drop = append(d.drop, items...)
	}
}

// apply sorts the difference, and returns a copy of list with it. list must have all that is to leave.
func (d *difference[T]) apply(list []T, compare func(a, b T) int) []T {
	if len(d.drop)+len(d.add) == 0 {
		return list
	}
	drop, add := d.drop, d.add
	slices.SortFunc(drop, compare)
	slices.SortFunc(add, compare)
	out := make([]T, 0, len(list)-len(drop)+len(add))
	for len(drop)+len(add) > 0 {
		if len(add) == 0 || len(drop) > 0 && compare(drop[0], add[0]) <= 0 {
			i, _ := slices.BinarySearchFunc(list, drop[0], compare)
			out, list, drop = append(out, list[:i]...), list[i+1:], drop[1:]
		} else {
			i, _ := slices.BinarySearchFunc(list, add[0], compare)
			out, list, add = append(append(out, list[:i]...), add[0]), list[i:], add[1:]
		}
	}
	return append(out, list...)
}

// applyAddrs is apply for addresses. It returns list itself if the same ones leave and enter.
func applyAddrs(d difference[netip.Addr], list []netip.Addr) []netip.Addr {
	slices.SortFunc(d.drop, netip.Addr.Compare)
	slices.SortFunc(d.add, netip.Addr.Compare)
	if slices.Equal(d.drop, d.add) {
		return list
	}
	return d.apply(list, netip.Addr.Compare)
}

// identical reports whether both are one list, and not merely equal.
func identical[T any](a, b []T) bool { return len(a) == len(b) && (len(a) == 0 || &a[0] == &b[0]) }

// same is slices.Equal, which does not look at the items of identical lists.
func same[T comparable](a, b []T) bool { return identical(a, b) || slices.Equal(a, b) }

// differing returns two sorted lists without the items that they have in common.
func differing[T any](a, b []T, compare func(a, b T) int, equal func(a, b T) bool) (onlyA, onlyB []T) {
	if identical(a, b) {
		return nil, nil
	}
	for len(a) > 0 && len(b) > 0 {
		switch {
		case equal(a[0], b[0]):
			a, b = a[1:], b[1:]
		case compare(a[0], b[0]) <= 0:
			onlyA, a = append(onlyA, a[0]), a[1:]
		default:
			onlyB, b = append(onlyB, b[0]), b[1:]
		}
	}
	return append(onlyA, a...), append(onlyB, b...)
}

func comparePools(a, b redirect.Pool) int { return a.Key().Compare(b.Key()) }

func samePool(a, b redirect.Pool) bool {
	return a.Port == b.Port && same(a.Endpoints, b.Endpoints) && same(a.Plain, b.Plain)
}

// compareVirtualPools puts the pools of slots before that of their service.
func compareVirtualPools(a, b redirect.VirtualPool) int {
	return cmp.Or(cmp.Compare(a.Service, b.Service), a.Prefix.Compare(b.Prefix), cmp.Compare(b.Slot, a.Slot))
}

func sameVirtualPool(a, b redirect.VirtualPool) bool {
	return a.Service == b.Service && a.Slot == b.Slot && a.Bridge == b.Bridge && a.Prefix == b.Prefix && same(a.Addrs, b.Addrs) && same(a.Endpoints, b.Endpoints)
}

// differingRules returns both without the pools that they have in common, and without their
// taken and shared addresses if these are the same.
func differingRules(a, b redirect.Rules) (redirect.Rules, redirect.Rules) {
	v, w := &a.Virtual, &b.Virtual
	a.Pools, b.Pools = differing(a.Pools, b.Pools, comparePools, samePool)
	v.Pools, w.Pools = differing(v.Pools, w.Pools, compareVirtualPools, sameVirtualPool)
	if same(v.Taken, w.Taken) && same(v.Shared, w.Shared) {
		v.Taken, w.Taken, v.Shared, w.Shared = nil, nil, nil, nil
	}
	return a, b
}
