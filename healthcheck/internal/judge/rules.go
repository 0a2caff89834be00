// SPDX-License-Identifier: BSD-2-Clause

package judge

import (
	"time"

	"satld/internal/model/guess"
)

// Times that are the same for every probe.
const (
	// MinWait is the shortest wait between two probes.
	MinWait = time.Millisecond
	// DockerInterval and DockerStartInterval are Docker's defaults.
	DockerInterval      = 30 * time.Second
	DockerStartInterval = 5 * time.Second
)

// Rules are the settings of one probe, as far as they decide anything. With only a Spec, the specification applies.
type Rules struct {
	Spec
	Profile
	Derived
}

// Spec has the fields of the specification.
type Spec struct {
	Interval, Timeout          time.Duration
	Retries                    int
	StartPeriod, StartInterval time.Duration
}

// Profile has what labels and profiles add. Most fields are those of healthcheck.Settings.
type Profile struct {
	First         time.Duration
	FixedRate     bool
	StartByPeriod bool
	StartLimit    time.Duration
	Gate          bool
	ReplaceAfter  int
	ReturnAfter   int
	KeepsRunning  bool // the actions unroute and none
	KeepsTraffic  bool // the action none
	Readiness     bool
	FixedStart    bool // the user has chosen when a starting task is probed
	Connects      bool // the probe opens a connection to the task
}

// Derived says which settings satld has chosen, and not the user.
type Derived struct {
	Guesses guess.Set
	Docker  DockerTimes
}
