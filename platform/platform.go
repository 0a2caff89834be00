// SPDX-License-Identifier: BSD-2-Clause

// Package platform keeps the import path of internal/platform from release 9a80fcb.
//
// Deprecated: it gets no new names.
package platform

import "satld/internal/platform"

// OS is platform.OS.
const OS = platform.OS

// Boot is platform.BootID.
func Boot() string { return platform.BootID() }
