// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"fmt"
	"slices"
)

// checkFormerWriters returns an error while a volume of a task is in use by a predecessor that the leader cannot
// know: one of a removed service with the same name, or from before this node left its cluster and joined again.
func (reg *registry) checkFormerWriters(r Record) error {
	volumes := r.volumes()
	if len(volumes) == 0 {
		return nil
	}
	for _, c := range reg.all() {
		o := c.record()
		former := o.ServiceName == r.ServiceName && (o.ServiceID != r.ServiceID || o.NodeID != r.NodeID)
		if !former || !o.State.Live() {
			continue
		}
		for _, own := range volumes {
			if slices.ContainsFunc(o.volumes(), func(m MountPoint) bool { return m.Name == own.Name }) {
				return fmt.Errorf("waiting for container %s of an earlier task to stop, which uses volume %s", shortID(c.id), own.Name)
			}
		}
	}
	return nil
}
