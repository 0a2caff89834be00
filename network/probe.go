// SPDX-License-Identifier: BSD-2-Clause

package network

import (
	"context"
	"fmt"
	"net"
	"net/netip"

	"github.com/containerd/errdefs"

	"satld/internal/model/datapath"
	"satld/network/internal/pathprobe"
)

// PathKind returns the kind of an overlay network's paths to other nodes, and whether this node is in the network.
// The port of an encrypted one is that inside the Underlay.
func (t *tunnels) PathKind(networkID string) (datapath.Kind, bool) {
	n, _ := t.bridges.Get(networkID)
	return datapath.Kind{Encrypted: n.Encrypted, Port: n.port(), MTU: n.mtu()}, n.VNI != 0
}

// Probe sends probes through the tunnel of an overlay network, and returns those that are answered before ctx is done.
func (t *tunnels) Probe(ctx context.Context, networkID string, probes []datapath.Probe) ([]datapath.Probe, error) {
	n, _ := t.bridges.Get(networkID)
	if n.VNI == 0 {
		return nil, fmt.Errorf("overlay network %s: %w", networkID, errdefs.ErrNotFound)
	}
	return pathprobe.Tunnel{Interface: t.bridges.mark.tunnel(n.ID), Addr: n.Gateway, MTU: n.mtu(), MAC: func(a netip.Addr) net.HardwareAddr {
		mac, _ := net.ParseMAC(macOf(a)) // it is well-formed
		return mac
	}}.Probe(ctx, probes)
}
