// SPDX-License-Identifier: BSD-2-Clause

package network

import (
	"fmt"
	"net/netip"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

// pinningLinks records the entries that containers get. Another node has 10.88.0.9.
type pinningLinks struct {
	links
	pinned []string
}

func (l *pinningLinks) pinner() pinner { return l }

func (*pinningLinks) peers(string) map[netip.Addr]string {
	return map[netip.Addr]string{netip.MustParseAddr("10.88.0.9"): "remote"}
}

func (l *pinningLinks) pin(_ string, to Attachment, entries []neighbour) error {
	for _, e := range entries {
		l.pinned = append(l.pinned, fmt.Sprintf("%s: %s at %q", to.Addr.Addr(), e.addr, e.mac))
	}
	return nil
}

func TestPins(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := open(t, t.TempDir(), newFakeLinks())
		l := &pinningLinks{links: m.links}
		m.takeover.links = l
		m.announcer = func() announcer { return func(string, netip.Addr, string) error { return nil } }
		withdrawn, vip := attachFor(t, m, "t1", Owner{ServiceID: "web"}), netip.MustParseAddr("10.88.0.100")
		attachFor(t, m, "t2", Owner{ServiceID: "proxy"})
		take := func(attracted ...netip.Addr) {
			if err := m.Take(t.Context(), []netip.Addr{vip}, attracted); err != nil {
				t.Fatal(err)
			}
		}
		expect := func(when string, want ...string) {
			t.Helper()
			synctest.Wait()
			if slices.Sort(l.pinned); !slices.Equal(l.pinned, want) {
				t.Errorf("%s: pinned %q, want %q", when, l.pinned, want)
			}
			l.pinned = nil
		}
		all := []string{
			`10.88.0.2: 10.88.0.1 at ""`, `10.88.0.2: 10.88.0.100 at ""`, `10.88.0.2: 10.88.0.3 at "02:42:0a:58:00:03"`, `10.88.0.2: 10.88.0.9 at "remote"`,
			`10.88.0.3: 10.88.0.2 at ""`,
		}
		take()
		expect("no address is attracted")
		for range 2 {
			take(withdrawn)
			expect("at once", all...)
			time.Sleep(pinEvery)
			expect("in the next round", all...)
			take()
			time.Sleep(2 * pinEvery)
			expect("after the task's return")
		}
	})
}
