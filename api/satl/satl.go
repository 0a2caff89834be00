// SPDX-License-Identifier: BSD-2-Clause

// Package satl defines the types of satld's own API, /satl/v1, for the daemon and
// its client. As in the Docker API, durations are nanoseconds and times are RFC
// 3339. docs/reference/openapi.yaml is generated from these types and their comments.
package satl

import (
	"encoding/json"
	"time"

	"github.com/docker/docker/api/types/network"
	"github.com/docker/docker/api/types/swarm"
)

// Stack is the body of POST /satl/v1/stacks/check: what `stack deploy` is about to create.
// Services refer to the networks by name.
type Stack struct {
	Networks []network.CreateRequest
	Services []swarm.ServiceSpec
	Remove   []string `json:",omitempty"` // the services that the deploy removes first, by name
}

// WarningHeader has a warning for the user in a response whose body is an archive.
const WarningHeader = "Satl-Warning"

// BackupRequest is the body of POST /satl/v1/swarm/backup, and optional.
type BackupRequest struct {
	Passphrase string // encrypts the backup; "" selects the cluster's unlock key, if it has one
}

// Service is the response of GET /satl/v1/services/{id}: details that Docker's API
// has no fields for.
type Service struct {
	ID       string
	Name     string
	Version  uint64 // as Version.Index of `service inspect`
	Explain  Explanation
	Budget   Budget
	Update   *swarm.UpdateStatus `json:",omitempty"`
	FailOpen bool                // service label satl.traffic.fail-open
	// HasData says whether it writes to a volume or a directory, also to an unnamed volume. Releases up to 0.7.0 leave it out.
	HasData *bool `json:",omitempty"`
}

// Explanation describes the effects of a spec's probe. POST /satl/v1/health/explain
// returns it before the spec is deployed.
type Explanation struct {
	Probe    *Probe   // nil without a probe
	Bounds   *Bounds  // nil without a probe
	Table    []Row    // the spec, followed by alternative settings
	Warnings []string // as returned by create and update

	// Readiness is a readiness probe beside Probe. One that stands alone is Probe.
	Readiness       *Probe  `json:",omitempty"`
	ReadinessBounds *Bounds `json:",omitempty"`

	Requires    []string      `json:",omitempty"` // services whose outage excuses failures
	StopCommand []string      `json:",omitempty"` // runs before the stop signal
	Backoff     *Backoff      `json:",omitempty"` // nil if the restart delay does not grow
	Canaries    *CanaryPolicy `json:",omitempty"` // nil if updates use none
	Settings    []Setting     `json:",omitempty"` // those that satld derives unless they are set
}

// Backoff is how the restart delay grows.
type Backoff struct {
	Delay      time.Duration // after the first failure
	Max        time.Duration
	ResetAfter time.Duration // how long a task must run for the delay to begin again
}

// CanaryPolicy is how updates use canaries.
type CanaryPolicy struct {
	Count        int           // 0: one in each slot
	Standby      bool          // they get no traffic until they are promoted
	PromoteAfter time.Duration // 0: they wait for an operator
}

// Probe holds the effective settings of a probe.
type Probe struct {
	Kind    string // "exec", "http", "https", "grpc", "tcp", "file"
	Text    string // "GET /health on port 8080, 200-399 passes"
	Profile string // "docker", "automatic", "manual", "gate"
	Action  string // "replace", "unroute", "none"

	Interval      time.Duration
	Timeout       time.Duration
	StartPeriod   time.Duration
	StartInterval time.Duration // interval until the first pass
	First         time.Duration // from the start of the main process to the first probe
	StartLimit    time.Duration // from the first probe to the latest first pass; 0: unlimited
	UnrouteAfter  int           // consecutive failures until the task leaves traffic
	ReplaceAfter  int           // consecutive failures until the task is replaced; 0: never
	StopGrace     time.Duration
	ReturnAfter   int  `json:",omitempty"` // consecutive passes until a withdrawn task returns; 0 is 1
	Readiness     bool `json:",omitempty"` // it only decides on traffic
}

// Bounds holds detection times, computed from the settings. OutOfPool and Replaced are
// worst cases.
type Bounds struct {
	Sustained     time.Duration // how long a task must fail until it leaves traffic
	OutOfPool     time.Duration // until a task that stops responding is out of traffic
	OutOfPoolText string        // "3 x (5 + 3) + 10 + 5 = 39 s"
	Replaced      time.Duration // until that task has been stopped, to be replaced; 0: never
	ReplacedText  string
	FirstPass     time.Duration // until a task that is ready immediately gets traffic
	Early         bool          `json:",omitzero"` // a task that listens is probed before FirstPass
	StartFailed   time.Duration // until a start that never passes has failed; 0: never
	Drain         time.Duration // between withdrawal from traffic and a planned stop
	DrainBound    time.Duration // the longest drain; above Drain if it lasts while clients use the task
}

