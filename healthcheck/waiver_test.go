// SPDX-License-Identifier: BSD-2-Clause

package healthcheck

import (
	"testing"
	"time"

	"satld/healthcheck/internal/durations"
	"satld/internal/model/policy"
)

func TestImageProbeIsWaived(t *testing.T) {
	refused := printed(7, "curl: (7) Failed to connect")
	worker := failsBetween(0, durations.Forever, refused)
	for name, c := range map[string]struct {
		fit  policy.Fit
		task behaviour
		want fate
	}{
		"the first worker":     {policy.ProbeUntried, worker, fate{waived: 90 * sec}},
		"a later worker":       {policy.ProbeWaived, worker, fate{waived: 5 * sec}},
		"a missing program":    {policy.ProbeUntried, failsBetween(0, durations.Forever, printed(127, "")), fate{waived: 10 * sec}},
		"a slow site":          {policy.ProbeUntried, failsBetween(0, 90*sec, refused), fate{healthy: 90 * sec}},
		"a slower site":        {policy.ProbeUntried, failsBetween(0, 200*sec, refused), fate{waived: 90 * sec, healthy: 200 * sec}},
		"a site that warms up": {policy.ProbeUntried, failsBetween(0, 200*sec, printed(22, curl503)), fate{healthy: 200 * sec}},
		"endless 503":          {policy.ProbeUntried, failsBetween(0, durations.Forever, printed(22, curl503)), fate{waived: 905 * sec}},
		"a site that dies":     {policy.ProbeUntried, failsBetween(60*sec, durations.Forever, refused), fate{healthy: 5 * sec, withdrawn: 65 * sec, replaced: 355 * sec}},
		"a bad release":        {policy.ProbeProved, failsBetween(0, durations.Forever, printed(22, curl500)), fate{withdrawn: 90 * sec, replaced: 90 * sec}},
	} {
		guesses := dataGuesses
		guesses.Probe = c.fit
		if got, _ := playOut(withData(t, "curl localhost", guesses), c.task, time.Hour); got != c.want {
			t.Errorf("%s: %+v, want %+v", name, got, c.want)
		}
	}
}

func TestWaiverEndsWhenAnotherTaskPasses(t *testing.T) {
	guesses, r := dataGuesses, printed(7, "")
	guesses.Probe, r.Start, r.End = policy.ProbeProved, time.Unix(100, 0), time.Unix(100, 0)
	h := judged(Health{Waived: true}, withData(t, "curl localhost", guesses), time.Unix(0, 0), r)
	if h.Waived || !h.Withdrawn || h.ReplaceReason != "" || h.Start.Bound.IsZero() {
		t.Errorf("it is not withdrawn for the rest of its start: %+v", h)
	}
}
