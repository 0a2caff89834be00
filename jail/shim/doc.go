// SPDX-License-Identifier: BSD-2-Clause

// Package shim implements the shim, a small process that holds a node's containers,
// also while the daemon is not running. It is the parent of their first processes, so
// it receives their exit status, and it reads their output, so none is lost. It accepts
// requests on a socket in the state directory, records what happens, and makes no
// decisions. The package also contains the daemon's client for that socket. After an
// upgrade, several shims run for a while; see Generation.
//
// Output goes to a log that belongs to the container, not to its run, and from there to syslog.
// The container waits while an attached client is far behind. A process is identified by its pid
// and StartTicks, which a step of the clock does not change.
//
// The shim must use little memory, so the package imports little.
package shim
