// SPDX-License-Identifier: BSD-2-Clause

package satl

import (
	"time"

	"github.com/docker/docker/api/types/swarm"
)

// MaxTrialTasks is how many tasks one request of TryProbes probes at most.
const MaxTrialTasks = 20

// TryProbes is the optional body of POST /services/{id}/health/try, which runs each probe once against the
// running tasks of a service. The results count for nothing.
type TryProbes struct {
	// Spec has the probes to try, and is checked like that of an update. The default is the service's own.
	Spec *swarm.ServiceSpec `json:",omitempty"`
	// Tasks selects tasks by name ("web.1"), by ID or by a prefix of it. Empty selects all.
	Tasks []string `json:",omitempty"`
}

// Trial is the answer to TryProbes.
type Trial struct {
	ID, Name string // of the service
	Tasks    []TaskTrial
	Omitted  int      // running tasks beyond MaxTrialTasks; those that get no traffic are probed first
	Warnings []string // that an update to the spec would return
}

// TaskTrial has the results of one task.
type TaskTrial struct {
	ID, Name     string
	NodeID, Node string
	Why          string       `json:",omitempty"` // why it gets no traffic; empty if it does
	Outdated     bool         `json:",omitempty"` // it runs an earlier version of the service
	Error        string       `json:",omitempty"` // why it was not probed
	Probes       []ProbeTrial // liveness before readiness
}

// ProbeTrial is one attempt of one probe.
type ProbeTrial struct {
	Kind      string // as in Probe
	Text      string // what it does
	Readiness bool
	Timeout   time.Duration

	Passed   bool
	Duration time.Duration
	ExitCode int    // 0 for a pass, -1 if it could not run or timed out
	Outcome  string `json:",omitempty"` // an HTTP status or a word such as "refused"; empty for a command
	Phase    string `json:",omitempty"` // the step that failed, such as "connect"; see docs/reference/health/probes.md
	Output   string // at most 4096 bytes
}
