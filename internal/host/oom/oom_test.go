// SPDX-License-Identifier: BSD-2-Clause

package oom

import (
	"testing"
	"time"
)

func TestShortageEndsByItself(t *testing.T) {
	var s Shortage
	minute := func(n int) time.Time { return time.Date(2026, 1, 2, 3, n, 0, 0, time.UTC) }
	expect := func(at int, want string) {
		t.Helper()
		if got := s.Describe(minute(at)); got != want {
			t.Errorf("at minute %d: %q, want %q", at, got, want)
		}
	}
	expect(0, "")
	s.Record(minute(1))
	s.Record(minute(5))
	s.Record(minute(2)) // an exit that is handled late
	expect(9, "2026-01-02T03:01:00Z")
	expect(10, "")
	s.Record(minute(20))
	expect(20, "2026-01-02T03:20:00Z")
}

func TestJailLog(t *testing.T) {
	log := parseJailLog(`<3>pid 9 (old), jid 1, uid 0, was killed: out of swap space
---<<BOOT>>---
rctl: rule "jail:limited:memoryuse:log=1024" matched by pid 7 (sh), uid 0, jail limited
<3>pid 10 (php-fpm), jid 3, uid 80, was killed: failed to reclaim memory
<3>pid 11 (php-fpm), jid 3, uid 80, was killed: a thread waited too long to allocate a page
<3>pid 12 (sh), jid 1, uid 0, was killed: exceeded maximum CPU limit
`)
	for _, c := range []struct {
		name string
		jid  int
		want Kills
	}{{"calm", 1, Kills{}}, {"limited", 2, Kills{Count: 1}}, {"hog", 3, Kills{Count: 2, NodeShort: true}}} {
		if got := log.kills(c.name, c.jid); got != c.want {
			t.Errorf("%s: %+v, want %+v", c.name, got, c.want)
		}
	}
}
