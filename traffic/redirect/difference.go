// SPDX-License-Identifier: BSD-2-Clause

package redirect

import (
	"net/netip"
	"slices"
)

// Differing returns two normalised sets of rules without the pools and addresses that they have in common.
// Both keep their Subnets. What they have in common is compared, but not copied.
func Differing(a, b Rules) (onlyA, onlyB Rules) {
	v, w := &a.Virtual, &b.Virtual
	a.Pools, b.Pools = differing(a.Pools, b.Pools, Pool.Compare, Pool.Equal)
	v.Pools, w.Pools = differing(v.Pools, w.Pools, VirtualPool.Compare, VirtualPool.Equal)
	a.Local, b.Local = differingAddrs(a.Local, b.Local)
	v.Taken, w.Taken = differingAddrs(v.Taken, w.Taken)
	v.Shared, w.Shared = differingAddrs(v.Shared, w.Shared)
	v.Diverted, w.Diverted = differingAddrs(v.Diverted, w.Diverted)
	v.Watched, w.Watched = differingAddrs(v.Watched, w.Watched)
	v.Local, w.Local = differingAddrs(v.Local, w.Local)
	return a, b
}

func differingAddrs(a, b []netip.Addr) (onlyA, onlyB []netip.Addr) {
	return differing(a, b, netip.Addr.Compare, func(x, y netip.Addr) bool { return x == y })
}

// differing returns two sorted lists without the items that they have in common.
func differing[T any](a, b []T, compare func(a, b T) int, equal func(a, b T) bool) (onlyA, onlyB []T) {
	if Identical(a, b) {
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

// Identical reports whether both are one list, as most lists of successive rules are.
func Identical[T any](a, b []T) bool { return len(a) == len(b) && (len(a) == 0 || &a[0] == &b[0]) }

// Same is slices.Equal, but does not read identical lists.
func Same[T comparable](a, b []T) bool { return Identical(a, b) || slices.Equal(a, b) }
