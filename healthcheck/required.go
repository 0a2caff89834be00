// SPDX-License-Identifier: BSD-2-Clause

package healthcheck

import (
	"time"

	"satld/healthcheck/internal/durations"
)

// LabelRequires names the services, separated by commas, whose outage excuses the failures of a
// task. It can be a label of the service and of its containers.
const LabelRequires = LabelPrefix + "requires"

// Timings of required services. See docs/reference/health/required-services.md.
const (
	// RequiredGrace is how long failures are still excused after an outage: clients need time to reconnect.
	RequiredGrace = 30 * time.Second
	// MaxPatience is the longest wait for a required service to be found unhealthy. It covers a probe with
	// Docker's defaults.
	MaxPatience = 5 * time.Minute
	// nodeLoss is how long a node may take to learn that another one is lost, with the default [node_health].
	nodeLoss = 15 * time.Second
)

// Patience returns taskhealth.Requirements.Patience for a task with the liveness probe s. detection is the longest
// Policy.Detection of the required services. If another task of its own service serves, it is enough to
// wait until that would have been withdrawn too; lag is how long the news of that takes.
func Patience(s Settings, detection time.Duration, siblingServes bool, lag time.Duration) time.Duration {
	wait := min(durations.Sum(detection, nodeLoss), MaxPatience)
	if siblingServes {
		return min(wait, durations.Sum(durations.Times(s.Retries, cycle(s)), lag))
	}
	return wait
}

// Detection returns the longest time from when a task stops answering until its probes withdraw it, or 0
// if they never do.
func (p Policy) Detection() (d time.Duration) {
	for _, s := range p.All() {
		if s.Action != None {
			d = max(d, detection(s, s.Retries))
		}
	}
	return d
}
