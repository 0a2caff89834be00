// SPDX-License-Identifier: BSD-2-Clause

package world

import (
	"context"
	"net/netip"

	"satld/cluster"
)

// leader passes the executor's requests on to the cluster, which is opened after it.
type leader struct{ d *daemon }

func (l leader) node() *cluster.Node {
	<-l.d.opened
	return l.d.node
}

func (l leader) MayReplace(ctx context.Context, taskID string) (bool, error) {
	return l.node().MayReplace(ctx, taskID)
}

func (l leader) KeepReport(ctx context.Context, taskID string, report []byte) error {
	return l.node().KeepReport(ctx, taskID, report)
}

func (l leader) AttachContainer(ctx context.Context, networkID, containerID string, wanted netip.Addr) (netip.Addr, error) {
	return l.node().AttachContainer(ctx, networkID, containerID, wanted)
}

func (l leader) DetachContainer(ctx context.Context, networkID, containerID string) error {
	return l.node().DetachContainer(ctx, networkID, containerID)
}

func (l leader) ReportVolumes(ctx context.Context) error { return l.node().ReportVolumes(ctx) }

func (l leader) FetchImage(ctx context.Context, ref string) error {
	return l.node().FetchImage(ctx, ref)
}
