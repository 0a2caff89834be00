// SPDX-License-Identifier: BSD-2-Clause

package satl

import "time"

// StartDeploy is the body of POST /satl/v1/stacks/{name}/deploys, which responds with a DeployStarted. The leader
// writes each service when its dependencies are ready, and needs no further request.
type StartDeploy struct {
	Services []DeployedService `json:",omitempty"`
	Remove   []string          `json:",omitempty"` // names of services
	Missing  []string          `json:",omitempty"` // as in DeployStack
	File     string            `json:",omitempty"` // as in DeployStack
	// Restart says that the specs are the deployed ones, changed only to start or restart them. That retries no release.
	Restart bool `json:",omitempty"`
	// Atomic undoes the deploy if a service fails.
	Atomic bool `json:",omitempty"`
	// Timeout is how long an Atomic deploy may take, or 0 for no limit.
	Timeout time.Duration `json:",omitempty"`
}

// DeployStarted is the result of a StartDeploy.
type DeployStarted struct {
	DeployStatus
	StackWarnings
}

// DeployStatus is the state of a deploy or rollback that the leader carries out. GET /satl/v1/stacks/{name}/deploys/{id} returns it.
type DeployStatus struct {
	ID       string
	State    DeployState
	Release  uint64 `json:",omitempty"` // the one that it has made or retries
	Returns  uint64 `json:",omitempty"` // the release that it returns to
	Services []DeployItem
	Undo     string   `json:",omitempty"` // the ID of the deploy that undoes this one
	Reason   string   `json:",omitempty"` // what has superseded it, or why it was not undone
	Notes    []string `json:",omitempty"` // about services that it leaves as they are
}

// DeployState says whether the leader still works on a deploy.
type DeployState string

// The states of a deploy.
const (
	DeployRunning    DeployState = "running"
	DeployDone       DeployState = "done" // all services are written and, if it is atomic, have succeeded
	DeployFailed     DeployState = "failed"
	DeploySuperseded DeployState = "superseded" // another command has changed one of its services
)

// DeployItem is a service of a deploy.
type DeployItem struct {
	Name    string
	ID      string   `json:",omitempty"`
	Remove  bool     `json:",omitempty"`
	Written bool     // or removed
	Awaits  []string `json:",omitempty"` // the services that it is written after
	DeployVerdict
}

// DeployVerdict is what the leader has concluded about a service. It stays empty if nothing depends on it.
type DeployVerdict struct {
	Result  DeployResult `json:",omitempty"`
	Text    string       `json:",omitempty"`
	Problem *Problem     `json:",omitempty"`
}

// DeployResult is how far the deploy of a service has come.
type DeployResult string

// The results of a service.
const (
	ResultSkipped   DeployResult = "skipped" // it was not written
	ResultPending   DeployResult = "pending"
	ResultTimedOut  DeployResult = "timed out"
	ResultFailed    DeployResult = "failed"
	ResultServing   DeployResult = "serving"
	ResultHolding   DeployResult = "holding" // at its canaries
	ResultCompleted DeployResult = "completed"
	ResultScheduled DeployResult = "scheduled" // a cron job that the deploy did not start
)

// Succeeded reports whether the result is a success.
func (r DeployResult) Succeeded() bool {
	return r == ResultServing || r == ResultHolding || r == ResultCompleted || r == ResultScheduled
}
