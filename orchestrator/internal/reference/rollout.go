// SPDX-License-Identifier: BSD-2-Clause

package reference

import (
	"cmp"
	"time"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/api/defaults"

	"satld/internal/model/restart"
	"satld/internal/model/rolloutstate"
)

// rollout is a service's change from one spec to another.
type rollout struct {
	rolloutstate.State
	config rolloutConfig
	id     rolloutstate.ID // identifies it on tasks
}

// rolloutConfig is an update or rollback configuration with defaults applied.
type rolloutConfig struct {
	parallelism int // 0 means all slots at a time
	window      time.Duration
	startFirst  bool
	action      api.UpdateConfig_FailureAction
	ratio       float32
}

func rolloutOf(s *api.Service) rollout {
	state := rolloutstate.Of(s.UpdateStatus)
	config := configOf(s.Spec.Update, defaults.Service.Update)
	if state.IsRollback() {
		config = configOf(s.Spec.Rollback, defaults.Service.Rollback)
	}
	return rollout{State: state, config: config, id: state.IDFor(s.SpecVersion)}
}

// configOf applies the defaults in unset to a configuration, which may be nil.
func configOf(c, unset *api.UpdateConfig) rolloutConfig {
	c = cmp.Or(c, unset)
	return rolloutConfig{
		parallelism: int(min(c.Parallelism, 1<<30)),
		// A delay longer than the monitoring period would hide failures
		// (case update-2).
		window:     max(restart.Duration(c.Monitor, restart.Duration(unset.Monitor, 0)), c.Delay),
		startFirst: c.Order == api.UpdateConfig_START_FIRST,
		action:     c.FailureAction,
		ratio:      c.MaxFailureRatio,
	}
}

// tooMany reports whether more slots failed than allowed.
func (c rolloutConfig) tooMany(failed, total int) bool {
	return failed > 0 && float32(failed)/float32(total) > c.ratio
}

// exceeds reports whether the failures stop the rollout.
func (c rolloutConfig) exceeds(failed, total int) bool {
	return c.action != api.UpdateConfig_CONTINUE && c.tooMany(failed, total)
}
