// SPDX-License-Identifier: BSD-2-Clause

package healthcheck

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// Thresholds for warnings of flapping. A dip is a streak of failures that ended with
// a pass.
const (
	flapDips     = 3 // dips within flapWindow
	flapFailures = 3 // replacements within flapWindow, if no budget ends them
	flapWindow   = 10 * time.Minute
)

// Flap is the recent history of one slot of a service: how much of its restart
// budget is used, and how its current container is doing.
type Flap struct {
	Used     uint64        // replacements that count against the budget now
	Max      uint64        // MaxAttempts; 0 is no limit
	Window   time.Duration // of the budget; 0 is the whole life of the spec
	Failures []time.Time   // when known tasks of the slot failed, in any order
	Dips     []time.Time   // Health.Run.Dips
}

// Warning returns a line of ASCII that warns of a slot which is about to use up
// its restart budget, or of a container that flaps. It returns "" if there is
// nothing to warn of, and once the budget is used up.
func (f Flap) Warning(now time.Time) string {
	var parts []string
	if budget := f.budgetWarning(now); budget != "" {
		parts = append(parts, budget)
	}
	if n := countRecent(f.Dips, now, flapWindow); n >= flapDips {
		parts = append(parts, fmt.Sprintf("its probe failed and passed again %d times in %v: a longer failure takes it out of traffic", n, flapWindow))
	}
	return strings.Join(parts, "; ")
}

// budgetWarning warns once half of the restart attempts are used.
func (f Flap) budgetWarning(now time.Time) string {
	if f.Max == 0 {
		// The store keeps only the last few tasks, so Failures may not have all.
		if n := countRecent(f.Failures, now, flapWindow); n >= flapFailures {
			return fmt.Sprintf("failed %d times, lately every %v, and is restarted without a limit", max(f.Used, uint64(n)), f.pace().Round(100*time.Millisecond)) //nolint:gosec // a count
		}
		return ""
	}
	if f.Used > f.Max || f.Max-f.Used > f.Max/2 {
		return ""
	}
	left := f.Max - f.Used
	text := fmt.Sprintf("%d of %d restart attempts used", f.Used, f.Max)
	if f.Window > 0 {
		text += fmt.Sprintf(" in %v", f.Window)
	}
	if left == 0 {
		return text + ": it is not replaced when it fails again"
	}
	text += fmt.Sprintf(", %d left", left)
	if in := f.pace() * time.Duration(left); in > 0 {
		text += fmt.Sprintf(": at this pace used up in %v", in.Round(time.Second))
	}
	return text
}

// pace returns the average time between the last four failures, 0 if there are
// fewer than two.
func (f Flap) pace() time.Duration {
	at := slices.SortedFunc(slices.Values(f.Failures), time.Time.Compare)
	at = at[max(0, len(at)-4):]
	if len(at) < 2 {
		return 0
	}
	return at[len(at)-1].Sub(at[0]) / time.Duration(len(at)-1)
}

// countRecent counts the times that are within window of now.
func countRecent(at []time.Time, now time.Time, window time.Duration) (n int) {
	for _, t := range at {
		if now.Sub(t) <= window {
			n++
		}
	}
	return n
}
