// SPDX-License-Identifier: BSD-2-Clause

package record

import (
	"testing"
	"time"

	"github.com/moby/swarmkit/v2/api"

	"satld/internal/model/restart"
)

func TestPresetBackoffWithoutLeader(t *testing.T) {
	for _, c := range []struct {
		code           int
		preset, slowed bool
	}{{0, true, false}, {1, true, true}, {0, false, true}} {
		now := time.Now()
		r := Record{TaskID: "task", ExitCode: c.code, Started: now}
		r.Alone.Inherited = restart.Tally{Count: 3, InRow: 3}
		r.Alone.Policy = &restart.Policy{
			Condition: api.RestartOnAny, Delay: restart.DefaultDelay,
			Backoff: restart.Backoff{Max: time.Minute, ResetAfter: time.Hour}, DerivedBackoff: c.preset,
		}
		planned := r.PlanAlone(now)
		if delay := r.RestartAt.Sub(now); !planned || (delay > restart.DefaultDelay) != c.slowed {
			t.Errorf("%+v: planned %t, with a delay of %v", c, planned, delay)
		}
	}
}
