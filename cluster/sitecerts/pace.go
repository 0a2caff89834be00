// SPDX-License-Identifier: BSD-2-Clause

package sitecerts

import (
	"cmp"
	"slices"
	"time"

	"satld/internal/util/loop"
)

// These keep a cluster within the limits that Let's Encrypt documents. It allows 300 orders of an account in 3 hours,
// and 5 failed validations of a name in an hour. It pauses a name after 1,152 of them in a row, and forgives one a day.
// Its 50 new certificates a week for a registered domain are shared with other accounts, so only the CA can count them.
const (
	orderWindow   = 3 * time.Hour
	maxOrders     = 290 // up to parallelOrders more may have begun, and not be stored yet
	ordersPerHour = 5   // of one host
	// After two days of hourly failures, it is likely that a name will never work.
	hopelessAfter = 52
	hopelessPause = 6 * time.Hour
	// After so many failures a name gets only the order that the CA forgives, even if its service changes.
	dailyAfter = 500
	dailyPause = 24 * time.Hour
	// Each failure in a row, up to lowestRank, leaves so many of maxOrders to the names that have failed less.
	reservedOrders = 30
	lowestRank     = 5
)

// firstPauses follow the first failures in a row. They are short, because a new site's DNS record is often late.
var firstPauses = []time.Duration{15 * time.Second, 2 * time.Minute, 10 * time.Minute, 20 * time.Minute, 30 * time.Minute}

func pauseAfter(failures int) time.Duration {
	switch {
	case failures <= len(firstPauses):
		return firstPauses[failures-1]
	case failures < hopelessAfter:
		return time.Hour
	case failures < dailyAfter:
		return hopelessPause
	}
	return dailyPause
}

// rank orders the hosts that compete for orders. The lowest value comes first.
func (r Record) rank() int { return min(r.Failures, lowestRank) }

// budget has the times at which the cluster's orders within orderWindow began, oldest first.
type budget []time.Time

func budgetOf(all []Record, now time.Time) (b budget) {
	for _, r := range all {
		b = append(b, r.recentOrders(now)...)
	}
	slices.SortFunc(b, time.Time.Compare)
	return b
}

// allowsAt returns when the budget has room for an order of a host. With 200 recent orders, a new name is ordered at
// once. One that has failed three times may use only 290 - 3*30 = 200, so it waits until the oldest is 3 hours old.
func (b budget) allowsAt(r Record) time.Time {
	limit := maxOrders - r.rank()*reservedOrders
	if len(b) < limit {
		return time.Time{}
	}
	return b[len(b)-limit].Add(orderWindow)
}

// lastOrder returns when the last order began, or the zero time.
func (r Record) lastOrder() time.Time {
	if len(r.Orders) == 0 {
		return time.Time{}
	}
	return r.Orders[len(r.Orders)-1]
}

// recentOrders returns when the orders within orderWindow began.
func (r Record) recentOrders(now time.Time) []time.Time {
	return slices.DeleteFunc(slices.Clone(r.Orders), func(at time.Time) bool { return now.Sub(at) >= orderWindow })
}

// orderAt returns when a host should be ordered next. A change of one of its services ends the pause after a failure.
func (r Record) orderAt(directory string, revision uint64) (at time.Time) {
	if r.Source == FromACME && r.Origin == directory {
		at = r.renewAt()
	}
	if r.Revision == revision || r.Failures >= dailyAfter {
		at = loop.Later(at, r.RetryAt)
	}
	if n := len(r.Orders); n >= ordersPerHour {
		at = loop.Later(at, r.Orders[n-ordersPerHour].Add(time.Hour))
	}
	return at
}

// beginOrder notes an order before the CA gets it, so that it counts even if this leader is lost.
func (r *Record) beginOrder(revision uint64, now time.Time) {
	r.Orders = append(r.recentOrders(now), now)
	r.Failures++
	r.Revision, r.RetryAt = revision, now.Add(pauseAfter(r.Failures))
}

// accept takes a certificate of the source that the host should have.
func (r *Record) accept(c Certificate) {
	*r = Record{Host: r.Host, Certificate: c, Thumbprint: r.Thumbprint, Orders: r.Orders}
}

// fail notes why an attempt has failed.
func (r *Record) fail(why string, now time.Time) {
	r.Failure, r.Unreached, r.FailingSince = why, false, cmp.Or(r.FailingSince, now)
}
