// SPDX-License-Identifier: BSD-2-Clause

// Package monitoring serves the history of a service, and collects the metrics that have the label "service".
package monitoring

import (
	"context"
	"log/slog"
	"net/http"
	"net/url"
	"slices"
	"time"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/api/history"
	"satld/api/internal/diagnosis"
	"satld/api/internal/httpx"
	"satld/api/satl"
	"satld/cluster/access"
	"satld/cluster/nodeapi"
	"satld/cluster/objects"
	"satld/executor"
	"satld/internal/store/storepeek"
	"satld/internal/util/loop"
	"satld/swarmspec"
)

const (
	// partPath, followed by the ID of a service, is where a node answers with its history.Part.
	partPath = "/satl/v1/history/"
	// earlierParameter adds the part of an ID that the service had before. A node of 0.7.0 ignores it.
	earlierParameter = "earlier"
	// askTimeout is how long a request waits for nodes.
	askTimeout = time.Second
)

// Cluster has the services and the nodes.
type Cluster interface {
	access.State
	objects.Reader
	nodeapi.Cluster
}

// Handler serves histories, and collects the metrics of services.
type Handler struct {
	Cluster    Cluster
	Containers interface{ List() []executor.Snapshot }
	Recorder   *history.Recorder
	Deploys    *history.Deploys
	Examiner   diagnosis.Examiner
	Log        *slog.Logger
}

// Routes registers the routes.
func (h *Handler) Routes(r httpx.Router) {
	asking := make(httpx.Turns, 2*httpx.LargeRequests) // these wait for other nodes, so they have turns of their own
	r.ManagersOnly().Get("/satl/v1/services/{id}/history", asking.Serve(h.history))
}

// NodeRoutes registers the routes that this node serves to managers.
func (h *Handler) NodeRoutes(r httpx.Router) {
	r.WhileLoading().Get(partPath+"{id}", func(w http.ResponseWriter, r *http.Request) error {
		ids := append(r.URL.Query()[earlierParameter], httpx.PathVar(r, "id"))
		return httpx.WriteJSON(w, http.StatusOK, h.Recorder.Part(ids...))
	})
}

func (h *Handler) history(w http.ResponseWriter, r *http.Request) error {
	svc, err := objects.FindService(r.Context(), h.Cluster, httpx.PathVar(r, "id"))
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(r.Context(), askTimeout)
	defer cancel()
	deploys, earlierIDs := h.Deploys.Of(h.Cluster.Store(), svc.ID)
	parts, errs := nodeapi.AskEach(h.Cluster, h.witnesses(svc), func(n nodeapi.Node) (part history.Part, err error) {
		err = n.Ask(ctx, http.MethodGet, partPath+svc.ID, url.Values{earlierParameter: earlierIDs}, nil, &part)
		return part, err
	})
	out := satl.History{
		ID: svc.ID, Name: svc.Spec.Annotations.Name, Step: history.Step, Points: history.Sum(parts, time.Now()),
		Deploys: deploys, Missing: []string{},
	}
	for _, err := range errs {
		out.Missing = append(out.Missing, err.Error())
	}
	slices.Sort(out.Missing)
	return httpx.WriteJSON(w, http.StatusOK, &out)
}

// witnesses returns the nodes that may have run a service within the hour: all that were not down for the
// whole time. The store keeps too few tasks to narrow that down.
func (h *Handler) witnesses(svc *api.Service) (ids []string) {
	since := loop.Later(time.Now().Add(-history.Span), swarmspec.Time(svc.Meta.CreatedAt))
	h.Cluster.Store().View(func(tx store.ReadTx) {
		for _, n := range storepeek.Nodes(tx) {
			if n.Status.State != api.NodeStatus_DOWN || swarmspec.Time(n.Meta.UpdatedAt).After(since) {
				ids = append(ids, n.ID)
			}
		}
	})
	return ids
}
