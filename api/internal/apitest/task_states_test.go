// SPDX-License-Identifier: BSD-2-Clause

package apitest

import (
	"errors"
	"fmt"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/docker/docker/api/types/swarm"
	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/internal/model/condition"
	"satld/internal/model/liveness"
	"satld/internal/model/policy"
	"satld/internal/model/progress"
	"satld/internal/model/taskstate"
)

// A task has the same state in the list, with a filter and in inspect, and `service ls` counts those that serve.
func TestOneRuleForAllViews(t *testing.T) {
	f := newFixture(t)
	web, _ := f.create(t, canarySpec(`"a":"b"`, "", `,"Mode":{"Replicated":{"Replicas":3}}`))
	f.runTasks(t, web, 3)
	notReady, held := condition.Condition{Readiness: condition.Failing}, condition.Condition{Holds: condition.TaskUnready}
	for _, c := range []struct {
		tasks          [3]condition.Condition
		absent         bool // the third one
		want, progress string
		serving        uint64
	}{
		{want: "running running running", progress: "running running running", serving: 3},
		{tasks: [3]condition.Condition{notReady, held}, want: "starting starting running", progress: "starting running running", serving: 1},
		{tasks: [3]condition.Condition{{Health: condition.Failing}, {Holds: condition.Paused}}, want: "starting starting running", progress: "starting starting running", serving: 1},
		{tasks: [3]condition.Condition{notReady, held, notReady}, want: "running starting running", progress: "running running running"},
		{absent: true, want: "running running starting", progress: "running running starting", serving: 3}, // its node is not Down here
		{tasks: [3]condition.Condition{held, held}, absent: true, want: "starting starting running", progress: "running running running", serving: 1},
	} {
		ids := []string{web[:20] + "1", web[:20] + "2", web[:20] + "3"}
		f.cluster.update(t, func(tx store.Tx) error {
			for i, id := range ids {
				task := store.GetTask(tx, id)
				if c.tasks[i].Put(&task.Status); i == 2 && c.absent {
					task.Annotations.Labels = map[string]string{liveness.LabelAbsent: "true"}
				}
				if err := store.UpdateTask(tx, task); err != nil {
					return err
				}
			}
			return nil
		})
		listed := func(filters, id string) string {
			for _, task := range into[[]swarm.Task](t, f.must(t, 200, "GET", "/tasks?filters="+url.QueryEscape(filters), "")) {
				if task.ID == id {
					return string(task.Status.State)
				}
			}
			return "missing"
		}
		views := map[string][]string{}
		for _, id := range ids {
			views["list"] = append(views["list"], listed(`{}`, id))
			views["filter"] = append(views["filter"], listed(fmt.Sprintf(`{"id":{%q:true}}`, id), id))
			views["inspect"] = append(views["inspect"], string(into[swarm.Task](t, f.must(t, 200, "GET", "/tasks/"+id, "")).Status.State))
			views["progress"] = append(views["progress"], listed(`{"_up-to-date":{"true":true}}`, id))
		}
		for view, states := range views {
			if got := strings.Join(states, " "); view != "progress" && got != c.want || view == "progress" && got != c.progress {
				t.Errorf("%+v: the %s shows %s", c, view, got)
			}
		}
		if got := into[[]swarm.Service](t, f.must(t, 200, "GET", "/services?status=true", ""))[0].ServiceStatus.RunningTasks; got != c.serving {
			t.Errorf("%+v: %d replicas", c, got)
		}
	}
}

// The Docker CLI would else exit with 0 before the leader's verdict.
func TestProgressBarWaitsForTheProof(t *testing.T) {
	f := newFixture(t)
	web, _ := f.create(t, canarySpec(`"a":"b"`, "", ""))
	f.runTasks(t, web, 1)
	unproven, proven := taskstate.Rollout{ID: "update"}, taskstate.Rollout{ID: "update", ProvenAt: time.Unix(1, 0)}
	for _, c := range []struct {
		preset  string
		update  api.UpdateStatus_UpdateState
		rollout taskstate.Rollout
		want    swarm.TaskState
	}{
		{policy.Production, api.UpdateStatus_UPDATING, unproven, swarm.TaskStateStarting},
		{policy.Production, api.UpdateStatus_UPDATING, proven, swarm.TaskStateRunning},
		{policy.Production, api.UpdateStatus_COMPLETED, unproven, swarm.TaskStateRunning},
		{policy.None, api.UpdateStatus_UPDATING, unproven, swarm.TaskStateRunning},
	} {
		f.cluster.update(t, func(tx store.Tx) error {
			service, task := store.GetService(tx, web), store.GetTask(tx, web[:20]+"1")
			service.UpdateStatus = &api.UpdateStatus{State: c.update}
			task.ServiceAnnotations.Labels = map[string]string{policy.Label: c.preset}
			taskstate.Update(task, func(s *taskstate.State) { s.Rollout = c.rollout })
			return errors.Join(store.UpdateService(tx, service), store.UpdateTask(tx, task))
		})
		for value, want := range map[string]swarm.TaskState{"true": c.want, progress.UpToDateValue: swarm.TaskStateRunning} {
			filters := url.QueryEscape(fmt.Sprintf(`{"_up-to-date":{%q:true}}`, value))
			if got := into[[]swarm.Task](t, f.must(t, 200, "GET", "/tasks?filters="+filters, ""))[0].Status.State; got != want {
				t.Errorf("%+v: a client that sends %s sees the task as %s", c, value, got)
			}
		}
	}
}
