// SPDX-License-Identifier: BSD-2-Clause

package priority

import (
	"context"
	"testing"
	"testing/synctest"
	"time"
)

type fakeLease struct{ low, expired bool }

func (l *fakeLease) renew() bool { return !l.expired }

func (l *fakeLease) end() error {
	*l = fakeLease{}
	return nil
}

func TestGovernor(t *testing.T) {
	for _, c := range []struct {
		name string
		cpus int
		load string // for each sample: # uses one CPU, + a third, and x one after the lease has expired
		want string // after each sample: _ is low
	}{
		{"light work", 1, "++++", "^^^^"},
		{"one of four CPUs", 4, "####", "^^^^"},
		{"heavy work with pauses", 1, "+#++#++++", "^______^^"},
		{"starved by tasks", 1, "##x+#", "__^^_"},
	} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			var l fakeLease
			var used time.Duration
			got, begun, before := "", time.Now(), false
			g := governor{cpus: c.cpus, stepDown: func() (lease, error) {
				l.low = true
				return &l, nil
			}}
			g.used = func() time.Duration { // called before and after each sample
				n := int(time.Since(begun) / sampling)
				switch before = !before; {
				case n == 0 || ctx.Err() != nil:
				case before:
					if got += map[bool]string{true: "_", false: "^"}[l.low]; n == len(c.load) {
						cancel()
					}
				case c.load[n-1] == '+':
					used += sampling / 3
				default:
					used, l.expired = used+sampling, c.load[n-1] == 'x'
				}
				return used
			}
			if err := g.run(ctx); err != nil || got != c.want || l.low {
				t.Errorf("%s: %s, want %s; low at the end: %t; %v", c.name, got, c.want, l.low, err)
			}
		})
	}
}
