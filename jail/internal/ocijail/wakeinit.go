// SPDX-License-Identifier: BSD-2-Clause

package ocijail

import (
	"log/slog"
	"os/exec"
	"runtime"
	"sync"
)

// wakeInit makes init(8) reap the probes of a killed daemon, whose zombies would keep their jails from dying. The kernel
// hands them over without waking it (reaper_abandon_children in sys/kern/kern_exit.c), but the end of any orphan does.
// It has no effect after reap.Become.
var wakeInit = sync.OnceFunc(func() {
	if runtime.GOOS != "freebsd" {
		return
	}
	if err := exec.Command("/bin/sh", "-c", ": &").Run(); err != nil {
		slog.Warn("cannot wake init; a jail may be slow to die", "err", err)
	}
})
