// SPDX-License-Identifier: BSD-2-Clause

// Package allocator assigns, on the leader, what a task needs before SwarmKit's scheduler gets it.
// A task goes from NEW to PENDING when it has everything, or waits in NEW with the reason. Each rule
// is a pure function in a file of its own, which planAllocation calls:
//
//   - ports.go: the published ports of services.
//   - subnets.go: the subnets and VXLAN numbers of overlay networks.
//   - addresses.go: the addresses of nodes and tasks in them. Each node derives the IPv6 ones from
//     these (network.OverlayAddr6). A container of `run` asks for its address (containers.go).
//   - claims.go: virtual IPs, and addresses that stay with a service after their task. Nodes get
//     them with the directory, redirect them, and report which ones clients still use.
//   - volumes.go: the node that has a task's volumes.
//
// SwarmKit's scheduler knows one platform of each node, but FreeBSD nodes may also run Linux images.
// So the allocator changes a task's placement (orchestrator.PlaceImage), never the service's spec.
package allocator

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"net/netip"
	"slices"
	"time"

	gogotypes "github.com/gogo/protobuf/types"
	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/cluster/internal/volumestate"
	"satld/internal/storepeek"
	"satld/internal/storewatch"
	"satld/network"
	"satld/orchestrator"
	"satld/raft"
)

const (
	// allocatedMessage is the same as that of SwarmKit's allocator.
	allocatedMessage = "pending task scheduling"
	// allocatorPeriod is the time between passes without an event, in case an event
	// was missed.
	allocatorPeriod = 5 * time.Second
	// allocatorRetry is the wait after a failed write.
	allocatorRetry = 200 * time.Millisecond
)

// Allocator applies the rules to a store. Each pass starts from the store alone.
type Allocator struct {
	store *store.MemoryStore
	pool  netip.Prefix // see New
	log   *slog.Logger
}

// New returns an allocator for a store. pool is used if the cluster has no address pool.
func New(s *store.MemoryStore, pool netip.Prefix, log *slog.Logger) *Allocator {
	return &Allocator{store: s, pool: pool, log: log}
}

// Run makes a pass after each relevant change, and every allocatorPeriod, until
// ctx is done.
func (a *Allocator) Run(ctx context.Context) error {
	isNew := func(_, t *api.Task) bool { return t.Status.State == api.TaskStateNew }
	freesVolumes := func(_, t *api.Task) bool {
		return t.Status.State > api.TaskStateRunning && len(orchestrator.VolumeMounts(&t.Spec)) > 0
	}
	watch, cancel := storewatch.Changes(a.store.WatchQueue(),
		api.EventCreateService{}, api.EventUpdateService{}, api.EventDeleteService{},
		api.EventCreateTask{}, api.EventCreateNode{}, api.EventCreateNetwork{}, api.EventDeleteNetwork{},
		api.EventUpdateTask{Task: &api.Task{}, Checks: []api.TaskCheckFunc{isNew}},
		api.EventUpdateTask{Task: &api.Task{}, Checks: []api.TaskCheckFunc{freesVolumes}},
		api.EventUpdateNode{}, api.EventCreateResource{}, api.EventUpdateResource{}, api.EventDeleteResource{},
	)
	defer cancel()
	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-watch:
		case <-timer.C:
			if err := volumestate.ForgetNodes(a.store); err != nil {
				a.log.Warn("cannot remove the volumes of removed nodes", "err", err)
			}
		}
		wait := allocatorPeriod
		if err := a.pass(time.Now()); err != nil {
			wait = allocatorRetry
			if ignoreConflict(err) != nil && !errors.As(err, new(*raft.WriteError)) {
				a.log.Error("cannot allocate ports and addresses", "err", err)
			}
		}
		timer.Reset(wait)
	}
}

// allocView is the part of the store that a pass reads. Its services and tasks share memory with
// the store (see storepeek): a rule copies one before it changes it.
type allocView struct {
	services  []*api.Service
	tasks     []*api.Task
	networks  []*api.Network
	nodes     []*api.Node
	pool      subnetPool
	volumes   volumestate.State
	claims    overlayClaims
	claimants map[string]network.Service // by ID
}

