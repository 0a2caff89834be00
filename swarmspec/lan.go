// SPDX-License-Identifier: BSD-2-Clause

package swarmspec

import (
	"slices"

	"github.com/moby/swarmkit/v2/api"
)

const (
	// LANDriver is Docker's driver for networks whose containers are machines on a LAN.
	LANDriver = "macvlan"
	// ParentOption names the interface that leads to that LAN, on every node.
	ParentOption = "parent"
)

// IsLAN reports whether a network has the driver macvlan.
func IsLAN(n *api.Network) bool {
	return n.Spec.DriverConfig != nil && n.Spec.DriverConfig.Name == LANDriver
}

// ClusterAssigns reports whether the cluster assigns the addresses in a network, and not each node.
func ClusterAssigns(n *api.Network) bool { return IsOverlay(n) || IsLAN(n) }

// OnLAN reports whether a task has an address on a LAN. No filter stands in front of that, so it cannot be withdrawn there.
func OnLAN(t *api.Task) bool {
	return slices.ContainsFunc(t.Networks, func(at *api.NetworkAttachment) bool { return at.Network != nil && IsLAN(at.Network) })
}
