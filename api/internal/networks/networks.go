// SPDX-License-Identifier: BSD-2-Clause

// Package networks serves /networks.
package networks

import (
	"context"
	"log/slog"
	"net/http"
	"slices"
	"strings"
	"sync"

	dockernet "github.com/docker/docker/api/types/network"

	"satld/api/internal/admit"
	"satld/api/internal/httpx"
	"satld/cluster/networkops"
	"satld/executor"
	"satld/internal/util/fault"
)

// Containers connects existing containers to networks.
type Containers interface {
	Get(nameOrID string) (executor.Snapshot, error)
	Connect(ctx context.Context, nameOrID string, e executor.Endpoint) error
	Disconnect(ctx context.Context, nameOrID, networkID string) error
}

// Handler serves networks.
type Handler struct {
	Networks   *networkops.Operator
	Joiner     networkops.Joiner
	Containers Containers
	Users      Users
	Admit      *admit.Checker
	Log        *slog.Logger
}

// Routes registers the routes.
func (h *Handler) Routes(r httpx.Router) {
	managers := r.ManagersOnly().AlsoInactive()
	r.Get("/networks", r.Reading.Serve(h.list))
	r.Get("/networks/", r.Reading.Serve(h.list))
	r.Get("/networks/{id:.+}", r.Reading.Serve(h.inspect))
	managers.Post("/networks/create", httpx.WithBody(h.create))
	managers.Instead(h.readOnly, pruneNothing).Post("/networks/prune", h.prune)
	r.Post("/networks/{id:.*}/connect", httpx.WithBody(h.connect))
	r.Post("/networks/{id:.*}/disconnect", httpx.WithBody(h.disconnect))
	managers.Delete("/networks/{id:.*}", h.remove)
}

func (h *Handler) list(w http.ResponseWriter, r *http.Request) error {
	args, err := httpx.ParseFilters(r, "driver", "id", "name", "label", "scope", "type", "dangling")
	if err != nil {
		return err
	}
	dangling, err := args.GetBoolOrDefault("dangling", false)
	if err != nil {
		return fault.Invalid(`invalid value for filter 'dangling', must be "true" (or "1"), or "false" (or "0")`)
	}
	types := args.Get("type")
	for _, t := range types {
		if t != "builtin" && t != "custom" {
			return fault.Invalid("invalid filter: 'type'='%s'", t)
		}
	}
	usage := sync.OnceValue(h.Networks.Usage) // it reads the releases of all stacks
	list := []dockernet.Summary{}
	for _, n := range h.Networks.All() {
		kind := "custom"
		if n.Predefined {
			kind = "builtin"
		}
		switch {
		case args.Contains("driver") && !args.ExactMatch("driver", n.Driver),
			args.Contains("name") && !args.Match("name", n.Name) && (n.Alias == "" || !args.Match("name", n.Alias)),
			args.Contains("id") && !args.Match("id", n.ID),
			args.Contains("label") && !args.MatchKVList("label", n.Labels),
			args.Contains("scope") && !args.ExactMatch("scope", n.Scope),
			len(types) > 0 && !slices.Contains(types, kind),
			args.Contains("dangling") && dangling != usage().Dangling(n):
			continue
		}
		list = append(list, n.Inspect)
	}
	return httpx.WriteJSON(w, http.StatusOK, list)
}

func (h *Handler) inspect(w http.ResponseWriter, r *http.Request) error {
	verbose, err := httpx.QueryStrictBool(r, "verbose")
	if err != nil {
		return err
	}
	scope := r.URL.Query().Get("scope")
	n, err := h.Networks.Find(httpx.PathVar(r, "id"), scope)
	if err != nil {
		return err
	}
	if n.Predefined && scope == networkops.ScopeSwarm {
		// Services refer to the object in the store.
		n.Scope, n.Options, n.Containers = networkops.ScopeSwarm, nil, nil
		n.IPAM = dockernet.IPAM{Config: []dockernet.IPAMConfig{}}
		n.Labels = map[string]string{networkops.PredefinedLabel: "true"}
		return httpx.WriteJSON(w, http.StatusOK, n.Inspect)
	}
	h.Networks.FillEndpoints(n)
	if verbose {
		h.Networks.FillServices(n)
	}
	return httpx.WriteJSON(w, http.StatusOK, n.Inspect)
}

