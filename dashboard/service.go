// SPDX-License-Identifier: BSD-2-Clause

package dashboard

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/containerd/errdefs"

	"satld/api/satl"
	"satld/dashboard/internal/timeline"
)

// mostTasks limits the tasks on a service's page. Those with failures come first.
const mostTasks = 50

// service is the page of a service.
type service struct {
	Node        string
	Alerts      []string // about the cluster
	Warnings    []string // likewise
	Overview    string   // its address
	Service     diagnosis
	Look        look
	NextRun     *moment // may be nil
	Budget      satl.Budget
	Probed      bool
	FailingOpen bool
	Locked      bool // the tasks are shown without their errors and output
	Tasks       []task
	MoreTasks   int

	// A section that cannot be read has an error, and the page shows the others.
	Availability availability
	Line         *timeline.Line // may be nil
	Hour         hour
	HourErr      error
	Revision     uint64 // the current one; 0 if it is not known
	Versions     []version
	VersionsErr  error
	Incidents    incidents
}

func (service) template() string { return "service" }

// Title returns the text of the browser's tab.
func (s service) Title() string { return fmt.Sprint(s.Service.Name, " ", s.Look) }

type task struct {
	ID, Name, Node, State, Verdict string
	Look                           satl.State
	Since                          moment
	Serving, Canary, Standby       bool
	Notes                          []string
	Results                        []results
}

// results are the last ones of one probe of a task.
type results struct {
	Name   string  // "" for a task's only probe, unless that is one of readiness
	Probes []probe // oldest first
}

type probe struct {
	ID     string
	Passed bool
	At     moment
	Took   time.Duration
	Output string
}

// version is a revision, or a version of the spec whose revision is not known.
type version struct {
	ID, Title    string
	Running      uint64
	Created      *moment
	Changes      []string
	Image, State string
	Update       string
	Failed       int
	Records      []record
}

// record is the record of a failed deploy. It is the newest of Times in a row with the same detail.
type record struct {
	Times                int
	TaskID, Node, Detail string
	At                   moment
	Quote                quote
}

func (d *dashboard) service(ctx context.Context, name string, window timeline.Window) (page, error) {
	if name == "" {
		return nil, errdefs.ErrNotFound.WithMessage("the address names no service")
	}
	status, err := d.status(ctx, "?service="+url.QueryEscape(name))
	if err != nil {
		return nil, err
	}
	if len(status.Services) == 0 {
		return nil, errdefs.ErrNotFound.WithMessage("service " + name + " not found")
	}
	var (
		s, now   = status.Services[0], status.At
		path     = "/satl/v1/services/" + s.ID
		p        = service{Node: status.Node, Alerts: status.Problems, Warnings: status.Warnings, Overview: pageURL("", window), Look: lookOfService(s)}
		health   satl.Health
		history  satl.History
		versions satl.Versions
		wg       sync.WaitGroup
	)
	// Both wait for other nodes. More than two requests at a time would start ssh for each page.
	wg.Go(func() { p.HourErr = d.get(ctx, path+"/history", &history) })
	err = d.get(ctx, path+"/health", &health)
	wg.Wait()
	if err != nil {
		return nil, err
	}
	p.VersionsErr = d.get(ctx, path+"/versions", &versions)
	p.Availability, p.Incidents = d.availability(ctx, window, s.Name, now), d.incidents(ctx, window, s.Name, now)
	p.Line = p.Availability.lineOf(s)

	if !s.NextRun.IsZero() {
		p.NextRun = &moment{s.NextRun, now}
	}
	p.Hour = hourOf(history, now)
	p.Budget, p.Probed, p.FailingOpen = health.Budget, health.Probed, health.FailingOpen
	slices.SortStableFunc(health.Tasks, func(a, b satl.TaskHealth) int {
		return cmp.Compare(slices.Index(satl.States, lookOfTask(a)), slices.Index(satl.States, lookOfTask(b)))
	})
	p.MoreTasks = max(0, len(health.Tasks)-mostTasks)
	tasks := health.Tasks[:len(health.Tasks)-p.MoreTasks]
	return quoted(ctx, d, s, func(q quoter) service { return p.withQuotes(q, s, tasks, versions, now) }), nil
}

// withQuotes returns the page with the sections that quote tasks.
func (s service) withQuotes(q quoter, d satl.Diagnosis, tasks []satl.TaskHealth, versions satl.Versions, now time.Time) service {
	s.Service, s.Locked = q.diagnosis(d, now), !q.trusted
	for _, t := range tasks {
		s.Tasks = append(s.Tasks, q.task(t, now))
	}
	for _, r := range slices.Backward(versions.Revisions) {
		s.Revision = max(s.Revision, r.Number)
		s.Versions = append(s.Versions, q.revision(r, versions.Versions, now))
	}
	for _, v := range versions.Versions {
		if v.Revision == 0 {
			s.Versions = append(s.Versions, q.version(v, now))
		}
		if last := s.Service.LastFailure; last != nil && q.forgotten(v) && slices.ContainsFunc(v.Reports, func(r satl.Report) bool { return r.TaskID == last.TaskID }) {
			last.Quote = quote{Forgotten: true}
		}
	}
	return s
}

