// SPDX-License-Identifier: BSD-2-Clause

package allocator

import (
	"cmp"
	"errors"
	"net/netip"
	"slices"

	"github.com/docker/go-events"
	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/cluster/internal/volumestate"
	"satld/internal/model/condition"
	"satld/internal/model/dockerlabel"
	"satld/internal/model/replica"
	"satld/internal/model/traits"
	"satld/internal/store/records"
	"satld/internal/store/storepeek"
	"satld/network"
	"satld/orchestrator"
	"satld/swarmspec"
)

// scope is what a pass settles besides the ports of all services, and the NEW tasks with their networks.
type scope struct {
	full       bool            // everything
	placements bool            // tasks that are allocated, but may have to run elsewhere
	networks   map[string]bool // the addresses and claims in these, by ID
}

// note widens the scope to what an event concerns.
func (s *scope) note(event events.Event) {
	switch e := event.(type) {
	case api.EventCreateService:
		s.addService(e.Service)
	case api.EventUpdateService:
		s.addService(e.Service)
		s.addService(e.OldService)
		s.placements = s.placements || serviceHasBinds(e.Service) // for traits.LabelBindPlacement
	case api.EventDeleteService:
		s.addService(e.Service)
	case api.EventUpdateTask:
		advanced := e.OldTask == nil || e.OldTask.Status.State != e.Task.Status.State
		if advanced && awaitsDataLabel(e.Task) {
			s.placements = true
		}
	case api.EventCreateNode, api.EventCreateNetwork, api.EventDeleteNetwork:
		s.full = true // each node has an address in each overlay network
	case api.EventUpdateNode, api.EventCreateResource, api.EventUpdateResource, api.EventDeleteResource:
		s.placements = true
	}
}

// add widens the scope by another.
func (s *scope) add(o scope) {
	s.full, s.placements = s.full || o.full, s.placements || o.placements
	for id := range o.networks {
		s.addNetwork(id)
	}
}

func (s *scope) addNetwork(id string) {
	if s.networks == nil {
		s.networks = map[string]bool{}
	}
	s.networks[id] = true
}

// addService adds the networks in which a service, which may be nil, can have a virtual IP.
func (s *scope) addService(service *api.Service) {
	if service == nil {
		return
	}
	for _, spec := range swarmspec.Serving(service) {
		for _, c := range slices.Concat(spec.Task.Networks, spec.Networks) {
			s.addNetwork(c.Target)
		}
	}
}

// allocView is the part of the store that a pass reads. Its objects are the store's own (see
// storepeek): a rule copies one before it changes it.
type allocView struct {
	services   []*api.Service
	tasks      []*api.Task     // those that the pass may change, and those that this depends on
	bystanders []*api.Task     // further tasks with addresses in the networks, which the pass does not change
	writers    []*api.Task     // those that may have data open, and whose service has changed or is gone
	networks   []*api.Network  // those in the scope
	unread     map[string]bool // IDs of the other networks
	nodes      []*api.Node     // all, or none if the pass has neither tasks nor networks
	pool       subnetPool
	volumes    volumestate.State
	claims     overlayClaims
	claimants  map[string]network.Service // by ID
}

// readAllocView reads what a pass needs. pool is as in New.
func readAllocView(tx store.ReadTx, pool netip.Prefix, in scope) (v allocView, err error) {
	v.services = slices.Collect(storepeek.EachService(tx))
	v.tasks = slices.Collect(storepeek.EachTaskInState(tx, api.TaskStateNew))
	v.readNetworks(tx, in)
	var volumesErr, claimsErr error
	placements := in.full || in.placements
	if placements || slices.ContainsFunc(v.tasks, func(t *api.Task) bool { return needsPlacing(tx, t) }) {
		v.volumes, volumesErr = volumestate.Read(tx)
	}
	if placements {
		v.readPlaced(tx)
	}
	v.readDataUsers(tx, placements)
	v.readWriters(tx)
	if in.full || len(v.tasks)+len(v.networks) > 0 {
		v.nodes = slices.Collect(storepeek.EachNode(tx))
	}
	cluster := storepeek.Cluster(tx)
	if in.full { // also the claims in removed networks
		v.claims, claimsErr = readClaims(tx)
	} else {
		v.claims, claimsErr = readClaimsIn(tx, v.networks...)
	}
	if slices.ContainsFunc(v.networks, swarmspec.ClusterAssigns) {
		v.readAddressHolders(tx)
		v.claimants = claimServices(v.services, slices.Collect(storepeek.EachNetwork(tx)), cluster)
	}
	// Older slots choose a node first: the volume that they used may be there. So do the older tasks of a slot.
	slices.SortFunc(v.tasks, func(a, b *api.Task) int { return cmp.Or(cmp.Compare(a.Slot, b.Slot), records.OldestFirst(a, b)) })
	v.tasks = slices.Compact(v.tasks)
	v.pool, err = poolOf(cluster, pool)
	return v, errors.Join(err, volumesErr, claimsErr)
}

// readNetworks reads the networks of the scope and of v.tasks.
func (v *allocView) readNetworks(tx store.ReadTx, in scope) {
	var wanted scope
	wanted.add(in)
	services, ingress := map[string]bool{}, false
	for _, t := range v.tasks {
		services[t.ServiceID], ingress = true, ingress || publishes(t) || routed(t)
		for _, c := range t.Spec.Networks {
			wanted.addNetwork(c.Target)
		}
		for _, at := range t.Networks {
			wanted.addNetwork(at.Network.ID)
		}
	}
	for _, s := range v.services {
		if services[s.ID] {
			wanted.addService(s)
			ingress = ingress || len(specPorts(s)) > 0
		}
	}
	all := slices.Collect(storepeek.EachNetwork(tx))
	incomplete := slices.ContainsFunc(all, func(n *api.Network) bool { // its subnet must not overlap any other
		if !swarmspec.IsOverlay(n) {
			return false
		}
		_, _, done := swarmspec.OverlayOf(n)
		return !done
	})
	v.unread = map[string]bool{}
	for _, n := range all {
		if in.full || incomplete || wanted.networks[n.ID] || ingress && n.Spec.Ingress {
			v.networks = append(v.networks, n)
		} else {
			v.unread[n.ID] = true
		}
	}
}

