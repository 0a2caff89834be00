// SPDX-License-Identifier: BSD-2-Clause

package healthcheck

import (
	"context"

	"satld/healthcheck/probe"
)

// Trial is an attempt that an operator has asked for. It bypasses the Monitor, so it counts for nothing.
type Trial struct {
	Settings Settings
	Text     string // what the probe does, as in Policy
	Result   Result
}

// Try makes one attempt of a probe. starting reports whether the task has yet to pass, which selects the
// rules of the gate in that profile.
func Try(ctx context.Context, s Settings, starting bool, newProbe func(Settings) probe.Probe) Trial {
	s.Timeout = s.rules().LongestTimeout()
	if s.Profile == Gate && starting {
		s.Pass, s.Timeout = probe.GatePass, GateTimeout
	}
	result := newProbe(s).Attempt(ctx, probe.Order{Timeout: s.Timeout, Started: func() {}})
	return Trial{Settings: s, Text: s.text(), Result: result}
}
