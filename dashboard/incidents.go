// SPDX-License-Identifier: BSD-2-Clause

package dashboard

import (
	"context"
	"slices"
	"time"

	"satld/api/satl"
	"satld/dashboard/internal/timeline"
)

// mostIncidents limits the incidents on a page that have ended. All that last are shown.
const mostIncidents = 20

// openOccurrences is how many times of an incident are shown at once.
const openOccurrences = 3

// incidents is the section about what has gone wrong during a window.
type incidents struct {
	Window   timeline.Window
	Shown    []incident // those that last, and then the last to end
	More     int
	Crashes  bool // one of them counts crashes
	Warnings []string
}

type incident struct {
	ID, Title, Words string
	Look             satl.State
	Start            moment
	Duration         string
	Ongoing          bool
	Causes           []string
	Recent, Earlier  []occurrence // newest first, if it has begun more than once
}

type occurrence struct{ When, Duration string }

// causeOf returns a cause that quotes no task. The spec to mask it by may be gone.
func causeOf(c satl.Cause) string {
	if c.Problem == satl.Waiting { // it may have the cause of a job
		return "waits for another service or a job"
	}
	return unquoted(c.Problem, c.Text)
}

// incidents returns those of the named service, or for "" all. A deploy that has not failed is only a mark on its line.
func (d *dashboard) incidents(ctx context.Context, window timeline.Window, service string, now time.Time) incidents {
	var list satl.Incidents
	if err := d.get(ctx, "/satl/v1/incidents?"+pastQuery(window, service, now), &list); err != nil {
		return incidents{Window: window, Warnings: []string{err.Error()}}
	}
	var lasting, ended []satl.Incident
	for _, in := range slices.Backward(list.Folded()) {
		switch {
		case in.Kind == satl.FindingDeploy:
		case in.End.IsZero():
			lasting = append(lasting, in)
		default:
			ended = append(ended, in)
		}
	}
	slices.SortStableFunc(ended, func(a, b satl.Incident) int { return b.End.Compare(a.End) })
	section := incidents{Window: window, More: max(len(ended)-mostIncidents, 0), Warnings: list.Warnings}
	for _, in := range slices.Concat(lasting, ended[:len(ended)-section.More]) {
		section.Shown = append(section.Shown, incidentOf(in, list.At.In(now.Location())))
		section.Crashes = section.Crashes || in.Crashes > 0
	}
	return section
}

func incidentOf(in satl.Incident, now time.Time) incident {
	shown := incident{
		ID: in.ID, Title: in.Title, Words: in.Name + " " + in.Stack, Look: lookOfIncident(in),
		Start: moment{in.Start, now}, Duration: timeline.Length(in.Duration), Ongoing: in.End.IsZero(),
	}
	for _, c := range in.Causes {
		shown.Causes = append(shown.Causes, causeOf(c))
	}
	var times []occurrence
	for _, o := range slices.Backward(in.Occurrences) {
		times = append(times, occurrence{moment{o.Start, now}.until(o.End), timeline.Length(o.Duration)})
	}
	open := min(len(times), openOccurrences)
	shown.Recent, shown.Earlier = times[:open], times[open:]
	return shown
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
