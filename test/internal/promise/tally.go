// SPDX-License-Identifier: BSD-2-Clause

package promise

import (
	"fmt"
	"strings"
)

// Counts has a number of requests for each excuse.
type Counts [excuses]int

// Tally counts requests.
type Tally struct {
	Sent   int
	Failed Counts
}

// Add adds another tally.
func (t *Tally) Add(o Tally) {
	t.Sent += o.Sent
	for e, n := range o.Failed {
		t.Failed[e] += n
	}
}

// Since returns what was counted after an earlier state of the tally.
func (t Tally) Since(earlier Tally) Tally {
	t.Sent -= earlier.Sent
	for e, n := range earlier.Failed {
		t.Failed[e] -= n
	}
	return t
}

// FailedPercent returns the share of the requests that failed, whatever their excuse.
func (t Tally) FailedPercent() float64 {
	var failed int
	for _, n := range t.Failed {
		failed += n
	}
	return 100 * float64(failed) / float64(max(1, t.Sent))
}

// Lost returns how many requests failed while a healthy task was reachable.
func (t Tally) Lost() (lost int) {
	for e := range excuses {
		if e.Avoidable() {
			lost += t.Failed[e]
		}
	}
	return lost
}

// Above returns the excuses whose counts exceed their ceilings, while a healthy task was reachable.
func (t Tally) Above(ceilings Counts) (above []Excuse) {
	for e := range excuses {
		if e.Avoidable() && t.Failed[e] > ceilings[e] {
			above = append(above, e)
		}
	}
	return above
}

func (e Excuse) title() string {
	if e.KnownIssue() {
		return "known: " + e.String()
	}
	return e.String()
}

// String returns a table, without the excuses that no request has needed.
func (t Tally) String() string {
	var table strings.Builder
	row := func(name string, n int) {
		fmt.Fprintf(&table, "%-44s %9d %8.3f %%\n", name, n, 100*float64(n)/float64(max(1, t.Sent)))
	}
	section := func(avoidable bool) {
		for e := range excuses {
			if e.Avoidable() == avoidable && t.Failed[e] > 0 {
				row("  "+e.title(), t.Failed[e])
			}
		}
	}
	row("requests", t.Sent)
	row("failed while a healthy task was reachable", t.Lost())
	section(true)
	row("failed otherwise", t.Failed[NoHealthyTask]+t.Failed[NodeOff])
	section(false)
	return table.String()
}
