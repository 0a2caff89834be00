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
const (
	orderWindow   = 3 * time.Hour
	maxOrders     = 290
	ordersPerHour = 5 // of one host
	// After two days of hourly failures, it is likely that a name will never work.
	hopelessAfter = 52
	hopelessPause = 6 * time.Hour
)

// firstPauses follow the first failures in a row. They are short, because a new site's DNS record is often late.
var firstPauses = []time.Duration{15 * time.Second, 2 * time.Minute, 10 * time.Minute, 20 * time.Minute, 30 * time.Minute}

func pauseAfter(failures int) time.Duration {
	switch {
	case failures <= len(firstPauses):
		return firstPauses[failures-1]
	case failures < hopelessAfter:
		return time.Hour
	}
	return hopelessPause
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
	if r.Revision == revision {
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
	r.Failure, r.FailingSince = why, cmp.Or(r.FailingSince, now)
}
