// SPDX-License-Identifier: BSD-2-Clause

package orchestrator

import (
	"math"
	"testing"
	"time"

	"github.com/moby/swarmkit/v2/api"

	"satld/healthcheck"
	"satld/orchestrator/task"
)

// A successor waits for all that comes before the old task's end, so that the two never run together.
func TestStopBound(t *testing.T) {
	for drain, want := range map[string]time.Duration{
		"":            190*time.Second + healthcheck.DrainBound,
		"0s":          190 * time.Second,
		"5m":          490 * time.Second,
		"2562047h47m": math.MaxInt64,
	} {
		x := &api.Task{ServiceAnnotations: api.Annotations{Labels: map[string]string{healthcheck.LabelDrain: drain}}}
		if got := task.StopBound(x); got != want {
			t.Errorf("drain %q: %v, want %v", drain, got, want)
		}
	}
}
