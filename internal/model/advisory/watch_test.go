// SPDX-License-Identifier: BSD-2-Clause

package advisory

import (
	"slices"
	"testing"
	"time"
)

func TestWatch(t *testing.T) {
	answers, refused, moved := Result{Finding: Answers}, Result{Finding: Refused}, Result{Refused, Unrelated}
	// during returns a program that gives a result from one second to another, and otherwise answers.
	during := func(from, to int, r Result) func(int) Result {
		return func(second int) Result {
			if second >= from && second < to {
				return r
			}
			return answers
		}
	}
	crashesAfter := func(seconds int) func(int) Result {
		return func(second int) Result { return during(0, 5, refused)(second % (5 + seconds)) }
	}
	const never = 1 << 30
	for name, c := range map[string]struct {
		at      func(second int) Result
		want    []Finding
		lasting bool // at any time
		doubt   Doubt
	}{
		"it works":                 {at: during(0, 0, refused), want: []Finding{Answers}},
		"a slow start":             {at: during(0, 400, refused), want: []Finding{Refused, Answers}},
		"it never listens":         {at: during(0, never, refused), want: []Finding{Refused}},
		"it restarts itself":       {at: during(100, 120, refused), want: []Finding{Answers, Refused, Answers}},
		"an outage":                {at: during(100, 200, Result{Finding: ServerError}), want: []Finding{Answers, ServerError, Answers}, lasting: true},
		"the setup moves its port": {at: during(100, never, moved), want: []Finding{Answers, Refused}, lasting: true, doubt: Unrelated},
		"a quick crash loop":       {at: crashesAfter(3), want: []Finding{Refused, Answers, Refused, Restarts}, lasting: true},
		"a crash each minute": {
			at: crashesAfter(55), want: []Finding{Refused, Answers, Refused, Answers, Refused, Answers, Restarts}, lasting: true,
		},
		"a crash every 5 minutes": {at: crashesAfter(295), want: []Finding{Refused, Answers, Refused, Answers}},
		"a crash loop that ends": {
			at: func(second int) Result { return during(0, 100, crashesAfter(3)(second))(second) }, want: []Finding{Refused, Answers, Refused, Restarts, Answers}, lasting: true,
		},
	} {
		start := time.Unix(1e9, 0)
		w := Watch{State: State{Finding: Untried, Since: start}}
		var got []Finding
		lasting := false
		for now := start; now.Sub(start) < 10*time.Minute; now = now.Add(w.Wait(now)) {
			w = w.Step(c.at(int(now.Sub(start).Seconds())), now)
			got, lasting = append(got, w.Finding), lasting || w.Lasting
		}
		if got = slices.Compact(got); !slices.Equal(got, c.want) || lasting != c.lasting || w.Doubt != c.doubt {
			t.Errorf("%s: findings %v, lasting %t, doubt %v; want %v, %t, %v", name, got, lasting, w.Doubt, c.want, c.lasting, c.doubt)
		}
	}
}

func TestWhichTasksVouchForTheLabel(t *testing.T) {
	for name, c := range map[string]struct {
		answers func(second int) bool
		want    []bool // from its first check on, without repeats
	}{
		"it never answers":      {func(int) bool { return false }, []bool{false}},
		"it restarts itself":    {func(s int) bool { return s < 100 || s >= 120 }, []bool{true}},
		"a crash loop":          {func(s int) bool { return s%8 < 3 }, []bool{true}},
		"its URL moves":         {func(s int) bool { return s < 100 }, []bool{true, false}},
		"it has just recovered": {func(s int) bool { return s < 100 || s >= 590 }, []bool{true, false, true}},
	} {
		start := time.Unix(1e9, 0)
		w := Watch{State: State{Finding: Untried, Since: start}}
		var got []bool
		for now := start; now.Sub(start) < 10*time.Minute; now = now.Add(w.Wait(now)) {
			r := Result{Finding: Refused}
			if c.answers(int(now.Sub(start).Seconds())) {
				r.Finding = Answers
			}
			w = w.Step(r, now)
			got = append(got, w.Vouches())
		}
		if got = slices.Compact(got); !slices.Equal(got, c.want) {
			t.Errorf("%s: %v, want %v", name, got, c.want)
		}
	}
}
