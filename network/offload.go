// SPDX-License-Identifier: BSD-2-Clause

package network

import (
	"context"
	"strings"

	"satld/internal/host/bsdsys"
	"satld/internal/host/finding"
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

// checkOffload looks for settings of the host's interfaces that harm the traffic of containers. With receive offload,
// the hypervisor delivers packets that have no checksum, or are too large to be forwarded.
func (l *ifconfigLinks) checkOffload(ctx context.Context) finding.Finding {
	all, err := l.list(ctx)
	if err != nil {
		return offloadTopic.Unchecked(err)
	}
	var names, fixes []string
	for _, i := range all {
		if i.Up && strings.HasPrefix(i.Name, "vtnet") && i.RxChecksums {
			names, fixes = append(names, i.Name), append(fixes, "ifconfig "+i.Name+" -rxcsum -rxcsum6 -lro")
		}
	}
	if len(names) == 0 {
		return offloadTopic.OK("no vtnet interface offloads received packets")
	}
	return offloadTopic.Warning("checksum offload of "+strings.Join(names, ", ")+" can make connections through NAT and published ports stall or fail",
		strings.Join(append(fixes, "echo hw.vtnet.csum_disable=1 >> /boot/loader.conf"), " && "))
}
