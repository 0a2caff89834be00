// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"cmp"
	"context"
	"fmt"
	"net/netip"
	"slices"
	"sync/atomic"
	"time"

	cerrdefs "github.com/containerd/errdefs"
	"github.com/moby/swarmkit/v2/api"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"satld/internal/host/platform"
	"satld/internal/model/traits"
	"satld/internal/util/fault"
	"satld/internal/util/loop"
	"satld/network"
	"satld/swarmspec"
	"satld/traffic"
)

const (
	// overlayTimeout is how long a task waits until this node has an address in its network.
	// The cluster allocates the network and the address at once, but sends them separately.
	overlayTimeout = 10 * time.Second
	overlayPoll    = 20 * time.Millisecond
)

// detachTimeout bounds the request to free an address. It is also the interval of releaseUnused.
const detachTimeout = 10 * time.Second

// How often, and at which interval, a container asks for the address of its predecessor.
const (
	keptAttempts = 5
	keptRetry    = 100 * time.Millisecond
)

// networkSetup creates the networks that this node's containers need, and gets addresses in
// overlay networks for containers of `run`.
type networkSetup struct {
	networks Networks
	leader   Leader
	registry *registry
	records  *recordStore
	bg       *background
	log      logger

	attachments atomic.Pointer[[]*api.NetworkAttachment] // of this node; nil until the cluster sends them
	vxlanPort   atomic.Uint32                            // the cluster's UDP port of overlay networks, 0 for the default
}

// attach gives a container of `run` the addresses that the cluster assigns. The container keeps
// them until it is removed, so it can start again while the cluster is unreachable.
func (m *networkSetup) attach(ctx context.Context, c *Container) (Record, error) {
	rec := c.record()
	if rec.TaskID != "" || rec.Host {
		return rec, nil
	}
	if err := m.share(c); err != nil {
		return rec, err
	}
	assigned := make(map[string]netip.Addr)
	for _, e := range rec.Endpoints {
		if have, known := m.networks.Get(e.NetworkID); known && !have.ClusterAssigns() || e.Addr.IsValid() || e.NetworkID == network.NoneID {
			continue
		}
		addr, err := m.requestAddress(ctx, rec, e)
		if err != nil {
			return rec, err
		}
		if e.Wanted.IsValid() && addr != e.Wanted {
			return rec, fault.Conflict("the cluster assigned %s instead of %s: update satld on its managers, or use no fixed address", addr, e.Wanted)
		}
		assigned[e.NetworkID] = addr
	}
	if len(assigned) == 0 {
		return c.record(), nil
	}
	err := m.records.update(c, func(r *Record) {
		r.Endpoints = slices.Clone(r.Endpoints)
		for i, e := range r.Endpoints {
			if addr, ok := assigned[e.NetworkID]; ok {
				r.Endpoints[i].Addr = addr
			}
		}
	})
	if err != nil {
		return rec, err
	}
	for id := range assigned {
		if err := m.await(ctx, id, id); err != nil {
			return rec, err
		}
	}
	return c.record(), nil
}

// requestAddress asks the leader for a container's address. Unless the user chose one, it prefers that of the
// last container with its name. The release of either may still be under way.
func (m *networkSetup) requestAddress(ctx context.Context, rec Record, e Endpoint) (netip.Addr, error) {
	preferred := cmp.Or(e.Wanted, m.networks.Kept(e.NetworkID, rec.Owner()))
	for range keptAttempts {
		if !preferred.IsValid() {
			break
		}
		if addr, err := m.leader.AttachContainer(ctx, e.NetworkID, rec.ID, preferred); status.Code(err) != codes.FailedPrecondition {
			return addr, err
		}
		loop.Sleep(ctx, keptRetry)
	}
	return m.leader.AttachContainer(ctx, e.NetworkID, rec.ID, e.Wanted)
}

