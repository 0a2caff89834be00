// SPDX-License-Identifier: BSD-2-Clause

package chaos

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"
)

type event struct {
	at   Time
	text string
}

// timeline merges a history with the player's notes and the violations. Repeated events share a line.
func timeline(h *History, notes []event, broken []Violation) string {
	events := slices.Clone(notes)
	for _, t := range h.Tasks {
		name := "  " + t.String()
		events = append(events, event{t.Started, name + " starts"}, event{t.passed(), name + " passes"},
			event{t.Signalled, name + " gets its stop signal"}, event{t.Ended, name + " ends"})
	}
	for _, r := range h.Requests {
		text := fmt.Sprintf("    %s at %v", r.Service, r.Node)
		if r.Task != nil {
			text += " reaches " + r.Task.String()
		}
		if r.Err != nil {
			text += ": " + r.Err.Error()
		}
		events = append(events, event{r.From, text})
	}
	for _, v := range broken {
		events = append(events, event{v.At, "BROKEN " + v.String()})
	}
	slices.SortStableFunc(events, func(a, b event) int { return cmp.Compare(a.at, b.at) })
	var runs [][]event
	latest := map[string]int{} // indexes in runs
	for _, e := range filter(events, func(e event) bool { return e.at != never }) {
		if i, ok := latest[e.text]; ok && e.at-runs[i][len(runs[i])-1].at < 2*time.Second {
			runs[i] = append(runs[i], e)
		} else {
			latest[e.text], runs = len(runs), append(runs, []event{e})
		}
	}
	var b strings.Builder
	for _, run := range runs {
		fmt.Fprintf(&b, "%7.2f %s", run[0].at.Seconds(), run[0].text)
		if n := len(run); n > 1 {
			fmt.Fprintf(&b, " (%d times until %.2f)", n, run[n-1].at.Seconds())
		}
		b.WriteByte('\n')
	}
	return b.String()
}
