// SPDX-License-Identifier: BSD-2-Clause

// Package release identifies this build of satld and satl.
package release

import "runtime/debug"

// Version is the number of the release that this tree is, or will become. The Makefile reads it.
const Version = "0.8.0"

// Previous is the only other release that this one works with, as a node of its cluster or as the daemon of its client.
const Previous = "0.7.0"

// UpgradeAdvice says how a cluster gets from a release before Previous to this one.
const UpgradeAdvice = "upgrade all nodes to " + Previous + " first, or stop all daemons and upgrade them together"

// TooOld is the message in the status of a node that the leader refuses.
const TooOld = "runs a release of satld before " + Previous + ": " + UpgradeAdvice

// Setting returns what Go has recorded of the build, such as vcs.time, or "".
func Setting(key string) string {
	if info, ok := debug.ReadBuildInfo(); ok {
		for _, s := range info.Settings {
			if s.Key == key {
				return s.Value
			}
		}
	}
	return ""
}

// Commit returns the short hash of the commit that was built, or "unknown" outside of a clone.
func Commit() string {
	if hash := Setting("vcs.revision"); len(hash) > 8 {
		return hash[:8]
	}
	return "unknown"
}
