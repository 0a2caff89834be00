// SPDX-License-Identifier: BSD-2-Clause

package healthcheck

import (
	"time"

	"satld/healthcheck/probe"
	"satld/healthcheck/taskhealth"
)

// Watch is one run of a container, with all that is judged about it.
type Watch struct {
	ID      string    // container ID
	TaskID  string    // for log messages
	Service string    // whose share of the slots it uses; "" is a share of its own
	Started time.Time // when the main process started

	Policy Policy // it may have no probe
	Setup  taskhealth.Setup
	// NewProbe returns the probe for some settings. It may block.
	NewProbe func(Settings) probe.Probe
	// Current returns the settings of the first probe before each attempt, because a task's labels say which are
	// guesses. It must not block, and may be nil.
	Current func() Settings
	// Node is called by the monitor's loop. It gets no action after Remove has returned.
	Node taskhealth.Node

	Adopted   bool                // an earlier daemon has started it
	Recorded  taskhealth.Findings // from which the judge continues
	Condemned string              // why it waits for its replacement, or ""
}
