// SPDX-License-Identifier: BSD-2-Clause

package priority

import (
	"context"
	"time"

	"satld/internal/util/loop"
)

const (
	// sampling is how often the governor looks at satld's use of the CPUs.
	sampling = 500 * time.Millisecond
	// calmSamples is how many light samples in a row end a time of heavy use. A tool counts only when it has ended.
	calmSamples = 3
)

// governor gives satld the lowest priority while it uses more than half of all CPUs. That of the tasks would not
// do: the scheduler judges each thread by itself, and satld spreads its work over several.
type governor struct {
	cpus     int
	used     func() time.Duration // CPU time of satld and its ended children
	stepDown func() (lease, error)
}

// lease is a time of low priority. It expires unless it is renewed, because busy tasks can keep satld from ending it.
type lease interface {
	renew() (valid bool)
	end() error
}

// run returns when ctx is done, or the priority cannot be changed.
func (g governor) run(ctx context.Context) error {
	for ctx.Err() == nil {
		if !g.heavy(ctx) {
			continue
		}
		low, err := g.stepDown()
		if err != nil {
			return err
		}
		for calm := 0; calm < calmSamples && low.renew(); {
			if calm++; g.heavy(ctx) {
				calm = 0
			}
		}
		if err := low.end(); err != nil {
			return err
		}
	}
	return nil
}

// heavy takes one sample.
func (g governor) heavy(ctx context.Context) bool {
	begun, before := time.Now(), g.used()
	return loop.Sleep(ctx, sampling) && g.used()-before > time.Since(begun)*time.Duration(g.cpus)/2
}
