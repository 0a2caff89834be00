// SPDX-License-Identifier: BSD-2-Clause

package network

import (
	"context"
	"strings"

	"satld/internal/bsdsys"
	"satld/internal/finding"
)

// offloadChanges returns the change, if one is needed, that makes both ends of an epair compute
// their checksums. Since FreeBSD 14.4 they leave that to a network card, although pf or a tunnel may
// rewrite the packet first. It must come before addm: a bridge restores what its members had then.
func offloadChanges(outer bsdsys.Interface) []bsdsys.Change {
	if !outer.TxChecksums {
		return nil
	}
	return []bsdsys.Change{bsdsys.Set(outer.Name, bsdsys.Setting{Op: bsdsys.NoTxChecksums})}
}

// checkOffload looks for settings of the host's interfaces that can make the traffic of containers slow.
func (l *ifconfigLinks) checkOffload(ctx context.Context) finding.Finding {
	all, err := l.list(ctx)
	if err != nil {
		return offloadTopic.Unchecked(err)
	}
	var names []string
	for _, i := range all {
		if i.Up && strings.HasPrefix(i.Name, "vtnet") && (i.RxChecksums || i.TxChecksums) {
			names = append(names, i.Name)
		}
	}
	if len(names) == 0 {
		return offloadTopic.OK("no vtnet interface offloads checksums")
	}
	return offloadTopic.Warning("checksum offload of "+strings.Join(names, ", ")+" can make NAT and published ports very slow until the host boots with hw.vtnet.csum_disable=1",
		"echo hw.vtnet.csum_disable=1 >> /boot/loader.conf")
}
