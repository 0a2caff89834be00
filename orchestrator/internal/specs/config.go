// SPDX-License-Identifier: BSD-2-Clause

package specs

import (
	"cmp"
	"math"
	"time"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/api/defaults"

	"satld/internal/model/restart"
	"satld/internal/model/rolloutstate"
)

// Config is an update or rollback configuration with defaults applied.
type Config struct {
	Parallelism int // 0 means all slots at a time
	Window      time.Duration
	StartFirst  bool
	Action      api.UpdateConfig_FailureAction
	Ratio       float32
}

// UpdateConfig returns the configuration of a service's updates.
func UpdateConfig(s *api.Service) Config { return configOf(s.Spec.Update, defaults.Service.Update) }

// RolloutConfig returns the configuration of a service's present update or rollback.
func RolloutConfig(s *api.Service) Config {
	if rolloutstate.Of(s.UpdateStatus).IsRollback() {
		return configOf(s.Spec.Rollback, defaults.Service.Rollback)
	}
	return UpdateConfig(s)
}

// configOf applies the defaults in unset to a configuration, which may be nil.
func configOf(c, unset *api.UpdateConfig) Config {
	c = cmp.Or(c, unset)
	return Config{
		Parallelism: int(min(c.Parallelism, 1<<30)),
		// A delay longer than the monitoring period would hide failures (case update-2).
		Window:     max(restart.Duration(c.Monitor, restart.Duration(unset.Monitor, 0)), c.Delay),
		StartFirst: c.Order == api.UpdateConfig_START_FIRST,
		Action:     c.FailureAction,
		Ratio:      c.MaxFailureRatio,
	}
}

// AtATime returns how many slots may change at a time.
func (c Config) AtATime() int { return cmp.Or(c.Parallelism, math.MaxInt) }

// TooMany reports whether more slots failed than allowed.
func (c Config) TooMany(failed, total int) bool {
	return failed > 0 && float32(failed)/float32(total) > c.Ratio
}

// Exceeds reports whether the failures stop the rollout.
func (c Config) Exceeds(failed, total int) bool {
	return c.Action != api.UpdateConfig_CONTINUE && c.TooMany(failed, total)
}
