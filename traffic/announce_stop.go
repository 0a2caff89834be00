// SPDX-License-Identifier: BSD-2-Clause

package traffic

import "context"

// AnnounceStop gives a backend that may still serve the stage Draining, and waits until all nodes
// know that the cluster stops it, or ctx is done. Then they know its successor too, so that its
// withdrawal leaves no pool empty.
func (t *Table) AnnounceStop(ctx context.Context, containerID string) error {
	if t.cfg.Peers == nil {
		return nil
	}
	t.SetStage(containerID, Draining)
	return t.cfg.Peers(ctx)
}
