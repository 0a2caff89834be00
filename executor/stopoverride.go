// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"time"

	"satld/executor/internal/stop"
	"satld/internal/util/loop"
)

// StopOverride replaces a task's own way to stop. It expires, so that a client that is killed leaves no
// database without its grace period.
type StopOverride struct {
	Grace time.Duration // negative: the task is never killed
	Kill  bool          // at once
	Until time.Time
}

// apply returns an order with the override, which may be nil.
func (v *StopOverride) apply(o stop.Order, now time.Time) stop.Order {
	if v == nil || !now.Before(v.Until) {
		return o
	}
	if v.Kill {
		return killNow
	}
	o.Grace = v.Grace
	return o
}

// OverrideStop sets how a task's container stops if the leader orders that. It can only shorten a stop that has begun.
func (e *taskExecutor) OverrideStop(containerID string, v StopOverride) error {
	c, err := e.registry.find(containerID)
	if err != nil {
		return err
	}
	c.override.Store(&v)
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.rec.State.Live() && c.rec.Phase.Stops() {
		c.orders = append(c.orders, v.apply(recordedStop(c.rec), time.Now()))
		loop.Nudge(c.wake)
	}
	return nil
}
