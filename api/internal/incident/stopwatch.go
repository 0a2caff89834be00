// SPDX-License-Identifier: BSD-2-Clause

package incident

import (
	"cmp"
	"slices"
	"time"
)

// maxSpans limits the size of a stopwatch in the store. A crash loop starts and stops it for days.
const maxSpans = 32

// stopwatch adds up periods of time, and knows when they were.
type stopwatch struct {
	Since time.Time     `json:",omitzero"`  // zero unless it runs
	Total time.Duration `json:",omitzero"`  // of the periods that have ended
	Spans []span        `json:",omitempty"` // these periods, oldest first. Copies share them, so they are never changed
}

// span is a period, or several that were joined.
type span struct {
	Start, End time.Time
	Breaks     time.Duration `json:",omitzero"` // between the joined periods
}

func (s span) lasted() time.Duration { return s.End.Sub(s.Start) - s.Breaks }

func (w *stopwatch) start(at time.Time) { w.Since = cmp.Or(w.Since, at) }

func (w *stopwatch) stop(at time.Time) {
	*w = stopwatch{Total: w.read(at), Spans: w.spans(at)}
	if len(w.Spans) > maxSpans {
		w.Spans = joinClosest(w.Spans, at)
	}
}

func (w *stopwatch) runs() bool { return !w.Since.IsZero() }

func (w *stopwatch) read(now time.Time) time.Duration {
	if !w.runs() {
		return w.Total
	}
	return w.Total + max(now.Sub(w.Since), 0)
}

// spans returns all periods, including the one that lasts.
func (w *stopwatch) spans(now time.Time) []span {
	if !w.runs() || !now.After(w.Since) {
		return w.Spans
	}
	return slices.Concat(w.Spans, []span{{Start: w.Since, End: now}})
}

// joinClosest joins the two neighbours that are shortest for their age. The recent past thus stays the most exact.
func joinClosest(all []span, now time.Time) []span {
	blur := func(i int) float64 { return float64(all[i+1].End.Sub(all[i].Start)) / float64(now.Sub(all[i].Start)) }
	best := 0
	for i := range len(all) - 1 {
		if blur(i) < blur(best) {
			best = i
		}
	}
	a, b := all[best], all[best+1]
	joined := span{a.Start, b.End, max(b.End.Sub(a.Start)-a.lasted()-b.lasted(), 0)}
	return slices.Concat(all[:best], []span{joined}, all[best+2:])
}
