// SPDX-License-Identifier: BSD-2-Clause

package progress

import (
	"testing"
	"time"

	"github.com/moby/swarmkit/v2/api"

	"satld/api/satl"
	"satld/internal/model/depends"
	"satld/internal/model/dockerlabel"
)

// second returns a time of a deploy that began at second 0.
func second(n int) time.Time { return time.Unix(1e6+int64(n), 0) }

// downAt returns a new service that is down at a second, and that the leader has last found broken at another, if any.
// Its next task starts.
func downAt(now int, kind satl.ProblemKind, broken ...int) *Service {
	s := &Service{Outcome: Outcome{Result: satl.ResultPending}}
	s.Seen = Sight{Now: second(now), Waited: second(now).Sub(second(0))}
	s.Seen.Diagnosis = &satl.Diagnosis{State: satl.Down, Since: second(0), Problem: &satl.Problem{Kind: kind}, Verdict: &satl.Verdict{}}
	for _, at := range broken {
		s.Seen.Diagnosis.Verdict.BrokenAt = second(at)
		failure := api.TaskStatus{State: api.TaskStateFailed, Timestamp: stampOf(second(at))}
		s.Seen.Tasks = append(s.Seen.Tasks, &api.Task{Meta: api.Meta{CreatedAt: stampOf(second(at - 5))}, Slot: 1, Status: failure})
	}
	s.Seen.Tasks = append(s.Seen.Tasks, &api.Task{Slot: 1, Status: api.TaskStatus{State: api.TaskStateStarting}})
	return s
}

// servingSince returns a service that has succeeded.
func servingSince(at int, probe ...string) *Service {
	task := &api.Task{Status: api.TaskStatus{State: api.TaskStateRunning, Timestamp: stampOf(second(at))}}
	d := &satl.Diagnosis{Probed: len(probe) > 0 && probe[0] != "NONE"}
	return &Service{Outcome: Outcome{Result: satl.ResultServing}, Seen: Sight{Tasks: []*api.Task{task}, Diagnosis: d}}
}

func TestGiveUpOnOneService(t *testing.T) {
	tentative := func(s *Sight) { s.Diagnosis.Problem.Tentative = true }
	degraded := func(s *Sight) { s.Diagnosis.State = satl.Degraded }
	job := func(attempts uint64) func(*Sight) {
		return func(s *Sight) {
			s.Service.JobStatus, s.Service.Spec.Task.Restart = &api.JobStatus{}, &api.RestartPolicy{MaxAttempts: attempts}
		}
	}
	rollsOut := func(s *Sight) { s.Diagnosis.Rollout = &satl.Rollout{State: "updating"} }
	noVerdict := func(s *Sight) { s.Diagnosis.Verdict = nil }
	for name, c := range map[string]struct {
		service *Service
		edit    func(*Sight)
		want    bool
	}{
		"a missing variable":                  {downAt(11, satl.Exits, 11), nil, true},
		"a wrong command":                     {downAt(11, satl.StartFails, 11), nil, true},
		"a wrong image":                       {downAt(11, satl.ImageMissing, 11), nil, true},
		"broken before the deploy":            {downAt(20, satl.Exits, -10), nil, false},
		"two early crashes, and a slow start": {downAt(200, satl.Exits), nil, false},
		"the previous release has no verdict": {downAt(75, satl.PortClosed), noVerdict, false},
		"and its wait ends too":               {downAt(600, satl.Exits), noVerdict, true},
		"one replica keeps crashing":          {downAt(11, satl.Exits, 11), degraded, true},
		"a wrong probe path":                  {downAt(90, satl.ProbeFails, 90), nil, true},
		"a slow start":                        {downAt(290, satl.ProbeFails), tentative, false},
		"spared after its start limit":        {downAt(301, satl.ProbeFails), nil, true},
		"the probed port may open later":      {downAt(80, satl.ProbePort), nil, false},
		"the probed port has not opened":      {downAt(90, satl.ProbePort, 90), nil, true},
		"a wrong published port":              {downAt(60, satl.PortClosed, 60), nil, true},
		"on one replica":                      {downAt(60, satl.PortClosed, 60), func(s *Sight) { degraded(s); s.Diagnosis.Serving, s.Diagnosis.Desired = 1, 2 }, true},
		"no port is open yet":                 {downAt(75, satl.PortClosed), nil, false},
		"it waits for a slow start":           {downAt(50, satl.Waiting), tentative, false},
		"it waits for a broken one":           {downAt(11, satl.Waiting, 11), tentative, true},
		"a wrong constraint":                  {downAt(10, satl.Constraint), nil, true},
		"a stopping task holds its port":      {downAt(30, satl.Placement), nil, false},
		"no room for some replicas":           {downAt(60, satl.Placement), degraded, true},
		"overloaded, but serving":             {downAt(600, satl.Overloaded), degraded, false},
		"a rollout decides":                   {downAt(700, satl.ProbeFails), rollsOut, false},
		"a rollout waits for a lost node":     {downAt(60, satl.Placement, 60), rollsOut, true},
		"and that node may only reboot":       {downAt(50, satl.Constraint), rollsOut, false},
		"a job is retried without end":        {downAt(11, satl.Exits, 11), job(0), true},
		"a job has attempts left":             {downAt(11, satl.Exits, 11), job(5), false},
		"no diagnosis":                        {downAt(11, satl.Exits, 11), func(s *Sight) { s.Diagnosis = nil }, false},
	} {
		if c.edit != nil {
			c.edit(&c.service.Seen)
		}
		if got := GiveUp([]*Service{c.service}, nil); got != c.want || c.service.Pending() == c.want {
			t.Errorf("%s: gives up: %t, with %+v", name, got, c.service.Outcome)
		}
	}
}

