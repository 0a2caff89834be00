// SPDX-License-Identifier: BSD-2-Clause

package satl

import "time"

// Availability is the response of GET /satl/v1/availability. The parameter "since" is a duration or a time in RFC 3339,
// and 24h by default. Each parameter "service" selects a service by name.
type Availability struct {
	At       time.Time // the daemon's clock
	Since    time.Time
	Services []Timeline
	Warnings []string `json:",omitempty"` // why recent incidents may be missing
}

// Timeline says when a service was up. It includes the removed services that had its name.
type Timeline struct {
	ID, Name string
	Periods  []Period     `json:",omitempty"` // oldest first. They do not overlap, and nothing is known about the time outside them
	Deploys  []DeployMark `json:",omitempty"` // oldest first
}

// Period is a part of a Timeline. Usually one of its durations fills it. Where only the totals of many short
// incidents are kept, it has several. Nothing is known about the time that they leave.
type Period struct {
	Start, End time.Time
	Up         time.Duration `json:",omitzero"` // it served, and had no incident
	Degraded   time.Duration `json:",omitzero"` // it served during an incident
	Down       time.Duration `json:",omitzero"` // no task served, or a job had failed
	Idle       time.Duration `json:",omitzero"` // it was stopped, removed or had finished, or it is a job
}

// DeployMark is a deploy on a Timeline.
type DeployMark struct {
	At       time.Time
	Revision uint64
	Rollback bool `json:",omitempty"`
	Outcome  Outcome
}
