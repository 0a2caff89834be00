// SPDX-License-Identifier: BSD-2-Clause

package routing

import (
	"context"
	"fmt"
	"net/http"
	"time"

	"satld/api/internal/httpx"
	"satld/internal/model/condition"
	"satld/internal/model/route"
	"satld/swarmspec"
	"satld/traffic/redirect"
)

// nodePath is where a node answers a question with its report.
const nodePath = "/satl/v1/routing/node"

// flushWait is how long a node waits for a write of its packet filter before it reports that it is behind.
const flushWait = time.Second

// maxFailure bounds the text of an error: pfctl can print a line for each rule.
const maxFailure = 300

// Table has the routes of this node. *traffic.Table implements it.
type Table interface {
	Choice(containerID string) (c condition.Choice, known bool)
	Flush(ctx context.Context) error
	WriteFailure() (lasting bool, err error)
}

// Ruleset is the operator's part of the packet filter. *pf.Redirector implements it.
type Ruleset interface {
	// Review renews what the other methods return.
	Review(ctx context.Context) error
	// Problem returns why the ruleset ignores satld's rules or blocks published ports, or "".
	Problem() string
	// Blocked returns those ports.
	Blocked() []redirect.Key
}

// Gateway is the gateway of this node. *gateway.Keeper implements it.
type Gateway interface {
	// Await waits until it serves some routes. The error is that of ctx, or else says why it cannot.
	Await(ctx context.Context, routes []route.Route) error
}

// question is what a manager asks a node.
type question struct {
	Stopping []string      // the IDs of tasks that should get no traffic
	Review   bool          // the last audit of the ruleset may be too old
	Routes   []route.Route `json:",omitempty"` // that the gateway should serve
}

// report is the answer of a node.
type report struct {
	Serving []string       // those of the stopping tasks that still get connections
	Behind  bool           // the packet filter lacks a change
	Failure string         // why the last write has failed
	Lasting bool           // writes have failed for long
	Problem string         // see Ruleset
	Blocked []redirect.Key // likewise

	GatewayBehind  bool   `json:",omitempty"` // it lacks one of the routes
	GatewayFailure string `json:",omitempty"` // why it cannot serve them
}

// NodeRoutes registers the route that this node serves to managers.
func (h *Handler) NodeRoutes(r httpx.Router) {
	r.WhileLoading().Post(nodePath, httpx.WithBody(func(w http.ResponseWriter, r *http.Request, q question) error {
		own, err := h.report(r.Context(), q)
		return httpx.Result(w, own, err)
	}))
}

// report answers a question for this node.
func (h *Handler) report(ctx context.Context, q question) (r report, err error) {
	// First, so that the flush covers the withdrawal of each task that is not listed.
	for _, id := range q.Stopping {
		if c, known := h.Table.Choice(swarmspec.ContainerID(id)); known && c.Picked() && !c.LastResort() {
			r.Serving = append(r.Serving, id)
		}
	}
	flushing, cancel := context.WithTimeout(ctx, flushWait)
	defer cancel()
	r.Behind = h.Table.Flush(flushing) != nil
	if lasting, err := h.Table.WriteFailure(); err != nil {
		r.Behind, r.Failure, r.Lasting = true, fmt.Sprintf("%.*s", maxFailure, err), lasting
	}
	if h.Gateway != nil && !r.Behind {
		if err := h.Gateway.Await(flushing, q.Routes); err != nil && flushing.Err() != nil {
			r.GatewayBehind = true
		} else if err != nil {
			r.GatewayFailure = err.Error()
		}
	}
	if h.Ruleset == nil || r.Behind {
		return r, nil
	}
	if q.Review {
		err = h.Ruleset.Review(ctx)
	}
	r.Problem, r.Blocked = h.Ruleset.Problem(), h.Ruleset.Blocked()
	return r, err
}