// allocPlan holds the new versions of the objects that a pass changes.
type allocPlan struct {
	endpoints map[string]*api.Endpoint // by service ID
	networks  []*api.Network
	nodes     []*api.Node
	tasks     []*api.Task
	claims    claimChanges
	settled   overlayClaims // before the plan
	err       error         // for networks and nodes without a subnet or address
}

// pass allocates what is missing in the store.
func (a *Allocator) pass(now time.Time) error {
	view, err := readAllocView(a.store, a.pool)
	if err != nil {
		return err
	}
	plan := planAllocation(view, now)
	if len(plan.endpoints)+len(plan.networks)+len(plan.nodes)+len(plan.tasks)+len(plan.claims.put)+len(plan.claims.deleted) == 0 {
		return plan.err
	}
	for _, c := range plan.claims.put {
		plan.settled[c.NetworkID][c.Addr].WarnReclaimed(a.log, c.Addr, c.Owner, now)
	}
	return errors.Join(a.apply(view, plan), plan.err)
}

// readAllocView reads the store. pool is as in New.
func readAllocView(s *store.MemoryStore, pool netip.Prefix) (v allocView, err error) {
	s.View(func(tx store.ReadTx) {
		var errs [5]error
		var clusters []*api.Cluster
		v.services, v.tasks = storepeek.Services(tx), storepeek.Tasks(tx)
		v.networks, errs[0] = store.FindNetworks(tx, store.All)
		v.nodes, errs[1] = store.FindNodes(tx, store.All)
		clusters, errs[2] = store.FindClusters(tx, store.All)
		v.volumes, errs[3] = volumestate.Read(tx)
		v.claims, errs[4] = readClaims(tx)
		v.claimants = claimServices(v.services, v.networks, clusters)
		if err = errors.Join(errs[:]...); err == nil {
			v.pool, err = poolOf(clusters, pool)
		}
	})
	return v, err
}

// planAllocation decides what a pass changes.
func planAllocation(v allocView, now time.Time) allocPlan {
	ports := planPorts(v.services)
	claims := settleClaims(v.claims, v, holdersOf(v.nodes, v.tasks), now)
	overlays, err := planOverlays(v, claims, now)
	plan := allocPlan{endpoints: ports.endpoints, networks: overlays.networks, nodes: overlays.nodes, settled: claims, err: err}
	networks := make(map[string]*api.Network, len(v.networks))
	for _, list := range [][]*api.Network{v.networks, overlays.networks} {
		for _, n := range list {
			networks[n.ID] = n
		}
	}
	services := make(map[string]*api.Service, len(v.services))
	for _, s := range v.services {
		services[s.ID] = s
	}
	placer := newVolumePlacer(v)
	// Older slots choose a node first: the volume that they used may be there.
	slices.SortStableFunc(v.tasks, func(a, b *api.Task) int { return cmp.Compare(a.Slot, b.Slot) })
	freebsd := slices.ContainsFunc(v.nodes, func(n *api.Node) bool {
		return n.Description != nil && n.Description.Platform != nil && n.Description.Platform.OS == "freebsd"
	})
	for _, t := range v.tasks {
		if t.Status.State != api.TaskStateNew {
			if reason := placer.lost(t); reason != "" {
				plan.tasks = append(plan.tasks, withLabel(t, orchestrator.LabelVolumeLost, reason))
			} else if t.Status.State == api.TaskStatePending {
				if placed := orchestrator.PlaceImage(t, freebsd); placed != t { // the first FreeBSD node has joined
					plan.tasks = append(plan.tasks, placed)
				}
			}
			continue
		}
		s := services[t.ServiceID]
		if t.ServiceID != "" && s == nil {
			continue // its service is gone; the orchestrator removes it
		}
		if reason, blocked := ports.blocked[t.ServiceID]; blocked {
			if t.Status.Err != reason {
				t = t.Copy()
				t.Status.Err = reason
				plan.tasks = append(plan.tasks, t)
			}
			continue
		}
		at := placer.place(t)
		if at.wait = cmp.Or(at.wait, placer.stopping(t, at)); at.wait != "" {
			if t.Status.Err != at.wait {
				t = withLabel(t, orchestrator.LabelVolume, at.volume)
				t.Status.Err = at.wait
				plan.tasks = append(plan.tasks, t)
			}
			continue
		}
		t = orchestrator.PlaceImage(t.Copy(), freebsd)
		if s != nil {
			endpoint, changed := ports.endpoints[s.ID]
			if !changed {
				endpoint = s.Endpoint
			}
			if endpoint != nil {
				t.Endpoint = endpoint.Copy()
			}
		}
		if len(t.Networks) == 0 {
			t.Networks = attachments(t, s, networks)
		}
		if full := takeAddresses(t, overlays.pools); full != "" {
			if reason := "no address is left in network " + full; t.Status.Err != reason {
				t.Status.Err = reason
				plan.tasks = append(plan.tasks, t)
			}
			continue
		}
		if at.nodeID != "" && t.NodeID == "" {
			orchestrator.BindToVolume(t, at.volume, at.nodeID, placer.host(at.nodeID))
			placer.update(t)
		}
		t.Status = api.TaskStatus{
			State:     api.TaskStatePending,
			Message:   allocatedMessage,
			Timestamp: timestamp(now),
		}
		plan.tasks = append(plan.tasks, t)
	}
	plan.claims = planClaims(v, plan, claims, now)
	return plan
}

