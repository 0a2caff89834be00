// SPDX-License-Identifier: BSD-2-Clause

package traffic

import "time"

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
