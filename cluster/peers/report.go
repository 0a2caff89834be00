// SPDX-License-Identifier: BSD-2-Clause

package peers

import (
	"reflect"
	"sync"

	"satld/traffic"
)

// State says whether a task serves, according to its own node.
type State string

// The states of a task.
const (
	Serving   State = "serving"
	Unhealthy State = "unhealthy" // withdrawn for its health alone: a service that fails open may use it
	Standby   State = "standby"   // a canary that would serve if it were promoted; Out to earlier releases
	Out       State = "out"       // starting, withdrawn or stopping
)

// started reports whether the task has passed its first probe and is not being stopped.
func (s State) started() bool { return s == Serving || s == Unhealthy || s == Standby }

// Report is a node's report about its tasks.
type Report struct {
	// Boot and Seq order a node's reports. Boot is random, and differs for each
	// run of the daemon. Of two reports with the same Boot, the one with the larger
	// Seq is newer; with the same Seq, they are equal.
	Boot  string
	Seq   uint64
	Tasks map[string]State // by task ID
	// Stages has the tasks that are being stopped. It is nil, not empty, if the report was
	// made or forwarded by a release without stages.
	Stages map[string]traffic.Stage
	// Containers are by ID. Managers forward them in Peer.Containers instead.
	Containers map[string]Container
}

// stateOf returns a backend's state.
func stateOf(b traffic.Backend) State {
	switch {
	case b.Serving && b.Process:
		return Serving
	case b.Unhealthy && b.Process:
		return Unhealthy
	case b.Fit && b.Process:
		return Standby
	}
	return Out
}

// reportOn returns the states and stages of a node's tasks.
func reportOn(backends []traffic.Backend) Report {
	r := Report{Tasks: make(map[string]State, len(backends)), Stages: make(map[string]traffic.Stage)}
	for _, b := range backends {
		if b.TaskID == "" {
			continue
		}
		r.Tasks[b.TaskID] = stateOf(b)
		if b.Stage != "" {
			r.Stages[b.TaskID] = b.Stage
		}
	}
	return r
}

// ReportSequence makes and numbers the reports of one run of the daemon. The order
// does not depend on the clock, which may be set back.
type ReportSequence struct {
	// Overlay reports whether a network spans the cluster. Without it, no containers are
	// reported. Set it before the first report.
	Overlay func(networkID string) bool

	boot string

	mu   sync.Mutex
	last Report
}

// NewReportSequence starts a sequence. boot must be unique.
func NewReportSequence(boot string) *ReportSequence {
	return &ReportSequence{boot: boot, last: Report{Boot: boot}}
}

// Boot returns the Boot of the reports.
func (s *ReportSequence) Boot() string { return s.boot }

// Current returns a report on the backends that own returns. It also returns own's
// channel, which is closed when they change.
func (s *ReportSequence) Current(own func() ([]traffic.Backend, <-chan struct{})) (r Report, changed <-chan struct{}) {
	s.mu.Lock()
	defer s.mu.Unlock()
	backends, changed := own()
	r = reportOn(backends)
	r.Containers = containersOf(backends, s.Overlay)
	if r.Boot, r.Seq = s.boot, s.last.Seq; !reflect.DeepEqual(r, s.last) {
		r.Seq++
		s.last = r
	}
	return s.last, changed
}
