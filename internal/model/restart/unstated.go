// SPDX-License-Identifier: BSD-2-Clause

package restart

import (
	"time"

	"github.com/moby/swarmkit/v2/api"

	"satld/internal/model/restart/unstated"
)

// Unstated reports whether a spec has the policy of unstated.Window.
func Unstated(spec *api.TaskSpec) bool {
	r := spec.Restart
	return r != nil && Policy{Condition: r.Condition, Max: r.MaxAttempts, Window: Duration(r.Window, 0)}.unstated()
}

func (p Policy) unstated() bool {
	return p.Condition == api.RestartOnFailure && p.Max == 0 && p.Window == unstated.Window
}

// After returns the policy for a task that has run for some time. That is 0 if it is unknown.
func (p Policy) After(ran time.Duration) Policy {
	brief := ran > 0 && ran < unstated.Window
	if p.unstated() && !brief {
		p.Condition = api.RestartOnAny
	}
	return p
}
