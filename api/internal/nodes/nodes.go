// SPDX-License-Identifier: BSD-2-Clause

// Package nodes serves /nodes, and the drains and the readiness of nodes in /satl/v1.
package nodes

import (
	"context"
	"net/http"
	"strings"
	"time"

	"github.com/docker/docker/api/types/swarm"
	"github.com/docker/docker/daemon/cluster/convert"
	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/api/internal/httpx"
	"satld/api/satl"
	"satld/cluster"
	"satld/cluster/objects"
	"satld/cluster/volumeops"
	"satld/internal/util/escape"
	"satld/internal/util/fault"
	"satld/orchestrator"
)

// Cluster has the nodes, and knows the role of this one.
type Cluster interface {
	objects.Reader
	Manager() bool
	Leader() bool
	AdvertiseAddr() string // host:port
}

// Handler serves nodes.
type Handler struct {
	Cluster Cluster
	Volumes *volumeops.Catalog
}

// Routes registers the routes.
func (h *Handler) Routes(r httpx.Router) {
	managers := r.ManagersOnly()
	managers.Get("/nodes", r.Reading.Serve(h.list))
	managers.Get("/nodes/{id}", h.inspect)
	managers.Post("/nodes/{id}/update", httpx.WithBody(h.update))
	managers.Delete("/nodes/{id}", h.remove)
	managers.Get("/satl/v1/nodes/{id}/drain", h.inspectDrain)
	managers.Post("/satl/v1/nodes/{id}/drain", h.drain)
	managers.Post("/satl/v1/nodes/{id}/ready", h.setReady(true))
	managers.Post("/satl/v1/nodes/{id}/unready", h.setReady(false))
}

// render renders a node. Its version changes only with its spec.
func (h *Handler) render(n *api.Node) swarm.Node {
	out := convert.NodeFromGRPC(*n)
	out.Version.Index = objects.SpecIndex(out.Spec)
	out.Spec.Name, out.Description.Hostname = escape.Line(out.Spec.Name), escape.Line(out.Description.Hostname)
	if out.ManagerStatus == nil && n.ID == h.Cluster.NodeID() && h.Cluster.Manager() {
		out.ManagerStatus = &swarm.ManagerStatus{
			Leader: h.Cluster.Leader(), Reachability: swarm.ReachabilityReachable, Addr: h.Cluster.AdvertiseAddr(),
		}
	}
	return out
}

func (h *Handler) list(w http.ResponseWriter, r *http.Request) error {
	args, err := httpx.ParseFilters(r, "id", "name", "label", "node.label", "role", "membership")
	if err != nil {
		return err
	}
	f := &api.ListNodesRequest_Filters{
		NamePrefixes: args.Get("name"),
		IDPrefixes:   args.Get("id"),
		Labels:       objects.LabelFilters(args.Get("label")),
		NodeLabels:   objects.LabelFilters(args.Get("node.label")),
	}
	for _, name := range args.Get("role") {
		role, ok := api.NodeRole_value[strings.ToUpper(name)]
		if !ok {
			return fault.Invalid("invalid role filter: '%s'", name)
		}
		f.Roles = append(f.Roles, api.NodeRole(role))
	}
	for _, name := range args.Get("membership") {
		membership, ok := api.NodeSpec_Membership_value[strings.ToUpper(name)]
		if !ok {
			return fault.Invalid("invalid membership filter: '%s'", name)
		}
		f.Memberships = append(f.Memberships, api.NodeSpec_Membership(membership))
	}
	resp, err := h.Cluster.Control().ListNodes(r.Context(), &api.ListNodesRequest{Filters: f}, objects.AnySize)
	if err != nil {
		return err
	}
	nodes := make([]swarm.Node, 0, len(resp.Nodes))
	for _, n := range resp.Nodes {
		nodes = append(nodes, h.render(n))
	}
	return httpx.WriteJSON(w, http.StatusOK, nodes)
}

func (h *Handler) inspect(w http.ResponseWriter, r *http.Request) error {
	n, err := objects.FindNode(r.Context(), h.Cluster, httpx.PathVar(r, "id"))
	if err != nil {
		return err
	}
	return httpx.WriteJSON(w, http.StatusOK, h.render(n))
}

// change applies objects.UpdateNode to the node that a request names.
func (h *Handler) change(r *http.Request, edit func(*api.Node) (write bool, err error)) error {
	found, err := objects.FindNode(r.Context(), h.Cluster, httpx.PathVar(r, "id"))
	if err != nil {
		return err
	}
	return objects.UpdateNode(r.Context(), h.Cluster, found.ID, edit)
}

