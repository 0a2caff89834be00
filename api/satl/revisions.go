// SPDX-License-Identifier: BSD-2-Clause

package satl

import "time"

// Revision is one spec of a service. Scaling and new registry credentials make none.
// GET /satl/v1/services/{id}/revisions returns those that are kept, oldest first.
type Revision struct {
	Number    uint64    // 1, 2, 3
	CreatedAt time.Time `json:",omitzero"` // unknown for some specs that an earlier release has stored
	Outcome   Outcome
	Reason    string `json:",omitempty"` // why it failed
	Current   bool
	Stable    bool   // the last one that completed
	Running   uint64 // number of running tasks
	Image     string
	Changes   []string // since the revision before it; without the values of variables and labels
	SecretIDs []string `json:",omitempty"`
	ConfigIDs []string `json:",omitempty"`

	// LocalImage means that Image was built or loaded on a node, and comes from no registry.
	LocalImage bool `json:",omitempty"`
}

// Verdict is what the leader concludes about the current revision of a service.
type Verdict struct {
	Outcome Outcome
	// BrokenAt is the last evidence that its tasks do not work, although they have had their chance, such as a second
	// crash in a row. It is also set after the revision has completed.
	BrokenAt time.Time `json:",omitzero"`
}

// Outcome is how far the rollout of a revision has come. It is "not run" while the service has no tasks.
type Outcome string

// The outcomes. Only the current revision can have the first two.
const (
	OutcomeRollingOut Outcome = "rolling out"
	OutcomeHolding    Outcome = "holding" // its canaries await their promotion
	OutcomeCompleted  Outcome = "completed"
	OutcomeFailed     Outcome = "failed"     // it was paused, rolled back or abandoned, or went on after too many failures
	OutcomeSuperseded Outcome = "superseded" // another revision came before it had completed or failed
)

// Preview is the response of POST /satl/v1/services/{id}/preview, whose body is a swarm.ServiceSpec. It
// says what an update to that spec would do.
type Preview struct {
	Changes  []string // as those of a revision
	Restarts bool     // tasks would be replaced
}

// RollbackService is the body of POST /satl/v1/services/{id}/rollback, which responds with a swarm.ServiceUpdateResponse.
type RollbackService struct {
	Revision uint64
}
