// SPDX-License-Identifier: BSD-2-Clause

package dashboard

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"time"

	"satld/api/satl"
	"satld/dashboard/internal/timeline"
)

const (
	// windowParameter is the one in the address of a page that chooses its window.
	windowParameter = "last"
	// openEvents is how many events of a service are shown at once, and mostEvents how many on request.
	openEvents, mostEvents = 10, 1000
)

// windowNamed returns the window with a name, or the default for "". The error is a notice.
func windowNamed(name string) (timeline.Window, error) {
	if name == "" {
		return timeline.Default, nil
	}
	var names []string
	for _, w := range timeline.Windows {
		if w.Name == name {
			return w, nil
		}
		names = append(names, w.Name)
	}
	text := fmt.Sprintf("The parameter `%s` is %q: want one of %s.", windowParameter, name, strings.Join(names, ", "))
	return timeline.Window{}, notice{"No such period", text, http.StatusBadRequest}
}

// availability has the lines of a page.
type availability struct {
	Window   timeline.Window
	Choices  []choice
	Warnings []string
	Events   events                    // only on the page of a service
	lines    map[string]*timeline.Line // by the IDs of services; nil if the daemon has not told
}

// events has the exact times of a line, newest first.
type events struct {
	Recent, Earlier []event
	More            int
}

type event struct {
	timeline.Event
	When string
}

func eventsOf(t satl.Timeline, now time.Time) events {
	all := timeline.Events(t)
	var shown []event
	for _, e := range all[:min(len(all), mostEvents)] {
		start := moment{e.Start, now}
		if e.End.IsZero() {
			shown = append(shown, event{e, start.Clock()})
		} else {
			shown = append(shown, event{e, start.until(e.End)})
		}
	}
	open := min(len(shown), openEvents)
	return events{shown[:open], shown[open:], len(all) - len(shown)}
}

// choice is a link to the same page with another window.
type choice struct {
	Title, URL string
	Current    bool
}

// Known reports whether the page has lines.
func (a availability) Known() bool { return a.lines != nil }

// Legend returns one bar of each level.
func (availability) Legend() (runs []timeline.Run) {
	for _, l := range timeline.Levels {
		runs = append(runs, timeline.Run{Level: l, To: 1})
	}
	return runs
}

// Marks returns one mark of each kind, for the legend.
func (availability) Marks() (marks []timeline.Mark) {
	for _, r := range timeline.Results {
		marks = append(marks, timeline.Mark{Result: r})
	}
	return marks
}

// availability returns the line of the named service, or for "" those of all.
func (d *dashboard) availability(ctx context.Context, window timeline.Window, service string, now time.Time) availability {
	a := availability{Window: window}
	for _, w := range timeline.Windows {
		a.Choices = append(a.Choices, choice{w.Title, pageURL(service, w), w == window})
	}
	var all satl.Availability
	if err := d.get(ctx, "/satl/v1/availability?"+pastQuery(window, service, now), &all); err != nil {
		a.Warnings = []string{err.Error()}
		return a
	}
	a.Warnings, a.lines = all.Warnings, make(map[string]*timeline.Line, len(all.Services))
	now = all.At.In(now.Location())
	grid := window.Grid(now)
	for _, s := range all.Services {
		a.lines[s.ID] = new(grid.Draw(s))
		if service != "" {
			a.Events = eventsOf(s, now)
		}
	}
	return a
}

// lineOf returns the line of a service, or nil.
func (a availability) lineOf(s satl.Diagnosis) *timeline.Line {
	line := a.lines[s.ID]
	if line != nil && (s.Job || s.Idle == satl.IdleFinished || s.Idle == satl.IdleExited) { // it is not meant to stay up
		line.Percent = ""
	}
	return line
}

// pastQuery returns the query for the incidents or the availability of a service, or for "" of all. The daemon's
// warnings give their times in the zone of the query.
func pastQuery(w timeline.Window, service string, now time.Time) string {
	query := url.Values{"since": {now.Add(-w.Length).Format(time.RFC3339Nano)}}
	if service != "" {
		query.Set("service", service)
	}
	return query.Encode()
}

// pageURL returns the address of a service's page, or for "" of the overview.
func pageURL(service string, w timeline.Window) string {
	path, query := "./", url.Values{}
	if service != "" {
		path = "service"
		query.Set("name", service)
	}
	if w != timeline.Default {
		query.Set(windowParameter, w.Name)
	}
	return (&url.URL{Path: path, RawQuery: query.Encode()}).String()
}
