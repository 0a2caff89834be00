// SPDX-License-Identifier: BSD-2-Clause

package traffic

import (
	"context"
	"time"

	"satld/traffic/redirect"
)

// lastingOutage is how long writes to the packet filter must fail before the cluster is told, and commands give up.
const lastingOutage = 30 * time.Second

// Written reports whether this Table has written backends to the packet filter, and its last attempt has not failed.
func (t *Table) Written() bool {
	t.progress.mu.Lock()
	defer t.progress.mu.Unlock()
	return t.progress.applied > 0 && t.progress.outages[writing].err == nil
}

// WriteFailure returns the error of the last write to the packet filter, and whether writes have failed for so long
// that the next one is not expected to work.
func (t *Table) WriteFailure() (lasting bool, err error) {
	t.progress.mu.Lock()
	defer t.progress.mu.Unlock()
	o := t.progress.outages[writing]
	return o.err != nil && time.Since(o.since) >= lastingOutage, o.err
}

// FlushPorts waits until the published ports of a container on any node have all changes so far, or ctx is done.
func (t *Table) FlushPorts(ctx context.Context, containerID string) error {
	t.mu.Lock()
	r, gen := t.shown(containerID), t.gen
	t.mu.Unlock()
	if r == nil || len(r.Ports) == 0 {
		return nil
	}
	return t.await(ctx, gen, r.Ports)
}

// await waits until the packet filter holds generation gen, and the Forwarder has changed some ports.
func (t *Table) await(ctx context.Context, gen uint64, ports []redirect.Port) error {
	if err := t.progress.wait(ctx, gen); err != nil {
		return err
	}
	if t.cfg.Forwarder != nil {
		return t.cfg.Forwarder.AwaitPorts(ctx, ports)
	}
	return nil
}
