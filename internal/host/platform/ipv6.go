// SPDX-License-Identifier: BSD-2-Clause

package platform

import (
	"net"
	"sync"
)

// IPv6 reports whether the host uses IPv6. It may be switched off, or missing in the kernel.
var IPv6 = sync.OnceValue(func() bool {
	l, err := net.Listen("tcp6", "[::1]:0")
	if err != nil {
		return false
	}
	_ = l.Close() // nothing has used it
	return true
})
