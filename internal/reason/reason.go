// SPDX-License-Identifier: BSD-2-Clause

// Package reason has the one table of causes that travel as text: in the status of a task or an
// update, in a container's record, or in the error of a library that has no type for it. Writers
// take the text from here, and no other code searches a message.
//
// The texts never change: stores on disk hold them, and nodes of older releases send them.
package reason

import "strings"

// Reason is a cause that code branches on.
type Reason int

// The reasons that satld writes.
const (
	Withdrawn          Reason = iota // a RUNNING task gets no traffic; why follows
	WithdrawnUnhealthy               // Withdrawn, for its health
	Unhealthy                        // a task failed its probe
	MachineRestarted                 // a task ended with its machine, which is not its failure
	MemoryRefused                    // a task of an earlier release failed because it could not get a lower memory limit
	LimitsRefused                    // a RUNNING task keeps its old limits; why follows
	BudgetExhausted                  // a task gets no successor; how the budget was spent and ")" follow
	RolledBack                       // an update was rolled back automatically; why follows
	GettingImage                     // a PREPARING task still receives its image; for how long follows
	NonZeroExit                      // a task's process has failed; its exit code and ")" follow
	OutOfMemory                      // NonZeroExit, because the kernel has killed it
	RequiredDown                     // a task fails, or has failed, while a service that it requires is down; its name follows
	CanaryStandby                    // Withdrawn, only because it is a canary that gets no traffic; it is healthy
	CanaryFailing                    // the last probe of a RUNNING canary has failed
	CanariesStarting                 // an update waits for its canaries to be healthy; how many are follows
	CanariesWatched                  // an update waits for the time of its automatic promotion
	CanariesHeld                     // an update is paused until its canaries are promoted
	LongStart                        // a STARTING task has more time for its first pass than its spec says; how much follows
	NoAddressLeft                    // a NEW task waits for an address; the name of the network follows
	NodeDown                         // a task is kept although its node is Down; only in answers of the API

	// Of SwarmKit.

	ConstraintEnforced    // the constraint enforcer of an earlier release removed a task from its node
	ConstraintsUnmet      // the scheduler finds no node; this and the next three may occur together
	HostPortInUse         // nodes have the task's host port in use
	MaxReplicasPerNode    // nodes have as many tasks of the service as they may
	InsufficientResources // nodes lack what the task reserves
	Started               // the message of a task that has been RUNNING, which it keeps when it fails
	SequenceConflict      // a write was based on an outdated version
	FingerprintMismatch   // a join token is for another root certificate

	// Of other libraries.

	ConnectionFailed // gRPC could not connect, so it sent nothing
	Canceled         // BuildKit canceled a step
	PathEscapes      // os.Root refused a path
	MissingPort      // net.SplitHostPort found only a host
	UAPIPortInUse    // wireguard-go answered wgctrl with Linux's EADDRINUSE
)

// table has the text of each reason, and where in a message it stands.
var table = [...]struct {
	text  string
	match func(message, text string) bool
}{
	Withdrawn:          {"withdrawn: ", strings.HasPrefix},
	WithdrawnUnhealthy: {"withdrawn: unhealthy", strings.HasPrefix},
	Unhealthy:          {"unhealthy", strings.HasPrefix},
	MachineRestarted:   {"the machine restarted", strings.HasSuffix},
	MemoryRefused:      {"cannot lower the memory limit of the running task: ", strings.HasPrefix},
	LimitsRefused:      {"new limits not applied: ", strings.HasPrefix},
	BudgetExhausted:    {"(restart budget exhausted: ", strings.Contains},
	RolledBack:         {"update rolled back ", strings.HasPrefix},
	GettingImage:       {"still getting the image after ", strings.HasPrefix},
	NonZeroExit:        {"task: non-zero exit (", strings.HasPrefix},
	OutOfMemory:        {"killed: out of memory", strings.Contains},
	RequiredDown:       {"not counted: requires ", strings.Contains},
	CanaryStandby:      {"withdrawn: canary, gets no traffic until it is promoted", strings.HasPrefix},
	CanaryFailing:      {"the canary's last probe failed", strings.Contains},
	CanariesStarting:   {"waiting for canaries: ", strings.HasPrefix},
	CanariesWatched:    {"watching canaries: ", strings.HasPrefix},
	CanariesHeld:       {"canaries await promotion: ", strings.HasPrefix},
	LongStart:          {"starting: the HEALTHCHECK of its image may take up to ", strings.HasPrefix},
	NoAddressLeft:      {"no address is left in network ", strings.HasPrefix},
	NodeDown:           {"its node is down", equal},

	ConstraintEnforced:    {"task rejected by constraint enforcer", equal},
	ConstraintsUnmet:      {"constraints", strings.Contains},
	HostPortInUse:         {"host-mode port already in use", strings.Contains},
	MaxReplicasPerNode:    {"max replicas per node", strings.Contains},
	InsufficientResources: {"insufficient resources", strings.Contains},
	Started:               {"started", equal},
	SequenceConflict:      {"update out of sequence", strings.Contains},
	FingerprintMismatch:   {"remote CA does not match fingerprint", strings.Contains},

	ConnectionFailed: {"connection error", strings.HasPrefix},
	Canceled:         {"context canceled", strings.HasSuffix},
	PathEscapes:      {"path escapes from parent", strings.Contains},
	MissingPort:      {"missing port", strings.Contains},
	UAPIPortInUse:    {"errno=-98", strings.HasSuffix},
}

func equal(message, text string) bool { return message == text }

// String returns the text that a writer puts into its message.
func (r Reason) String() string { return table[r].text }

// In reports whether a message gives this reason.
func (r Reason) In(message string) bool { return table[r].match(message, table[r].text) }

// Caused reports whether err is not nil and its message gives this reason.
func (r Reason) Caused(err error) bool { return err != nil && r.In(err.Error()) }
