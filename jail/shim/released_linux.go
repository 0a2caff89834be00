// SPDX-License-Identifier: BSD-2-Clause

package shim

import "os"

// This file keeps names of release 9a80fcb.

// Open is the former name of OpenPidfd.
//
// Deprecated: use OpenPidfd.
func Open(pid int, ticks uint64) (*os.File, error) { return OpenPidfd(pid, ticks) }
