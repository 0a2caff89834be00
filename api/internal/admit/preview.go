// SPDX-License-Identifier: BSD-2-Clause

package admit

import (
	"context"
	"encoding/json"

	"github.com/docker/docker/api/types/swarm"
	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/api/satl"
	"satld/internal/model/facts"
	"satld/internal/model/revision"
	"satld/orchestrator"
)

// Preview returns what writing an update would change.
func (c *Change) Preview() (satl.Preview, error) {
	next, err := c.prepared()
	if err != nil {
		return satl.Preview{}, err
	}
	return satl.Preview{Changes: append([]string{}, revision.Changes(&c.Current.Spec, next)...), Restarts: c.restarts(next)}, nil
}

// prepared returns Next as the store would have it.
func (c *Change) prepared() (*api.ServiceSpec, error) {
	prepared := c.Next.Copy()
	if err := c.k.Writer.Prepare(prepared, c.Current, "", ""); err != nil {
		return nil, err
	}
	// On its way to the store, a spec loses its empty lists and maps.
	encoded, err := prepared.Marshal()
	if err != nil {
		return nil, err
	}
	next := new(api.ServiceSpec)
	return next, next.Unmarshal(encoded)
}

func (c *Change) restarts(next *api.ServiceSpec) (replaces bool) {
	c.k.Cluster.Store().View(func(tx store.ReadTx) { replaces = orchestrator.Replaces(tx, c.Current, next) })
	return replaces
}

// replacesTasks reports whether an update would replace tasks if the service kept its policy. A stop and a start keep
// their containers, and the tasks of an unfinished rollout are replaced in any case, so these do not count.
// The update's own admission reports any error.
func (k *Checker) replacesTasks(ctx context.Context, spec swarm.ServiceSpec, current *api.Service) bool {
	var copied swarm.ServiceSpec // admission changes it
	if data, err := json.Marshal(spec); err != nil || json.Unmarshal(data, &copied) != nil {
		return false
	}
	c, err := k.Service(ctx, copied, current, trial)
	if err != nil {
		return false
	}
	next, err := c.prepared()
	if err != nil || facts.Stopped(next) {
		return false
	}
	return next.Task.String() != facts.Started(&current.Spec).Task.String() && c.restarts(next)
}
