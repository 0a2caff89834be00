// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/docker/cli/cli/streams"
	"github.com/docker/docker/api/types/swarm"

	"satld/api/satl"
	"satld/cmd/satl/internal/deploy"
	"satld/internal/preset"
	"satld/internal/reason"
)

func TestOutcomes(t *testing.T) {
	now, two := time.Unix(1e6, 0), uint64(2)
	earlier := now.Add(-time.Hour)
	tasks := func(since time.Time, states ...swarm.TaskState) (list []swarm.Task) {
		for i, state := range states {
			task := swarm.Task{Slot: i + 1, NodeID: fmt.Sprint(i), DesiredState: "running", JobIteration: &swarm.Version{Index: 1}, Status: swarm.TaskStatus{State: state, Timestamp: since}}
			if state == "failed" {
				task.DesiredState = "shutdown"
			}
			list = append(list, task)
		}
		return list
	}
	update := func(state swarm.UpdateState, message string) func(*sight) {
		return func(s *sight) {
			s.service.UpdateStatus = &swarm.UpdateStatus{State: state, Message: message, StartedAt: &now}
		}
	}
	young := func(s *sight) { s.tasks = tasks(now.Add(-time.Second), "running", "running") }
	slow := func(s *sight) { s.tasks = tasks(now.Add(-75*time.Second), "running", "running") }
	have := func(states ...swarm.TaskState) func(*sight) {
		return func(s *sight) { s.tasks = tasks(earlier, states...) }
	}
	unchanged := func(s *sight) { before := s.service; s.before = &before }
	once := func(s *sight) { s.service.Spec.TaskTemplate.RestartPolicy = &swarm.RestartPolicy{Condition: "none"} }
	global := func(s *sight) { s.service.Spec.Mode = swarm.ServiceMode{Global: &swarm.GlobalService{}} }
	job := func(run uint64) func(*sight) {
		return func(s *sight) {
			s.service.Spec.Mode = swarm.ServiceMode{ReplicatedJob: &swarm.ReplicatedJob{TotalCompletions: &two}}
			s.service.JobStatus = &swarm.JobStatus{JobIteration: swarm.Version{Index: run}}
		}
	}
	cron := func(s *sight) { s.service.Spec.Labels = map[string]string{labelSchedule: "@daily"} }
	problem := func(kind satl.ProblemKind) func(*sight) {
		return func(s *sight) { s.diagnosis.State, s.diagnosis.Problem = satl.Degraded, &satl.Problem{Kind: kind} }
	}
	refusing := func(state satl.State) func(*sight) {
		return func(s *sight) { s.diagnosis.State, s.diagnosis.Problem = state, &satl.Problem{Kind: satl.PortClosed} }
	}
	migrates := func(s *sight) {
		s.tasks = tasks(now, "complete", "complete", "complete")
		s.tasks[1].Slot, s.tasks[2].Slot = 1, 1
	}
	recovers := func(s *sight) {
		s.tasks = tasks(earlier, "starting", "starting")
		s.diagnosis.State, s.diagnosis.Problem = satl.Down, &satl.Problem{Kind: satl.ProbeFails}
	}
	presetMonitor := func(s *sight) {
		s.service.Spec.Labels = map[string]string{preset.LabelFilled: preset.FailureAction + "," + preset.UpdateMonitor}
		s.service.Spec.UpdateConfig = &swarm.UpdateConfig{Monitor: 15 * time.Second}
		s.tasks = tasks(now.Add(-6*time.Second), "running", "running")
	}
	hasExited := func(s *sight) { s.tasks = append(s.tasks, tasks(earlier, "complete")...) }
	accepted := func(s *sight) { s.service.UpdateStatus = &swarm.UpdateStatus{State: "completed", CompletedAt: &now} }
	held := update("paused", reason.CanariesHeld.String())
	type edits = []func(*sight)
	for name, c := range map[string]struct {
		edits edits
		want  result
	}{
		"tasks have run for long":          {nil, serving},
		"a server with the preset":         {edits{presetMonitor}, pending},
		"a worker with the preset":         {edits{presetMonitor, hasExited}, serving},
		"a worker after its update":        {edits{presetMonitor, migrates, problem(satl.Exits), accepted}, serving},
		"crashes after its update":         {edits{presetMonitor, have("complete", "failed"), problem(satl.Exits), accepted}, pending},
		"the rollout has not begun":        {edits{have()}, pending},
		"tasks have just started":          {edits{young}, pending},
		"and stay for the monitor time":    {edits{young, func(s *sight) { s.steadyFor = defaultMonitor }}, serving},
		"a rollout has accepted them":      {edits{young, accepted}, serving},
		"a rollout has ignored a failure":  {edits{have("running", "starting"), accepted}, pending},
		"a rollout still watches them":     {edits{update("updating", "")}, pending},
		"between crashes":                  {edits{problem(satl.Exits)}, pending},
		"an operator has withdrawn a task": {edits{problem(satl.Withdrawn)}, serving},
		"its port is not open yet":         {edits{refusing(satl.Updating)}, pending},
		"down while it recovers":           {edits{recovers}, pending},
		"the same in a rollout":            {edits{recovers, update("updating", "")}, pending},
		"its port opens late":              {edits{slow, refusing(satl.Down)}, pending},
		"its port stays closed":            {edits{refusing(satl.Down)}, broken},
		"one of its ports is closed":       {edits{refusing(satl.Degraded), func(s *sight) { s.diagnosis.Serving = 2 }}, serving},
		"a migration is restarted":         {edits{migrates, problem(satl.Exits)}, broken},
		"paused":                           {edits{update("paused", "update paused due to")}, broken},
		"healthy canaries":                 {edits{have("running"), held}, holding},
		"unhealthy canaries":               {edits{held, func(s *sight) { s.diagnosis.Canaries = &satl.Canaries{Wanted: 1} }}, pending},
		"rolling back":                     {edits{update("rollback_started", "")}, pending},
		"rolled back":                      {edits{update("rollback_completed", "")}, broken},
		"rolled back before this deploy":   {edits{update("rollback_completed", ""), unchanged}, serving},
		"rollback paused":                  {edits{update("rollback_paused", ""), unchanged}, broken},
		"not restarted":                    {edits{once, have("running", "failed")}, broken},
		"failed before this deploy":        {edits{once, have("running", "failed"), func(s *sight) { s.waited = time.Second }}, pending},
		"ended as intended":                {edits{once, have("complete", "complete")}, finished},
		"must end, and still runs":         {edits{once, func(s *sight) { s.toEnd = true }}, pending},
		"global":                           {edits{global}, serving},
		"global, a node to go":             {edits{global, have("running")}, pending},
		"global, without a paused node":    {edits{global, have("running"), accepted}, serving},
		"global, no task yet":              {edits{global, have(), func(s *sight) { s.diagnosis.Desired = 0 }}, pending},
		"global, not restarted":            {edits{global, once, have("running", "failed")}, broken},
		"job completed":                    {edits{job(1), have("complete", "complete")}, finished},
		"job completed in an earlier run":  {edits{job(2), have("complete", "complete")}, pending},
		"job is retried":                   {edits{job(1), have("complete", "failed", "running")}, pending},
		"job has given up":                 {edits{job(1), have("complete", "failed")}, broken},
		"cron job started by the deploy":   {edits{job(1), cron, have("complete", "failed")}, broken},
		"new cron job in its second run":   {edits{job(2), cron, have("complete", "complete")}, finished},
		"cron job failed last night":       {edits{job(1), cron, have("complete", "failed"), unchanged}, scheduled},
	} {
		s := sight{now: now, waited: patience, tasks: tasks(earlier, "running", "running"), diagnosis: &satl.Diagnosis{State: satl.Healthy, Desired: 2}}
		s.service.Spec.Mode.Replicated = &swarm.ReplicatedService{Replicas: &two}
		for _, edit := range c.edits {
			edit(&s)
		}
		if got := s.judge(); got.result != c.want {
			t.Errorf("%s: %+v, want %s", name, got, c.want)
		}
	}
}

