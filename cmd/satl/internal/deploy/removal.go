// SPDX-License-Identifier: BSD-2-Clause

package deploy

import (
	"context"
	"fmt"
	"net/http"

	"github.com/containerd/errdefs"
	"github.com/docker/docker/api/types/swarm"

	"satld/api/satl"
)

// Removal removes groups of a stack's services, as one release.
type Removal struct {
	Daemon Daemon
	Stack  string

	last satl.StackDeployed
}

// Remove removes a group with one request if it can, because the leader reads the whole stack for each request.
func (r *Removal) Remove(ctx context.Context, group []swarm.Service) error {
	step := satl.DeployStack{Deploy: r.last.Deploy}
	for _, s := range group {
		r.Daemon.say("Removing service %s", s.Spec.Name)
		step.Remove = append(step.Remove, s.Spec.Name)
	}
	r.last = satl.StackDeployed{}
	if r.Daemon.Call(ctx, http.MethodPost, stackPath(r.Stack, "/deploy"), &step, &r.last) == nil {
		return nil
	}
	// Another deploy or the size of the transaction must not prevent a removal. Other errors recur below.
	for _, s := range group {
		if err := r.Daemon.ServiceRemove(ctx, s.ID); err != nil && !errdefs.IsNotFound(err) {
			return fmt.Errorf("remove service %s: %w", s.Spec.Name, err)
		}
	}
	return nil
}
