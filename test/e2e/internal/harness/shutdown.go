// SPDX-License-Identifier: BSD-2-Clause

package harness

import (
	"errors"
	"os/exec"
	"slices"
	"syscall"
)

// Shutdown runs `satld shutdown`, which must succeed.
func (d *Daemon) Shutdown(flags ...string) {
	d.T.Helper()
	argv := slices.Concat(d.InNamespace(d.Program(), "shutdown"), d.Flags(), flags)
	if out, err := exec.Command(argv[0], argv[1:]...).CombinedOutput(); err != nil {
		d.T.Errorf("satld shutdown: %v: %s", err, out)
	}
}

// PowerOff takes a node's link, processes and packet filter rules. Its interfaces, mounts and boot ID stay.
func (s *Site) PowerOff(i int) {
	s.T.Helper()
	s.Cut(i, true)
	s.Nodes[i].Kill()
	for _, pid := range slices.Concat(ProcessesOf(s.Nodes[i].Dir+"/"), ProcessesOf(s.Nodes[i].State+"/")) {
		if err := syscall.Kill(pid, syscall.SIGKILL); err != nil && !errors.Is(err, syscall.ESRCH) {
			s.T.Fatal(err)
		}
	}
	local.flushRules(s.Nodes[i])
}
