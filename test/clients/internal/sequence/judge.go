// SPDX-License-Identifier: BSD-2-Clause

package sequence

import (
	"fmt"
	"slices"
)

// Difference is a fact on which the engines disagree.
type Difference struct {
	Key
	Docker, Satl string
}

func (d Difference) String() string {
	return fmt.Sprintf("%s: %q with Docker, %q with satl", d.Key, d.Docker, d.Satl)
}

// Final reports whether waiting cannot remove the difference.
func (d Difference) Final() bool {
	return slices.Contains([]Aspect{Exit, Output, StartOrder, StopOrder}, d.Aspect)
}

// Judge compares the facts of satl with Docker's, step by step.
type Judge struct {
	project      *Project
	docker, satl Facts             // after the previous step
	lastStarted  map[string]string // by satl, for each service, since the project was last down
	keptFiles    map[string]bool   // the services that a command has stopped while both engines had the same files
}

// NewJudge returns a judge for a project, to which the caller applies the steps.
func NewJudge(p *Project) *Judge {
	return &Judge{project: p, lastStarted: map[string]string{}, keptFiles: map[string]bool{}}
}

// evidence is a difference with its circumstances.
type evidence struct {
	Difference
	step    Step
	satl    Facts
	service *Service // nil unless the subject is one
	before  *Judge
}

// Faults returns the differences after a step that are not intended.
func (j *Judge) Faults(step Step, satl Facts) []Difference {
	var faults []Difference
	for _, key := range keys(step.Docker, satl) {
		e := evidence{Difference{key, step.Docker[key], satl[key]}, step, satl, j.project.service(key.Subject), j}
		if !e.differs() || e.isConsequence() {
			continue
		}
		if !slices.ContainsFunc(intended, func(i intention) bool { return i.covers != nil && i.covers(e) }) {
			faults = append(faults, e.Difference)
		}
	}
	return faults
}

// Advance ends a step that had no faults.
func (j *Judge) Advance(step Step, satl Facts) {
	for _, s := range j.project.Services {
		switch ran := j.satl.Get(Runs, s.Name) != ""; {
		case satl.Get(Runs, s.Name) != "":
			delete(j.keptFiles, s.Name)
		case ran && (step.Is("stop") || step.Is("kill")):
			j.keptFiles[s.Name] = j.docker.Get(Files, s.Name) == j.satl.Get(Files, s.Name)
		}
	}
	j.docker, j.satl = step.Docker, satl
	if j.project.isWholeDown(step) {
		clear(j.lastStarted)
	}
	for key, versions := range satl {
		if key.Aspect == Started {
			j.lastStarted[key.Subject] = versions
		}
	}
}

func (e evidence) differs() bool {
	if e.Aspect == StartOrder || e.Aspect == StopOrder {
		// Where Docker keeps no order, any is right.
		return e.Docker == kept && e.Satl == broken
	}
	return e.Docker != e.Satl
}

// isConsequence reports whether the difference only repeats that the engines run different versions of
// the service, which is judged once, in the step that causes it.
func (e evidence) isConsequence() bool {
	runs := Key{Runs, e.Subject}
	differed := e.before.docker[runs] != e.before.satl[runs]
	switch e.Aspect {
	case Data, Files, Name, Port:
		return e.step.Docker[runs] != e.satl[runs]
	case Started:
		return differed
	case Runs:
		return e.Docker == e.before.docker[runs] && e.Satl == e.before.satl[runs]
	default:
		return false
	}
}
