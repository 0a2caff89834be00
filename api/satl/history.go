// SPDX-License-Identifier: BSD-2-Clause

package satl

import "time"

// History is the response of GET /satl/v1/services/{id}/history: the last hour of a service, summed over
// its tasks, and over removed services with its name. Nodes keep it in memory, so it begins again when their daemon starts.
type History struct {
	ID      string
	Name    string
	Step    time.Duration // from one point to the next
	Points  []Point       // one for each step of the hour, oldest first; the last is not complete yet
	Deploys []Deploy      // within the hour, oldest first
	Missing []string      // why nodes did not answer; their part is missing
}

// Point is one step of a History.
type Point struct {
	At         time.Time // when it begins
	Passed     uint64    // probes
	Failed     uint64
	Latency    time.Duration // mean duration of these probes
	MaxLatency time.Duration
	Usage      *Usage `json:",omitempty"` // measured when the step begins; nil if no task was
}

// Usage is what the tasks of a service use together.
type Usage struct {
	CPU    float64 // cores, the mean since the step before
	Memory uint64  // bytes
}

// Deploy is the start of a version of a service.
type Deploy struct {
	At      time.Time
	Version uint64 // as Version.Index of `service inspect`
	Image   string
}
