// SPDX-License-Identifier: BSD-2-Clause

package progress

import (
	"fmt"
	"testing"
	"time"

	"github.com/docker/docker/api/types/swarm"

	"satld/api/satl"
	"satld/internal/model/crontab"
	"satld/internal/model/policy"
)

func TestOutcomes(t *testing.T) {
	now, two := time.Unix(1e6, 0), uint64(2)
	earlier := now.Add(-time.Hour)
	tasks := func(since time.Time, states ...swarm.TaskState) (list []swarm.Task) {
		for i, state := range states {
			task := swarm.Task{Slot: i + 1, NodeID: fmt.Sprint(i), DesiredState: "running", JobIteration: &swarm.Version{Index: 1}, Status: swarm.TaskStatus{State: state, Timestamp: since}}
			if state == "failed" || state == "complete" {
				task.DesiredState = "shutdown"
			}
			list = append(list, task)
		}
		return list
	}
	update := func(state swarm.UpdateState, message string) func(*seen) {
		return func(s *seen) {
			s.Service.UpdateStatus = &swarm.UpdateStatus{State: state, Message: message, StartedAt: &now}
		}
	}
	young := func(s *seen) { s.Tasks = tasks(now.Add(-time.Second), "running", "running") }
	have := func(states ...swarm.TaskState) func(*seen) {
		return func(s *seen) { s.Tasks = tasks(earlier, states...) }
	}
	unchanged := func(s *seen) { before := s.Service; s.Before = &before }
	once := func(s *seen) { s.Service.Spec.TaskTemplate.RestartPolicy = &swarm.RestartPolicy{Condition: "none"} }
	global := func(s *seen) { s.Service.Spec.Mode = swarm.ServiceMode{Global: &swarm.GlobalService{}} }
	job := func(run uint64) func(*seen) {
		return func(s *seen) {
			s.Service.Spec.Mode = swarm.ServiceMode{ReplicatedJob: &swarm.ReplicatedJob{TotalCompletions: &two}}
			s.Service.JobStatus = &swarm.JobStatus{JobIteration: swarm.Version{Index: run}}
		}
	}
	cron := func(s *seen) { s.Service.Spec.Labels = map[string]string{crontab.Label: "@daily"} }
	problem := func(kind satl.ProblemKind) func(*seen) {
		return func(s *seen) { s.Diagnosis.State, s.Diagnosis.Problem = satl.Degraded, &satl.Problem{Kind: kind} }
	}
	refusing := func(state satl.State) func(*seen) {
		return func(s *seen) { s.Diagnosis.State, s.Diagnosis.Problem = state, &satl.Problem{Kind: satl.PortClosed} }
	}
	migrates := func(s *seen) {
		s.Tasks = tasks(now, "complete", "complete", "complete")
		s.Tasks[1].Slot, s.Tasks[2].Slot = 1, 1
	}
	recovers := func(s *seen) {
		s.Tasks = tasks(earlier, "starting", "starting")
		s.Diagnosis.State, s.Diagnosis.Problem = satl.Down, &satl.Problem{Kind: satl.ProbeFails}
	}
	presetMonitor := func(s *seen) {
		s.Service.Spec.Labels = map[string]string{policy.LabelDerived: (policy.FailureAction | policy.UpdateMonitor).String()}
		s.Service.Spec.UpdateConfig = &swarm.UpdateConfig{Monitor: 15 * time.Second}
		s.Tasks = tasks(now.Add(-6*time.Second), "running", "running")
	}
	hasExited := func(s *seen) { s.Tasks = append(s.Tasks, tasks(earlier, "complete")...) }
	accepted := func(s *seen) { s.Service.UpdateStatus = &swarm.UpdateStatus{State: "completed", CompletedAt: &now} }
	reportedSince := func(s *seen) { s.Tasks[0].CreatedAt, s.Tasks[0].Status.Timestamp = earlier, now.Add(time.Millisecond) }
	publishes := func(s *seen) { s.Service.Endpoint.Ports = []swarm.PortConfig{{PublishedPort: 8080}} }
	restores := func(s *seen) { s.Restores, s.Service.UpdateStatus.CompletedAt = true, &now }
	scaledDown := func(s *seen) {
		unchanged(s)
		s.Tasks = tasks(earlier, "running", "running", "running")
		s.Tasks[2].DesiredState = "remove"
	}
	emptied := func(s *seen) { scaledDown(s); s.Service.Spec.Mode.Replicated.Replicas = new(uint64) }
	noneDesired := func(s *seen) { s.Diagnosis.Desired = 0 }
	held := update("paused", "canaries await promotion: ")
	type edits = []func(*seen)
	for name, c := range map[string]struct {
		edits edits
		want  satl.DeployResult
	}{
		"tasks have run for long":            {nil, satl.ResultServing},
		"a server with the preset":           {edits{presetMonitor}, satl.ResultPending},
		"a new service with the preset":      {edits{presetMonitor}, satl.ResultPending},
		"scaled up with the preset":          {edits{presetMonitor, func(s *seen) { s.Tasks[0].Status.Timestamp = earlier }}, satl.ResultServing},
		"a worker with the preset":           {edits{presetMonitor, hasExited}, satl.ResultServing},
		"a worker after its update":          {edits{presetMonitor, migrates, problem(satl.Exits), accepted}, satl.ResultServing},
		"crashes after its update":           {edits{presetMonitor, have("complete", "failed"), problem(satl.Exits), accepted}, satl.ResultPending},
		"the rollout has not begun":          {edits{have()}, satl.ResultPending},
		"tasks have just started":            {edits{young}, satl.ResultPending},
		"and stay for the monitor time":      {edits{young, func(s *seen) { s.SteadyFor = defaultMonitor }}, satl.ResultServing},
		"a rollout has accepted them":        {edits{young, accepted}, satl.ResultServing},
		"and their node has reported since":  {edits{young, accepted, reportedSince}, satl.ResultServing},
		"one runs only since a failure":      {edits{have("running", "running", "failed"), accepted, reportedSince}, satl.ResultPending},
		"one was created after the rollout":  {edits{accepted, reportedSince, func(s *seen) { s.Tasks[0].CreatedAt = now.Add(1) }}, satl.ResultPending},
		"a requested rollback has completed": {edits{young, update("rollback_completed", ""), restores}, satl.ResultServing},
		"a scale-down still stops a task":    {edits{scaledDown}, satl.ResultPending},
		"and that task has ended":            {edits{scaledDown, func(s *seen) { s.Tasks[2].Status.State = "shutdown" }}, satl.ResultServing},
		"or its node is lost":                {edits{scaledDown, func(s *seen) { s.Waited = DrainLimit }}, satl.ResultServing},
		"a global migration is restarted":    {edits{global, migrates, func(s *seen) { s.Tasks[1].NodeID, s.Tasks[2].NodeID = "0", "0" }, problem(satl.Exits)}, satl.ResultFailed},
		"a rollout has ignored a failure":    {edits{have("running", "starting"), accepted}, satl.ResultPending},
		"a rollout still watches them":       {edits{update("updating", "")}, satl.ResultPending},
		"between crashes":                    {edits{problem(satl.Exits)}, satl.ResultPending},
		"an operator has withdrawn a task":   {edits{problem(satl.Withdrawn)}, satl.ResultServing},
		"its port is not open yet":           {edits{refusing(satl.Updating)}, satl.ResultPending},
		"down while it recovers":             {edits{recovers}, satl.ResultPending},
		"the same in a rollout":              {edits{recovers, update("updating", "")}, satl.ResultPending},
		"its port opens late":                {edits{refusing(satl.Down)}, satl.ResultPending},
		"one of its ports is closed":         {edits{refusing(satl.Degraded), func(s *seen) { s.Diagnosis.Serving = 2 }}, satl.ResultServing},
		"a migration is restarted":           {edits{migrates, problem(satl.Exits)}, satl.ResultFailed},
		"paused":                             {edits{update("paused", "update paused due to")}, satl.ResultFailed},
		"paused, and scaled to 0":            {edits{update("paused", "update paused due to"), emptied}, satl.ResultPending},
		"paused, and its tasks have stopped": {edits{update("paused", "update paused due to"), emptied, have()}, satl.ResultServing},
		"healthy canaries":                   {edits{have("running"), held}, satl.ResultHolding},
		"unhealthy canaries":                 {edits{held, func(s *seen) { s.Diagnosis.Canaries = &satl.Canaries{Wanted: 1} }}, satl.ResultPending},
		"rolling back":                       {edits{update("rollback_started", "")}, satl.ResultPending},
		"rolled back":                        {edits{update("rollback_completed", "")}, satl.ResultFailed},
		"rolled back before this deploy":     {edits{update("rollback_completed", ""), unchanged}, satl.ResultServing},
		"rollback paused":                    {edits{update("rollback_paused", ""), unchanged}, satl.ResultFailed},
		"not restarted":                      {edits{once, have("running", "failed")}, satl.ResultFailed},
		"failed before this deploy":          {edits{once, have("running", "failed"), func(s *seen) { s.Waited = time.Second }}, satl.ResultPending},
		"ended as intended":                  {edits{once, have("complete", "complete"), noneDesired}, satl.ResultCompleted},
		"ended, and not yet diagnosed":       {edits{once, have("complete", "complete")}, satl.ResultPending},
		"ended, which is its problem":        {edits{once, have("complete", "complete"), noneDesired, problem(satl.Exits)}, satl.ResultFailed},
		"ended, which has paused its update": {edits{once, have("complete", "complete"), update("paused", "update paused due to")}, satl.ResultFailed},
		"a server has exited in its update":  {edits{once, have("complete", "complete"), noneDesired, publishes, update("updating", "")}, satl.ResultPending},
		"must end, and has":                  {edits{once, have("complete", "complete"), func(s *seen) { s.ToEnd = true }}, satl.ResultCompleted},
		"must end, and still runs":           {edits{once, func(s *seen) { s.ToEnd = true }}, satl.ResultPending},
		"must end, and has no replica":       {edits{once, have(), func(s *seen) { s.ToEnd, s.Service.Spec.Mode.Replicated.Replicas = true, new(uint64) }}, satl.ResultServing},
		"global":                             {edits{global}, satl.ResultServing},
		"global, a node to go":               {edits{global, have("running")}, satl.ResultPending},
		"global, without a paused node":      {edits{global, have("running"), accepted}, satl.ResultServing},
		"global, no task yet":                {edits{global, have(), func(s *seen) { s.Diagnosis.Desired = 0 }}, satl.ResultPending},
		"global, not restarted":              {edits{global, once, have("running", "failed")}, satl.ResultFailed},
		"job completed":                      {edits{job(1), have("complete", "complete")}, satl.ResultCompleted},
		"job completed in an earlier run":    {edits{job(2), have("complete", "complete")}, satl.ResultPending},
		"job is retried":                     {edits{job(1), have("complete", "failed", "running")}, satl.ResultPending},
		"job has given up":                   {edits{job(1), have("complete", "failed")}, satl.ResultFailed},
		"cron job started by the deploy":     {edits{job(1), cron, have("complete", "failed")}, satl.ResultFailed},
		"new cron job in its second run":     {edits{job(2), cron, have("complete", "complete")}, satl.ResultCompleted},
		"cron job failed last night":         {edits{job(1), cron, have("complete", "failed"), unchanged}, satl.ResultScheduled},
	} {
		s := seen{Now: now, Waited: Patience, Tasks: tasks(earlier, "running", "running"), Diagnosis: &satl.Diagnosis{State: satl.Healthy, Desired: 2}}
		s.Service.Spec.Mode.Replicated = &swarm.ReplicatedService{Replicas: &two}
		for _, edit := range c.edits {
			edit(&s)
		}
		if got := s.decoded().judge(); got.Result != c.want {
			t.Errorf("%s: %+v, want %s", name, got, c.want)
		}
	}
}

