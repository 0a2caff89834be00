// SPDX-License-Identifier: BSD-2-Clause

package history

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/api/satl"
	"satld/cluster/objects"
	"satld/internal/store/storepeek"
	"satld/internal/store/storewatch"
	"satld/internal/util/loop"
	"satld/orchestrator"
	"satld/swarmspec"
)

const (
	// maxDeploys is how many deploys are kept for a service: the latest.
	maxDeploys = Steps
	// rewatchDelay is the wait for the next store, after this node has left a cluster or changed its role.
	rewatchDelay = 100 * time.Millisecond
)

// Cluster has the store.
type Cluster interface {
	objects.Store
	Ready(ctx context.Context) error
	Ended() <-chan struct{}
}

// Deploys remembers when services got a spec that needs new tasks. The store knows only the last rollout,
// and forgets that at the next scaling. The zero value is ready, and safe for concurrent use.
type Deploys struct {
	mu       sync.Mutex
	services map[string]deployed // by ID
}

type deployed struct {
	seen    *api.Service  // must not be modified; see storepeek
	deploys []satl.Deploy // oldest first
}

// Run follows the store until ctx ends. It begins when the store is loaded, because a replay of the log
// would show changes at the wrong times.
func (d *Deploys) Run(ctx context.Context, c Cluster) error {
	if err := c.Ready(ctx); err != nil && ctx.Err() == nil {
		return err
	}
	for ctx.Err() == nil {
		ended, s := c.Ended(), c.Store()
		member, leave := context.WithCancel(ctx)
		go func() {
			defer leave()
			loop.Wait(member, ended, -1)
		}()
		storewatch.Repeat(member, s, Step, func() { d.observe(s) }, api.EventCreateService{}, api.EventUpdateService{}, api.EventDeleteService{})
		leave()
		loop.Sleep(ctx, rewatchDelay)
	}
	return nil
}

// observe notes the changes of all services, and forgets those that are gone.
func (d *Deploys) observe(s *store.MemoryStore) {
	d.mu.Lock()
	defer d.mu.Unlock()
	now, before := time.Now(), d.services
	d.services = make(map[string]deployed, len(before))
	s.View(func(tx store.ReadTx) {
		for svc := range storepeek.EachService(tx) {
			d.services[svc.ID] = before[svc.ID].after(svc, now)
		}
	})
}

// Of returns the deploys of a service within the last hour, oldest first.
func (d *Deploys) Of(s *store.MemoryStore, serviceID string) (deploys []satl.Deploy) {
	d.mu.Lock()
	defer d.mu.Unlock()
	s.View(func(tx store.ReadTx) {
		if svc := storepeek.Service(tx, serviceID); svc != nil {
			deploys = d.services[serviceID].after(svc, time.Now()).deploys // Run may lag behind
		}
	})
	return append([]satl.Deploy{}, deploys...)
}

// after returns what is known after a look at the service. It does not modify d.
func (d deployed) after(svc *api.Service, now time.Time) deployed {
	deploys := d.deploys
	switch {
	case d.seen == nil:
		deploys = storedDeploys(svc)
	case d.seen != svc && needsNewTasks(d.seen, svc):
		deploys = append(slices.Clip(deploys), deploy(swarmspec.Time(svc.Meta.UpdatedAt), svc.SpecVersion, &svc.Spec))
	}
	for len(deploys) > maxDeploys || len(deploys) > 0 && now.Sub(deploys[0].At) >= Span {
		deploys = deploys[1:]
	}
	return deployed{svc, deploys}
}

// storedDeploys returns the deploys that a service itself tells of: its creation, while it has that spec, and
// its last rollout.
func storedDeploys(svc *api.Service) (deploys []satl.Deploy) {
	created := swarmspec.Time(svc.Meta.CreatedAt)
	switch {
	case objects.ServiceVersion(svc) == 1:
		deploys = append(deploys, deploy(created, nil, &svc.Spec))
	case svc.PreviousSpec != nil && objects.ClientVersion(svc.PreviousSpecVersion) == 1:
		deploys = append(deploys, deploy(created, nil, svc.PreviousSpec))
	}
	if u := svc.UpdateStatus; u != nil && u.StartedAt != nil {
		deploys = append(deploys, deploy(swarmspec.Time(u.StartedAt), svc.SpecVersion, &svc.Spec))
	}
	return deploys
}

func deploy(at time.Time, version *api.Version, spec *api.ServiceSpec) satl.Deploy {
	return satl.Deploy{At: at, Version: objects.ClientVersion(version), Image: objects.ImageOf(spec.Task)}
}

// needsNewTasks reports whether a running task of the service as it was before is outdated.
func needsNewTasks(before, svc *api.Service) bool {
	return orchestrator.IsOutdated(&api.Task{
		Spec: before.Spec.Task, SpecVersion: before.SpecVersion, ServiceAnnotations: before.Spec.Annotations,
		Endpoint:     &api.Endpoint{Spec: before.Spec.Endpoint},
		DesiredState: api.TaskStateRunning, Status: api.TaskStatus{State: api.TaskStateRunning},
	}, svc, nil)
}
