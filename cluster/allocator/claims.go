// SPDX-License-Identifier: BSD-2-Clause

package allocator

import (
	"bytes"
	"cmp"
	"errors"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/healthcheck"
	"satld/internal/store/records"
	"satld/internal/store/storepeek"
	"satld/internal/util/nested"
	"satld/network"
	"satld/swarmspec"
)

// claimServices returns what claims depend on, by the ID of each service.
func claimServices(services []*api.Service, networks []*api.Network, cluster *api.Cluster) map[string]network.Service {
	byID := make(map[string]*api.Network, len(networks))
	for _, n := range networks {
		byID[n.ID] = n
	}
	named := ""
	if cluster != nil {
		named = cluster.Spec.Annotations.Labels[swarmspec.LabelNameVIP]
	}
	out := make(map[string]network.Service, len(services))
	for _, s := range services {
		labels := s.Spec.Annotations.Labels
		vip := slices.ContainsFunc(swarmspec.Serving(s), swarmspec.HasVirtualIP)
		service := network.Service{
			Name: s.Spec.Annotations.Name, VIP: vip, Named: vip && cmp.Or(labels[swarmspec.LabelNameVIP], named) == "true",
			Distinct: !vip || labels[healthcheck.LabelNotReady] == "true" || hasOwnData(s.Spec.Task.GetContainer()),
		}
		setIdentity(&service, &s.Spec)
		for _, e := range swarmspec.ServiceNames(s, func(id string) *api.Network { return byID[id] }).Endpoints {
			service.Networks = append(service.Networks, e.NetworkID)
		}
		out[s.ID] = service
	}
	return out
}

// Claimant returns what the claims of a service depend on. networks are at least its own. cluster may be nil.
func Claimant(s *api.Service, networks []*api.Network, cluster *api.Cluster) network.Service {
	return claimServices([]*api.Service{s}, networks, cluster)[s.ID]
}

// hasOwnData reports whether a template gives each task, or each node, a mount of its own.
func hasOwnData(c *api.ContainerSpec) bool {
	return c != nil && slices.ContainsFunc(c.Mounts, func(m api.Mount) bool {
		return strings.Contains(m.Source, "{{") && (strings.Contains(m.Source, ".Task.") || strings.Contains(m.Source, ".Node."))
	})
}

// ReadClusterClaims returns what nodes need to know about claims.
func ReadClusterClaims(tx store.ReadTx, nodes []*api.Node, tasks []*api.Task, services []*api.Service) network.ClusterClaims {
	networks, _ := store.FindNetworks(tx, store.All) // it fails only for unknown selectors
	stored, _ := readClaims(tx)                      // the allocator logs what cannot be read
	out := network.ClusterClaims{Services: claimServices(services, networks, storepeek.Cluster(tx)), Overlays: make(network.Claims)}
	holders := Holders(nodes, tasks)
	for _, n := range networks {
		for a, c := range stored[n.ID] {
			if c.ServiceID == "" {
				continue // a plain container had it, and its node has a claim of its own
			}
			if holder, held := holders[n.ID][a]; !held || holder.ServiceID == c.ServiceID {
				out.Overlays[a] = network.Claim{NetworkID: n.ID, Owner: c.Owner, VIP: c.VIP && !held, Ended: !c.VIP && !held}
			}
		}
	}
	return out
}

// AddressHolders says who has each address, by the ID of its overlay network. The owner is
// zero for a node or a plain container.
type AddressHolders map[string]map[netip.Addr]network.Owner

// Holders returns the addresses of nodes and tasks that claims depend on. It omits the ingress network, whose
// addresses no name resolves to.
func Holders(nodes []*api.Node, tasks []*api.Task) AddressHolders {
	holders := make(AddressHolders)
	add := func(attachments []*api.NetworkAttachment, holder network.Owner) {
		for _, at := range attachments {
			if p, ok := swarmspec.AttachmentAddr(at); ok && at.Network != nil && swarmspec.IsOverlay(at.Network) && !at.Network.Spec.Ingress {
				nested.Put(holders, at.Network.ID, p.Addr(), holder)
			}
		}
	}
	for _, n := range nodes {
		add(n.Attachments, network.Owner{})
	}
	for _, t := range tasks {
		if t.Status.State <= api.TaskStateRunning {
			add(t.Networks, network.Owner{ServiceID: t.ServiceID, Slot: network.SlotOf(t.Slot, t.NodeID)})
		}
	}
	return holders
}

