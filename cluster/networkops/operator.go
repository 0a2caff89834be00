// SPDX-License-Identifier: BSD-2-Clause

// Package networkops keeps the networks in the cluster's store and the bridges of this node in step.
// A Catalog shows them as Docker does, a Joiner prepares them for containers, and an Operator creates
// and removes them.
package networkops

import (
	"context"
	"fmt"
	"log/slog"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/containerd/errdefs"
	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"satld/cluster/access"
	"satld/cluster/objects"
	"satld/executor"
	"satld/internal/store/storepeek"
	"satld/internal/util/fault"
	"satld/internal/util/loop"
	"satld/network"
	"satld/swarmspec"
)

// Cluster is the cluster that has the networks. It stores them itself, because SwarmKit's control
// API refuses drivers that it does not know.
type Cluster interface {
	objects.Store
	access.State
	access.Founder
	NodeID() string
	CreateNetwork(ctx context.Context, n *api.Network) error
	RemoveNetwork(ctx context.Context, id string) error
}

// Bridges manages the bridges of this node.
type Bridges interface {
	Get(id string) (network.Network, bool)
	List() []network.Network
	// Ensure creates the bridge of a network if it is missing. It chooses a subnet
	// if n has none, and refuses one that is in use (ErrConflict).
	Ensure(ctx context.Context, n network.Network) (network.Network, error)
	// Remove deletes the bridge of a network, unless containers are attached to
	// it (ErrConflict).
	Remove(ctx context.Context, id string) error
	// VIP returns the virtual IP of a service in a bridge network, if it has one.
	VIP(serviceID, networkID string) netip.Addr
}

// Containers has the containers of this node.
type Containers interface{ List() []executor.Snapshot }

// Operator creates and removes networks. It is safe for concurrent use.
type Operator struct {
	*Catalog
	log *slog.Logger
	mu  sync.Mutex // keeps Sweep from removing the bridge of a network that is being created
}

// New returns an operator. ownName is the name of the node's own network.
func New(c Cluster, bridges Bridges, containers Containers, ownName string, log *slog.Logger) *Operator {
	return &Operator{Catalog: &Catalog{ownName, c, bridges, containers}, log: log}
}