func lookOfTask(t satl.TaskHealth) satl.State {
	failing := t.FailingStreak > 0 || t.Readiness != nil && t.Readiness.FailingStreak > 0
	switch {
	case t.Serving && t.FailOpen, (t.Serving || t.Standby) && failing:
		return satl.Degraded
	case t.Standby:
		return satl.Updating
	case t.Serving, t.State == "complete":
		return satl.Healthy
	case t.Error != "", failing, t.State == "running" && t.DesiredState == "running":
		return satl.Down
	}
	return satl.Updating
}

func (q quoter) task(t satl.TaskHealth, now time.Time) task {
	shown := task{ID: t.ID, Name: t.Name, Node: t.Node, State: t.State, Verdict: t.Verdict, Look: lookOfTask(t), Since: moment{t.Since, now}, Serving: t.Serving, Canary: t.Canary, Standby: t.Standby}
	if t.Standby || !q.trusted { // both quote the last probe
		t.Why, t.Error = "", ""
	}
	if strings.Contains(t.Why, t.Error) {
		t.Error = ""
	}
	shown.Notes = q.lines(slices.DeleteFunc([]string{t.Why, t.Error, t.Flapping}, func(note string) bool { return note == "" || note == t.State }))
	for _, p := range []*satl.TaskHealth{&t, t.Readiness} {
		if p == nil {
			continue
		}
		var s results
		if p.OfReadiness {
			s.Name = "readiness"
		} else if t.Readiness != nil {
			s.Name = "liveness"
		}
		for _, r := range p.Log {
			s.Probes = append(s.Probes, probe{fmt.Sprint(t.ID, "-", s.Name, r.Start.UnixNano()), r.ExitCode == 0, moment{r.End, now}, r.End.Sub(r.Start), q.output(r.Output)})
		}
		if shown.Results = append(shown.Results, s); p.Passes > 0 {
			shown.Notes = append(shown.Notes, fmt.Sprintf("%d of %d passes in a row until it returns", p.Passes, p.ReturnAfter))
		}
	}
	return shown
}

// forgotten reports whether the mask lacks the spec of a version with reports.
func (q quoter) forgotten(v satl.Version) bool {
	return v.State == "earlier" && !slices.ContainsFunc(v.Reports, func(r satl.Report) bool { return q.tasks[r.TaskID] })
}

// revision returns a revision with the records of its versions. It leaves out why an earlier one failed: that
// text may have values which the mask no longer knows.
func (q quoter) revision(r satl.Revision, versions []satl.Version, now time.Time) version {
	shown := version{ID: fmt.Sprint("revision-", r.Number), Title: fmt.Sprint("Revision ", r.Number), Running: r.Running, Changes: r.Changes, Image: r.Image, State: string(r.Outcome)}
	if r.Stable {
		shown.State += ", stable"
	}
	if !r.CreatedAt.IsZero() {
		shown.Created = &moment{r.CreatedAt, now}
	}
	for _, v := range versions {
		if v.Revision == r.Number {
			part := q.version(v, now)
			shown.Failed += part.Failed
			shown.Update, shown.Records = cmp.Or(shown.Update, part.Update), append(shown.Records, part.Records...)
		}
	}
	return shown
}

func (q quoter) version(v satl.Version, now time.Time) version {
	shown := version{ID: fmt.Sprint("version-", v.Version), Title: fmt.Sprint("Version ", v.Version), Running: v.Running, Image: v.Image, State: v.State, Failed: len(v.Reports)}
	if v.Update != nil {
		shown.Update = q.rollout(v.Update.State, v.Update.Message)
	}
	for _, r := range slices.Backward(v.Reports) {
		var told struct { // docs/reference/api.md, "The record of a failed deploy"
			Detail string
			Gate   struct {
				Last    struct{ Output, Body string }
				Console struct{ Lines []string }
			}
		}
		if err := json.Unmarshal(r.Record, &told); err != nil {
			told.Detail = "The record cannot be read: " + err.Error()
		}
		rec := record{Times: 1, TaskID: r.TaskID, Node: r.Node, Detail: cmp.Or(q.output(told.Detail), "The task has failed."), At: moment{r.At, now}, Quote: quote{Forgotten: true}}
		if last := len(shown.Records) - 1; last >= 0 && shown.Records[last].Detail == rec.Detail {
			shown.Records[last].Times++
			continue
		}
		var evidence []string
		if output := strings.TrimSpace(cmp.Or(told.Gate.Last.Output, told.Gate.Last.Body)); output != "" {
			evidence = []string{"probe output: " + output}
		}
		if !q.forgotten(v) {
			rec.Quote = q.quote(evidence, told.Gate.Console.Lines)
		}
		shown.Records = append(shown.Records, rec)
	}
	return shown
}
