// SPDX-License-Identifier: BSD-2-Clause

package traffic

// Written reports whether this Table has written backends to the packet filter, and its last attempt has not failed.
func (t *Table) Written() bool {
	t.progress.mu.Lock()
	defer t.progress.mu.Unlock()
	return t.progress.applied > 0 && t.progress.outages[writing].err == nil
}
