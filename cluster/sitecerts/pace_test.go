// SPDX-License-Identifier: BSD-2-Clause

package sitecerts

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"satld/internal/util/loop"
)

// numbered returns names, each in its own registered domain.
func numbered(prefix string, n int) (hosts []string) {
	for i := range n {
		hosts = append(hosts, fmt.Sprintf("%s%d.com", prefix, i))
	}
	return hosts
}

// mostWithin returns the largest number of times within a window.
func mostWithin(times []time.Time, window time.Duration) (most int) {
	slices.SortFunc(times, time.Time.Compare)
	first := 0
	for last, at := range times {
		for at.Sub(times[first]) >= window {
			first++
		}
		most = max(most, last-first+1)
	}
	return most
}

// checkLimits checks the numbers of https://letsencrypt.org/docs/rate-limits/.
func (r *rig) checkLimits(hosts []string) {
	r.t.Helper()
	var all []time.Time
	for _, host := range hosts {
		orders := r.ordersOf(host)
		if n := mostWithin(orders, time.Hour); n > 5 {
			r.t.Errorf("%d orders for %s within an hour", n, host)
		}
		all = append(all, orders...)
	}
	if n := mostWithin(all, 3*time.Hour); n > 300 {
		r.t.Errorf("%d orders within 3 hours", n)
	}
}

func TestManyHostsStayWithinLimits(t *testing.T) {
	withRig(t, func(r *rig) {
		good, bad := numbered("good", 390), numbered("bad", 10)
		r.up("bad", bad...)
		for hosts := range slices.Chunk(good, 100) {
			r.up(hosts[0], hosts...)
		}
		r.wait(time.Hour)
		for _, host := range good {
			if record := r.record(host); record.Source != FromACME && (!record.StandIn() || record.Failure != overBudget) {
				t.Fatalf("%s waits with a certificate of %q and the reason %q", host, record.Source, record.Failure)
			}
		}
		r.wait(3 * time.Hour)
		for _, host := range good {
			r.expect(host, FromACME, 1)
		}
		for range 4 {
			r.up("bad", bad...)
			r.wait(orderTime / 2)
			r.elect()
			r.wait(11 * time.Hour)
		}
		for _, host := range good {
			r.expect(host, FromACME, 1)
		}
		r.checkLimits(slices.Concat(good, bad))
	})
}

func TestFailingNamesLeaveOrdersToOthers(t *testing.T) {
	withRig(t, func(r *rig) {
		bad, good := numbered("bad", 70), numbered("good", 16)
		r.up("bad", bad...)
		for _, host := range good {
			r.wait(40 * time.Minute)
			r.up("bad", bad...)
			r.up(host, host)
			r.wait(2 * orderTime)
			r.expect(host, FromACME, 1)
		}
		for _, host := range bad {
			if orders := r.ordersOf(host); time.Since(orders[len(orders)-1]) > 2*orderWindow {
				t.Errorf("%s has not had its turn since %v", host, orders[len(orders)-1])
			}
		}
		r.checkLimits(slices.Concat(good, bad))
	})
}

func TestRestlessServiceStaysWithinLimits(t *testing.T) {
	withRig(t, func(r *rig) {
		for range 200 {
			r.up("web", "bad.example.com")
			r.wait(time.Second)
			r.elect()
			r.up("web", "bad.example.com")
			r.wait(time.Minute)
			r.down("web")
		}
		if n := len(r.ordersOf("bad.example.com")); n < 3*ordersPerHour {
			t.Errorf("only %d orders in over 3 hours", n)
		}
		r.checkLimits([]string{"bad.example.com"})
	})
}

// Let's Encrypt pauses a name after 1,152 failures in a row, and forgives one a day. Only a person can end the pause.
func TestFailingNameIsNeverPaused(t *testing.T) {
	for name, changes := range map[string]uint64{"untouched service": 0, "service that keeps changing": 1} {
		start := time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)
		var r Record
		var revision uint64
		for now := start; now.Before(start.AddDate(10, 0, 0)); revision += changes {
			now = loop.Later(now, r.orderAt(directory, revision))
			r.beginOrder(revision, now)
			if forgiven := int(now.Sub(start) / day); r.Failures-forgiven >= 1152 {
				t.Errorf("%s: paused after %d days", name, forgiven)
				break
			}
		}
	}
}
