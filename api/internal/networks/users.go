// SPDX-License-Identifier: BSD-2-Clause

package networks

import (
	"context"
	"log/slog"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/moby/swarmkit/v2/api"

	"satld/api/internal/httpx"
	"satld/cluster/networkops"
	"satld/cluster/nodeapi"
	"satld/cluster/objects"
	"satld/executor"
)

const (
	// usersPath is where a node answers with its usersByNetwork.
	usersPath = "/satl/v1/network-users"
	// askTimeout is how long a removal waits for other nodes.
	askTimeout = 2 * time.Second
)

// Users finds the containers of other nodes that use a bridge network. The store knows only the users of overlay networks.
type Users struct {
	Cluster interface {
		nodeapi.Cluster
		NodeID() string
	}
	Containers interface{ List() []executor.Snapshot } // of this node
	Log        *slog.Logger
}

// usersByNetwork has the names of running containers without a task, by network ID.
type usersByNetwork map[string][]string

// NodeRoutes registers the route that this node serves to managers.
func (u Users) NodeRoutes(r httpx.Router) {
	r.WhileLoading().Get(usersPath, func(w http.ResponseWriter, _ *http.Request) error {
		return httpx.WriteJSON(w, http.StatusOK, u.local())
	})
}

func (u Users) local() usersByNetwork {
	users := usersByNetwork{}
	for _, c := range u.Containers.List() {
		if c.TaskID != "" {
			continue // its service keeps the network
		}
		for _, at := range c.Networks {
			users[at.NetworkID] = append(users[at.NetworkID], c.Name)
		}
	}
	return users
}

// elsewhere returns a function that lists the users of a bridge network on other nodes. It asks these at most once.
func (u Users) elsewhere(ctx context.Context) func(*networkops.Network) []string {
	users := sync.OnceValue(func() usersByNetwork { return u.askManagers(ctx) })
	return func(n *networkops.Network) []string {
		if n.Predefined || n.Scope != networkops.ScopeLocal {
			return nil
		}
		return slices.Sorted(slices.Values(users()[n.ID]))
	}
}

// askManagers returns the users on other managers, as "NAME on node HOST". Workers do not know bridge networks.
// A manager that is lost or too old to answer prevents no removal: its containers keep their bridge anyway.
func (u Users) askManagers(ctx context.Context) usersByNetwork {
	var others []string
	for _, n := range objects.Nodes(u.Cluster) {
		if n.Role == api.NodeRoleManager && n.ID != u.Cluster.NodeID() {
			others = append(others, n.ID)
		}
	}
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	type answer struct {
		host  string
		users usersByNetwork
	}
	answers, errs := nodeapi.AskEach(u.Cluster, others, func(n nodeapi.Node) (answer, error) {
		a := answer{host: n.Host()}
		err := n.Ask(ctx, http.MethodGet, usersPath, nil, nil, &a.users)
		return a, err
	})
	for _, err := range errs {
		u.Log.Warn("cannot ask a manager which networks it uses", "err", err)
	}
	all := usersByNetwork{}
	for _, a := range answers {
		for id, names := range a.users {
			for _, name := range names {
				all[id] = append(all[id], name+" on node "+a.host)
			}
		}
	}
	return all
}