// settleClaims returns the claims that agree with who has the addresses now: each task's address is
// claimed for its service, and stays so after the end of the task, and of the service.
func settleClaims(old overlayClaims, v allocView, holders AddressHolders, now time.Time) overlayClaims {
	out := make(overlayClaims)
	for _, n := range v.networks {
		claims := make(network.Claims)
		for a, c := range old[n.ID] {
			if !c.VIP && !c.Ended {
				c.Ended, c.Since = true, now.UTC()
			}
			if _, held := holders[n.ID][a]; !held {
				claims[a] = c
			}
		}
		for a, owner := range holders[n.ID] {
			if c := old[n.ID][a]; owner.ServiceID != "" && c.Owner == owner && !c.VIP && !c.Ended {
				claims[a] = c
			} else if owner.ServiceID != "" {
				claims[a] = network.Claim{NetworkID: n.ID, Owner: owner}
			}
		}
		claims.Follow(v.claimants, now)
		for _, a := range claims.Excess(n.ID, now) {
			delete(claims, a)
		}
		out[n.ID] = claims
	}
	return out
}

// addVIPs gives each service that needs one a virtual IP in each of its overlay networks, if there is room.
func addVIPs(all overlayClaims, v allocView, holders AddressHolders, now time.Time) {
	for _, n := range v.networks {
		subnet, _, ok := swarmspec.OverlayOf(n)
		if !ok || n.Spec.Ingress {
			continue
		}
		claims, has := all[n.ID], make(map[string]bool)
		for _, c := range claims {
			has[c.ServiceID] = has[c.ServiceID] || c.VIP
		}
		room, fixed := limitsOf(n, subnet), keptIn(n.ID, v.services)
		held := func(a netip.Addr) bool { _, is := holders[n.ID][a]; return is || fixed[a] }
		for _, id := range slices.Sorted(maps.Keys(v.claimants)) {
			if s := v.claimants[id]; s.VIP && !has[id] && slices.Contains(s.Networks, n.ID) {
				claims.AddVIP(room, id, held, now)
			}
		}
		claims.Follow(v.claimants, now) // the new ones lack their service's name
	}
}

// claimChanges are the writes that turn the stored claims into others.
type claimChanges struct{ put, deleted []StoredClaim }

func diffClaims(old, now overlayClaims) (d claimChanges) {
	for id, claims := range now {
		for a, c := range claims {
			if before, had := old[id][a]; !had || before != c {
				d.put = append(d.put, StoredClaim{a, c})
			}
		}
	}
	for id, claims := range old {
		for a, c := range claims {
			if _, stays := now[id][a]; !stays {
				d.deleted = append(d.deleted, StoredClaim{a, c})
			}
		}
	}
	return d
}

func (d claimChanges) apply(batch *store.Batch) error {
	for _, c := range d.put {
		if err := batch.Update(func(tx store.Tx) error { return records.Put(tx, ClaimKind, c.id(), c) }); err != nil {
			return err
		}
	}
	for _, c := range d.deleted {
		if err := batch.Update(func(tx store.Tx) error { return ignoreConflict(store.DeleteResource(tx, c.id())) }); err != nil {
			return err
		}
	}
	return nil
}

// planClaims returns the changes of claims that go with a plan. settled are those before the plan.
func planClaims(v allocView, plan allocPlan, settled overlayClaims, now time.Time) claimChanges {
	v.networks = updated(v.networks, plan.networks)
	holders := Holders(updated(v.nodes, plan.nodes), append(updated(v.tasks, plan.tasks), v.bystanders...))
	claims := settleClaims(settled, v, holders, now)
	addVIPs(claims, v, holders, now)
	return diffClaims(v.claims, claims)
}

