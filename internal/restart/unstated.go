// SPDX-License-Identifier: BSD-2-Clause

package restart

import (
	"time"

	"github.com/moby/swarmkit/v2/api"
)

// UnstatedWindow marks the policy of a Compose service without the key restart: on-failure, with this window and
// no limit of attempts. A window means nothing else without that limit, and no user would choose this value.
//
// A task that exits with 0 within the window has completed, as in Docker Compose. One that has run for longer is a server
// or a worker, and is restarted.
const UnstatedWindow = time.Minute + time.Millisecond

// Unstated reports whether a spec has the policy of UnstatedWindow.
func Unstated(spec *api.TaskSpec) bool {
	r := spec.Restart
	return r != nil && Policy{Condition: r.Condition, Max: r.MaxAttempts, Window: Duration(r.Window, 0)}.unstated()
}

func (p Policy) unstated() bool {
	return p.Condition == api.RestartOnFailure && p.Max == 0 && p.Window == UnstatedWindow
}

// After returns the policy for a task that has run for some time. That is 0 if it is unknown.
func (p Policy) After(ran time.Duration) Policy {
	brief := ran > 0 && ran < UnstatedWindow
	if p.unstated() && !brief {
		p.Condition = api.RestartOnAny
	}
	return p
}
