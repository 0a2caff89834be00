// SPDX-License-Identifier: BSD-2-Clause

package harness

import (
	"os/exec"
	"path/filepath"
	"slices"

	"satld/test/terminal"
)

// The size of the terminals of tests.
const (
	TerminalColumns = 80
	terminalRows    = 24
)

// SatlOnTerminal starts satl on a pseudo-terminal, in the daemon's directory.
func (d *Daemon) SatlOnTerminal(args ...string) *terminal.Terminal {
	d.T.Helper()
	cmd := exec.Command(filepath.Join(Bin, "satl"), args...)
	cmd.Dir = d.Dir
	screen := terminal.Open(d.T, TerminalColumns, terminalRows)
	screen.Start(cmd, "SATL_HOST=unix://"+d.Sock, "DOCKER_CONFIG="+filepath.Join(d.Dir, "docker-config"))
	return screen
}

// ShutdownOnTerminal starts `satld shutdown` on a pseudo-terminal.
func (d *Daemon) ShutdownOnTerminal(flags ...string) *terminal.Terminal {
	d.T.Helper()
	argv := slices.Concat(d.InNamespace(d.Program(), "shutdown"), d.Flags(), flags)
	screen := terminal.Open(d.T, TerminalColumns, terminalRows)
	screen.Start(exec.Command(argv[0], argv[1:]...))
	return screen
}
