// SPDX-License-Identifier: BSD-2-Clause

package api

import (
	"context"
	"log/slog"
	"net/http"
	"slices"
	"sync"

	dockernet "github.com/docker/docker/api/types/network"

	"satld/network"
)

// networkHandler serves /networks. Its mutex keeps sweep from removing the bridge
// of a network that is being created.
type networkHandler struct {
	cluster interface {
		clusterStore
		clusterNetworks
		clusterFounder
		Manager() bool
	}
	networks   Networks
	containers networkContainers
	catalog    *networkCatalog
	joiner     *networkJoiner
	log        *slog.Logger
	mu         sync.Mutex
}

// Networks manages the bridges of this node.
type Networks interface {
	bridgeLister
	// Ensure creates the bridge of a network if it is missing. It chooses a subnet
	// if n has none, and refuses one that is in use (ErrConflict).
	Ensure(ctx context.Context, n network.Network) (network.Network, error)
	// Remove deletes the bridge of a network, unless containers are attached to
	// it (ErrConflict).
	Remove(ctx context.Context, id string) error
}

type bridgeLister interface {
	Get(id string) (network.Network, bool)
	List() []network.Network
}

func (h *networkHandler) routes(r routes) {
	managers := r.managersOnly().alsoInactive()
	r.get("/networks", r.reading.serve(h.list))
	r.get("/networks/", r.reading.serve(h.list))
	r.get("/networks/{id:.+}", r.reading.serve(h.inspect))
	managers.post("/networks/create", h.create)
	managers.post("/networks/prune", h.prune)
	r.post("/networks/{id:.*}/connect", h.connect)
	r.post("/networks/{id:.*}/disconnect", h.disconnect)
	managers.del("/networks/{id:.*}", h.remove)
}

func (h *networkHandler) list(w http.ResponseWriter, r *http.Request) error {
	args, err := parseFilters(r, "driver", "id", "name", "label", "scope", "type", "dangling")
	if err != nil {
		return err
	}
	dangling, err := args.GetBoolOrDefault("dangling", false)
	if err != nil {
		return errInvalid(`invalid value for filter 'dangling', must be "true" (or "1"), or "false" (or "0")`)
	}
	types := args.Get("type")
	for _, t := range types {
		if t != "builtin" && t != "custom" {
			return errInvalid("invalid filter: 'type'='%s'", t)
		}
	}
	usage := h.usage()
	list := []dockernet.Summary{}
	for _, n := range h.catalog.all() {
		kind := "custom"
		if n.predefined {
			kind = "builtin"
		}
		switch {
		case args.Contains("driver") && !args.ExactMatch("driver", n.Driver),
			args.Contains("name") && !args.Match("name", n.Name) && (n.alias == "" || !args.Match("name", n.alias)),
			args.Contains("id") && !args.Match("id", n.ID),
			args.Contains("label") && !args.MatchKVList("label", n.Labels),
			args.Contains("scope") && !args.ExactMatch("scope", n.Scope),
			len(types) > 0 && !slices.Contains(types, kind),
			args.Contains("dangling") && dangling != (!n.predefined && !n.Ingress && usage.unused(n.ID)):
			continue
		}
		list = append(list, n.Inspect)
	}
	return writeJSON(w, http.StatusOK, list)
}

func (h *networkHandler) inspect(w http.ResponseWriter, r *http.Request) error {
	verbose, err := queryStrictBool(r, "verbose")
	if err != nil {
		return err
	}
	scope := r.URL.Query().Get("scope")
	n, err := h.catalog.find(pathVar(r, "id"), scope)
	if err != nil {
		return err
	}
	if n.predefined && scope == scopeSwarm {
		// Services refer to the object in the store.
		n.Scope, n.Options, n.Containers = scopeSwarm, nil, nil
		n.IPAM = dockernet.IPAM{Config: []dockernet.IPAMConfig{}}
		n.Labels = map[string]string{predefinedLabel: "true"}
		return writeJSON(w, http.StatusOK, n.Inspect)
	}
	h.fillEndpoints(n)
	if verbose {
		h.fillServices(n)
	}
	return writeJSON(w, http.StatusOK, n.Inspect)
}
