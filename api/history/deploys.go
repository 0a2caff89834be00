// SPDX-License-Identifier: BSD-2-Clause

package history

import (
	"context"
	"maps"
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
	// maxDeploys is how many deploys are kept for a service: the latest. It also limits its predecessors.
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
// and forgets that at the next scaling. A service continues the removed ones that had its name, as after
// `compose down` and `up`. The zero value is ready, and safe for concurrent use.
type Deploys struct {
	mu       sync.Mutex
	services map[string]deployed // by name
}

type deployed struct {
	seen    *api.Service  // must not be modified; see storepeek
	at      time.Time     // when it was seen
	deploys []satl.Deploy // oldest first
	earlier []predecessor // likewise
}

// predecessor is a removed service that had the same name.
type predecessor struct {
	id   string
	seen time.Time // last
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

// observe notes the changes of all services, and forgets those that have been gone for an hour.
func (d *Deploys) observe(s *store.MemoryStore) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.services == nil {
		d.services = map[string]deployed{}
	}
	now := time.Now()
	s.View(func(tx store.ReadTx) {
		for svc := range storepeek.EachService(tx) {
			name := svc.Spec.Annotations.Name
			d.services[name] = d.services[name].after(svc, now)
		}
	})
	maps.DeleteFunc(d.services, func(_ string, known deployed) bool { return now.Sub(known.at) >= Span })
}

// Of returns the deploys of a service within the last hour, oldest first, and the IDs that its name had before in that time.
func (d *Deploys) Of(s *store.MemoryStore, serviceID string) (deploys []satl.Deploy, earlierIDs []string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	var known deployed
	s.View(func(tx store.ReadTx) {
		if svc := storepeek.Service(tx, serviceID); svc != nil {
			known = d.services[svc.Spec.Annotations.Name].after(svc, time.Now()) // Run may lag behind
		}
	})
	for _, p := range known.earlier {
		earlierIDs = append(earlierIDs, p.id)
	}
	return append([]satl.Deploy{}, known.deploys...), earlierIDs
}

// after returns what is known after a look at the service. It does not modify d.
func (d deployed) after(svc *api.Service, now time.Time) deployed {
	deploys, earlier := d.deploys, d.earlier
	switch {
	case d.seen == nil:
		deploys = storedDeploys(svc)
	case d.seen.ID != svc.ID:
		deploys = slices.Concat(deploys, storedDeploys(svc))
		earlier = append(slices.Clip(earlier), predecessor{d.seen.ID, d.at})
	case d.seen != svc && needsNewTasks(d.seen, svc):
		deploys = append(slices.Clip(deploys), deploy(swarmspec.Time(svc.Meta.UpdatedAt), svc.SpecVersion, &svc.Spec))
	}
	for len(deploys) > maxDeploys || len(deploys) > 0 && now.Sub(deploys[0].At) >= Span {
		deploys = deploys[1:]
	}
	for len(earlier) > maxDeploys || len(earlier) > 0 && now.Sub(earlier[0].seen) >= Span {
		earlier = earlier[1:]
	}
	return deployed{svc, now, deploys, earlier}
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
