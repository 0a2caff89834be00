// SPDX-License-Identifier: BSD-2-Clause

package network

import (
	"context"
	"fmt"
	"slices"
	"strings"
)

// offloadCommands returns the command, if one is needed, that makes both ends of an epair compute
// their checksums. Since FreeBSD 14.4 they leave that to a network card, although pf or a tunnel may
// rewrite the packet first. It must run before addm: a bridge restores what its members had then.
func offloadCommands(outer ifInfo) [][]string {
	if !outer.hasOption("TXCSUM", "TXCSUM_IPV6") {
		return nil
	}
	return [][]string{{"ifconfig", outer.Name, "-txcsum", "-txcsum6"}}
}

// hasOption reports whether one of the capabilities is enabled.
func (i ifInfo) hasOption(names ...string) bool {
	return slices.ContainsFunc(names, func(name string) bool { return slices.Contains(i.Options, name) })
}

// OffloadWarnings returns warnings about settings of the host's interfaces that can make the traffic
// of containers slow. Only FreeBSD has any.
func (m *Manager) OffloadWarnings(ctx context.Context) (out []string) {
	l, ok := m.links.(*ifconfigLinks)
	if !ok {
		return nil
	}
	all, err := l.list(ctx)
	if err != nil {
		return []string{fmt.Sprintf("cannot find out whether interfaces offload checksums: %v", err)}
	}
	for _, i := range all {
		if i.Up && strings.HasPrefix(i.Name, "vtnet") && i.hasOption("RXCSUM", "RXCSUM_IPV6", "TXCSUM", "TXCSUM_IPV6") {
			out = append(out, fmt.Sprintf("interface %s offloads checksums, which can make NAT and published ports very slow: "+
				"put hw.vtnet.csum_disable=1 into /boot/loader.conf and reboot", i.Name))
		}
	}
	return out
}