func (h *Handler) create(w http.ResponseWriter, r *http.Request, req dockernet.CreateRequest) error {
	stored, bridge, err := h.Admit.Network(&req)
	if err != nil {
		return err
	}
	if err := h.Networks.Create(r.Context(), stored, bridge); err != nil {
		return err
	}
	return httpx.WriteJSON(w, http.StatusCreated, &dockernet.CreateResponse{ID: stored.ID})
}

func (h *Handler) remove(w http.ResponseWriter, r *http.Request) error {
	n, err := h.Networks.Find(httpx.PathVar(r, "id"), "")
	if err != nil {
		return err
	}
	usersOf := h.Users.elsewhere(r.Context())
	if users := usersOf(n); len(users) > 0 {
		return fault.Forbidden("error while removing network: network %s id %s has active endpoints (%s)", n.Name, n.ID, strings.Join(users, ", "))
	}
	return httpx.NoContent(w, h.Networks.Remove(r.Context(), n.ID))
}

var pruneFilters = []string{"label", "label!", "until"}

// readOnly reports whether this node cannot change the cluster, which has all networks.
func (h *Handler) readOnly(ctx context.Context) bool {
	if h.Joiner.Gate.MustManage(true) != nil { // a worker
		return true
	}
	err := h.Joiner.Gate.Ready(ctx)
	if err != nil {
		h.Log.Warn("pruning no networks", "err", err)
	}
	return err != nil
}

// pruneNothing reports that no network was removed. An error would end `system prune` before it frees any space.
func pruneNothing(w http.ResponseWriter, r *http.Request) error {
	if _, _, err := httpx.PruneFilters(r, pruneFilters...); err != nil {
		return err
	}
	return httpx.WriteJSON(w, http.StatusOK, &dockernet.PruneReport{NetworksDeleted: []string{}})
}

func (h *Handler) prune(w http.ResponseWriter, r *http.Request) error {
	args, until, err := httpx.PruneFilters(r, pruneFilters...)
	if err != nil {
		return err
	}
	usersOf := h.Users.elsewhere(r.Context())
	removed := h.Networks.Prune(r.Context(), func(n *networkops.Network) bool {
		oldEnough := until.IsZero() || !n.Created.After(until)
		return oldEnough && httpx.MatchesPrune(args, n.Labels) && len(usersOf(n)) == 0
	})
	return httpx.WriteJSON(w, http.StatusOK, &dockernet.PruneReport{NetworksDeleted: removed})
}

func (h *Handler) connect(_ http.ResponseWriter, r *http.Request, req dockernet.ConnectOptions) error {
	n, err := h.Joiner.Join(r.Context(), httpx.PathVar(r, "id"))
	if err != nil {
		return err
	}
	if n.Host {
		return admit.ErrHostNetwork
	}
	c, err := h.container(req.Container)
	if err != nil {
		return err
	}
	e, err := admit.Endpoint(n, req.EndpointConfig)
	if err != nil {
		return err
	}
	return h.Containers.Connect(r.Context(), c.ID, e)
}

// disconnect removes a container from a network. Force makes no difference: Docker uses it to
// remove endpoints that have lost their container, which do not exist here.
func (h *Handler) disconnect(_ http.ResponseWriter, r *http.Request, req dockernet.DisconnectOptions) error {
	// Not with Joiner.Join, which would create the bridge.
	n, err := h.Networks.Find(httpx.PathVar(r, "id"), "")
	if err != nil {
		return err
	}
	if n.IsHost() {
		return admit.ErrHostNetwork
	}
	c, err := h.container(req.Container)
	if err != nil {
		return err
	}
	return h.Containers.Disconnect(r.Context(), c.ID, n.ID)
}

func (h *Handler) container(name string) (executor.Snapshot, error) {
	if name == "" {
		return executor.Snapshot{}, fault.Invalid(`invalid name or ID supplied: ""`)
	}
	return h.Containers.Get(name)
}
