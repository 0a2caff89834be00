// SPDX-License-Identifier: BSD-2-Clause

// Package platform keeps the import path of internal/host/platform from release 9a80fcb.
//
// Deprecated: it gets no new names.
package platform

import "satld/internal/host/platform"

// OS is platform.Native.
const OS = platform.Native

// Boot is platform.BootID.
func Boot() string { return platform.BootID() }
