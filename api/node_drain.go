// SPDX-License-Identifier: BSD-2-Clause

package api

import (
	"context"
	"net/http"
	"time"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/api/satl"
	"satld/internal/escape"
	"satld/orchestrator"
)

// drainHandler drains nodes, and reports the progress.
type drainHandler struct {
	cluster interface {
		clusterControl
		clusterStore
	}
}

func (h *drainHandler) routes(r routes) {
	r = r.managersOnly()
	r.get("/satl/v1/nodes/{id}/drain", h.inspect)
	r.post("/satl/v1/nodes/{id}/drain", h.begin)
}

// begin drains a node, as `docker node update --availability drain` does.
func (h *drainHandler) begin(w http.ResponseWriter, r *http.Request) error {
	var in satl.DrainNode
	if r.ContentLength != 0 {
		if err := decodeJSON(w, r, &in); err != nil {
			return err
		}
	}
	if in.Deadline != nil && *in.Deadline < 0 {
		return errInvalid("the deadline must be 0s or more, not %v", *in.Deadline)
	}
	found, err := findNode(r.Context(), h.cluster.Control(), h.cluster.NodeID(), pathVar(r, "id"))
	if err != nil {
		return err
	}
	err = updateLoop(r.Context(), func() error {
		got, err := h.cluster.Control().GetNode(r.Context(), &api.GetNodeRequest{NodeID: found.ID})
		if err != nil {
			return err
		}
		next := got.Node.Spec.Copy()
		next.Availability = api.NodeAvailabilityDrain
		if in.Deadline != nil {
			if next.Annotations.Labels == nil {
				next.Annotations.Labels = map[string]string{}
			}
			next.Annotations.Labels[orchestrator.LabelDrainDeadline] = in.Deadline.String()
		}
		_, err = h.cluster.Control().UpdateNode(r.Context(), &api.UpdateNodeRequest{
			NodeID: found.ID, Spec: next, NodeVersion: &got.Node.Meta.Version,
		})
		return err
	})
	if err != nil {
		return err
	}
	return h.inspect(w, r)
}

func (h *drainHandler) inspect(w http.ResponseWriter, r *http.Request) error {
	n, err := findNode(r.Context(), h.cluster.Control(), h.cluster.NodeID(), pathVar(r, "id"))
	if err != nil {
		return err
	}
	leader, keepsQuorum, err := h.managers(r.Context(), n.ID)
	if err != nil {
		return err
	}
	var drain orchestrator.Drain
	now, drained := time.Now(), n.Spec.Availability == api.NodeAvailabilityDrain
	if drained {
		h.cluster.Store().View(func(tx store.ReadTx) { drain, err = orchestrator.DrainOf(tx, n.ID, leader, now) })
		if err != nil {
			return err
		}
	}
	out := satl.NodeDrain{
		NodeID: n.ID, Node: n.ID, State: satl.DrainRunning, Left: max(drain.End.Sub(now), 0),
		Tasks: renderDrainTasks(drain.Tasks), Vacant: renderDrainTasks(drain.Vacant), KeepsQuorum: keepsQuorum,
	}
	if n.Description != nil {
		out.Node = escape.Line(n.Description.Hostname)
	}
	switch {
	case !drained:
		out.State = satl.DrainNone
	case len(drain.Tasks) == 0:
		out.State = satl.DrainComplete
	case n.Status.State == api.NodeStatus_DOWN && n.ID != leader:
		out.State = satl.DrainUnknown
	}
	return writeJSON(w, http.StatusOK, out)
}

// managers returns the ID of the leader, and whether the managers need a node for their majority.
func (h *drainHandler) managers(ctx context.Context, nodeID string) (leader string, needed bool, err error) {
	resp, err := h.cluster.Control().ListNodes(ctx, &api.ListNodesRequest{
		Filters: &api.ListNodesRequest_Filters{Roles: []api.NodeRole{api.NodeRoleManager}},
	}, anySize)
	if err != nil {
		return "", false, err
	}
	member, others := false, 0
	for _, n := range resp.Nodes {
		status := n.ManagerStatus
		if status != nil && status.Leader {
			leader = n.ID
		}
		if n.ID == nodeID {
			member = true
		} else if status != nil && status.Reachability == api.RaftMemberStatus_REACHABLE {
			others++
		}
	}
	return leader, member && others <= len(resp.Nodes)/2, nil
}

func renderDrainTasks(tasks []orchestrator.DrainTask) []satl.DrainTask {
	out := make([]satl.DrainTask, 0, len(tasks))
	for _, t := range tasks {
		out = append(out, satl.DrainTask{ID: t.ID, Name: t.Name, Step: satl.DrainStep(t.Step.String()), Detail: plainText(t.Detail)})
	}
	return out
}
