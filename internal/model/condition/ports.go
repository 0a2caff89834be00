// SPDX-License-Identifier: BSD-2-Clause

package condition

import "time"

// Ports describes the published ports of a running task at which nothing accepts clients. It changes no
// traffic, and is never modified.
type Ports struct {
	Closed []ClosedPort // the first few
	Since  time.Time    // when the task's node first found any closed
	// Some means that another published port is open.
	Some bool `json:",omitzero"`
	// Instead has the first few ports of the first closed one's protocol that are open, but not published.
	Instead []uint16 `json:",omitzero"`
}

// ClosedPort is a published port at whose target nothing accepts clients.
type ClosedPort struct {
	Proto             string
	Published, Target uint16
	Bound             Binding `json:",omitzero"`
}

// Binding is where a task listens on a port that is closed to clients.
type Binding int

// The bindings.
const (
	Nowhere Binding = iota
	Loopback
	IPv6Only
)
