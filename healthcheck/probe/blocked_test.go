// SPDX-License-Identifier: BSD-2-Clause

package probe

import (
	"os"
	"syscall"
	"testing"
)

// pf makes connect(2) fail in this way.
func TestBlockedConnection(t *testing.T) {
	if got := connectionOutcome(os.NewSyscallError("connect", syscall.EACCES)); got != "blocked" {
		t.Errorf("the outcome is %q", got)
	}
}
