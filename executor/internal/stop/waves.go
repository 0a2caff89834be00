// SPDX-License-Identifier: BSD-2-Clause

package stop

import (
	"slices"
	"time"
)

// Member is a container that a shutdown of its machine stops.
type Member struct {
	Names []string      // by which others can depend on it
	Needs []string      // the names that it depends on
	Data  bool          // it mounts a volume, or a directory for writing
	Grace time.Duration // negative: no end

	// These TCP ports tell which members with data are clients of others. Addresses cannot, because they are translated.
	Listens, Dials []uint16
}

// Waves returns the indexes of members in the order of their stops. Those of a wave stop together.
// A member stops after all that need it. Most applications declare nothing, so where that leaves a choice,
// members with data stop after those without, and among them servers after their clients.
func Waves(members []Member) (waves [][]int) {
	left := make([]int, len(members))
	for i := range left {
		left[i] = i
	}
	for len(left) > 0 {
		needed := map[string]bool{}
		for _, i := range left {
			for _, name := range members[i].Needs {
				needed[name] = needed[name] || !slices.Contains(members[i].Names, name)
			}
		}
		wave := without(left, func(i int) bool {
			return slices.ContainsFunc(members[i].Names, func(name string) bool { return needed[name] })
		})
		wave = without(wave, func(i int) bool { return members[i].Data })
		wave = without(wave, func(i int) bool {
			return slices.ContainsFunc(wave, func(client int) bool { return client != i && members[i].serves(members[client]) })
		})
		left = slices.DeleteFunc(left, func(i int) bool { _, in := slices.BinarySearch(wave, i); return in })
		waves = append(waves, wave)
	}
	return waves
}

// serves reports whether a client has a connection to a port on which m listens.
func (m Member) serves(client Member) bool {
	return slices.ContainsFunc(client.Dials, func(port uint16) bool { return slices.Contains(m.Listens, port) })
}

// without returns a copy of all without those that wait, unless all of them do.
func without(all []int, waits func(int) bool) []int {
	if rest := slices.DeleteFunc(slices.Clone(all), waits); len(rest) > 0 {
		return rest
	}
	return slices.Clone(all)
}

// killReserve is the end of a wave's time, in which SIGKILL works and the exits are recorded.
const killReserve = 2 * time.Second

// Share returns how much of the time that is left the first of the waves may take. Each later one keeps what its
// grace periods need, up to an equal part.
func Share(members []Member, waves [][]int, left time.Duration) time.Duration {
	share, part := left, left/time.Duration(len(waves))
	for _, wave := range waves[1:] {
		var longest time.Duration
		for _, i := range wave {
			longest = max(longest, min(Finite(members[i].Grace), part))
		}
		share -= min(longest+QuietTime+killReserve, part)
	}
	return share
}

// Fit returns the order that ends a stop within limit, and how long after its beginning to give that. The drain
// gets what the grace period leaves, and at least a quarter of the time.
func Fit(o Order, limit time.Duration) (hurry Order, after time.Duration) {
	limit = max(limit-min(killReserve, limit/2), 0)
	after = limit - min(Finite(o.Grace), limit*3/4)
	return Order{Signal: o.Signal, Grace: limit - after}, after
}
