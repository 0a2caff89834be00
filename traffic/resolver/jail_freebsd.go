// SPDX-License-Identifier: BSD-2-Clause

package resolver

import "satld/internal/host/dnssockets"

// JailMain opens the sockets in the jail with the given number, and sends them over its standard input.
func JailMain(args []string) error { return dnssockets.JailMain(args) }
