// SPDX-License-Identifier: BSD-2-Clause

package nft

import (
	"fmt"
	"testing"

	"satld/test/nettest"
	"satld/traffic/redirect"
)

// BenchmarkApply100 writes the whole tables.
func BenchmarkApply100(b *testing.B) {
	l := newLab(b)
	r := manyRules(100)
	for b.Loop() {
		l.r.known = 0
		nettest.Must(b, l.r.Apply(b.Context(), r))
	}
}

func BenchmarkAudit100(b *testing.B) {
	l := newLab(b)
	nettest.Must(b, l.r.Apply(b.Context(), manyRules(100)))
	for b.Loop() {
		l.r.known = 0 // else Audit does not list the table
		if same, err := l.r.Audit(b.Context()); !same || err != nil {
			b.Fatal(same, err)
		}
	}
}

// BenchmarkChange withdraws a task and puts it back, in turn, while Watch runs.
func BenchmarkChange(b *testing.B) {
	for _, services := range []int{30, 300} {
		b.Run(fmt.Sprint(services), func(b *testing.B) {
			l := newLab(b)
			l.watch(b)
			all := manyRules(services).Normalise()
			rules := [2]redirect.Rules{withdrawn(all), all}
			nettest.Must(b, l.r.Apply(b.Context(), all))
			for i := 0; b.Loop(); i++ {
				nettest.Must(b, l.r.Apply(b.Context(), rules[i%2]))
			}
		})
	}
}