// releaseUnused keeps freeing the addresses of removed containers, until the cluster sends other attachments. The
// cluster may be unreachable when a container is removed, and a one-off command may end before it learns its address.
func (m *networkSetup) releaseUnused(node *api.Node) {
	ofContainers := slices.DeleteFunc(slices.Clone(node.Attachments), func(at *api.NetworkAttachment) bool {
		return at.Network == nil || len(at.Aliases) == 0
	})
	if len(ofContainers) == 0 {
		return
	}
	m.bg.Go(func() {
		loop.Until(m.bg.ctx, detachTimeout, func() bool {
			for _, at := range ofContainers {
				if outdated := m.attachments.Load() != &node.Attachments; outdated {
					return true
				}
				if _, here := m.registry.byID(at.Aliases[0]); !here {
					m.release(at.Network.ID, at.Aliases[0])
				}
			}
			return false
		})
	})
}

// release frees the address of one container.
func (m *networkSetup) release(networkID, containerID string) {
	ctx, cancel := context.WithTimeout(m.bg.ctx, detachTimeout)
	defer cancel()
	if err := m.leader.DetachContainer(ctx, networkID, containerID); err != nil {
		m.log.Warn("cannot free address of removed container", "container", containerID, "err", err)
	}
}

// ensure creates the networks of a task on this node.
func (m *networkSetup) ensure(ctx context.Context, attachments []*api.NetworkAttachment) error {
	for _, a := range attachments {
		if a.Network == nil || traits.IsHostNetwork(a.Network) {
			continue
		}
		if swarmspec.IsOverlay(a.Network) {
			if err := m.awaitOverlay(ctx, a.Network); err != nil {
				return err
			}
			continue
		}
		spec, err := networkOf(a.Network)
		if err != nil {
			return err
		}
		if _, err := m.networks.Ensure(ctx, spec); err != nil {
			return fmt.Errorf("create network %s: %w", spec.Name, err)
		}
	}
	return nil
}

// restore creates the networks of a task that were removed since its preparation began: only a started one holds them.
func (m *networkSetup) restore(ctx context.Context, attachments []*api.NetworkAttachment) error {
	return m.ensure(ctx, slices.DeleteFunc(slices.Clone(attachments), func(a *api.NetworkAttachment) bool {
		if a.Network == nil {
			return true
		}
		_, exists := m.networks.Get(a.Network.ID)
		return exists
	}))
}

// networkOf returns the bridge network of a task. It has the subnet that the node which created it has picked.
func networkOf(n *api.Network) (network.Network, error) {
	allocated := n.Copy()
	if v4, _ := swarmspec.ChosenSubnets(n.IPAM); v4 != nil {
		allocated.Spec.IPAM = n.IPAM
	}
	return swarmspec.BridgeOf(allocated)
}

// configure creates the overlay networks that this node is in, and removes those that it has
// left.
func (m *networkSetup) configure(ctx context.Context, node *api.Node) {
	m.vxlanPort.Store(node.VXLANUDPPort)
	m.attachments.Store(&node.Attachments)
	if m.removeLeft(ctx) {
		m.bg.Go(func() { m.retryLeft(node) })
	}
	m.releaseUnused(node)
	for _, at := range node.Attachments {
		if _, err := m.join(ctx, at); err != nil {
			m.log.Error("cannot create overlay network; retrying for each task in it", "network", at.Network.Spec.Annotations.Name, "err", err)
		}
	}
}

// retryLeft removes the networks that this node has left once their containers are gone, or until the cluster sends other attachments.
func (m *networkSetup) retryLeft(node *api.Node) {
	for range loop.Attempts(m.bg.ctx, time.Second, detachTimeout) {
		if outdated := m.attachments.Load() != &node.Attachments; outdated || !m.removeLeft(m.bg.ctx) {
			return
		}
	}
}