// crashingShop returns the answers of a daemon on which the new service shop_web crashes.
func crashingShop() map[string]any {
	one := uint64(1)
	web := swarm.Service{ID: "id", Meta: swarm.Meta{Version: swarm.Version{Index: 1}}, Spec: swarm.ServiceSpec{
		Annotations: swarm.Annotations{Name: "shop_web"}, TaskTemplate: swarm.TaskSpec{ContainerSpec: &swarm.ContainerSpec{Image: "app:latest"}},
		Mode: swarm.ServiceMode{Replicated: &swarm.ReplicatedService{Replicas: &one}},
	}}
	problem := &satl.Problem{Kind: satl.Exits, Cause: "crashes with exit code 3", Console: []string{"no DATABASE_URL"}}
	return map[string]any{
		"GET /services": []swarm.Service{web}, "GET /networks": []string{}, "GET /secrets": []string{}, "GET /configs": []string{}, "GET /tasks": []string{},
		"POST /satl/v1/stacks/check": nil, "POST /networks/create": struct{}{},
		"POST /satl/v1/stacks/shop/deploy":  satl.StackDeployed{Deploy: "a", Release: 2, IDs: map[string]string{"shop_web": "id"}},
		"POST /satl/v1/services/id/preview": satl.Preview{}, "GET /images/app:latest/json": struct{}{},
		"GET /satl/v1/status": statusOf(0, satl.Diagnosis{ID: "id", Name: "shop_web", State: satl.Down, Problem: problem}),
	}
}

func TestDeployEndsAtItsTimeout(t *testing.T) {
	inShop(t)
	d, _ := answering(t, crashingShop())
	const want = "Creating network shop_default\nUpdating service shop_web (id: id)\nshop_web: 0/1 tasks running\n\n" +
		"shop_web  timed out  0/1 tasks running: crashes with exit code 3\n  log:  no DATABASE_URL\n"
	for _, line := range []string{"stack deploy --wait-timeout 1s shop", "compose up -d --wait-timeout 1"} {
		out, stderr, code := runSatl(t, []string{envHost + "=" + d.socket}, strings.Fields(line)...)
		if code != 1 || out != want || !strings.Contains(stderr, "has not succeeded within 1s") {
			t.Errorf("%s: exit %d\n%s%s", line, code, out, stderr)
		}
	}
	expect(t, d, 1, nil, []string{"cannot be combined"}, "stack", "deploy", "-d", "--wait-timeout", "1s", "shop")
	expect(t, d, 125, nil, []string{"negative"}, "compose", "up", "--wait-timeout", "-1")
}

