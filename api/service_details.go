// SPDX-License-Identifier: BSD-2-Clause

package api

import (
	"net/http"
	"time"

	"satld/api/satl"
	"satld/cluster"
)

// serviceDetailHandler serves details of services for which Docker's API has no fields.
type serviceDetailHandler struct {
	cluster interface {
		clusterReader
		FailureReports(serviceID string) ([]cluster.FailureReport, error)
	}
}

func (h *serviceDetailHandler) routes(r routes) {
	r = r.managersOnly()
	r.get("/satl/v1/services/{id}", r.reading.serve(h.details))
	r.get("/satl/v1/services/{id}/versions", r.reading.serve(h.versions))
}

// details returns the effective probe and the restart budget of a service.
func (h *serviceDetailHandler) details(w http.ResponseWriter, r *http.Request) error {
	view, err := viewNamed(r, h.cluster)
	if err != nil {
		return err
	}
	shown, err := renderService(view.service)
	if err != nil {
		return err
	}
	out := satl.Service{
		ID: shown.ID, Name: shown.Spec.Name, Version: shown.Version.Index, Update: shown.UpdateStatus,
		FailOpen: shown.Spec.Labels["satl.traffic.fail-open"] == "true",
		Budget:   budgetOf(view, time.Now()),
	}
	if shown.Spec.TaskTemplate.ContainerSpec == nil { // not a container, so no probe
		return writeJSON(w, http.StatusOK, &out)
	}
	if out.Explain, err = explain(&shown.Spec); err != nil {
		// An older version stored the spec, and this one would refuse it. The service
		// continues.
		out.Explain = satl.Explanation{Warnings: []string{errorText(err)}, Table: []satl.Row{}}
	}
	return writeJSON(w, http.StatusOK, &out)
}
