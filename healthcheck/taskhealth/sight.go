// SPDX-License-Identifier: BSD-2-Clause

package taskhealth

import (
	"satld/internal/host/activity"
	"satld/internal/host/sockets"
)

// Look asks the node what a task listens on, or does.
type Look struct {
	At       Target
	Expected []uint16 // with WatchedPorts, a sight that has all these may leave out others
}

// Target is what a look reads.
type Target int

// The targets. Only the ports are cheap enough to be read many times a second: on FreeBSD the others start a process.
const (
	Nothing      Target = iota
	Ports               // Sight.Ports
	WatchedPorts        // the same, and many more such looks will follow
	TCPServers          // Sight.Servers
	AllServers          // the same, with UDP
	Activity            // Sight.Activity
	Vitals              // TCPServers, Activity and Sight.Processes
)

// Sight is the answer to a Look.
type Sight struct {
	Reading   Reading
	Ports     []uint16         // the TCP ports on which others can reach the task, so not those of its loopback
	Servers   []sockets.Server // the sockets on which its own processes accept clients
	Processes []int            // their IDs
	Activity  activity.Sample  // it may be known, or not, whatever the Reading
}

// Reading says whether a look has seen the sockets.
type Reading int

// The readings.
const (
	Unknown Reading = iota // the task's sockets cannot be told from those of others
	Failed                 // this look has failed, perhaps because the task has just ended
	Read
)
