// SPDX-License-Identifier: BSD-2-Clause

package healthcheck

import (
	"context"
	"testing"
	"time"

	"satld/healthcheck/probe"
)

// noContent is a task that answers 204, and reports the timeout of its probe.
type noContent struct{ pass probe.Codes }

func (p noContent) Attempt(_ context.Context, o probe.Order) Result {
	o.Started()
	if !p.pass.Contains(204) {
		return Result{ExitCode: 1, Output: o.Timeout.String()}
	}
	return Result{Output: o.Timeout.String()}
}

func TestTryFollowsTheGate(t *testing.T) {
	for _, c := range []struct {
		profile          Profile
		starting, passes bool
		timeout          time.Duration
	}{{Gate, true, false, GateTimeout}, {Gate, false, true, time.Second}, {Docker, true, true, time.Second}} {
		s := Settings{Kind: HTTP, Profile: c.profile, Pass: defaultPass, Timeout: time.Second}
		got := Try(t.Context(), s, c.starting, func(s Settings) probe.Probe { return noContent{s.Pass} })
		if got.Result.Passed() != c.passes || got.Result.Output != c.timeout.String() || got.Settings.Timeout != c.timeout {
			t.Errorf("%+v: got %+v", c, got)
		}
	}
}
