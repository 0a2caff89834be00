// SPDX-License-Identifier: BSD-2-Clause

package dispatch

import (
	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"satld/internal/model/portaddr"
	"satld/internal/store/storepeek"
	"satld/orchestrator"
)

// checkRelease refuses a node that would publish a restricted port on all of its addresses. Admission has
// checked the nodes of its time, so this one has joined or gone back since. Previous and stable specs count,
// because a rollback deploys them.
func checkRelease(s *store.MemoryStore, d *api.NodeDescription) (err error) {
	if d != nil && d.Engine != nil && d.Engine.Labels[portaddr.EngineLabel] != "" {
		return nil
	}
	restricts := func(spec *api.ServiceSpec) bool { return spec != nil && spec.Annotations.Labels[portaddr.Label] != "" }
	s.View(func(tx store.ReadTx) {
		for _, service := range storepeek.Services(tx) {
			if restricts(&service.Spec) || restricts(service.PreviousSpec) || restricts(orchestrator.Fallback(tx, service)) {
				err = status.Errorf(codes.FailedPrecondition, "this release of satld would publish the ports of service %s on all addresses: upgrade the node", service.Spec.Annotations.Name)
				return
			}
		}
	})
	return err
}
