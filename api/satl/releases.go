// SPDX-License-Identifier: BSD-2-Clause

package satl

import (
	"time"

	"github.com/docker/docker/api/types/swarm"
)

// Release is one state of a stack: a revision of each of its services.
// GET /satl/v1/stacks/{name}/releases returns those that are kept, oldest first.
type Release struct {
	Number    uint64    // 1, 2, 3
	CreatedAt time.Time `json:",omitzero"`
	Outcome   Outcome
	Reason    string `json:",omitempty"` // why it failed
	Returns   uint64 `json:",omitempty"` // the release that this one is a rollback to
	Current   bool
	Target    bool // a rollback returns to it by default
	Services  []ReleasedService
	Removed   []string `json:",omitempty"` // the services that only the release before it has
	// Files is set in the current release. It has the last Compose files that have deployed the stack, each with
	// the services that it was the last to write.
	Files map[string][]string `json:",omitempty"`
}

// ReleasedService is a service in a release.
type ReleasedService struct {
	Name      string
	Revision  uint64
	Image     string   // "" if the revision is no longer kept
	Changes   []string `json:",omitempty"` // since the release before it
	SecretIDs []string `json:",omitempty"`
	ConfigIDs []string `json:",omitempty"`
}

// StackStatus is the state of a stack's current release.
type StackStatus struct {
	Name    string
	Release uint64
	Outcome Outcome
	Reason  string `json:",omitempty"` // why it failed
	// Ahead and Behind are set if the stack is half released, to the services that have the release and those that do not.
	Ahead  []string `json:",omitempty"`
	Behind []string `json:",omitempty"`
	// Held has the services that a running deploy has not reached yet.
	Held []string `json:",omitempty"`
}

// DeployStack is the body of POST /satl/v1/stacks/{name}/deploy, which writes all of its services or none, and
// responds with a StackDeployed. A deploy that waits for a migration sends one request for each step. StartDeploy needs only one.
type DeployStack struct {
	// Missing has the directories beside the Compose file that it mounts, and that the client lacks. The daemon creates
	// those again that its own tasks have used, unless their disk is not mounted.
	Missing []string `json:",omitempty"`
	// Deploy is "" in the first step, and then that of its response. The status is 409 if another deploy has come between.
	Deploy   string            `json:",omitempty"`
	Services []DeployedService `json:",omitempty"`
	Remove   []string          `json:",omitempty"` // names of services, like the rest
	Later    []string          `json:",omitempty"` // those of the steps to come
	OneOff   []string          `json:",omitempty"` // those whose end a later step waits for
	Failed   []string          `json:",omitempty"` // those of earlier steps that the client has given up on
	// File is the path of the Compose file on the client's machine. It tells projects with the same name apart.
	File string `json:",omitempty"`
}

// DeployedService is a service to create or update.
type DeployedService struct {
	Spec         swarm.ServiceSpec
	RegistryAuth string `json:",omitempty"` // as in the header X-Registry-Auth
}

// StackDeployed is the result of a DeployStack.
type StackDeployed struct {
	Deploy   string
	Release  uint64            // the one that the deploy has made or retries; 0 if there is none
	IDs      map[string]string // of the stack's services, by name
	Warnings []string          `json:",omitempty"`
	// Descriptions has those that are new or have changed, by the names of their services: see Diagnosis.Description.
	Descriptions map[string]string `json:",omitempty"`
}

// RollbackStack is the body of POST /satl/v1/stacks/{name}/rollback, which responds with a StackRolledBack.
type RollbackStack struct {
	Release uint64 `json:",omitempty"` // 0 for the default
	// After is the Deploy of an earlier response. If it is set, the status is 409 unless that was the last to write.
	After string `json:",omitempty"`
	// KeepAdded leaves the services that the release lacks to a second request: others may use them until they are back.
	KeepAdded bool `json:",omitempty"`
	// Finish asks the leader to restore the services in the order of their dependencies, and to spare the client that second request.
	Finish bool `json:",omitempty"`
}

// StackRolledBack is the result of a RollbackStack. The lists have names of services.
type StackRolledBack struct {
	StackDeployed
	Returns  uint64   // the release that the stack returns to
	Restored []string `json:",omitempty"`
	Removed  []string `json:",omitempty"`
	Kept     []string `json:",omitempty"` // because of KeepAdded
	Finishes bool     `json:",omitempty"` // because of Finish: Deploy has a DeployStatus
}