// The leader may pause an update before it marks the failed task of its job as the last one.
func TestOnlyARetriedJobKeepsFailing(t *testing.T) {
	for restart, want := range map[swarm.RestartPolicyCondition]result{"on-failure": broken, "none": pending} {
		job := &watched{Service: &deploy.Service{}, outcome: outcome{result: pending}, problem: &satl.Problem{}}
		job.seen.service.JobStatus = &swarm.JobStatus{}
		job.seen.service.Spec.TaskTemplate.RestartPolicy = &swarm.RestartPolicy{Condition: restart}
		web := &watched{Service: &deploy.Service{After: []*deploy.Service{job.Service}}, outcome: outcome{result: broken}}
		web.seen.service.UpdateStatus = &swarm.UpdateStatus{State: swarm.UpdateStatePaused, Message: reason.JobFailed.String() + "migrate: why"}
		if (&deployWatch{services: []*watched{job, web}}).failBlocked(web); job.result != want {
			t.Errorf("with the condition %s, the job is %s", restart, job.result)
		}
	}
}

func TestTimeoutNamesAPull(t *testing.T) {
	inShop(t)
	answers, pull := crashingShop(), &satl.Problem{Kind: satl.Pulling, Cause: "still getting image app:latest", Advice: "Check its registry."}
	answers["GET /satl/v1/status"] = statusOf(0, satl.Diagnosis{ID: "id", Name: "shop_web", State: satl.Updating, Problem: pull})
	d, _ := answering(t, answers)
	expect(t, d, 1, []string{"timed out  0/1 tasks running: still getting image app:latest\n  try:  Check its registry.\n"}, []string{"has not succeeded"},
		"stack", "deploy", "--wait-timeout", "1s", "shop")
}

func TestAtomicDeployRollsBackAfterItsTimeout(t *testing.T) {
	inShop(t)
	for outcome, want := range map[satl.Outcome]string{
		satl.OutcomeCompleted:  "the stack was rolled back",
		satl.OutcomeFailed:     "the stack is not rolled back: the rollback has not succeeded",
		satl.OutcomeRollingOut: "the stack is not rolled back: the rollback has not completed within 1ms",
	} {
		answers := crashingShop()
		answers["POST /satl/v1/stacks/shop/rollback"] = satl.StackRolledBack{StackDeployed: satl.StackDeployed{Release: 3}, Returns: 1}
		answers["GET /satl/v1/stacks/shop/releases"] = []satl.Release{{Number: 3, Outcome: outcome}}
		d, body := answering(t, answers)
		expect(t, d, 1, nil, []string{want}, "stack", "deploy", "--atomic", "--wait-timeout", "1ms", "shop")
		if sent := body("POST /satl/v1/stacks/shop/rollback"); !strings.Contains(sent, `"After":"a"`) {
			t.Errorf("the rollback could undo another deploy: %s", sent)
		}
	}
}

func TestDeployThatAnotherUpdateReplacesFails(t *testing.T) {
	inShop(t)
	answers := crashingShop()
	answers["POST /satl/v1/services/id/preview"] = satl.Preview{Changes: []string{"image"}, Restarts: true}
	d, _ := answering(t, answers)
	expect(t, d, 1, []string{"shop_web  failed     another update has replaced this one\n"}, []string{"the deploy has failed"}, "compose", "up")
}

func TestBarsPrintOnlyChangesWithoutATerminal(t *testing.T) {
	var log strings.Builder
	b := &bars{out: streams.NewOut(&log)}
	for _, status := range []string{"ready", "ready", "starting", "starting", "ready"} {
		fmt.Fprintf(b, `{"id":"1/1","status":%q,"progressDetail":{}}`, status)
		fmt.Fprint(b, `{"id":"overall","status":"0 of 1","progressDetail":{}}`)
	}
	if err := b.Close(); err != nil || log.String() != "1/1: ready\noverall: 0 of 1\n1/1: starting\n1/1: ready\n" {
		t.Errorf("%v: %q", err, log.String())
	}
}

func TestOnlyAChosenUpdateOrderIsSent(t *testing.T) {
	t.Parallel()
	d, body := answering(t, map[string]any{"POST /services/create": swarm.ServiceCreateResponse{ID: "id"}})
	for flag, want := range map[string]string{"--update-failure-action=rollback": `"Order":""`, "--update-order=stop-first": `"Order":"stop-first"`} {
		expect(t, d, 0, nil, nil, "service", "create", "-d", "--no-resolve-image", flag, "app")
		if got := body("POST /services/create"); !strings.Contains(got, want) {
			t.Errorf("%s: %s", flag, got)
		}
	}
}
