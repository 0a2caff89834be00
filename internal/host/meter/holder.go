// SPDX-License-Identifier: BSD-2-Clause

package meter

import (
	"path"

	"satld/internal/model/diskspace"
)

// leastShare is the fraction of the used space below which a holder explains nothing. satld's own reserve is smaller.
const leastShare = 5

// largest returns what takes the most space at or below the first of some datasets, or zero if nothing stands out.
//
// For example, z/jails takes 3 GiB of pool z. If z/jails/db has 2 GiB of that, it is named. If it has thirty
// children of 100 MiB each, z/jails is.
func largest(list []dataset) diskspace.Holder {
	if len(list) == 0 {
		return diskspace.Holder{}
	}
	children := map[string][]dataset{}
	for _, d := range list[1:] {
		children[path.Dir(d.name)] = append(children[path.Dir(d.name)], d)
	}
	h := largestPart(list[0], children)
	if h.Bytes < list[0].used/leastShare {
		return diskspace.Holder{}
	}
	return h
}

// largestPart compares the files of a dataset, its snapshots and its children.
func largestPart(d dataset, children map[string][]dataset) diskspace.Holder {
	h := diskspace.Holder{Dataset: d.name, Bytes: d.data + d.reserved}
	if d.reserved > d.data {
		h.Use = diskspace.Reservation
	}
	if d.snapshots > h.Bytes {
		h = diskspace.Holder{Dataset: d.name, Bytes: d.snapshots, Use: diskspace.Snapshots}
	}
	for _, child := range children[d.name] {
		if found := holderOf(child, children); found.Bytes > h.Bytes {
			h = found
		}
	}
	return h
}

// holderOf returns the part of a dataset that explains most of what it takes from its parent, or else the whole.
func holderOf(d dataset, children map[string][]dataset) diskspace.Holder {
	if d.reservation > d.used { // deleting from it would free nothing
		return diskspace.Holder{Dataset: d.name, Bytes: d.reservation, Use: diskspace.Reservation}
	}
	if part := largestPart(d, children); part.Bytes >= d.used/2 {
		return part
	}
	return diskspace.Holder{Dataset: d.name, Bytes: d.used, Use: diskspace.Tree}
}
