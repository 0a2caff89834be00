// SPDX-License-Identifier: BSD-2-Clause

package network

import "fmt"

// Fault is a bridge or link that is not as it was created.
type Fault struct {
	What        string // "bridge satl0 of network satl0 was down"
	ContainerID string // owner of the link, or "" for a bridge
	networkID   string // of the bridge
	gone        bool   // a container's link that must be created again
}

// bridgeFault returns a fault of a network's bridge.
func bridgeFault(n Network, what string) Fault {
	return Fault{What: fmt.Sprintf("bridge %s of network %s %s", n.Bridge, n.Name, what), networkID: n.ID}
}

// linkFault returns a fault of a container's link.
func linkFault(name, containerID, what string) Fault {
	return Fault{What: fmt.Sprintf("link %s %s", name, what), ContainerID: containerID}
}

// linkGone returns the fault of a container's missing link.
func linkGone(name, containerID string) Fault {
	f := linkFault(name, containerID, "was gone")
	f.gone = true
	return f
}
