// SPDX-License-Identifier: BSD-2-Clause

package cluster

import (
	"context"
	"errors"
	"log/slog"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"github.com/containerd/errdefs"
	gogotypes "github.com/gogo/protobuf/types"
	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/cluster/allocator"
	"satld/cluster/internal/dispatch"
	"satld/cluster/internal/guard"
	"satld/cluster/internal/keys"
	"satld/cluster/internal/rpc"
	"satld/cluster/internal/volumestate"
	"satld/cluster/sitecerts"
	"satld/internal/model/deploys"
	"satld/internal/model/liveness"
	"satld/internal/util/loop"
	"satld/network/wireguard"
	"satld/orchestrator"
)

// seedRetry is the wait between attempts to write the first objects.
const seedRetry = 250 * time.Millisecond

// leadership runs the components that only the leader runs: parts of SwarmKit's
// manager, and our dispatcher, allocator and orchestrator.
type leadership struct {
	id           *keys.Identity
	quorum       *rpc.Quorum
	store        *store.MemoryStore
	stateDir     string
	pool         netip.Prefix  // see Config.OverlayPool
	certValidity time.Duration // see Config.CertValidity
	rotation     wireguard.Rotation
	wanted       clusterSeed // the settings of the cluster, if it is yet to be created
	nodes        liveness.Nodes
	issuer       sitecerts.Config
	log          *slog.Logger

	services guard.Services

	up     chan struct{} // closed when this node leads for the first time and accepts calls
	upOnce sync.Once
	starts atomic.Int64 // for tests
}

// run runs the components until ctx is done, because this node has lost the leadership or the
// daemon stops.
func (l *leadership) run(ctx context.Context) error {
	for {
		err := l.seed()
		if err == nil {
			err = l.raiseHeartbeat()
		}
		if err == nil {
			if err = volumestate.ReleaseHolds(l.store); err != nil && !errdefs.IsUnavailable(err) {
				l.log.Error("cannot release the volumes that an earlier leader held", "err", err)
				err = nil
			}
		}
		if err == nil {
			break
		}
		if !errdefs.IsUnavailable(err) {
			return err
		}
		if !loop.Sleep(ctx, seedRetry) {
			return nil
		}
	}
	c := l.start(ctx)
	defer c.stop()
	if ctx.Err() != nil {
		return nil
	}
	l.starts.Add(1)
	l.upOnce.Do(func() { close(l.up) })
	<-ctx.Done()
	return nil
}

// components are the running components of a leader.
type components struct {
	wg     sync.WaitGroup
	stops  []func()
	cancel context.CancelFunc // ends components that were stopped before they started
}

// stop stops all components in the order of their start and waits for them.
func (c *components) stop() {
	for _, stop := range c.stops {
		stop()
	}
	c.cancel()
	c.wg.Wait()
}

// add runs a component in its own goroutine until it returns. stop must make it return.
func (c *components) add(run, stop func()) {
	c.wg.Go(run)
	c.stops = append(c.stops, stop)
}

// start starts all components, in the order of SwarmKit's manager.
func (l *leadership) start(ctx context.Context) *components {
	c := &components{}
	leading := ctx
	logFailure := func(component string, err error) {
		if err != nil && !errors.Is(err, context.Canceled) && leading.Err() == nil {
			l.log.Error("leader component failed", "component", component, "err", err)
		}
	}
	// Components are ended by their stop functions, in order.
	ctx, c.cancel = context.WithCancel(context.WithoutCancel(ctx))
	run := func(name string, run func(context.Context) error) {
		ctx, cancel := context.WithCancel(ctx)
		c.add(func() { logFailure(name, run(ctx)) }, cancel)
	}

	dispatching, stopDispatching := context.WithCancel(ctx)
	dispatched := l.services.Dispatcher.Start(dispatching)
	c.add(func() { <-dispatched }, stopDispatching)
	logFailure("log broker", l.services.Logs.Start(ctx))
	c.stops = append(c.stops, func() { _ = l.services.Logs.Stop() })
	c.add(func() { logFailure("certificate authority", l.services.CA.Run(ctx)) }, func() { _ = l.services.CA.Stop() })

	roles := &roleManager{store: l.store, raft: l.quorum.Raft, self: l.id.NodeID(), log: l.log}
	run("role manager", roles.run)
	alloc := allocator.New(l.store, l.pool, l.log)
	run("allocator", alloc.Run)
	run("key ring", (&keys.Ring{Store: l.store, Rotation: l.rotation, Log: l.log}).Run)
	run("certificates of routes", sitecerts.NewIssuer(l.issuer).Run)
	run("scheduler", func(ctx context.Context) error { return orchestrator.Schedule(ctx, l.store, l.originOf) })
	orch := orchestrator.New(l.store, l.id.NodeID(), l.log)
	orch.Allocate, orch.Liveness = alloc.Ahead, liveness.NewChecker(l.nodes)
	run("orchestrator", orch.Run)
	return c
}

// raiseHeartbeat raises a heartbeat period below dispatch.MinHeartbeat, which older
// versions accepted.
func (l *leadership) raiseHeartbeat() error {
	return l.store.Update(func(tx store.Tx) error {
		c := store.GetCluster(tx, l.id.ClusterID())
		if c == nil || guard.CheckHeartbeat(&c.Spec) == nil {
			return nil
		}
		l.log.Warn("heartbeat period too short: raising it", "period", dispatch.MinHeartbeat)
		c.Spec.Dispatcher.HeartbeatPeriod = gogotypes.DurationProto(dispatch.MinHeartbeat)
		return store.UpdateCluster(tx, c)
	})
}

// originOf is deploys.Origin for the scheduler, which can do without the deploys that cannot be read.
func (l *leadership) originOf(tx store.ReadTx, stack string) (nodeID string, coming []*api.ServiceSpec) {
	nodeID, coming, err := deploys.Origin(tx, stack)
	if err != nil {
		l.log.Warn("cannot read a deploy to place its tasks", "stack", stack, "err", err)
	}
	return nodeID, coming
}
