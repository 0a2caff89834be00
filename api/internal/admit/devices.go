// SPDX-License-Identifier: BSD-2-Clause

package admit

import (
	"fmt"

	"satld/internal/model/taskopts"
	"satld/jail"
)

// deviceWarnings warns about devices that this node lacks. Another node may have them, or they may be plugged in later.
func (c *Change) deviceWarnings() (warnings []string) {
	options, _ := taskopts.Of(c.spec.TaskTemplate.ContainerSpec.Labels) // admitOptions refuses invalid ones
	for _, d := range options.Devices {
		if !jail.HasDevice(d.PathOnHost) {
			warnings = append(warnings, fmt.Sprintf("service %s: node %s does not have the device %s: its tasks start only on a node that has it",
				c.spec.Name, c.k.NodeName, d.PathOnHost))
		}
	}
	return warnings
}
