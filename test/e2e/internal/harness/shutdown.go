// SPDX-License-Identifier: BSD-2-Clause

package harness

import (
	"os/exec"
	"slices"
)

// Shutdown runs `satld shutdown`, which must succeed.
func (d *Daemon) Shutdown(flags ...string) {
	d.T.Helper()
	argv := slices.Concat(d.InNamespace(d.Program(), "shutdown"), d.Flags(), flags)
	if out, err := exec.Command(argv[0], argv[1:]...).CombinedOutput(); err != nil {
		d.T.Errorf("satld shutdown: %v: %s", err, out)
	}
}
