// SPDX-License-Identifier: BSD-2-Clause

package network

import (
	"satld/internal/host/bsdsys"
	"satld/internal/host/command"
)

// newLinks returns the links of this system.
func newLinks(m mark, _ string, j *stateFile) (links, error) {
	return newIfconfigLinks(m, j, command.Run, bsdsys.Host, setFrame), nil
}

// setFrame is a framer for the kernel's own table.
func setFrame(tunnel string, f frame) error { return bsdsys.SetTunnelEntry(tunnel, f.mac, f.to) }
