// SPDX-License-Identifier: BSD-2-Clause

package services

import (
	"cmp"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/api/defaults"

	"satld/api/internal/admit"
	"satld/api/internal/httpx"
	"satld/api/satl"
	"satld/cluster/objects"
	"satld/internal/model/restart"
	"satld/internal/model/traits"
	"satld/internal/util/fault"
	"satld/orchestrator"
	"satld/swarmspec"
)

// viewNamed returns the view of the service in a request's path.
func viewNamed(r *http.Request, cluster objects.Reader) (objects.ServiceView, error) {
	found, err := objects.FindService(r.Context(), cluster, httpx.PathVar(r, "id"))
	if err != nil {
		return objects.ServiceView{}, err
	}
	return objects.ViewService(cluster, found.ID)
}

// details returns the effective probe and the restart budget of a service.
func (h *Handler) details(w http.ResponseWriter, r *http.Request) error {
	view, err := viewNamed(r, h.Cluster)
	if err != nil {
		return err
	}
	shown, err := renderService(view.Service)
	if err != nil {
		return err
	}
	out := satl.Service{
		ID: shown.ID, Name: shown.Spec.Name, Version: shown.Version.Index, Update: shown.UpdateStatus,
		FailOpen: shown.Spec.Labels["satl.traffic.fail-open"] == "true",
		Budget:   budgetOf(view, time.Now()),
		HasData:  new(traits.OfService(&view.Service.Spec, traits.Current(view.Tasks)...).Stores()),
	}
	if shown.Spec.TaskTemplate.ContainerSpec == nil { // not a container, so no probe
		return httpx.WriteJSON(w, http.StatusOK, &out)
	}
	admitted, err := admit.Spec(&shown.Spec, h.Admit.Images)
	if err == nil {
		out.Explain, err = h.explain(&shown.Spec, admitted, view.Service)
	}
	if err != nil {
		// An older version stored the spec, and this one would refuse it. The service
		// continues.
		out.Explain = satl.Explanation{Warnings: []string{fault.Text(err)}, Table: []satl.Row{}}
	}
	return httpx.WriteJSON(w, http.StatusOK, &out)
}

// budgetOf returns how many restarts a service has left, as numbers and as text.
func budgetOf(v objects.ServiceView, now time.Time) satl.Budget {
	r := cmp.Or(v.Service.Spec.Task.Restart, defaults.Service.Task.Restart)
	b := satl.Budget{
		Condition: conditions[r.Condition], MaxAttempts: r.MaxAttempts, Delay: restart.DefaultDelay,
		Window: swarmspec.Duration(r.Window), Slots: []satl.SlotBudget{},
	}
	if r.Delay != nil {
		b.Delay = swarmspec.Duration(r.Delay)
	}
	var maxUsed uint64
	var exhausted []string
	for _, s := range orchestrator.BudgetOf(v.Service, v.Tasks, now) {
		b.Slots = append(b.Slots, satl.SlotBudget{Slot: s.Slot, NodeID: s.NodeID, Used: s.Used, Exhausted: s.Exhausted})
		maxUsed = max(maxUsed, s.Used)
		if s.Exhausted {
			exhausted = append(exhausted, v.PlaceName(s.Slot, s.NodeID))
		}
	}
	b.Exhausted = len(exhausted) > 0
	b.Text = BudgetText(b, maxUsed, exhausted)
	return b
}

// conditions maps restart conditions to Docker's names.
var conditions = map[api.RestartPolicy_RestartCondition]string{
	api.RestartOnNone: "none", api.RestartOnFailure: "on-failure", api.RestartOnAny: "any",
}

// BudgetText describes a budget. maxUsed is the highest number of attempts used in any
// slot, and exhausted lists the places that have none left.
func BudgetText(b satl.Budget, maxUsed uint64, exhausted []string) string {
	within := ""
	if b.Window > 0 {
		within = fmt.Sprintf(" in %v", b.Window)
	}
	switch {
	case len(exhausted) > 0 && b.MaxAttempts > 0:
		return fmt.Sprintf("restart budget exhausted (%d/%d%s): %s", b.MaxAttempts, b.MaxAttempts, within, strings.Join(exhausted, ", "))
	case len(exhausted) > 0: // the policy has changed since
		return "restart budget exhausted: " + strings.Join(exhausted, ", ")
	case b.Condition == "none":
		return "tasks are never restarted"
	case b.MaxAttempts == 0:
		return fmt.Sprintf("no limit, %d used", maxUsed)
	}
	return fmt.Sprintf("%d of %d attempts used%s", maxUsed, b.MaxAttempts, within)
}