// Create stores an admitted network, and creates its bridge unless it is an overlay network.
// wanted is its BridgeSpec.
func (o *Operator) Create(ctx context.Context, stored *api.Network, wanted network.Network) error {
	if !swarmspec.IsOverlay(stored) {
		if err := o.awaitSubnet(ctx, wanted); err != nil {
			return overlapError(err)
		}
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	if slices.ContainsFunc(o.All(), func(n *Network) bool { return n.named(wanted.Name) }) {
		return fault.Conflict("network with name %s already exists", wanted.Name)
	}
	if swarmspec.ClusterAssigns(stored) {
		if err := access.EnsureCluster(ctx, o.cluster); err != nil {
			return err
		}
	}
	if swarmspec.IsOverlay(stored) {
		// The leader assigns the subnet, and nodes create the network once they get
		// an address in it.
		stored.DriverState = nil
		return o.cluster.CreateNetwork(ctx, stored)
	}
	made, err := o.bridges.Ensure(ctx, wanted)
	if wanted.Subnet.IsValid() {
		err = overlapError(err)
	}
	if err != nil {
		return err
	}
	stored.IPAM = allocatedIPAM(made, stored.Spec.IPAM)
	if err = o.cluster.CreateNetwork(ctx, stored); err != nil {
		if undo := o.bridges.Remove(context.WithoutCancel(ctx), made.ID); undo != nil {
			o.log.Error("cannot remove bridge after failed network create", "network", wanted.Name, "err", undo)
		}
	}
	return err
}

// overlapError gives a conflict of subnets Docker's words and status.
func overlapError(err error) error {
	if errdefs.IsConflict(err) {
		return fault.Forbidden("Pool overlaps with other one on this address space: %v", err)
	}
	return err
}

// How long, and at which interval, a new network waits for the tasks of a removed one to stop.
const (
	removedNetworkWait = 30 * time.Second
	removedNetworkPoll = 100 * time.Millisecond
)

// awaitSubnet waits until no removed overlay network has the subnets of a new one. It keeps them on
// this node until its tasks have stopped.
func (o *Operator) awaitSubnet(ctx context.Context, wanted network.Network) error {
	inTheWay := func(n network.Network) bool {
		return n.VNI != 0 && (n.Subnet.Overlaps(wanted.Subnet) || n.Subnet6.Overlaps(wanted.Subnet6)) && objects.Network(o.cluster, n.ID) == nil
	}
	limited, cancel := context.WithTimeout(ctx, removedNetworkWait)
	defer cancel()
	for _, n := range o.bridges.List() {
		for inTheWay(n) {
			err := o.bridges.Remove(ctx, n.ID)
			if err == nil || errdefs.IsNotFound(err) {
				break
			}
			if !errdefs.IsConflict(err) || !loop.Sleep(limited, removedNetworkPoll) {
				return fmt.Errorf("removed network %s still has that subnet: %w", n.Name, err)
			}
		}
	}
	return nil
}

// Remove removes a network that no service uses. It finds it as Find does.
func (o *Operator) Remove(ctx context.Context, term string) error {
	n, err := o.Find(term, "")
	if err != nil {
		return err
	}
	if n.Predefined {
		return fault.Forbidden("%s is a pre-defined network and cannot be removed", n.Name)
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	if svcs := o.Usage().services[n.ID]; len(svcs) > 0 {
		return fault.Conflict("network %s is in use by service %s", n.Name, svcs[0].Spec.Annotations.Name)
	}
	return o.drop(ctx, n)
}

// Prune removes the dangling networks that match, and returns their names.
func (o *Operator) Prune(ctx context.Context, match func(*Network) bool) []string {
	o.mu.Lock()
	defer o.mu.Unlock()
	use, removed := o.Usage(), []string{}
	for _, n := range o.All() {
		if !use.Dangling(n) || !match(n) {
			continue
		}
		if err := o.drop(ctx, n); err != nil {
			o.log.Warn("cannot prune network", "network", n.Name, "err", err)
			continue
		}
		removed = append(removed, n.Name)
	}
	return removed
}

// drop removes an unused network.
func (o *Operator) drop(ctx context.Context, n *Network) error {
	if n.Driver != "bridge" {
		return o.dropOverlay(ctx, n.ID)
	}
	// The bridge goes first: that fails if a container is attached, and keeps others from
	// starting in the network.
	bridge, known := o.bridges.Get(n.ID)
	err := o.bridges.Remove(ctx, n.ID)
	switch {
	case errdefs.IsConflict(err):
		return fault.Forbidden("error while removing network: network %s id %s has active endpoints%s", n.Name, n.ID, o.namesIn(n.ID))
	case err != nil && !errdefs.IsNotFound(err):
		return err
	}
	err = o.cluster.RemoveNetwork(ctx, n.ID)
	if err != nil && known {
		if _, undo := o.bridges.Ensure(context.WithoutCancel(ctx), bridge); undo != nil {
			o.log.Error("cannot restore bridge after failed network removal", "network", n.Name, "err", undo)
		}
	}
	return err
}

// namesIn lists the containers that are attached to a network.
func (o *Operator) namesIn(id string) string {
	var names []string
	for _, c := range o.Usage().containers[id] {
		names = append(names, c.Name)
	}
	if len(names) == 0 {
		return ""
	}
	slices.Sort(names)
	return " (" + strings.Join(names, ", ") + ")"
}

// dropOverlay removes an overlay network from the store, and its bridge from this node.
//
// `docker stack rm` removes services and then their networks, whose tasks may still be
// stopping. The store refuses to remove a network in use, so dropOverlay retries for up to
// orphanWait. If a task is still attached to the bridge, the executor removes the bridge later.
func (o *Operator) dropOverlay(ctx context.Context, id string) error {
	for until := time.Now().Add(orphanWait); ; {
		err := o.cluster.RemoveNetwork(ctx, id)
		switch {
		case err == nil:
			o.removeBridge(ctx, id)
			return nil
		case status.Code(err) != codes.FailedPrecondition:
			return err
		case time.Now().After(until):
			return fault.Conflict("%s", status.Convert(err).Message())
		}
		if !loop.Sleep(ctx, orphanPoll) {
			return ctx.Err()
		}
	}
}

const (
	// orphanWait is how long drop waits for the tasks of a removed service to stop.
	orphanWait = 3 * time.Second
	orphanPoll = 50 * time.Millisecond // between two attempts
)

func (o *Operator) removeBridge(ctx context.Context, id string) {
	err := o.bridges.Remove(ctx, id)
	if err != nil && !errdefs.IsNotFound(err) && !errdefs.IsConflict(err) {
		o.log.Warn("cannot remove bridge, retrying", "network", id, "err", err)
	}
}

// Sweep removes this node's bridges whose network is no longer in the store. Bridges
// in use are left for a later sweep.
//
// This manager's store may lag behind what the leader has sent to its executor. So Sweep spares the networks of
// prepared tasks, and leaves overlay networks to the executor, as on a worker.
func (o *Operator) Sweep(ctx context.Context) {
	if !o.cluster.Manager() {
		return // workers have no store; their manager tells them about overlay networks
	}
	if o.cluster.Loaded(ctx) != nil {
		return // the store has only its last snapshot so far
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	known := map[string]bool{network.DefaultID: true}
	created := false
	o.cluster.Store().View(func(tx store.ReadTx) {
		created = storepeek.Cluster(tx) != nil
		for n := range storepeek.EachNetwork(tx) {
			known[n.ID] = true
		}
	})
	if !created {
		return // a new cluster gets this node's networks when it is created
	}
	for _, n := range o.bridges.List() {
		orphaned := n.VNI == 0 && !known[n.ID]
		if orphaned && !o.awaitsTask(n.ID) && ctx.Err() == nil {
			o.removeBridge(ctx, n.ID)
		}
	}
}

// awaitsTask reports whether a task on this node is about to start in a network.
func (o *Operator) awaitsTask(id string) bool {
	return slices.ContainsFunc(o.containers.List(), func(c executor.Snapshot) bool {
		prepared := c.TaskID != "" && c.State == executor.Created && !c.Stopping
		return prepared && slices.ContainsFunc(c.Endpoints, func(e executor.Endpoint) bool { return e.NetworkID == id })
	})
}

const (
	sweepPeriod  = 2 * time.Second
	sweepTimeout = 10 * time.Second
)

// Run waits for the cluster, and then sweeps the bridges of this node until ctx is done.
func (o *Operator) Run(ctx context.Context) error {
	if err := o.cluster.Ready(ctx); err != nil && ctx.Err() == nil {
		return err
	}
	for loop.Sleep(ctx, sweepPeriod) {
		bounded, cancel := context.WithTimeout(ctx, sweepTimeout)
		o.Sweep(bounded)
		cancel()
	}
	return nil
}

// EnsureStored stores an object for a predefined network unless it has one.
func (o *Operator) EnsureStored(ctx context.Context, n *Network) error {
	if objects.Network(o.cluster, n.ID) != nil {
		return nil
	}
	err := o.cluster.CreateNetwork(ctx, &api.Network{
		ID: n.ID,
		Spec: api.NetworkSpec{
			Annotations:  api.Annotations{Name: n.Name, Labels: map[string]string{PredefinedLabel: "true"}},
			DriverConfig: &api.Driver{Name: n.Driver},
		},
		DriverState: &api.Driver{Name: n.Driver},
	})
	if err != nil && objects.Network(o.cluster, n.ID) == nil { // a concurrent request may have stored it
		return err
	}
	return nil
}
