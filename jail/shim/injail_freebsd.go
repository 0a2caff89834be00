// SPDX-License-Identifier: BSD-2-Clause

package shim

import "satld/internal/host/bsdsys"

// tuneJail attaches this process to a jail, which it cannot leave again, and tunes its network stack.
func tuneJail(jid int) error {
	if err := bsdsys.EnterJail(jid); err != nil {
		return err
	}
	return bsdsys.TuneStack()
}
