// SPDX-License-Identifier: BSD-2-Clause

// Package release identifies this build of satld and satl.
package release

import "runtime/debug"

// Version is the number of the release that this tree is, or will become. The Makefile reads it.
const Version = "0.8.0"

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
