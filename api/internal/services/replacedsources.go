// SPDX-License-Identifier: BSD-2-Clause

package services

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/moby/swarmkit/v2/api"

	"satld/api/internal/admit"
	"satld/api/internal/httpx"
	"satld/api/satl"
	"satld/cluster/nodeapi"
	"satld/cluster/objects"
	"satld/internal/model/remedy"
)

const (
	// replacedPath is where a node answers with the replacedSources of some services.
	replacedPath = "/satl/v1/replaced-sources"
	// replacedTimeout is how long a deploy waits for them.
	replacedTimeout = 2 * time.Second
)

// replacedSource is a path of a node whose earlier file a task still has mounted.
type replacedSource struct{ ServiceID, Path, Node string }

func (h *Handler) serveReplaced(w http.ResponseWriter, r *http.Request, serviceIDs []string) error {
	return httpx.WriteJSON(w, http.StatusOK, h.replacedHere(r.Context(), serviceIDs))
}

// replacedHere returns the replaced sources of this node's tasks, or none if a file server does not answer in time.
func (h *Handler) replacedHere(ctx context.Context, serviceIDs []string) []replacedSource {
	done := make(chan []replacedSource, 1)
	go func() {
		var found []replacedSource
		for _, c := range h.Containers.List() {
			if c.TaskID == "" || c.Stopping || !slices.Contains(serviceIDs, c.ServiceID) {
				continue
			}
			for _, path := range c.ReplacedSources() {
				found = append(found, replacedSource{c.ServiceID, path, h.Admit.NodeName})
			}
		}
		done <- found
	}()
	select {
	case found := <-done:
		return found
	case <-ctx.Done():
		h.Log.Warn("cannot compare bind mounts with their sources", "err", ctx.Err())
		return nil
	}
}

// replacedSources asks the nodes that run tasks of some services.
func (h *Handler) replacedSources(serviceIDs []string) []replacedSource {
	ctx, cancel := context.WithTimeout(context.Background(), replacedTimeout)
	defer cancel()
	var others []string
	for _, t := range objects.Tasks(h.Cluster) {
		runs := t.Status.State == api.TaskStateRunning && t.DesiredState == api.TaskStateRunning
		if runs && t.NodeID != h.Examiner.Cluster.NodeID() && slices.Contains(serviceIDs, t.ServiceID) && !slices.Contains(others, t.NodeID) {
			others = append(others, t.NodeID)
		}
	}
	here := h.replacedHere(ctx, serviceIDs)
	answers, errs := nodeapi.AskEach(h.Examiner.Cluster, others, func(n nodeapi.Node) (found []replacedSource, err error) {
		err = n.Ask(ctx, http.MethodPost, replacedPath, nil, serviceIDs, &found)
		return found, err
	})
	for _, err := range errs { // such as that of a release before 0.8.0
		h.Log.Warn("cannot ask a node about its bind mounts", "err", err)
	}
	return append(here, slices.Concat(answers...)...)
}

// replacedSourceWarnings names the bind mounts that show an outdated file to tasks which a deploy leaves running.
func (h *Handler) replacedSourceWarnings(changes []*admit.Change) (warnings admit.Warnings) {
	var serviceIDs []string
	byID := map[string]*admit.Change{}
	for _, c := range changes {
		binds := slices.ContainsFunc(c.Next.Task.GetContainer().Mounts, func(m api.Mount) bool { return m.Type == api.MountTypeBind })
		if binds && c.Current != nil {
			serviceIDs, byID[c.Current.ID] = append(serviceIDs, c.Current.ID), c
		}
	}
	if len(serviceIDs) == 0 {
		return nil
	}
	for _, source := range h.replacedSources(serviceIDs) {
		c := byID[source.ServiceID]
		if c == nil {
			continue
		}
		if preview, err := c.Preview(); err != nil || preview.Restarts { // the write reports the error
			continue
		}
		name := c.Next.Annotations.Name
		text := fmt.Sprintf("%s on node %s has been replaced, but service %s still sees the earlier one. To apply the change, run %s",
			source.Path, source.Node, name, remedy.For(name, c.Next.Annotations.Labels).Restart())
		warnings = append(warnings, admit.Say(satl.WarningLoss, name, text)...)
	}
	slices.SortFunc(warnings, func(a, b satl.Warning) int { return strings.Compare(a.String(), b.String()) })
	return slices.CompactFunc(warnings, satl.Warning.Equal)
}
