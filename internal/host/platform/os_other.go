// SPDX-License-Identifier: BSD-2-Clause

//go:build !linux && !freebsd

package platform

import "runtime"

// Native is the system that the program is built for. Only the client runs on these.
const Native = runtime.GOOS