// removeLeft removes the overlay networks that this node has left, and reports whether there were any. Those
// that still have containers stay until the next call.
func (m *networkSetup) removeLeft(ctx context.Context) (found bool) {
	for _, have := range m.networks.List() {
		if have.VNI == 0 || m.attachment(have.ID) != nil {
			continue
		}
		found = true
		if err := m.networks.Remove(ctx, have.ID); err != nil && !cerrdefs.IsConflict(err) {
			m.log.Warn("cannot remove unused overlay network", "network", have.Name, "err", err)
		}
	}
	return found
}

// join creates one network that this node is in. ok is false if the cluster has not fully
// allocated it yet.
func (m *networkSetup) join(ctx context.Context, at *api.NetworkAttachment) (ok bool, err error) {
	if at.Network == nil || len(at.Aliases) > 0 {
		return false, nil
	}
	subnet, vni, complete := swarmspec.OverlayOf(at.Network)
	own, ok := swarmspec.AttachmentAddr(at)
	if !complete || !ok {
		return false, nil
	}
	_, subnet6 := swarmspec.SubnetsOf(at.Network.IPAM)
	if subnet6.IsValid() && !platform.IPv6() {
		return true, fmt.Errorf("subnet %s: this host has no IPv6", subnet6)
	}
	_, err = m.networks.Ensure(ctx, network.Network{
		ID: at.Network.ID, Name: at.Network.Spec.Annotations.Name, Internal: at.Network.Spec.Internal,
		App:    traffic.AppOf(at.Network.Spec.Annotations.Labels),
		Subnet: subnet, Gateway: own.Addr(), VNI: vni, Isolated: at.Network.Spec.Ingress, Port: int(m.vxlanPort.Load()),
		Subnet6: subnet6, Encrypted: swarmspec.IsEncrypted(at.Network), CarrierMTU: swarmspec.MTUOf(at.Network),
	})
	return true, err
}

// awaitOverlay waits until this node is in an overlay network of a task.
func (m *networkSetup) awaitOverlay(ctx context.Context, of *api.Network) error {
	name := of.Spec.Annotations.Name
	if _, _, ok := swarmspec.OverlayOf(of); !ok {
		return fmt.Errorf("overlay network %s has no subnet yet", name)
	}
	return m.await(ctx, of.ID, name)
}

// await waits until this node is in an overlay network.
func (m *networkSetup) await(ctx context.Context, id, name string) error {
	ctx, cancel := context.WithTimeout(ctx, overlayTimeout)
	defer cancel()
	var overlap error // the network may have the subnet of a removed one, whose containers are still stopping
	for {
		if have, known := m.networks.Get(id); known && have.ClusterAssigns() {
			return nil
		}
		if at := m.attachment(id); at != nil {
			// Before the join: retryLeft may remove the network that it conflicts with at any moment.
			left := m.removeLeft(ctx)
			ok, err := m.join(ctx, at)
			if err != nil {
				err = fmt.Errorf("join overlay network %s: %w", name, err)
			}
			if ok && err == nil || err != nil && !(left && cerrdefs.IsConflict(err)) {
				return err
			}
			overlap = err
		}
		if !loop.Sleep(ctx, overlayPoll) {
			return cmp.Or(overlap, fmt.Errorf("this node has no address in overlay network %s yet: %w", name, ctx.Err()))
		}
	}
}

// attachment returns this node's own attachment to a network, or nil.
func (m *networkSetup) attachment(networkID string) *api.NetworkAttachment {
	attachments := m.attachments.Load()
	if attachments == nil {
		return nil
	}
	for _, at := range *attachments {
		if at.Network != nil && at.Network.ID == networkID && len(at.Aliases) == 0 {
			return at
		}
	}
	return nil
}

// detach frees the addresses that a container of `run` had in overlay networks, when it is
// removed or disconnected. The cluster frees those of tasks.
func (m *networkSetup) detach(r Record, left ...Endpoint) {
	if r.TaskID != "" {
		return
	}
	for _, e := range left {
		if e.Addr.IsValid() {
			m.bg.Go(func() { m.release(e.NetworkID, r.ID) })
		}
	}
}