// readPlaced adds the tasks that wait for the scheduler, and those on nodes with a held volume.
func (v *allocView) readPlaced(tx store.ReadTx) {
	v.tasks = slices.AppendSeq(v.tasks, storepeek.EachTaskInState(tx, api.TaskStatePending))
	if len(v.volumes.Holds) == 0 {
		return
	}
	for n := range storepeek.EachNode(tx) {
		if slices.ContainsFunc(v.volumes.Holds, func(h volumestate.StoredHold) bool { return h.On(n.ID) }) {
			v.tasks = slices.AppendSeq(v.tasks, storepeek.EachTaskOn(tx, n.ID))
		}
	}
}

// readDataUsers adds the tasks of the services whose data bears on the pass.
func (v *allocView) readDataUsers(tx store.ReadTx, placements bool) {
	wanted, stacks := map[string]bool{}, map[string]bool{}
	for _, t := range filter(v.tasks, func(t *api.Task) bool { return needsPlacing(tx, t) }) {
		wanted[t.ServiceID] = true // also if that service is removed
		if t.NodeID == "" && stackOf(t) != "" {
			stacks[stackOf(t)] = true
		}
	}
	binds := placements || slices.ContainsFunc(v.tasks, hasBinds) // any two services can share a directory
	var withUnnamed map[replica.ID]bool
	if placements {
		withUnnamed = v.servicesWithUnnamed()
	}
	for _, s := range v.services {
		labels := s.Spec.Annotations.Labels
		mayShare := stacks[labels[dockerlabel.Stack]] && mayBeTied(&api.Task{Spec: s.Spec.Task}) // see newData
		keeps := len(withUnnamed) > 0 && withUnnamed[replica.OfService(s.ID, labels)]
		if mayShare || binds && serviceHasBinds(s) || keeps {
			wanted[s.ID] = true
		}
	}
	for id := range wanted {
		v.tasks = slices.AppendSeq(v.tasks, storepeek.EachTaskOf(tx, id))
	}
}

// readWriters reads v.writers, if a new task may have to wait for one.
func (v *allocView) readWriters(tx store.ReadTx) {
	if !slices.ContainsFunc(v.tasks, func(t *api.Task) bool { return t.Status.State == api.TaskStateNew && writesData(t) }) {
		return
	}
	current := make(map[string]*api.Version)
	for _, s := range v.services {
		current[s.ID] = s.SpecVersion
	}
	for t := range storepeek.EachTask(tx) {
		if t.Status.State > api.TaskStateRunning || !mayHaveRun(t) || !writesData(t) || condition.Rests(t) {
			continue
		}
		if own, wanted := orchestrator.SpecVersion(t), current[t.ServiceID]; own == nil || wanted == nil || *own != *wanted {
			v.writers = append(v.writers, t)
		}
	}
}

// readAddressHolders reads v.bystanders, for which the store has no index.
func (v *allocView) readAddressHolders(tx store.ReadTx) {
	known := make(map[*api.Task]bool, len(v.tasks))
	for _, t := range v.tasks {
		known[t] = true
	}
	read := func(at *api.NetworkAttachment) bool { return at.Network != nil && !v.unread[at.Network.ID] }
	for t := range storepeek.EachTask(tx) {
		if slices.ContainsFunc(t.Networks, read) && !known[t] {
			v.bystanders = append(v.bystanders, t)
		}
	}
}

func hasVolumes(t *api.Task) bool { return len(traits.OfTask(t).Volumes()) > 0 }

func hasBinds(t *api.Task) bool { return len(swarmspec.BindMounts(&t.Spec)) > 0 }

// mayBeTied reports whether data or a fixed address may decide a task's node. Nearly every task has a derived ID, so
// that only counts with volumes.
func mayBeTied(t *api.Task) bool {
	return replica.Of(t).IsGiven() || hasFixedAddress(t) || len(traits.OfTask(t).Data) > 0
}

// needsPlacing reports whether a task mayBeTied, or is about to get the unnamed volumes of its replica.
func needsPlacing(tx store.ReadTx, t *api.Task) bool {
	return mayBeTied(t) || volumestate.HasUnnamed(tx, replica.Of(t))
}

// needsPlacing is the same for a pass that has read the volumes.
func (p *volumePlacer) needsPlacing(t *api.Task) bool {
	_, hasUnnamed := p.volumes.Unnamed[replica.Of(t)]
	return hasUnnamed || mayBeTied(t)
}

func writesData(t *api.Task) bool {
	_, writes := traits.OfTask(t).Written()
	return writes
}

// awaitsDataLabel reports whether a task runs, and may be the first to write to a directory.
func awaitsDataLabel(t *api.Task) bool {
	if t.Status.State != api.TaskStateRunning || t.Annotations.Labels[traits.LabelDirectory] != "" {
		return false
	}
	return hasBinds(t)
}

func serviceHasBinds(s *api.Service) bool {
	return slices.ContainsFunc(swarmspec.Serving(s), func(spec *api.ServiceSpec) bool { return len(swarmspec.BindMounts(&spec.Task)) > 0 })
}
