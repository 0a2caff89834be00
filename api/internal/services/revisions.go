// SPDX-License-Identifier: BSD-2-Clause

package services

import (
	"cmp"
	"fmt"
	"net/http"

	"github.com/distribution/reference"
	"github.com/docker/docker/api/types/swarm"
	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/api/internal/admit"
	"satld/api/internal/httpx"
	"satld/api/satl"
	"satld/cluster/objects"
	"satld/internal/model/revision"
	"satld/internal/util/fault"
	"satld/orchestrator"
	"satld/swarmspec"
)

func (h *Handler) historyOf(s *api.Service) (history revision.History, err error) {
	h.Cluster.Store().View(func(tx store.ReadTx) { history = orchestrator.Revisions(tx, s.ID) })
	if history == nil {
		return nil, fault.NotFound("service %s not found", s.Spec.Annotations.Name)
	}
	return history, nil
}

func (h *Handler) revisions(w http.ResponseWriter, r *http.Request) error {
	svc, err := objects.FindService(r.Context(), h.Cluster, httpx.PathVar(r, "id"))
	if err != nil {
		return err
	}
	history, err := h.historyOf(svc)
	if err != nil {
		return err
	}
	return httpx.WriteJSON(w, http.StatusOK, h.renderRevisions(svc, history))
}

func (h *Handler) renderRevisions(s *api.Service, history revision.History) (out []satl.Revision) {
	var running map[uint64]uint64
	h.Cluster.Store().View(func(tx store.ReadTx) { running = orchestrator.RunningTasks(tx, s.ID, history) })
	for i, r := range history {
		shown := satl.Revision{
			Number: r.Number, CreatedAt: r.Created, Outcome: satl.Outcome(r.Outcome), Reason: fault.Line(r.Reason),
			Current: &history[i] == history.Current(), Stable: &history[i] == history.Stable(),
			Running: running[r.Number], Image: objects.ImageOf(r.Spec.Task), Changes: append([]string{}, r.Changes...),
		}
		if c := r.Spec.Task.GetContainer(); c != nil {
			shown.LocalImage = c.PullOptions != nil && c.PullOptions.RegistryAuth == swarmspec.FromCluster
			shown.SecretIDs, shown.ConfigIDs = fileIDs(r.Spec)
		}
		out = append(out, shown)
	}
	return out
}

// fileIDs returns the IDs of the secrets and configs of a spec that has a container.
func fileIDs(spec *api.ServiceSpec) (secrets, configs []string) {
	for _, s := range spec.Task.GetContainer().Secrets {
		secrets = append(secrets, s.SecretID)
	}
	for _, c := range spec.Task.GetContainer().Configs {
		configs = append(configs, c.ConfigID)
	}
	return secrets, configs
}

// preview says what an update would change.
func (h *Handler) preview(w http.ResponseWriter, r *http.Request, spec swarm.ServiceSpec) error {
	current, err := objects.FindService(r.Context(), h.Cluster, httpx.PathVar(r, "id"))
	if err != nil {
		return err
	}
	change, err := h.Admit.Service(r.Context(), spec, current, admit.Part)
	if err != nil {
		return err
	}
	preview, err := change.Preview()
	return httpx.Result(w, preview, err)
}

// rollBack returns a service to one of its revisions. It keeps its number of replicas.
func (h *Handler) rollBack(w http.ResponseWriter, r *http.Request, in satl.RollbackService) error {
	current, err := objects.FindService(r.Context(), h.Cluster, httpx.PathVar(r, "id"))
	if err != nil {
		return err
	}
	history, err := h.historyOf(current)
	if err != nil {
		return err
	}
	name, target := current.Spec.Annotations.Name, history.Numbered(in.Revision)
	if target == nil {
		return fault.NotFound("service %s has no revision %d: see 'satl service versions %[1]s'", name, in.Revision)
	}
	if target == history.Current() {
		return fault.Conflict("revision %d is the current one of service %s", in.Revision, name)
	}
	spec := target.Spec.Copy()
	if spec.GetReplicated() != nil {
		spec.Mode = current.Spec.Mode
	}
	warnings, err := h.restore(r, current, spec)
	if err != nil {
		return fmt.Errorf("return service %s to revision %d: %w", name, in.Revision, err)
	}
	return httpx.WriteJSON(w, http.StatusOK, swarm.ServiceUpdateResponse{Warnings: warnings})
}

// restore stores an earlier spec as it was, if it would be admitted today.
func (h *Handler) restore(r *http.Request, current *api.Service, spec *api.ServiceSpec) (warnings []string, err error) {
	shown, err := renderService(&api.Service{Spec: *spec.Copy()})
	if err != nil {
		return nil, err
	}
	change, err := h.Admit.Service(r.Context(), shown.Spec, current, admit.Reuse)
	if err != nil {
		return nil, err
	}
	req := &api.UpdateServiceRequest{ServiceID: current.ID, Spec: spec, Rollback: revision.Restore}
	auth := restoredAuth(spec.Task.GetContainer(), current.Spec.Task.GetContainer())
	return change.Warnings.Lines(), h.Writer.Update(r.Context(), req, objects.ServiceVersion(current), auth, "")
}

// restoredAuth returns the credentials for the image of an earlier spec. Its own may have expired, so it gets
// the current ones if these are for the same registry.
func restoredAuth(earlier, current *api.ContainerSpec) string {
	auth := func(c *api.ContainerSpec) string {
		return cmp.Or(c.PullOptions, &api.ContainerSpec_PullOptions{}).RegistryAuth
	}
	registry := func(c *api.ContainerSpec) string {
		named, err := reference.ParseNormalizedNamed(c.Image)
		if err != nil || auth(c) == swarmspec.FromCluster {
			return ""
		}
		return reference.Domain(named)
	}
	if registry(earlier) != "" && registry(earlier) == registry(current) {
		return cmp.Or(auth(current), auth(earlier))
	}
	return auth(earlier)
}
