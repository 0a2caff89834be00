// SPDX-License-Identifier: BSD-2-Clause

package dashboard

import (
	"cmp"
	"context"
	"net/url"
	"slices"
	"time"

	"github.com/containerd/errdefs"

	"satld/api/satl"
)

// mostIncidents limits the incidents on a page. Deploys make room for problems.
const mostIncidents = 20

// incidents is the section about the last 24 hours.
type incidents struct {
	Shown    []incident // newest first
	More     int
	Warnings []string
}

type incident struct {
	ID, Title, Words string
	Look             satl.State
	Start            moment
	Duration         time.Duration
	Ongoing          bool
	Causes           []string
}

// unquoted replaces the causes that may quote a task's command or error. The spec to mask them by may be gone.
var unquoted = map[satl.ProblemKind]string{
	satl.StartFails:    "cannot be started",
	satl.ProbeCommand:  "its probe cannot run",
	satl.Withdrawn:     "withdrawn from traffic",
	satl.Waiting:       "waits for another service or a job",
	satl.RolloutPaused: "the rollout is paused after a failure",
}

// incidents returns those of the named services, or else all.
func (d *dashboard) incidents(ctx context.Context, services ...string) incidents {
	var list satl.Incidents
	switch err := d.API(ctx, "/satl/v1/incidents?"+url.Values{"service": services}.Encode(), &list); {
	case errdefs.IsNotFound(err): // an earlier release
		return incidents{}
	case err != nil:
		return incidents{Warnings: []string{err.Error()}}
	}
	list.Incidents = list.Folded()
	section := incidents{More: max(len(list.Incidents)-mostIncidents, 0), Warnings: list.Warnings}
	excess := section.More
	kept := slices.DeleteFunc(list.Incidents, func(in satl.Incident) bool {
		if excess == 0 || in.Kind != satl.FindingDeploy {
			return false
		}
		excess--
		return true
	})
	for _, in := range slices.Backward(kept[excess:]) {
		shown := incident{
			ID: in.ID, Title: in.Title, Words: in.Name + " " + in.Stack, Look: lookOfIncident(in),
			Start: moment{in.Start, list.At}, Duration: in.Duration.Round(time.Second), Ongoing: in.End.IsZero(),
		}
		for _, c := range in.Causes {
			shown.Causes = append(shown.Causes, cmp.Or(unquoted[c.Problem], c.Text))
		}
		section.Shown = append(section.Shown, shown)
	}
	return section
}

func lookOfIncident(in satl.Incident) satl.State {
	switch {
	case in.Kind == satl.FindingDeploy, in.Kind == satl.FindingAddress:
		return satl.Updating
	case in.Downtime > 0:
		return satl.Down
	}
	return satl.Degraded
}
