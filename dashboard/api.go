// SPDX-License-Identifier: BSD-2-Clause

package dashboard

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strings"

	"github.com/containerd/errdefs"
	"github.com/docker/docker/api/types/swarm"

	"satld/api/satl"
)

// API sends a request for a path such as /satl/v1/status to a daemon, and decodes the response into out. It is a GET,
// unless there is a body to POST. The error for status 404 is an errdefs.ErrNotFound.
type API func(ctx context.Context, path string, body, out any) error

func (d *dashboard) get(ctx context.Context, path string, out any) error {
	return d.API(ctx, path, nil, out)
}

// InProcess returns the API that a handler serves.
func InProcess(h http.Handler) API {
	return func(ctx context.Context, path string, body, out any) error {
		method, data := http.MethodGet, new(bytes.Buffer)
		if body != nil {
			method = http.MethodPost
			if err := json.NewEncoder(data).Encode(body); err != nil {
				return err
			}
		}
		req, err := http.NewRequestWithContext(ctx, method, path, data) //nolint:gosec // it is sent nowhere
		if err != nil {
			return err
		}
		req.Header.Set("Content-Type", "application/json")
		w := &recorder{header: http.Header{}, status: http.StatusOK}
		h.ServeHTTP(w, req)
		if err := ctx.Err(); err != nil {
			return fmt.Errorf("satld does not answer: %w", err)
		}
		if w.status == http.StatusOK {
			return json.Unmarshal(w.Bytes(), out)
		}
		var refusal struct{ Message string }
		if json.Unmarshal(w.Bytes(), &refusal) != nil || refusal.Message == "" {
			refusal.Message = http.StatusText(w.status)
		}
		if w.status == http.StatusNotFound {
			return errdefs.ErrNotFound.WithMessage(refusal.Message)
		}
		return errors.New(refusal.Message)
	}
}

// recorder is an http.ResponseWriter that keeps the response.
type recorder struct {
	bytes.Buffer
	header http.Header
	status int
}

func (r *recorder) Header() http.Header    { return r.header }
func (r *recorder) WriteHeader(status int) { r.status = status }

// status returns the status of the cluster, whose clock is in the zone of the pages. On a node that cannot have one,
// the error is a notice.
func (d *dashboard) status(ctx context.Context, query string) (s satl.Status, err error) {
	if d.refused.Load() { // the daemon logs each refusal
		if err := d.checkRole(ctx); err != nil {
			return s, err
		}
	}
	err = d.get(ctx, "/satl/v1/status"+query, &s)
	refused := err != nil && !errdefs.IsNotFound(err)
	if d.refused.Store(refused); refused {
		return s, cmp.Or(d.checkRole(ctx), err)
	}
	s.At = s.At.In(d.Zone)
	return s, err
}

// checkRole returns a notice if the node is no working manager.
func (d *dashboard) checkRole(ctx context.Context) error {
	var info struct{ Swarm swarm.Info }
	if err := d.get(ctx, "/info", &info); err != nil {
		return err
	}
	switch s := info.Swarm; {
	case s.LocalNodeState == swarm.LocalNodeStateLocked:
		return notice{"This manager is locked", "Run `satl swarm unlock` on it.", http.StatusOK}
	case s.LocalNodeState == swarm.LocalNodeStateInactive:
		return notice{"This node is in no cluster", "Create a service, or run `satl swarm init` or `satl swarm join`.", http.StatusOK}
	case s.LocalNodeState == swarm.LocalNodeStateActive && !s.ControlAvailable:
		text := "Only managers know the state of services. Open the dashboard of a manager, or run `satl -H ssh://MANAGER dashboard`."
		var managers []string
		for _, m := range s.RemoteManagers {
			managers = append(managers, m.Addr)
		}
		if len(managers) > 0 {
			text += " This node reaches its managers at " + strings.Join(managers, ", ") + "."
		}
		return notice{"This node is a worker", text, http.StatusOK}
	}
	return nil
}
