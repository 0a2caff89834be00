// SPDX-License-Identifier: BSD-2-Clause

package traffic

import (
	"net/netip"
	"slices"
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
			i := position(list, drop[0], compare)
			out, list, drop = append(out, list[:i]...), list[i+1:], drop[1:]
		} else {
			i := position(list, add[0], compare)
			out, list, add = append(append(out, list[:i]...), add[0]), list[i:], add[1:]
		}
	}
	return append(out, list...)
}

// position returns where an item belongs in a sorted list. For all but the first port of a range, that is its start.
func position[T any](list []T, item T, compare func(a, b T) int) int {
	if len(list) == 0 || compare(list[0], item) >= 0 {
		return 0
	}
	i, _ := slices.BinarySearchFunc(list, item, compare)
	return i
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
