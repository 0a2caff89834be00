// SPDX-License-Identifier: BSD-2-Clause

package traffic

import (
	"fmt"
	"testing"

	"satld/internal/model/condition"
)

func TestNamesOfATaskThatHasYetToListen(t *testing.T) {
	const old, other, next, client = 2, 3, 4, 5
	slot := func(n uint64) func(*Backend) { return func(b *Backend) { b.Slot = n } }
	closed := func(b *Backend) {
		*b = b.With(condition.Standing{Closed: condition.Closed{Extent: condition.AllPools}})
	}
	const without, with = "[10.88.0.2 10.88.0.3] true", "[10.88.0.2 10.88.0.3 10.88.0.4] true"
	for _, c := range []struct {
		asker      byte
		notReady   bool
		name, want string
	}{
		{client, false, "web", without},
		{client, false, "tasks.web", without},
		{client, true, "web", without},
		{client, true, "tasks.web", with},
		{other, false, "web", without},
		{other, false, "tasks.web", with},
		{next, false, "web", with},
		{next, false, "tasks.web", with},
	} {
		successor := task(next, slot(1), closed)
		successor.NotReadyNames = c.notReady
		tab := table(t, task(old, slot(1), serving), task(other, slot(2), serving), successor, task(client, service("proxy"), serving))
		if got := fmt.Sprint(tab.Lookup(addr(c.asker), c.name)); got != c.want {
			t.Errorf("%+v: %s", c, got)
		}
	}
}

func TestMembersFindEachOtherBeforeTheyListen(t *testing.T) {
	const listens, second, third, client = 2, 3, 4, 5
	slot := func(n uint64) func(*Backend) { return func(b *Backend) { b.Slot = n } }
	closed := func(b *Backend) {
		*b = b.With(condition.Standing{Closed: condition.Closed{Extent: condition.NoServer}})
	}
	tab := table(t, task(listens, slot(1), serving), task(second, slot(2), closed), task(third, slot(3), closed), task(client, service("proxy"), serving))
	const all = "[10.88.0.2 10.88.0.3 10.88.0.4] true"
	for asker, want := range map[byte]string{client: "[10.88.0.2] true", listens: all, second: all} {
		for _, name := range []string{"web", "tasks.web"} {
			if got := fmt.Sprint(tab.Lookup(addr(asker), name)); got != want {
				t.Errorf("task %d asks for %s, and gets %s", asker, name, got)
			}
		}
	}
}
