// SPDX-License-Identifier: BSD-2-Clause

package dashboard

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"satld/api/satl"
	"satld/dashboard/internal/timeline"
)

// mostPorts limits the routes and ports in a row. The page of the service has all.
const mostPorts = 3

// row is a service in the list of the overview.
type row struct {
	ID, Name, URL string
	Look          look
	Status        string // "healthy 2/2 · 1 note"
	Ports         string
	Words         string         // for the filter
	Line          *timeline.Line // may be nil
}

// look is the word for how a service is, and the class with its colour and shape: a satl.State, a satl.Idle or lookRunning.
type look string

const lookRunning look = "running"

// jobRuns reports whether a service is a job during a run that has not failed. It is neither healthy nor being updated.
func jobRuns(s satl.Diagnosis) bool { return s.Job && s.Idle == "" && !s.State.Broken() }

func lookOfService(s satl.Diagnosis) look {
	if jobRuns(s) {
		return lookRunning
	}
	return cmp.Or(look(s.Idle), look(s.State))
}

func rowOf(s satl.Diagnosis, a availability, now time.Time) row {
	r := row{ID: s.ID, Name: s.Name, URL: pageURL(s.Name, a.Window), Look: lookOfService(s), Line: a.lineOf(s)}
	switch {
	case s.Idle != "":
		r.Status = string(s.Idle)
	case s.Job:
		r.Status = string(r.Look) + " job"
	default:
		r.Status = fmt.Sprintf("%s %d/%d", s.State, s.ServingReplicas(), s.Desired)
	}
	if s.Idle != "" && !s.NextRun.IsZero() {
		r.Status += " · next run " + moment{s.NextRun, now}.Minute()
	}
	if n := len(s.Notes); n == 1 {
		r.Status += " · 1 note"
	} else if n > 1 {
		r.Status += fmt.Sprintf(" · %d notes", n)
	}
	entrances := slices.Concat(s.Routes, s.Ports)
	r.Ports = strings.Join(entrances[:min(len(entrances), mostPorts)], ", ")
	if more := len(entrances) - mostPorts; more > 0 {
		r.Ports += fmt.Sprintf(" and %d more", more)
	}
	r.Words = strings.Join(append([]string{s.Name, s.Stack, string(r.Look)}, entrances...), " ")
	return r
}
