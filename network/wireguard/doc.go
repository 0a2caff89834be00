// SPDX-License-Identifier: BSD-2-Clause

// Package wireguard encrypts the traffic of overlay networks between nodes.
//
// Each node has a WireGuard interface, whose peers are the other nodes, and an inner address.
// The tunnels of encrypted networks connect the inner addresses, in the network.Underlay. The
// private key exists only in the memory of the interface and the daemon. The cluster assigns the
// inner addresses, and distributes the public keys.
//
// A set of keys, one of each node, is a generation. To replace the keys, the leader announces the
// next generation (Cluster.Plan). Each node creates a second interface with a new key. When two nodes
// have shaken hands with their new keys, the caller switches to the new interface and reports that, and
// the other follows. Both keep receiving on the old ones, so no packet is lost. When all nodes reach each
// other with the new keys, the leader makes that generation the current one, and the nodes delete
// the old interfaces with their keys.
//
// The interface is the kernel's where it has WireGuard, and otherwise belongs to a process of its
// own (Process), which also works while the daemon does not run.
package wireguard
