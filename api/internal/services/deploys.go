// SPDX-License-Identifier: BSD-2-Clause

package services

import (
	"context"
	"net/http"
	"time"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/identity"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/api/internal/httpx"
	"satld/api/satl"
	"satld/internal/model/deploys"
	"satld/internal/model/stacks"
	"satld/internal/util/fault"
	"satld/orchestrator"
)

func (h *Handler) startDeploy(w http.ResponseWriter, r *http.Request, in satl.StartDeploy) (err error) {
	switch {
	case in.Timeout < 0:
		return fault.Invalid("the Timeout of a deploy must not be negative")
	case in.Timeout > 0 && !in.Atomic:
		return fault.Invalid("only an Atomic deploy has a Timeout")
	case in.Restart && in.Atomic:
		return fault.Invalid("a Restart cannot be Atomic")
	}
	d := &deploys.Deploy{ID: identity.NewID(), Stack: httpx.PathVar(r, "name"), File: in.File, Node: h.Cluster.NodeID(), Atomic: in.Atomic, Timeout: in.Timeout}
	if in.Restart {
		d.Kind = deploys.Restart
	}
	var out satl.DeployStarted
	all := satl.DeployStack{Services: in.Services, Remove: in.Remove, Missing: in.Missing, File: in.File}
	out.StackWarnings, err = h.admitStack(r.Context(), d.Stack, all, func(specs []*api.ServiceSpec) (err error) {
		d.Add(specs, in.Remove)
		out.DeployStatus, err = h.Cluster.RunDeploy(r.Context(), deploys.Request{Deploy: d})
		return err
	})
	return httpx.Result(w, out, err)
}

func (h *Handler) inspectDeploy(w http.ResponseWriter, r *http.Request) (err error) {
	var d *deploys.Deploy
	h.Cluster.Store().View(func(tx store.ReadTx) { d, err = currentDeploy(tx, httpx.PathVar(r, "name"), httpx.PathVar(r, "id")) })
	if err != nil {
		return err
	}
	return httpx.WriteJSON(w, http.StatusOK, d.Status())
}

// currentDeploy returns a deploy, and counts it as superseded as soon as another command has overtaken it. The leader records
// that up to seconds later. A client must not report another outcome meanwhile.
func currentDeploy(tx store.ReadTx, stack, id string) (*deploys.Deploy, error) {
	d, err := deploys.Get(tx, stack, id)
	if err != nil || !d.Running() {
		return d, err
	}
	if why := stacks.Read(tx, orchestrator.Revisions, stack, time.Now()).Overtaken(d); why != "" {
		d.End(satl.DeploySuperseded, why)
	}
	return d, nil
}

// TasksOf returns the tasks of a service, in the states that clients see.
func (h *Handler) TasksOf(ctx context.Context, serviceID string, upToDate bool) ([]*api.Task, error) {
	r := onlooker
	if upToDate {
		r = waiter
	}
	return h.shownTasks(ctx, &api.ListTasksRequest_Filters{ServiceIDs: []string{serviceID}}, r)
}
