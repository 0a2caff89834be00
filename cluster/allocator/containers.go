// SPDX-License-Identifier: BSD-2-Clause

package allocator

import (
	"fmt"
	"net/netip"
	"slices"
	"time"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"satld/internal/store/records"
	"satld/internal/store/storepeek"
	"satld/network"
	"satld/orchestrator/task"
	"satld/swarmspec"
)

// maxContainerID is the length of a container's ID, in bytes.
const maxContainerID = 64

// Attachment identifies a container without a task in an overlay network. The store has its
// address as an attachment of the container's node, with the container's ID as the alias.
type Attachment struct {
	Network   string
	Container string
	Address   netip.Addr `json:",omitzero"` // the one that the user chose; invalid: any
}

// matches reports whether a node's attachment is this one.
func (a Attachment) matches(at *api.NetworkAttachment) bool {
	return at.Network != nil && at.Network.ID == a.Network && slices.Equal(at.Aliases, []string{a.Container})
}

// AttachContainer gives a container of a node its address.
func AttachContainer(s *store.MemoryStore, nodeID string, in Attachment) (addr netip.Addr, err error) {
	return attachContainer(s, nodeID, in, false)
}

// GrantAddress is like AttachContainer for a manager, which may also use a network that is not attachable.
func GrantAddress(s *store.MemoryStore, nodeID string, in Attachment) error {
	_, err := attachContainer(s, nodeID, in, true)
	return err
}

// holderOf names the task, container or node that has an address of a pool, or returns "".
func holderOf(tx store.ReadTx, pool *addressPool, addr netip.Addr) string {
	if tasks := pool.holders[addr]; len(tasks) > 0 {
		return "task " + task.Name(tasks[0])
	}
	for node := range storepeek.EachNode(tx) {
		for _, at := range node.Attachments {
			p, has := swarmspec.AttachmentAddr(at)
			if !has || p.Addr() != addr || at.Network == nil || at.Network.ID != pool.networkID {
				continue
			}
			if len(at.Aliases) == 0 {
				return "node " + swarmspec.NodeName(node)
			}
			return fmt.Sprintf("container %.12s on node %s", at.Aliases[0], swarmspec.NodeName(node))
		}
	}
	return ""
}

func attachContainer(s *store.MemoryStore, nodeID string, in Attachment, granted bool) (addr netip.Addr, err error) {
	if in.Container == "" {
		return addr, status.Error(codes.InvalidArgument, "the container's ID is missing")
	}
	if len(in.Container) > maxContainerID { // all managers store it
		return addr, status.Errorf(codes.InvalidArgument, "the container's ID has %d bytes, more than %d", len(in.Container), maxContainerID)
	}
	err = s.Update(func(tx store.Tx) error {
		network, node := store.GetNetwork(tx, in.Network), store.GetNode(tx, nodeID)
		if network == nil || node == nil {
			return status.Error(codes.NotFound, "no such network")
		}
		name := network.Spec.Annotations.Name
		subnet, ok := assignedSubnet(network)
		wasGranted := slices.ContainsFunc(node.Attachments, in.matches)
		mayJoin := network.Spec.Attachable || swarmspec.IsLAN(network) || granted || wasGranted
		switch {
		case network.Spec.Ingress || !mayJoin:
			return status.Errorf(codes.PermissionDenied, "network %s not manually attachable", name)
		case !ok:
			return status.Errorf(codes.FailedPrecondition, "network %s is not an overlay network, or not ready yet", name)
		}
		for _, at := range node.Attachments {
			if p, has := swarmspec.AttachmentAddr(at); has && in.matches(at) {
				addr = p.Addr()
				return nil
			}
		}
		claims, err := readClaimsIn(tx, network)
		if err != nil {
			return err
		}
		pool := newAddressPool(network, subnet, slices.Collect(storepeek.EachNode(tx)), slices.Collect(storepeek.EachTask(tx)))
		pool.respect(claims[network.ID], time.Now())
		services := slices.Collect(storepeek.EachService(tx))
		pool.reserveFixed(services)
		if in.Address.IsValid() {
			if owner := fixedIn(network.ID, services)[in.Address]; owner != "" {
				return status.Errorf(codes.AlreadyExists, "address %s in network %s belongs to service %s", in.Address, name, owner)
			}
			if c := pool.claims[in.Address]; c.VIP {
				return status.Errorf(codes.FailedPrecondition, "address %s in network %s is the virtual IP of service %s", in.Address, name, c.ServiceID)
			}
			if holder := holderOf(tx, pool, in.Address); holder != "" {
				return status.Errorf(codes.FailedPrecondition, "address %s in network %s is in use by %s", in.Address, name, holder)
			}
			if !pool.free(in.Address) {
				return status.Errorf(codes.FailedPrecondition, "address %s is in use, or not one for a container in network %s (%s)", in.Address, name, subnet)
			}
			addr = in.Address
		} else {
			p, ok := pool.allocate("")
			if !ok {
				return status.Errorf(codes.ResourceExhausted, "network %s has no address left", name)
			}
			addr = p.Addr()
		}
		address := netip.PrefixFrom(addr, subnet.Bits()).String()
		node.Attachments = append(node.Attachments, &api.NetworkAttachment{Network: network, Addresses: []string{address}, Aliases: []string{in.Container}})
		return store.UpdateNode(tx, node)
	})
	return addr, err
}

