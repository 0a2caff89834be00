// SPDX-License-Identifier: BSD-2-Clause

// Package shim implements the shim, a small process that holds a node's containers,
// also while the daemon is not running. It is the parent of their first processes, so
// it receives their exit status, and it reads their output, so none is lost. It accepts
// requests on a socket in the state directory, records what happens, and makes no
// decisions. The package also contains the daemon's client for that socket. After an
// upgrade, several shims run for a while; see Generation.
//
// The shim must use little memory, so the package imports little.
package shim