// withLabel returns a copy of a task with a label.
func withLabel(t *api.Task, key, value string) *api.Task {
	t = t.Copy()
	if t.Annotations.Labels == nil {
		t.Annotations.Labels = make(map[string]string)
	}
	t.Annotations.Labels[key] = value
	return t
}

// apply writes a plan. It skips tasks that have changed since the view was read: the next pass
// decides again.
func (a *Allocator) apply(v allocView, plan allocPlan) error {
	return a.store.Batch(func(batch *store.Batch) error {
		for _, s := range v.services {
			endpoint, ok := plan.endpoints[s.ID]
			if !ok {
				continue
			}
			if err := batch.Update(func(tx store.Tx) error {
				s := s.Copy()
				s.Endpoint = endpoint
				// If the service changed since the view, it and its tasks may
				// need other ports: the whole batch fails, and the next pass
				// decides again.
				return store.UpdateService(tx, s)
			}); err != nil {
				return err
			}
		}
		for _, n := range plan.networks {
			if err := batch.Update(func(tx store.Tx) error {
				return ignoreConflict(store.UpdateNetwork(tx, n))
			}); err != nil {
				return err
			}
		}
		for _, n := range plan.nodes {
			if err := batch.Update(func(tx store.Tx) error {
				// The node's status changes often. Only its attachments
				// are decided here.
				node := store.GetNode(tx, n.ID)
				if node == nil {
					return nil
				}
				node = node.Copy()
				node.Attachments = n.Attachments
				return store.UpdateNode(tx, node)
			}); err != nil {
				return err
			}
		}
		for _, t := range plan.tasks {
			if err := batch.Update(func(tx store.Tx) error {
				return ignoreConflict(store.UpdateTask(tx, t))
			}); err != nil {
				return err
			}
		}
		return plan.claims.apply(batch)
	})
}

// ignoreConflict returns nil if err means that an object has changed or was removed since the
// view was read, and otherwise err.
func ignoreConflict(err error) error {
	if errors.Is(err, store.ErrSequenceConflict) || errors.Is(err, store.ErrNotExist) {
		return nil
	}
	return err
}

func timestamp(t time.Time) *gogotypes.Timestamp {
	return &gogotypes.Timestamp{Seconds: t.Unix(), Nanos: int32(t.Nanosecond())}
}
