// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"net/netip"

	"github.com/moby/swarmkit/v2/api"

	"satld/traffic"
	"satld/traffic/redirect"
)

// This file keeps names of release 9a80fcb.

// Node is the former name of Executor.
//
// Deprecated: use Executor.
type Node = Executor

// PortBinding is the former name of redirect.Port.
//
// Deprecated: use redirect.Port.
type PortBinding = redirect.Port

// AttachedAt is the former name of AttachmentAddr.
//
// Deprecated: use AttachmentAddr.
func AttachedAt(at *api.NetworkAttachment) (netip.Prefix, bool) { return AttachmentAddr(at) }

// PortHeld is the former name of CheckHostPort.
//
// Deprecated: use CheckHostPort.
func PortHeld(proto, host string, port uint32) error { return CheckHostPort(proto, host, port) }

// RemoteMember is the former name of RemoteBackend.
//
// Deprecated: use RemoteBackend.
func RemoteMember(t *api.Task) (traffic.Backend, bool) { return RemoteBackend(t) }

// VNIOption is the driver option with the VXLAN ID of an unencrypted overlay network.
const VNIOption = plainVNIOption
