// SPDX-License-Identifier: BSD-2-Clause

package healthcheck

import (
	"fmt"
	"time"
)

// LabelDrain is the service label that sets a fixed time between a task's withdrawal and its
// planned stop.
const LabelDrain = "satl.traffic.drain"

// DrainBound is the longest that a task without LabelDrain waits for its clients to leave. It
// covers the TTL of our DNS answers (5 s) and the interval at which Traefik lists tasks (15 s).
const DrainBound = 20 * time.Second

// Drain returns the longest drain of the tasks of a service with these labels. fixed reports
// whether LabelDrain sets it, so that it passes even without clients. For an invalid label, Drain
// returns the default and an error.
func Drain(labels map[string]string) (longest time.Duration, fixed bool, err error) {
	v := labels[LabelDrain]
	if v == "" {
		return DrainBound, false, nil
	}
	d, err := time.ParseDuration(v)
	if err != nil || d < 0 {
		return DrainBound, false, fmt.Errorf("service label %s=%q: not a duration of 0 or more", LabelDrain, v)
	}
	return d, true, nil
}