func TestGiveUpWaitsForOthers(t *testing.T) {
	starting := downAt(100, satl.ProbeFails)
	starting.Seen.Diagnosis.Problem.Tentative = true
	client := servingSince(0)
	client.Seen.Service.Spec.Annotations.Labels = map[string]string{dockerlabel.Stack: "shop", depends.LabelAfter: "web"}
	held := &Service{Outcome: Outcome{Result: satl.ResultPending, Held: true}}
	for name, c := range map[string]struct {
		other  *Service
		needed []satl.Diagnosis
		want   bool
	}{
		"another one starts":            {other: starting},
		"it has just become ready":      {other: servingSince(50, "CMD", "true")},
		"it has been ready for long":    {other: servingSince(20, "CMD", "true"), want: true},
		"it may be slow, with no probe": {other: servingSince(0)},
		"but depends on the broken one": {other: client, want: true},
		"it has run for long":           {other: servingSince(-3600), want: true},
		"it is broken too":              {other: downAt(100, satl.Exits, 100), want: true},
		"it waits for the broken one":   {other: downAt(100, satl.Waiting), want: true},
		"it is not written yet":         {other: held, want: true},
		"one outside starts":            {other: held, needed: []satl.Diagnosis{{State: satl.Updating}}},
		"one outside recovers":          {other: held, needed: []satl.Diagnosis{*starting.Seen.Diagnosis}},
		"one outside has just started":  {other: held, needed: []satl.Diagnosis{{State: satl.Healthy, Since: second(50)}}},
		"one outside is broken":         {other: held, needed: []satl.Diagnosis{{State: satl.Down, Problem: &satl.Problem{}}}, want: true},
	} {
		web := downAt(100, satl.Exits, 100)
		web.Name, web.Seen.Tasks[0].Meta.CreatedAt = "shop_web", stampOf(second(40))
		if got := GiveUp([]*Service{web, c.other}, c.needed); got != c.want || web.Pending() == c.want || !held.Pending() {
			t.Errorf("%s: gives up: %t, with %+v", name, got, web.Outcome)
		}
	}
}
