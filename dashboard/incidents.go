// SPDX-License-Identifier: BSD-2-Clause

package dashboard

import (
	"context"
	"slices"
	"time"

	"satld/api/satl"
	"satld/dashboard/internal/timeline"
)

// mostIncidents limits the incidents on a page.
const mostIncidents = 20

// incidents is the section about what has gone wrong during a window.
type incidents struct {
	Window   timeline.Window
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

// causeOf returns a cause that quotes no task. The spec to mask it by may be gone.
func causeOf(c satl.Cause) string {
	if c.Problem == satl.Waiting { // it may have the cause of a job
		return "waits for another service or a job"
	}
	return unquoted(c.Problem, c.Text)
}

// incidents returns those of the named service, or for "" all. A deploy that has not failed is only a mark on its line.
func (d *dashboard) incidents(ctx context.Context, window timeline.Window, service string) incidents {
	var list satl.Incidents
	if err := d.get(ctx, "/satl/v1/incidents?"+pastQuery(window, service), &list); err != nil {
		return incidents{Window: window, Warnings: []string{err.Error()}}
	}
	all := slices.DeleteFunc(list.Folded(), func(in satl.Incident) bool { return in.Kind == satl.FindingDeploy })
	section := incidents{Window: window, More: max(len(all)-mostIncidents, 0), Warnings: list.Warnings}
	for _, in := range slices.Backward(all[section.More:]) {
		shown := incident{
			ID: in.ID, Title: in.Title, Words: in.Name + " " + in.Stack, Look: lookOfIncident(in),
			Start: moment{in.Start, list.At}, Duration: in.Duration.Round(time.Second), Ongoing: in.End.IsZero(),
		}
		for _, c := range in.Causes {
			shown.Causes = append(shown.Causes, causeOf(c))
		}
		section.Shown = append(section.Shown, shown)
	}
	return section
}

func lookOfIncident(in satl.Incident) satl.State {
	switch {
	case in.Kind == satl.FindingAddress:
		return satl.Updating
	case in.Downtime > 0:
		return satl.Down
	}
	return satl.Degraded
}
