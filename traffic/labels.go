// SPDX-License-Identifier: BSD-2-Clause

package traffic

import (
	"net/netip"
	"strings"

	"satld/internal/host/platform"
	"satld/internal/model/hostdrops"
)

// EngineLabels returns what the cluster should know about the published ports of this node.
func (t *Table) EngineLabels() map[string]string {
	labels := make(map[string]string)
	if t.cfg.Forwarder != nil {
		if ports := t.cfg.Forwarder.Taken(); len(ports) > 0 {
			labels[platform.TakenPortsLabel] = strings.Join(ports, " ")
		}
	}
	if t.cfg.Drops != nil {
		if drops := t.cfg.Drops(); drops != "" {
			labels[hostdrops.Label] = drops
		}
	}
	if lasting, err := t.WriteFailure(); err != nil && lasting { // each new text of the error would be a write to the store
		labels[platform.FilterLabel] = "its packet filter cannot be written; `satl info` there has the error"
	}
	return labels
}

// PublishedOn returns the single addresses on which any backend publishes a port.
func (t *Table) PublishedOn() map[netip.Addr]bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	addrs := make(map[netip.Addr]bool)
	for _, records := range []map[string]*record{t.local, t.remote} {
		for _, r := range records {
			for _, p := range r.Ports {
				if k := p.Key(); !k.AnyHost() {
					addrs[k.HostIP] = true
				}
			}
		}
	}
	return addrs
}
