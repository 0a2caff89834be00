// SPDX-License-Identifier: BSD-2-Clause

package ocijail

import (
	"testing"
	"time"
)

func TestCPUClock(t *testing.T) {
	const ms, s = time.Millisecond, time.Second
	start, c := time.Now(), cpuClock{}
	for _, step := range []struct {
		what                            string
		after, counted, processes, want time.Duration
	}{
		{"first reading", 0, 3 * s, 200 * ms, 3 * s},
		{"idle, while probes have filled a second", s, 4 * s, 200 * ms, 3 * s},
		{"half a CPU", 2 * s, 4 * s, 700 * ms, 3500 * ms},
		{"a command of exec has ended", 3 * s, 4 * s, 300 * ms, 3500 * ms},
		{"two CPUs", 4 * s, 6 * s, 2300 * ms, 5500 * ms},
		{"after a gap", 60 * s, 9 * s, 2300 * ms, 9 * s},
		{"more than rctl has counted", 120 * s, 9 * s, 2400 * ms, 9100 * ms},
	} {
		if c = c.next(start.Add(step.after), step.counted, step.processes); c.used != step.want {
			t.Errorf("%s: %v, want %v", step.what, c.used, step.want)
		}
	}
}