// DetachContainer removes the attachment of a container, if there is one. Its address becomes a spare one, because
// clients may have learned it, and the container asks for it again when it starts.
func DetachContainer(s *store.MemoryStore, nodeID string, in Attachment) error {
	return s.Update(func(tx store.Tx) error {
		node := store.GetNode(tx, nodeID)
		if node == nil || !slices.ContainsFunc(node.Attachments, in.matches) {
			return nil
		}
		hasClaims := func(at *api.NetworkAttachment) bool { return in.matches(at) && swarmspec.IsOverlay(at.Network) }
		for _, a := range addressesOf(filter(node.Attachments, hasClaims)) {
			c := StoredClaim{a.addr, network.Claim{NetworkID: a.networkID, Ended: true, Orphaned: true, Since: time.Now().UTC()}}
			if err := records.Put(tx, ClaimKind, c.id(), c); err != nil {
				return err
			}
		}
		node.Attachments = slices.DeleteFunc(node.Attachments, in.matches)
		return store.UpdateNode(tx, node)
	})
}

// NodeWithContainerIn returns a node that has a container without a task in a network, or "".
func NodeWithContainerIn(tx store.ReadTx, networkID string) (nodeID string) {
	for node := range storepeek.EachNode(tx) {
		for _, at := range node.Attachments {
			if ofContainer(at) && at.Network.ID == networkID {
				return node.ID
			}
		}
	}
	return ""
}

func ofContainer(at *api.NetworkAttachment) bool { return at.Network != nil && len(at.Aliases) > 0 }

// mergeAttachments returns a node's own attachments as planned, and those of its containers as stored, because
// containers come and go during a pass.
func mergeAttachments(tx store.ReadTx, planned, stored []*api.NetworkAttachment) []*api.NetworkAttachment {
	merged := slices.DeleteFunc(slices.Clone(planned), ofContainer)
	for _, at := range filter(stored, ofContainer) {
		if store.GetNetwork(tx, at.Network.ID) != nil {
			merged = append(merged, at)
		}
	}
	return merged
}

// overlayAddr is an address in a network.
type overlayAddr struct {
	networkID string
	addr      netip.Addr
}

// addressSet is a set of addresses in overlay networks.
type addressSet map[overlayAddr]bool

func addressesOf(attachments []*api.NetworkAttachment) (all []overlayAddr) {
	for _, at := range attachments {
		if p, ok := swarmspec.AttachmentAddr(at); ok && at.Network != nil {
			all = append(all, overlayAddr{at.Network.ID, p.Addr()})
		}
	}
	return all
}

// plannedAddresses returns the addresses that a plan writes, and that no container had in its view.
func plannedAddresses(v allocView, plan allocPlan) addressSet {
	var written []*api.NetworkAttachment
	for _, n := range plan.nodes {
		written = append(written, n.Attachments...)
	}
	for _, t := range plan.tasks {
		written = append(written, t.Networks...)
	}
	planned := addressSet{}
	for _, a := range addressesOf(written) {
		planned[a] = true
	}
	for _, c := range plan.claims.put {
		planned[overlayAddr{c.NetworkID, c.Addr}] = true
	}
	for _, n := range v.nodes {
		for _, a := range addressesOf(filter(n.Attachments, ofContainer)) {
			delete(planned, a)
		}
	}
	return planned
}

// checkFree returns a conflict if a container has taken one of the addresses. That can also happen between
// the writes of a long batch.
func (s addressSet) checkFree(tx store.Tx) error {
	if len(s) == 0 {
		return nil
	}
	for n := range storepeek.EachNode(tx) {
		for _, a := range addressesOf(filter(n.Attachments, ofContainer)) {
			if s[a] {
				return store.ErrSequenceConflict
			}
		}
	}
	return nil
}
