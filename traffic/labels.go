// SPDX-License-Identifier: BSD-2-Clause

package traffic

import (
	"strings"
	"time"

	"satld/internal/host/platform"
	"satld/internal/model/hostdrops"
)

// lastingOutage is how long writes to the packet filter must fail before the cluster is told.
const lastingOutage = 30 * time.Second

// EngineLabels returns what the cluster should know about the published ports of this node.
func (t *Table) EngineLabels() map[string]string {
	labels := make(map[string]string)
	if r, ok := t.cfg.Redirector.(interface{ Taken() []string }); ok {
		if ports := r.Taken(); len(ports) > 0 {
			labels[platform.TakenPortsLabel] = strings.Join(ports, " ")
		}
	}
	if r, ok := t.cfg.Redirector.(interface{ Drops() string }); ok {
		if drops := r.Drops(); drops != "" {
			labels[hostdrops.Label] = drops
		}
	}
	t.progress.mu.Lock()
	defer t.progress.mu.Unlock()
	if o := t.progress.outages[writing]; o.err != nil && time.Since(o.since) >= lastingOutage {
		labels[platform.FilterLabel] = "its packet filter cannot be written; `satl info` there has the error"
	}
	return labels
}
