// SPDX-License-Identifier: BSD-2-Clause

// Package allocator assigns, on the leader, what a task needs before the scheduler gets it.
// A task goes from NEW to PENDING when it has everything, or waits in NEW with the reason. Each rule
// is a pure function in a file of its own, which planAllocation calls:
//
//   - ports.go: the published ports of services.
//   - subnets.go: the subnets and VXLAN numbers of overlay networks.
//   - addresses.go: the addresses of nodes and tasks in them. Each node derives the IPv6 ones from
//     these (network.OverlayAddr6). A container of `run` asks for its address (containers.go).
//   - fixed.go: the addresses that services ask for, and the node that has one.
//   - claims.go: virtual IPs, and addresses that stay with a service after their task. Nodes get
//     them with the directory, redirect them, and report which ones clients still use.
//   - identity.go: the replicas that keep their addresses from task to task.
//   - volumes.go: the node that has a task's volumes.
//   - external.go: the nodes that have the volumes which a task must not create.
//   - binds.go: the node that has the data of its bind mounts, which directories.go and firstuse.go find.
//   - unnamed.go: the unnamed volumes that a replica keeps.
//   - handover.go: the wait for another service that is giving the same data up.
//
// A pass reads only what a change concerns (view.go). A task that needs none of this is created as
// PENDING (ahead.go).
//
// The scheduler knows one platform of each node, but FreeBSD nodes may also run Linux images.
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

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"
	"github.com/moby/swarmkit/v2/protobuf/ptypes"

	"satld/cluster/internal/volumestate"
	"satld/internal/model/reason"
	"satld/internal/model/revision"
	"satld/internal/model/taskstate"
	"satld/internal/model/traits"
	"satld/internal/store/storewatch"
	"satld/orchestrator"
	"satld/raft"
)

const (
	// allocatedMessage is the same as that of SwarmKit's allocator.
	allocatedMessage = "pending task scheduling"
	// allocatorPeriod is the time between passes without an event, in case one
	// was missed.
	allocatorPeriod = 5 * time.Second
	// allocatorRetry is the wait after a failed write.
	allocatorRetry = 200 * time.Millisecond
)

// Allocator applies the rules to a store. Each pass starts from the store alone: events only say which part to read.
type Allocator struct {
	store *store.MemoryStore
	pool  netip.Prefix // see New
	log   *slog.Logger
}

// New returns an allocator for a store. pool is used if the cluster has no address pool.
func New(s *store.MemoryStore, pool netip.Prefix, log *slog.Logger) *Allocator {
	return &Allocator{store: s, pool: pool, log: log}
}

// Run makes a pass over what each relevant change concerns, and a full one every allocatorPeriod, or
// less often if that takes long, until ctx is done.
func (a *Allocator) Run(ctx context.Context) error {
	isNew := []api.TaskCheckFunc{func(_, t *api.Task) bool { return t.Status.State == api.TaskStateNew }}
	freesVolumes := []api.TaskCheckFunc{func(_, t *api.Task) bool { return t.Status.State > api.TaskStateRunning && mayBeTied(t) }}
	mayGetData := []api.TaskCheckFunc{func(_, t *api.Task) bool { return awaitsDataLabel(t) }}
	places := []api.ResourceCheckFunc{func(_, r *api.Resource) bool { return r.Kind != ClaimKind && r.Kind != revision.Kind }}
	watch := storewatch.Collect(a.store.WatchQueue(), (*scope).note,
		api.EventCreateService{}, api.EventUpdateService{}, api.EventDeleteService{},
		api.EventCreateNode{}, api.EventUpdateNode{}, api.EventCreateNetwork{}, api.EventDeleteNetwork{},
		api.EventCreateTask{Checks: isNew}, api.EventUpdateTask{Checks: isNew}, api.EventUpdateTask{Checks: freesVolumes},
		api.EventUpdateTask{Checks: mayGetData},
		api.EventCreateResource{Checks: places}, api.EventUpdateResource{Checks: places}, api.EventDeleteResource{Checks: places},
	)
	defer watch.Cancel()
	tick, full := time.NewTicker(allocatorPeriod), time.NewTimer(0)
	defer tick.Stop()
	defer full.Stop()
	var in scope // stays after a failed pass
	for {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-watch.Changed:
		case <-tick.C: // for tasks that wait for an address, and those that a pass has skipped
			in.placements = true
		case <-full.C:
			in.full = true
			if err := volumestate.ForgetNodes(a.store); err != nil {
				a.log.Warn("cannot remove the volumes of removed nodes", "err", err)
			}
		}
		in.add(watch.Take())
		begun := time.Now()
		lack, err := a.pass(in, begun)
		if ignoreConflict(err) != nil && !errors.As(err, new(*raft.WriteError)) || lack != nil && in.full {
			a.log.Error("cannot allocate ports and addresses", "err", errors.Join(err, lack))
		}
		if in.full {
			full.Reset(storewatch.FullPassWait(allocatorPeriod, time.Since(begun)))
		}
		if err != nil {
			tick.Reset(allocatorRetry)
			continue
		}
		if in.full || in.placements {
			tick.Reset(allocatorPeriod)
		}
		in = scope{}
	}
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

