// SPDX-License-Identifier: BSD-2-Clause

// Package routing finds out whether the packet filters and gateways of the nodes hold the present rules of some services. A command
// succeeds only after that.
//
// The store cannot tell: the waits of starts and stops are limited, and a node that has no task of a service
// still redirects its ports. So a manager asks each node that the services concern.
package routing

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"maps"
	"net/http"
	"slices"
	"time"

	"github.com/containerd/errdefs"
	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/api/internal/httpx"
	"satld/api/satl"
	"satld/cluster/nodeapi"
	"satld/cluster/objects"
	"satld/cluster/sitecerts"
	"satld/internal/host/platform"
	"satld/internal/model/reason"
	"satld/internal/util/fault"
	"satld/swarmspec"
)

// askTimeout is how long a manager waits for another node. One that is lost must not hold up every command.
const askTimeout = flushWait + 2*time.Second

// Cluster is the cluster as a manager sees it.
type Cluster interface {
	objects.Reader
	nodeapi.Cluster
	NodeID() string
}

// Handler serves the state of the routing.
type Handler struct {
	Cluster Cluster
	Table   Table
	Gateway Gateway // may be nil
	Ruleset Ruleset // nil unless pf redirects
	Log     *slog.Logger
}

// Routes registers the routes.
func (h *Handler) Routes(r httpx.Router) {
	r.ManagersOnly().Get("/satl/v1/routing/ca", h.authority)
	asking := make(httpx.Turns, 2*httpx.LargeRequests)
	r.ManagersOnly().Get("/satl/v1/routing", asking.Serve(h.routing))
}

func (h *Handler) routing(w http.ResponseWriter, r *http.Request) error {
	var ids []string
	for _, name := range r.URL.Query()["service"] {
		svc, err := objects.FindService(r.Context(), h.Cluster, name)
		if errdefs.IsNotFound(err) {
			continue // it has no rules, and a deploy may have been undone meanwhile
		}
		if err != nil {
			return err
		}
		ids = append(ids, svc.ID)
	}
	s := readScope(h.Cluster.Store(), ids)
	obstacles, err := h.ofOwnNode(r.Context(), s, true)
	if err != nil {
		return err
	}
	obstacles = append(obstacles, h.ofOtherNodes(r.Context(), s)...)
	slices.SortStableFunc(obstacles, func(a, b satl.Obstacle) int { return cmp.Compare(a.Node, b.Node) })
	return httpx.WriteJSON(w, http.StatusOK, satl.Routing{Obstacles: append([]satl.Obstacle{}, obstacles...)})
}

// authority serves the certificate of the CA that signs the private host names of routes.
func (h *Handler) authority(w http.ResponseWriter, _ *http.Request) (err error) {
	var root []byte
	h.Cluster.Store().View(func(tx store.ReadTx) { root, err = sitecerts.Root(tx) })
	if err == nil && root == nil {
		err = fault.NotFound("the cluster has no CA for routes yet: it creates one for the first route with HTTPS")
	}
	return httpx.Result(w, satl.RouteCA{Certificate: string(root)}, err)
}

// Known returns the obstacles of a service that this manager knows without asking other nodes.
func (h *Handler) Known(ctx context.Context, serviceID string) ([]satl.Obstacle, error) {
	s := readScope(h.Cluster.Store(), []string{serviceID})
	obstacles, err := h.ofOwnNode(ctx, s, false)
	for _, id := range h.otherNodes(s) {
		obstacles = append(obstacles, s.obstacles(id, stored(s.nodes[id]))...)
	}
	return obstacles, err
}

func (h *Handler) otherNodes(s scope) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(s.services)), func(id string) bool { return id == h.Cluster.NodeID() })
}

// ofOwnNode has no time limit: a node that serves the request is not lost, however slow it is.
func (h *Handler) ofOwnNode(ctx context.Context, s scope, review bool) ([]satl.Obstacle, error) {
	self := h.Cluster.NodeID()
	if len(s.services[self]) == 0 {
		return nil, nil
	}
	q := question{Stopping: s.stopping(), Review: review}
	if review { // a list of tasks must not wait for the gateway
		q.Routes = s.routes
	}
	own, err := h.report(ctx, q)
	if err != nil {
		return nil, fmt.Errorf("check the packet filter: %w", err)
	}
	return s.obstacles(self, own), nil
}

func (h *Handler) ofOtherNodes(ctx context.Context, s scope) []satl.Obstacle {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	q := question{Stopping: s.stopping(), Review: true, Routes: s.routes}
	found, errs := nodeapi.AskEach(h.Cluster, h.otherNodes(s), func(n nodeapi.Node) ([]satl.Obstacle, error) {
		var told report
		err := n.Ask(ctx, http.MethodPost, nodePath, nil, q, &told)
		if err == nil {
			return s.obstacles(n.ID, told), nil
		}
		earlierRelease := errdefs.IsNotFound(err) || errdefs.IsNotImplemented(err)
		if obstacles := s.obstacles(n.ID, stored(n.Node)); len(obstacles) > 0 || earlierRelease {
			return obstacles, nil
		}
		cause := fmt.Sprintf("cannot check the packet filter of node %s: %v", objects.HostName(n.Node), err)
		return []satl.Obstacle{s.obstacle(n.ID, satl.FilterUnknown, s.services[n.ID], cause)}, nil
	})
	for _, err := range errs { // it has just been removed, or is down
		h.Log.Debug("cannot ask node about its packet filter", "err", err)
	}
	return slices.Concat(found...)
}

// stored returns what a node has last told the managers. That does not say which ports are blocked.
func stored(n *api.Node) report {
	if problem := swarmspec.EngineLabel(n, platform.FilterLabel); !reason.FilterWorks(problem) {
		return report{Problem: fault.Line(problem)}
	}
	return report{}
}
