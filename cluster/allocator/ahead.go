// SPDX-License-Identifier: BSD-2-Clause

package allocator

import (
	"slices"
	"time"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/internal/model/route"
	"satld/internal/store/storepeek"
	"satld/orchestrator"
)

// Ahead allocates those of a service's tasks that are about to be created, and need no port, network or
// data. They compete for nothing, so they need no pass, and no write of their own.
func (a *Allocator) Ahead(s *api.Service, tasks []*api.Task) {
	if len(specPorts(s)) > 0 || len(s.Spec.Networks) > 0 || route.In(s.Spec.Annotations.Labels) {
		return
	}
	// If the first FreeBSD node joins meanwhile, a pass places the tasks that are still pending.
	var freebsd bool
	a.store.View(func(tx store.ReadTx) {
		freebsd = slices.ContainsFunc(slices.Collect(storepeek.EachNode(tx)), isFreeBSD)
		tasks = filter(tasks, func(t *api.Task) bool { return !needsPlacing(tx, t) })
	})
	now := time.Now()
	for _, t := range tasks {
		if len(t.Spec.Networks) > 0 || t.Endpoint != nil && t.Endpoint.Spec != nil && len(t.Endpoint.Spec.Ports) > 0 {
			continue
		}
		*t = *orchestrator.PlaceImage(t, freebsd)
		if s.Spec.Endpoint != nil && !keepsEndpoint(t, s) {
			t.Endpoint = &api.Endpoint{Spec: s.Spec.Endpoint}
		}
		t.Status = allocated(now)
	}
}
