// SPDX-License-Identifier: BSD-2-Clause

package services

import (
	"cmp"
	"net/http"
	"slices"
	"time"

	"github.com/docker/docker/api/types/swarm"
	"github.com/moby/swarmkit/v2/api"

	"satld/api/internal/httpx"
	"satld/api/satl"
	"satld/cluster"
	"satld/cluster/objects"
	"satld/internal/model/revision"
	"satld/orchestrator"
)

// versions lists the known versions of a service, with reports about failed
// rollouts.
func (h *Handler) versions(w http.ResponseWriter, r *http.Request) error {
	view, err := viewNamed(r, h.Cluster)
	if err != nil {
		return err
	}
	reports, err := h.Cluster.FailureReports(view.Service.ID)
	if err != nil {
		return err
	}
	shown, err := renderService(view.Service)
	if err != nil {
		return err
	}
	history, err := h.historyOf(view.Service)
	if err != nil {
		return err
	}
	versions := versionsOf(view, reports, shown.UpdateStatus)
	for i, v := range versions {
		if r := history.Having(v.Version - 1); r != nil {
			versions[i].Revision = r.Number
		}
		for j, report := range v.Reports {
			v.Reports[j].Revision = revisionAt(history, versions[i].Revision, report.At)
		}
		if v.Version == shown.Version.Index {
			versions[i].Revision = history.Current().Number // a rollback has restored the version of an earlier one
		}
	}
	return httpx.WriteJSON(w, http.StatusOK, &satl.Versions{
		ID: view.Service.ID, Name: view.Service.Spec.Annotations.Name, Versions: versions, Revisions: h.renderRevisions(view.Service, history),
	})
}

// revisionAt returns the last rollback to a revision before a time, or else that revision.
func revisionAt(history revision.History, number uint64, at time.Time) uint64 {
	for _, r := range slices.Backward(history) {
		if number != 0 && r.Returns == number && r.Created.Before(at) {
			return r.Number
		}
	}
	return number
}

// versionsOf returns the versions of a service, newest first: those of its current
// and previous spec, of its tasks and of its reports.
func versionsOf(view objects.ServiceView, reports []cluster.FailureReport, update *swarm.UpdateStatus) []satl.Version {
	known := make(map[uint64]*satl.Version)
	note := func(version uint64, state, image string) *satl.Version {
		v := known[version]
		if v == nil {
			v = &satl.Version{Version: version, State: state, Image: image, Reports: []satl.Report{}}
			known[version] = v
		}
		return v
	}
	svc := view.Service
	note(objects.ServiceVersion(svc), "current", objects.ImageOf(svc.Spec.Task)).Update = update
	if svc.PreviousSpec != nil {
		note(objects.ClientVersion(svc.PreviousSpecVersion), "previous", objects.ImageOf(svc.PreviousSpec.Task))
	}
	for _, t := range view.Tasks {
		version := objects.ClientVersion(orchestrator.SpecVersion(t))
		if !orchestrator.IsOutdated(t, svc, view.Nodes[t.NodeID]) {
			version = objects.ServiceVersion(svc) // the changes since then, such as scaling, do not affect the task
		}
		v := note(version, "earlier", objects.ImageOf(t.Spec))
		if t.Status.State == api.TaskStateRunning {
			v.Running++
		}
	}
	for _, r := range reports {
		v := note(r.Version+1, "earlier", r.Image)
		v.Failed = true
		v.Reports = append(v.Reports, satl.Report{
			TaskID: r.TaskID, Slot: r.Slot, NodeID: r.NodeID, Node: view.Host(r.NodeID), At: r.At, Record: r.Payload,
		})
	}
	out := make([]satl.Version, 0, len(known))
	for _, v := range known {
		out = append(out, *v)
	}
	slices.SortFunc(out, func(a, b satl.Version) int { return cmp.Compare(b.Version, a.Version) })
	return out
}
