// SPDX-License-Identifier: BSD-2-Clause

package shim

import (
	"fmt"
	"strconv"
	"strings"

	"satld/internal/host/bsdsys"
)

// setInJail attaches this process to a jail, which it cannot leave again, and sets a numeric
// sysctl there, like `sysctl NAME=NUMBER`. Without a setting, it tunes the network stack.
func setInJail(jid int, setting string) error {
	if err := bsdsys.EnterJail(jid); err != nil {
		return err
	}
	if setting == "" {
		return bsdsys.TuneStack()
	}
	name, text, _ := strings.Cut(setting, "=")
	n, err := strconv.ParseInt(text, 10, 32)
	if err != nil {
		return fmt.Errorf("set sysctl %q: not NAME=NUMBER", setting)
	}
	return bsdsys.SetNumber(name, int32(n))
}