// update changes the role, availability, name and labels of a node.
func (h *Handler) update(_ http.ResponseWriter, r *http.Request, spec swarm.NodeSpec) error {
	version, err := httpx.QueryVersion(r, "node")
	if err != nil {
		return err
	}
	wanted, err := convert.NodeSpecToGRPC(spec)
	if err != nil {
		return fault.Invalid("%v", err)
	}
	if _, err := orchestrator.DrainDeadline(spec.Labels); err != nil {
		return fault.Invalid("%v", err)
	}
	return h.change(r, func(n *api.Node) (bool, error) {
		if objects.SpecIndex(convert.NodeFromGRPC(*n).Spec) != version {
			return false, objects.ErrStale
		}
		n.Spec.Annotations.Name, n.Spec.Annotations.Labels = wanted.Annotations.Name, wanted.Annotations.Labels
		n.Spec.Availability, n.Spec.DesiredRole = wanted.Availability, wanted.DesiredRole
		return true, nil
	})
}

func (h *Handler) remove(_ http.ResponseWriter, r *http.Request) error {
	n, err := afterDemotion(r.Context(), func() (*api.Node, error) {
		return objects.FindNode(r.Context(), h.Cluster, httpx.PathVar(r, "id"))
	})
	if err != nil {
		return err
	}
	if isManager(n) {
		return fault.Invalid("node %s is a cluster manager and is a member of the raft cluster. It must be demoted to worker before removal", n.ID)
	}
	force := httpx.QueryBool(r, "force")
	if !force {
		if err := h.Volumes.CheckRemoval(n.ID); err != nil {
			return err
		}
	}
	_, err = h.Cluster.Control().RemoveNode(r.Context(), &api.RemoveNodeRequest{NodeID: n.ID, Force: force})
	return err
}

// setReady withdraws all tasks of a node from traffic, or returns them. It sets the label
// satl.ready in the node's spec, as `docker node update --label-add satl.ready=false`
// does.
func (h *Handler) setReady(ready bool) httpx.HandlerFunc {
	return func(_ http.ResponseWriter, r *http.Request) error {
		return h.change(r, func(n *api.Node) (bool, error) {
			return cluster.SetReady(&n.Spec.Annotations, ready), nil
		})
	}
}

// drain drains a node, as `docker node update --availability drain` does.
func (h *Handler) drain(w http.ResponseWriter, r *http.Request) error {
	var in satl.DrainNode
	if err := httpx.DecodeOptionalJSON(w, r, &in); err != nil {
		return err
	}
	if in.Deadline != nil && *in.Deadline < 0 {
		return fault.Invalid("the deadline must be 0s or more, not %v", *in.Deadline)
	}
	err := h.change(r, func(n *api.Node) (bool, error) {
		n.Spec.Availability = api.NodeAvailabilityDrain
		if in.Deadline != nil {
			if n.Spec.Annotations.Labels == nil {
				n.Spec.Annotations.Labels = map[string]string{}
			}
			n.Spec.Annotations.Labels[orchestrator.LabelDrainDeadline] = in.Deadline.String()
		}
		return true, nil
	})
	if err != nil {
		return err
	}
	return h.inspectDrain(w, r)
}

func (h *Handler) inspectDrain(w http.ResponseWriter, r *http.Request) error {
	n, err := objects.FindNode(r.Context(), h.Cluster, httpx.PathVar(r, "id"))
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
		h.Cluster.Store().View(func(tx store.ReadTx) { drain = orchestrator.DrainOf(tx, n.ID, leader, now) })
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
	return httpx.WriteJSON(w, http.StatusOK, out)
}

// managers returns the ID of the leader, and whether the managers need a node for their majority.
func (h *Handler) managers(ctx context.Context, nodeID string) (leader string, needed bool, err error) {
	resp, err := h.Cluster.Control().ListNodes(ctx, &api.ListNodesRequest{
		Filters: &api.ListNodesRequest_Filters{Roles: []api.NodeRole{api.NodeRoleManager}},
	}, objects.AnySize)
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
		out = append(out, satl.DrainTask{ID: t.ID, Name: t.Name, Step: satl.DrainStep(t.Step.String()), Detail: fault.Line(t.Detail)})
	}
	return out
}