// Row compares a probe's settings with alternatives.
type Row struct {
	Setting   string // the difference: "as it is", "retries 4", "interval 10s"
	Interval  time.Duration
	Timeout   time.Duration
	Retries   int
	Sustained time.Duration
	OutOfPool time.Duration
	Text      string
}

// Budget is the restart budget of a service.
type Budget struct {
	Condition   string        // "any", "on-failure", "none"
	MaxAttempts uint64        // 0: no limit
	Window      time.Duration // 0: all attempts since the last change of the spec count
	Delay       time.Duration
	Exhausted   bool
	Text        string // "restart budget exhausted (3/3 in 1m0s): slot 2"
	Slots       []SlotBudget
}

// SlotBudget is the restart budget of a slot, or for a global service of a node.
type SlotBudget struct {
	Slot      uint64 `json:",omitempty"`
	NodeID    string `json:",omitempty"`
	Used      uint64
	Exhausted bool
}

// Health is the response of GET /satl/v1/services/{id}/health.
type Health struct {
	ID          string
	Name        string
	Desired     uint64 // tasks that should run
	Serving     uint64 // tasks that get new connections
	FailOpen    bool   // the service enables failing open
	FailingOpen bool   // no task passes, so all running ones get traffic
	Probed      bool
	Budget      Budget
	Tasks       []TaskHealth
	Diagnosis   Diagnosis
}

// TaskHealth is the health of one task.
type TaskHealth struct {
	ID           string
	Name         string // "web.1"
	Slot         uint64 `json:",omitempty"`
	NodeID       string
	Node         string // hostname
	State        string // "running"
	DesiredState string
	Since        time.Time // of State
	Error        string    // why it ended

	Ready    bool   // not withdrawn by an operator
	Serving  bool   // gets new connections
	FailOpen bool   // serves only because no task of the service passes
	Why      string // why it does not serve, or would not without failing open

	// Verdict is "starting", "healthy" or "unhealthy". It is "none" without a probe,
	// "unknown" if the task's node did not report it, and "unknown (gating off)" if
	// this node does not ask others (node_health.enabled = false).
	Verdict       string
	FailingStreak int
	UnrouteAfter  int
	ReplaceAfter  int
	Flapping      string      // warning before the restart budget is exhausted, or ""
	Dips          []time.Time `json:",omitempty"` // start times of recent failure streaks that ended with a pass
	NextProbe     *time.Time  // nil during a probe, and without one
	Log           []Result    // the last results, oldest first
	// Late is for how long a probe has been due without running, if that is a second or more.
	Late time.Duration `json:",omitempty"`
	// Passes is how many of the ReturnAfter passes in a row a withdrawn task has.
	Passes      int `json:",omitempty"`
	ReturnAfter int `json:",omitempty"`

	OfReadiness bool `json:",omitempty"` // the fields from Verdict on are those of a readiness probe
	// Readiness has these fields for a readiness probe beside a liveness probe.
	Readiness *TaskHealth `json:",omitempty"`

	Canary  bool `json:",omitempty"` // it is not promoted yet
	Standby bool `json:",omitempty"` // it is a healthy canary that is to get no traffic
}

// Result is the result of one probe.
type Result struct {
	Start    time.Time
	End      time.Time
	ExitCode int
	Output   string
}

// Versions is the response of GET /satl/v1/services/{id}/versions.
type Versions struct {
	ID        string
	Name      string
	Versions  []Version  // newest first
	Revisions []Revision // oldest first
}

// Version is a version of a service's spec: the current one, the previous one, or
// one that still has tasks or reports.
type Version struct {
	Version  uint64 // as Version.Index in `service inspect`
	Revision uint64 // to which it belongs; 0 if that is no longer kept
	Image    string
	State    string              // "current", "previous", "earlier"
	Failed   bool                // tasks failed during its rollout
	Running  uint64              // number of running tasks
	Update   *swarm.UpdateStatus `json:",omitempty"` // only for the current version
	Reports  []Report            // in order of arrival
}

// Report says why a task failed during a rollout.
type Report struct {
	TaskID string
	Slot   uint64
	NodeID string
	Node   string
	At     time.Time
	// Revision is the one that the task has failed in, or 0 if that is no longer kept. A rollback brings back the version of an earlier one.
	Revision uint64          `json:",omitempty"`
	Record   json.RawMessage // the evidence from the task's node, a FailureRecord of the OpenAPI file
}

// App is the health of an application. GET /satl/v1/apps returns a list of them, GET
// /satl/v1/apps/{name} and /satl/v1/apps/{name}/health a single one.
type App struct {
	Name    string
	Healthy bool
	Rule    string    // the rule that decided; it never quotes the application
	Gated   bool      // its containers are judged, because it opted in; others are always healthy
	Checked time.Time // zero before the first pass
}
