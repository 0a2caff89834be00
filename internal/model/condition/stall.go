// SPDX-License-Identifier: BSD-2-Clause

package condition

import "net/netip"

// Stall is what may hold up a task whose probe times out. It is never modified.
type Stall struct {
	// Throttled is the share of its time, in percent, in which its CPU limit has stopped it. It is 0 unless that is most of it.
	Throttled int `json:"throttled,omitempty"`
	// Awaits is the server that most of its connections wait for, or nil.
	Awaits *Server `json:"awaits,omitempty"`
}

// Server is the other end of a task's connections.
type Server struct {
	Addr    netip.AddrPort `json:"addr"`
	Service string         `json:"service,omitempty"` // whose task has the address
	// Connecting means that it does not accept the connections. Otherwise it does not answer on them.
	Connecting bool `json:"connecting,omitempty"`
	// Vacant means that the address is in a network of the task, and that no container has it.
	Vacant bool `json:"vacant,omitempty"`
}
