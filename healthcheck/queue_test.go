// SPDX-License-Identifier: BSD-2-Clause

package healthcheck

import (
	"maps"
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"
)

// The queue acts like a search through all items.
func TestQueueMatchesSearch(t *testing.T) {
	rapid.Check(t, func(r *rapid.T) {
		var q queue[*attempt]
		due := map[*attempt]time.Time{}
		items := rapid.SampledFrom([]*attempt{{}, {}, {}, {}, {}, {}, {}, {}})
		times := rapid.Map(rapid.Int64Range(0, 20), func(s int64) time.Time { return time.Unix(s, 0) })
		r.Repeat(map[string]func(*rapid.T){
			"put": func(r *rapid.T) {
				a, at := items.Draw(r, "item"), times.Draw(r, "at")
				q.put(a, at)
				due[a] = at
			},
			"remove": func(r *rapid.T) {
				a := items.Draw(r, "item")
				q.remove(a)
				delete(due, a)
			},
			"take": func(r *rapid.T) {
				now := times.Draw(r, "now")
				all := slices.SortedFunc(maps.Values(due), time.Time.Compare)
				a, ok := q.takeDue(now)
				if ok != (len(all) > 0 && !all[0].After(now)) || ok && !due[a].Equal(all[0]) {
					r.Fatalf("took one of %v (%v) from %v", due[a], ok, all)
				}
				delete(due, a)
			},
		})
	})
}
