// SPDX-License-Identifier: BSD-2-Clause

package logfile

// This file keeps names of release 9a80fcb.

// Snap is the former name of TakeSnapshot.
//
// Deprecated: use TakeSnapshot.
func Snap(dir string) (*Snapshot, error) { return TakeSnapshot(dir) }