// The leader may pause an update before it marks the failed task of its job as the last one.
func TestOnlyARetriedJobKeepsFailing(t *testing.T) {
	for restart, want := range map[swarm.RestartPolicyCondition]satl.DeployResult{"on-failure": satl.ResultFailed, "none": satl.ResultPending} {
		job := &Service{Outcome: Outcome{Result: satl.ResultPending}, Problem: &satl.Problem{}}
		spec := swarm.ServiceSpec{TaskTemplate: swarm.TaskSpec{RestartPolicy: &swarm.RestartPolicy{Condition: restart}}}
		job.Seen = SightOf(nil, swarm.Service{JobStatus: &swarm.JobStatus{}, Spec: spec})
		web := &Service{Outcome: Outcome{Result: satl.ResultFailed}}
		web.Seen = SightOf(nil, swarm.Service{UpdateStatus: &swarm.UpdateStatus{State: swarm.UpdateStatePaused, Message: "update paused due to job migrate: why"}})
		if web.FailBlocked(job); job.Result != want {
			t.Errorf("with the condition %s, the job is %s", restart, job.Result)
		}
	}
}

func TestConditions(t *testing.T) {
	now := time.Unix(1e6, 0)
	for name, c := range map[string]struct {
		states                  []swarm.TaskState
		update                  swarm.UpdateState
		pid                     int
		started, healthy, stuck bool
	}{
		"no node":                {states: []swarm.TaskState{"pending"}, stuck: true},
		"a long pull":            {states: []swarm.TaskState{"preparing"}},
		"a slow runtime":         {states: []swarm.TaskState{"starting"}},
		"a slow recovery":        {states: []swarm.TaskState{"starting"}, pid: 7, started: true},
		"crashes":                {states: []swarm.TaskState{"failed", "starting"}, started: true, stuck: true},
		"half of an update":      {states: []swarm.TaskState{"running", "starting"}, update: "updating", started: true},
		"one replica is missing": {states: []swarm.TaskState{"running", "starting"}, started: true, healthy: true},
	} {
		s := seen{Now: now, Waited: time.Hour, Diagnosis: &satl.Diagnosis{State: satl.Down}}
		s.Service.Spec.Mode.Replicated = &swarm.ReplicatedService{Replicas: new(uint64(2))}
		s.Service.UpdateStatus = &swarm.UpdateStatus{State: c.update}
		for _, state := range c.states {
			status := swarm.TaskStatus{State: state, Timestamp: now.Add(-time.Minute), ContainerStatus: &swarm.ContainerStatus{PID: c.pid}}
			s.Tasks = append(s.Tasks, swarm.Task{DesiredState: "running", Status: status})
		}
		if s := s.decoded(); s.Started() != c.started || s.Healthy() != c.healthy || s.Stuck() != c.stuck {
			t.Errorf("%s: started %t, healthy %t, stuck %t", name, s.Started(), s.Healthy(), s.Stuck())
		}
	}
}

// A deploy blames no version for the host's firewall, and that hides no failure of a task.
func TestFirewallIsNoFaultOfTheService(t *testing.T) {
	now := time.Unix(1e6, 0)
	d := satl.Diagnosis{State: satl.Degraded, Problem: &satl.Problem{Kind: satl.FirewallDrops}, LastFailure: &satl.Problem{Kind: satl.Exits, At: now}}
	if s := (Sight{Diagnosis: &d, Waited: time.Hour}); !s.serves() || s.Stuck() {
		t.Errorf("serves: %t, stuck: %t", s.serves(), s.Stuck())
	}
	if got := ProblemSince(d, now.Add(-time.Minute)); got != d.LastFailure {
		t.Errorf("the problem of the deploy is %+v", got)
	}
}
