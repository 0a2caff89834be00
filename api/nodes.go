// SPDX-License-Identifier: BSD-2-Clause

package api

import (
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/docker/docker/api/types/swarm"
	"github.com/docker/docker/daemon/cluster/convert"
	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/cluster"
	"satld/internal/escape"
	"satld/orchestrator"
)

// nodeHandler serves /nodes.
type nodeHandler struct {
	cluster interface {
		clusterControl
		clusterIdentity
		Store() *store.MemoryStore
		VolumeLocations() []cluster.VolumeLocation
	}
}

func (h *nodeHandler) routes(r routes) {
	managers := r.managersOnly()
	managers.get("/nodes", r.reading.serve(h.list))
	managers.get("/nodes/{id}", h.inspect)
	managers.post("/nodes/{id}/update", h.update)
	managers.del("/nodes/{id}", h.remove)
}

// render renders a node. Its version changes only with its spec.
func (h *nodeHandler) render(n *api.Node) swarm.Node {
	out := convert.NodeFromGRPC(*n)
	out.Version.Index = specIndex(out.Spec)
	out.Spec.Name, out.Description.Hostname = escape.Line(out.Spec.Name), escape.Line(out.Description.Hostname)
	if out.ManagerStatus == nil && n.ID == h.cluster.NodeID() && h.cluster.Manager() {
		out.ManagerStatus = &swarm.ManagerStatus{
			Leader: h.cluster.Leader(), Reachability: swarm.ReachabilityReachable, Addr: h.cluster.AdvertiseAddr(),
		}
	}
	return out
}

func (h *nodeHandler) list(w http.ResponseWriter, r *http.Request) error {
	args, err := parseFilters(r, "id", "name", "label", "node.label", "role", "membership")
	if err != nil {
		return err
	}
	f := &api.ListNodesRequest_Filters{
		NamePrefixes: args.Get("name"),
		IDPrefixes:   args.Get("id"),
		Labels:       convertLabelFilters(args.Get("label")),
		NodeLabels:   convertLabelFilters(args.Get("node.label")),
	}
	for _, name := range args.Get("role") {
		role, ok := api.NodeRole_value[strings.ToUpper(name)]
		if !ok {
			return errInvalid("invalid role filter: '%s'", name)
		}
		f.Roles = append(f.Roles, api.NodeRole(role))
	}
	for _, name := range args.Get("membership") {
		membership, ok := api.NodeSpec_Membership_value[strings.ToUpper(name)]
		if !ok {
			return errInvalid("invalid membership filter: '%s'", name)
		}
		f.Memberships = append(f.Memberships, api.NodeSpec_Membership(membership))
	}
	resp, err := h.cluster.Control().ListNodes(r.Context(), &api.ListNodesRequest{Filters: f}, anySize)
	if err != nil {
		return err
	}
	nodes := make([]swarm.Node, 0, len(resp.Nodes))
	for _, n := range resp.Nodes {
		nodes = append(nodes, h.render(n))
	}
	return writeJSON(w, http.StatusOK, nodes)
}

func (h *nodeHandler) inspect(w http.ResponseWriter, r *http.Request) error {
	n, err := findNode(r.Context(), h.cluster.Control(), h.cluster.NodeID(), pathVar(r, "id"))
	if err != nil {
		return err
	}
	return writeJSON(w, http.StatusOK, h.render(n))
}

// update changes the role, availability, name and labels of a node.
func (h *nodeHandler) update(w http.ResponseWriter, r *http.Request) error {
	var spec swarm.NodeSpec
	if err := decodeJSON(w, r, &spec); err != nil {
		return err
	}
	version, err := queryVersion(r, "node")
	if err != nil {
		return err
	}
	wanted, err := convert.NodeSpecToGRPC(spec)
	if err != nil {
		return errInvalid("%v", err)
	}
	if _, err := orchestrator.DrainDeadline(spec.Labels); err != nil {
		return errInvalid("%v", err)
	}
	found, err := findNode(r.Context(), h.cluster.Control(), h.cluster.NodeID(), pathVar(r, "id"))
	if err != nil {
		return err
	}
	return updateLoop(r.Context(), func() error {
		got, err := h.cluster.Control().GetNode(r.Context(), &api.GetNodeRequest{NodeID: found.ID})
		if err != nil {
			return err
		}
		current := got.Node
		if specIndex(convert.NodeFromGRPC(*current).Spec) != version {
			return staleVersion{}
		}
		next := current.Spec.Copy()
		next.Annotations.Name, next.Annotations.Labels = wanted.Annotations.Name, wanted.Annotations.Labels
		next.Availability, next.DesiredRole = wanted.Availability, wanted.DesiredRole
		_, err = h.cluster.Control().UpdateNode(r.Context(), &api.UpdateNodeRequest{
			NodeID: current.ID, Spec: next, NodeVersion: &current.Meta.Version,
		})
		return err
	})
}

func (h *nodeHandler) remove(_ http.ResponseWriter, r *http.Request) error {
	n, err := findNode(r.Context(), h.cluster.Control(), h.cluster.NodeID(), pathVar(r, "id"))
	if err != nil {
		return err
	}
	if n.ManagerStatus != nil || n.Role == api.NodeRoleManager {
		return errInvalid("node %s is a cluster manager and is a member of the raft cluster. It must be demoted to worker before removal", n.ID)
	}
	force := queryBool(r, "force")
	if !force {
		if err := h.checkVolumes(n.ID); err != nil {
			return err
		}
	}
	_, err = h.cluster.Control().RemoveNode(r.Context(), &api.RemoveNodeRequest{NodeID: n.ID, Force: force})
	return err
}

// checkVolumes returns an error if services would lose volumes with a node.
func (h *nodeHandler) checkVolumes(nodeID string) error {
	var lost []string
	locations := h.cluster.VolumeLocations()
	h.cluster.Store().View(func(tx store.ReadTx) {
		for _, l := range locations {
			if l.NodeID != nodeID || l.UsedBy == "" || l.Anywhere {
				continue
			}
			if found, err := store.FindServices(tx, store.ByName(l.UsedBy)); err == nil && len(found) > 0 {
				lost = append(lost, fmt.Sprintf("%s (%s)", l.Volume, l.UsedBy))
			}
		}
	})
	if len(lost) == 0 {
		return nil
	}
	slices.Sort(lost)
	return errConflict("node %s has volumes of services: %s: start it and run `satl volume move`, or import backups on another node. "+
		"Use --force to give them up: without a backup, the services start with empty volumes", nodeID, strings.Join(lost, ", "))
}
