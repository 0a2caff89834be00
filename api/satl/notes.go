// SPDX-License-Identifier: BSD-2-Clause

package satl

import "satld/internal/model/remedy"

// Note is a remark about a service that does not change its state.
type Note struct {
	Kind   NoteKind
	Text   string        // one line, which may quote users and tasks
	Advice string        `json:",omitempty"` // what to try, in sentences
	Steps  remedy.Advice `json:",omitempty"` // Advice as data
}

// Try returns its advice. That of an earlier release has no steps.
func (n Note) Try() remedy.Advice { return stepsOr(n.Steps, n.Advice) }

// NoteKind classifies a Note for programs.
type NoteKind string

// The kinds of notes.
const (
	NoProbe         NoteKind = "no-probe"         // its tasks serve as soon as they run
	IgnoredLabel    NoteKind = "label"            // it looks like a misspelled label of satld
	IgnoredKeys     NoteKind = "keys"             // its Compose file has keys without effect
	RequiredMissing NoteKind = "required-missing" // it requires a service that does not exist
	Redirect        NoteKind = "redirect"         // its probe passes on one
	OOMKill         NoteKind = "oom-kill"         // a task runs on after the kernel has killed one of its processes for memory
	PortUnused      NoteKind = "port-unused"      // nothing listens where one of several published ports leads
	BehindProxy     NoteKind = "behind-proxy"     // likewise, but its clients seem to come through another service
	PortShared      NoteKind = "port-shared"      // a process of a host, or another jail, has a published port too
	AddressMissing  NoteKind = "address-missing"  // no node has an address on which it publishes a port
	RunsApart       NoteKind = "runs-apart"       // it is in the host's network, but not on the node of the project's other services there
	ClientsPinned   NoteKind = "clients-pinned"   // they keep their connections, so tasks that were added get no requests
	Crashes         NoteKind = "crashes"          // it crashes again and again, although it may serve now
	OtherCause      NoteKind = "other-cause"      // see Diagnosis.Also
	AwaitsMembers   NoteKind = "awaits-members"   // its rollout stops no task until more of its members serve
	LimitsIgnored   NoteKind = "limits-ignored"   // a node does not enforce its resource limits
	HealthLabel     NoteKind = "health-label"     // a task does not answer the health label of its image, which may be no fault
	NoAccess        NoteKind = "no-access"        // no task passes its probe, although the application answers, so nothing can be repaired through it
	RenewalFails    NoteKind = "renewal-fails"    // the certificate of a route is still valid, but the CA gives no new one
	NodeAvoided     NoteKind = "node-avoided"     // its application is unhealthy on a node, and its traffic follows that
)
