// SPDX-License-Identifier: BSD-2-Clause

package swarmspec

import "github.com/moby/swarmkit/v2/api"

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