// pass allocates what is missing in a scope. lack names the networks and nodes that get no subnet or address.
func (a *Allocator) pass(in scope, now time.Time) (lack, err error) {
	var view allocView
	a.store.View(func(tx store.ReadTx) { view, err = readAllocView(tx, a.pool, in) })
	if err != nil {
		return nil, err
	}
	plan := planAllocation(view, now)
	if len(plan.endpoints)+len(plan.networks)+len(plan.nodes)+len(plan.tasks)+len(plan.claims.put)+len(plan.claims.deleted) == 0 {
		return plan.err, nil
	}
	for _, c := range plan.claims.put {
		plan.settled[c.NetworkID][c.Addr].WarnReclaimed(a.log, c.Addr, c.Owner, now)
	}
	return plan.err, a.apply(view, plan)
}

// planAllocation decides what a pass changes.
func planAllocation(v allocView, now time.Time) allocPlan {
	ports := planPorts(v.services)
	claims := settleClaims(v.claims, v, Holders(v.nodes, slices.Concat(v.tasks, v.bystanders)), now)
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
	freebsd := slices.ContainsFunc(v.nodes, isFreeBSD)
	inherits := func(t *api.Task) bool {
		s := services[t.ServiceID]
		if s == nil || len(t.Networks) == 0 {
			return false
		}
		if !mayBeTied(t) && !v.claimants[s.ID].KeepsAddresses { // most tasks need no description
			return false
		}
		d := traits.OfService(&s.Spec, placer.dirs.labelled(t))
		overlaps := keepsOnlyAfterEnd(&s.Spec, d) && hasOtherTask(t, overlays.pools)
		return !overlaps && keepsAddresses(&s.Spec, d, v.claimants[s.ID])
	}
	hold := func(t *api.Task, why string) {
		if t.Status.Err != why {
			t = t.Copy()
			t.Status.Err = why
			plan.tasks = append(plan.tasks, t)
		}
	}
	for _, t := range v.tasks {
		if t.Status.State != api.TaskStateNew {
			if bound := placer.boundLate(t); bound != t && !inherits(bound) { // or else it has the wrong addresses
				placer.update(bound)
				plan.tasks = append(plan.tasks, bound)
			} else if reason := placer.lost(t); reason != "" {
				plan.tasks = append(plan.tasks, taskstate.With(t, func(state *taskstate.State) { state.Volume.LostReason = reason }))
			} else if t.Status.State == api.TaskStatePending {
				if placed := orchestrator.PlaceImage(t, freebsd); placed != t { // the first FreeBSD node has joined
					plan.tasks = append(plan.tasks, placed)
				}
			} else if labelled := placer.withUnnamed(t); labelled != t && t.Status.State <= api.TaskStateRunning {
				plan.tasks = append(plan.tasks, labelled)
			} else if t.Status.State == api.TaskStateRunning { // an earlier update would interrupt its start
				if labelled := placer.dirs.labelled(t); labelled != t {
					plan.tasks = append(plan.tasks, labelled)
				}
			}
			continue
		}
		s := services[t.ServiceID]
		if t.ServiceID != "" && s == nil {
			continue // its service is gone; the orchestrator removes it
		}
		if reason, blocked := ports.blocked[t.ServiceID]; blocked && !keepsEndpoint(t, s) {
			hold(t, reason)
			continue
		}
		t = placer.withUnnamed(t)
		if placer.undecided(t, now) {
			continue
		}
		at := placer.handover(t, placer.placeTask(t))
		if at.wait = cmp.Or(at.wait, placer.stopping(t, at)); at.wait != "" {
			if t.Status.Err != at.wait {
				t = taskstate.With(t, func(state *taskstate.State) { state.Volume.Name = at.volume })
				t.Status.Err = at.wait
				plan.tasks = append(plan.tasks, t)
			}
			continue
		}
		t = orchestrator.PlaceImage(t.Copy(), freebsd)
		if s != nil && !keepsEndpoint(t, s) {
			endpoint, changed := ports.endpoints[s.ID]
			if !changed {
				endpoint = s.Endpoint
			}
			if endpoint != nil {
				t.Endpoint = endpoint.Copy()
			}
		}
		firstTry := len(t.Networks) == 0 // or else the scheduler may have returned it
		if firstTry {
			t.Networks = attachments(t, s, networks)
		}
		if wait := placer.takeFixed(t, cmp.Or(t.NodeID, at.nodeID), overlays.pools); wait != "" {
			hold(t, wait)
			continue
		}
		if inherits(t) {
			nodeID := at.nodeID
			if nodeID == "" && firstTry && !traits.OfTask(t).Pinned() {
				nodeID = anyNode
			}
			inheritAddresses(t, nodeID, overlays.pools)
		}
		if full := takeAddresses(t, overlays.pools); full != "" {
			hold(t, reason.NoAddressLeft.String()+full)
			continue
		}
		if at.nodeID != "" && t.NodeID == "" {
			orchestrator.BindToVolume(t, at.volume, at.nodeID, placer.host(at.nodeID))
		}
		t = placer.dirs.labelled(t) // only now is its node known
		t.Status = allocated(now)
		placer.update(t)
		plan.tasks = append(plan.tasks, t)
	}
	plan.claims = planClaims(v, plan, claims, now)
	return plan
}

// allocated returns the status of a task that has what it needs.
func allocated(now time.Time) api.TaskStatus {
	return api.TaskStatus{State: api.TaskStatePending, Message: allocatedMessage, Timestamp: ptypes.MustTimestampProto(now)}
}

func isFreeBSD(n *api.Node) bool {
	return n.Description != nil && n.Description.Platform != nil && n.Description.Platform.OS == "freebsd"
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
	planned := plannedAddresses(v, plan)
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
				if err := planned.checkFree(tx); err != nil {
					return err
				}
				// The node's status changes often. Only its attachments
				// are decided here.
				node := store.GetNode(tx, n.ID)
				if node == nil {
					return nil
				}
				node.Attachments = mergeAttachments(tx, n.Attachments, node.Attachments)
				return store.UpdateNode(tx, node)
			}); err != nil {
				return err
			}
		}
		for _, t := range plan.tasks {
			if err := batch.Update(func(tx store.Tx) error {
				if err := planned.checkFree(tx); err != nil {
					return err
				}
				return ignoreConflict(store.UpdateTask(tx, t))
			}); err != nil {
				return err
			}
		}
		if err := batch.Update(planned.checkFree); err != nil {
			return err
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
