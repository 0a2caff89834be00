// SPDX-License-Identifier: BSD-2-Clause

package peers

import (
	"reflect"
	"slices"
	"sync"

	"satld/internal/model/condition"
	"satld/internal/util/loop"
	"satld/traffic"
)

// State says whether a task serves, according to its own node.
type State string

// The states of a task.
const (
	Serving   State = "serving"
	Unhealthy State = "unhealthy" // withdrawn for its health alone: a service that fails open may use it
	Standby   State = "standby"   // a canary that would serve if it were promoted
	Out       State = "out"       // starting, withdrawn or stopping
)

// started reports whether the task has passed its first probe and is not being stopped.
func (s State) started() bool { return s == Serving || s == Unhealthy || s == Standby }

// Report is a node's report about its tasks.
type Report struct {
	// Boot and Seq order a node's reports. Boot is random, and differs for each
	// run of the daemon. Of two reports with the same Boot, the one with the larger
	// Seq is newer; with the same Seq, they are equal.
	Boot string
	Seq  uint64
	// Urgent is the Seq of the last report that changed something that other nodes need. They may
	// have seen that, even if a later report has undone it.
	Urgent uint64           `json:",omitempty"`
	Tasks  map[string]State // by task ID
	// Stages has the tasks that are being stopped.
	Stages map[string]traffic.Stage
	// Listens has traffic.Backend.Listens of such tasks.
	Listens map[string][]uint16 `json:",omitempty"`
	// Failing has the tasks that fail the checks for ejection, or are in their penalty time.
	Failing map[string]bool `json:",omitempty"`
	// Remarks has the tasks about which there is more to say.
	Remarks map[string]remark `json:",omitempty"`
	// Containers are by ID. Managers forward them in Peer.Containers instead.
	Containers map[string]Container
}

// remark is the rest of a task's condition.Standing.
type remark struct {
	InPenalty    bool             `json:",omitempty"`
	AppUnhealthy bool             `json:",omitempty"`
	Load         condition.Load   `json:",omitempty"`
	Closed       condition.Closed `json:",omitzero"`
	Replaces     string           `json:",omitempty"`
}

// checks returns the result of a task's checks for ejection.
func (r Report) checks(taskID string) condition.Checks {
	switch {
	case !r.Failing[taskID]:
		return condition.ChecksPass
	case r.Remarks[taskID].InPenalty:
		return condition.InPenalty
	}
	return condition.ChecksFail
}

// is reports whether two reports are the same one.
func (r Report) is(other Report) bool { return r.Boot == other.Boot && r.Seq == other.Seq }

// stateOf returns what a report says for a kind of traffic.
func stateOf(t condition.Traffic) State {
	switch t {
	case condition.Serves:
		return Serving
	case condition.Fallback:
		return Unhealthy
	case condition.Standby:
		return Standby
	}
	return Out
}

// reportOn returns the standings of a node's tasks.
func reportOn(backends []traffic.Backend) Report {
	r := Report{Tasks: make(map[string]State, len(backends)), Stages: make(map[string]traffic.Stage)}
	for _, b := range backends {
		if b.TaskID == "" {
			continue
		}
		s := b.Standing()
		r.Tasks[b.TaskID] = stateOf(s.Traffic)
		if s.Stop != condition.Live {
			r.Stages[b.TaskID] = traffic.StageOf(s.Stop)
		}
		if s.Checks != condition.ChecksPass {
			r.Failing = withEntry(r.Failing, b.TaskID, true)
		}
		if len(b.Listens) > 0 {
			r.Listens = withEntry(r.Listens, b.TaskID, b.Listens)
		}
		more := remark{InPenalty: s.Checks == condition.InPenalty, AppUnhealthy: s.AppUnhealthy, Load: s.Load, Closed: s.Closed, Replaces: s.Replaces}
		if more != (remark{}) {
			r.Remarks = withEntry(r.Remarks, b.TaskID, more)
		}
	}
	return r
}

// withEntry adds an entry to a map, which may be nil.
func withEntry[V any](m map[string]V, taskID string, v V) map[string]V {
	if m == nil {
		m = make(map[string]V)
	}
	m[taskID] = v
	return m
}

// ReportSequence makes and numbers the reports of one run of the daemon. The order
// does not depend on the clock, which may be set back.
type ReportSequence struct {
	// Overlay reports whether a network spans the cluster. Without it, no containers are
	// reported. Set it before the first report.
	Overlay func(networkID string) bool

	boot string

	mu      sync.Mutex
	needed  func(taskID string) bool
	last    Report
	changed <-chan struct{} // closed when last may be out of date
}

// NewReportSequence starts a sequence. boot must be unique.
func NewReportSequence(boot string) *ReportSequence {
	return &ReportSequence{boot: boot, last: Report{Boot: boot}, needed: anyTask}
}

func anyTask(string) bool { return true }

// SetNeeded sets the function that reports whether other nodes need to know about a task. Without it
// they need all.
func (s *ReportSequence) SetNeeded(needed func(taskID string) bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.needed = needed
}

// urgent reports whether a node that has an earlier report needs a later one at once.
func (s *ReportSequence) urgent(later, earlier Report) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return later.Urgent > earlier.Seq || later.Seq != earlier.Seq && !later.sameFor(earlier, s.needed)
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
	if !r.sameFor(s.last, anyTask) {
		if r.Boot, r.Seq, r.Urgent = s.boot, s.last.Seq+1, s.last.Urgent; !r.sameFor(s.last, s.needed) {
			r.Urgent = r.Seq
		}
		s.last = r
	}
	s.changed = changed
	return s.last, changed
}

// Recent is like Current, but does not call own again until its channel is closed.
func (s *ReportSequence) Recent(own func() ([]traffic.Backend, <-chan struct{})) (r Report, changed <-chan struct{}) {
	s.mu.Lock()
	r, changed = s.last, s.changed
	s.mu.Unlock()
	if changed == nil || loop.Closed(changed) {
		return s.Current(own)
	}
	return r, changed
}

// sameFor reports whether two reports have the same containers, and say the same about some tasks.
// The zero Report differs from all others.
func (r Report) sameFor(other Report, matters func(taskID string) bool) bool {
	for _, tasks := range []map[string]State{r.Tasks, other.Tasks} {
		for id := range tasks {
			if matters(id) && !r.sameTask(other, id) {
				return false
			}
		}
	}
	return reflect.DeepEqual(r.Containers, other.Containers)
}

// sameTask reports whether two reports say the same about a task.
func (r Report) sameTask(other Report, id string) bool {
	sameState := r.Tasks[id] == other.Tasks[id] && r.Stages[id] == other.Stages[id]
	sameChecks := r.Failing[id] == other.Failing[id] && r.Remarks[id] == other.Remarks[id]
	return sameState && sameChecks && slices.Equal(r.Listens[id], other.Listens[id])
}