// updated returns the objects with their changed versions.
func updated[T api.StoreObject](objects, changed []T) []T {
	byID := make(map[string]T, len(changed))
	for _, o := range changed {
		byID[o.GetID()] = o
	}
	out := slices.Clone(objects)
	for i, o := range out {
		if next, ok := byID[o.GetID()]; ok {
			out[i] = next
		}
	}
	return out
}

// ClaimKind is the kind of the resources that hold the claims in overlay networks. Each claim is
// one, so that a task adds a small write, and its service's version stays.
const ClaimKind = "satl.claim"

// StoredClaim is the payload of such a resource.
type StoredClaim struct {
	Addr netip.Addr
	network.Claim
}

func (c StoredClaim) id() string { return c.NetworkID + "." + c.Addr.String() }

// overlayClaims are claims by the ID of their network. The subnets of removed networks may overlap others.
type overlayClaims map[string]network.Claims

// readClaims returns the claims in the store. If one cannot be read, it returns the others and an error.
func readClaims(tx store.ReadTx) (overlayClaims, error) {
	claims := make(overlayClaims)
	return claims, claims.read(tx, "", "")
}

// readClaimsIn is like readClaims for some networks.
func readClaimsIn(tx store.ReadTx, networks ...*api.Network) (claims overlayClaims, err error) {
	claims = make(overlayClaims)
	for _, n := range networks {
		err = errors.Join(err, claims.read(tx, n.ID+".", ""))
	}
	return claims, err
}

// read adds the stored claims whose IDs have a prefix, and whose payloads contain a text.
func (o overlayClaims) read(tx store.ReadTx, idPrefix, text string) (err error) {
	for r := range storepeek.EachResource(tx, idPrefix) {
		if r.Kind != ClaimKind || !bytes.Contains(r.Payload.GetValue(), []byte(text)) {
			continue
		}
		var c StoredClaim
		if decodeErr := records.Decode(r, &c); decodeErr != nil {
			err = errors.Join(err, decodeErr)
		} else {
			nested.Put(o, c.NetworkID, c.Addr, c.Claim)
		}
	}
	return err
}

// changeClaim applies edit to a claim, if the store has it. edit reports whether to write the result.
func changeClaim(tx store.Tx, networkID string, addr netip.Addr, edit func(*network.Claim) bool) error {
	c := StoredClaim{addr, network.Claim{NetworkID: networkID}}
	r := store.GetResource(tx, c.id())
	if r == nil {
		return nil
	}
	if err := records.Decode(r, &c); err != nil || !edit(&c.Claim) {
		return err
	}
	return records.Put(tx, ClaimKind, c.id(), c)
}

// VirtualIPs returns the virtual IPs of services in overlay networks, by the IDs of the service and the network.
func VirtualIPs(tx store.ReadTx) (map[string]map[string]netip.Addr, error) {
	// Most claims are those of tasks, which omit the field. Decoding them all would slow down each list of services.
	all := make(overlayClaims)
	err := all.read(tx, "", `"VIP"`)
	vips := make(map[string]map[string]netip.Addr)
	for id, claims := range all {
		for a, c := range claims {
			if c.VIP {
				nested.Put(vips, c.ServiceID, id, a)
			}
		}
	}
	return vips, err
}

// UsedAddresses is the body of rpc.CallReportUsed: addresses by the ID of their network.
type UsedAddresses map[string][]netip.Addr

// usedPrecision spares the store a write for each node that reports the same address.
const usedPrecision = 5 * time.Second

// MarkUsed records that clients still connect to addresses, so that others are reclaimed first.
func MarkUsed(s *store.MemoryStore, in UsedAddresses, now time.Time) error {
	mark := func(c *network.Claim) bool {
		due := !c.VIP && now.Sub(c.Used).Abs() >= usedPrecision
		c.Used = now.UTC()
		return due
	}
	return s.Batch(func(batch *store.Batch) error {
		for id, addrs := range in {
			for _, a := range addrs {
				if err := batch.Update(func(tx store.Tx) error { return changeClaim(tx, id, a, mark) }); err != nil {
					return err
				}
			}
		}
		return nil
	})
}
