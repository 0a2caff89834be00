// SPDX-License-Identifier: BSD-2-Clause

package orchestrator

import (
	"fmt"
	"testing"
	"time"

	gogotypes "github.com/gogo/protobuf/types"
	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/internal/model/condition"
	"satld/internal/model/policy"
	"satld/internal/model/restart"
	"satld/orchestrator/task"
)

const (
	updateCompletes = api.UpdateStatus_COMPLETED
	updateRollsBack = api.UpdateStatus_ROLLBACK_COMPLETED
)

// presetSpec returns a spec as the preset fills it in, with further changes, which may be nil.
func presetSpec(replicas uint64, changes ...func(*api.ServiceSpec)) api.ServiceSpec {
	filled := (policy.MaxDelay | policy.UpdateOrder | policy.FailureAction).String()
	spec := simSpec(replicas, labels(policy.Label, policy.Production, policy.LabelDerived, filled, restart.LabelMaxDelay, "1m"))
	spec.Update.Order, spec.Update.FailureAction = api.UpdateConfig_START_FIRST, api.UpdateConfig_ROLLBACK
	spec.Update.Monitor = gogotypes.DurationProto(15 * time.Second)
	for _, change := range changes {
		if change != nil {
			change(&spec)
		}
	}
	return spec
}

func withData(spec *api.ServiceSpec) {
	withVolume(spec)
	spec.Update.Order = api.UpdateConfig_STOP_FIRST
}

// beginRelease creates a service, updates it, and returns the first new task once it serves.
func (s *sim) beginRelease(spec api.ServiceSpec) *api.Task {
	s.create(spec)
	s.await(time.Minute, "v1 serves", func() bool { return uint64(len(s.serving())) == spec.GetReplicated().Replicas })
	s.image("v2")
	return s.awaitNew(1)
}

// awaitNew waits until n tasks of v2 serve, and returns one.
func (s *sim) awaitNew(n int) *api.Task {
	s.await(time.Minute, "v2 serves", func() bool { return len(s.servingOf("v2")) == n })
	return s.servingOf("v2")[0]
}

// reportCondition reports a task as running, or as failed if the condition has a cause.
func (s *sim) reportCondition(x *api.Task, c condition.Condition) {
	s.update(func(tx store.Tx) error {
		t := store.GetTask(tx, x.ID)
		if c.Cause != condition.NoCause {
			t.Status.State, c.Stop = api.TaskStateFailed, condition.Ended
		}
		t.Status.Timestamp, t.Status.AppliedAt = timestamp(time.Now()), timestamp(time.Now())
		c.Put(&t.Status)
		return store.UpdateTask(tx, t)
	})
}

// expectEnd waits for the end of the rollout.
func (s *sim) expectEnd(within time.Duration, want api.UpdateStatus_UpdateState) {
	s.t.Helper()
	s.await(within, want.String(), func() bool { return s.status() == want.String() })
}

func TestReleaseNeedsPasses(t *testing.T) {
	for _, passes := range []bool{true, false} {
		simulate(t, 1, func(s *sim) {
			first := s.beginRelease(presetSpec(2))
			s.reportCondition(first, condition.Condition{Unconfirmed: true})
			time.Sleep(2 * time.Minute)
			if s.images("v1") != 2 {
				t.Fatalf("an old task was stopped:\n%s", s.dump())
			}
			if !passes {
				s.expectEnd(task.WithdrawnLimit, updateRollsBack)
				return
			}
			s.reportCondition(first, condition.Condition{Overload: condition.ProbeTimesOut})
			s.expectEnd(time.Minute, updateCompletes)
		})
	}
}

func TestFlappingReleaseEnds(t *testing.T) {
	simulate(t, 1, func(s *sim) {
		first := s.beginRelease(presetSpec(1))
		for end := time.Now().Add(2 * task.WithdrawnLimit); s.status() == "UPDATING" && time.Now().Before(end); {
			for _, verdict := range []condition.Verdict{condition.Passing, condition.Failing} {
				s.reportCondition(first, condition.Condition{Readiness: verdict})
				time.Sleep(10 * time.Second)
			}
		}
		s.expectEnd(time.Second, updateRollsBack)
	})
}

func TestEarlierTasksStayWatched(t *testing.T) {
	type reports = []condition.Condition // 30 s apart
	crash, outage := condition.Condition{Cause: condition.Exited}, condition.Outage{Service: "db"}
	for name, c := range map[string]struct {
		change  func(*api.ServiceSpec)
		reports reports
		want    api.UpdateStatus_UpdateState
	}{
		"crash":              {nil, reports{crash}, updateRollsBack},
		"without the preset": {labels(policy.Label, policy.None, policy.LabelDerived, ""), reports{crash}, updateCompletes},
		"with data":          {withData, reports{crash}, updateCompletes},
		"unhealthy":          {nil, reports{{Health: condition.Replaceable}, {Cause: condition.Unhealthy}}, updateRollsBack},
		"stalls briefly":     {nil, reports{{Health: condition.Replaceable}, {}}, updateCompletes},
		"never ready again":  {nil, reports{{Readiness: condition.Failing}}, updateRollsBack},
		"briefly not ready":  {nil, reports{{Readiness: condition.Failing}, {}}, updateCompletes},
		"busy":               {nil, reports{{Health: condition.Failing, Overload: condition.ProbeTimesOut}}, updateCompletes},
		"set unready":        {nil, reports{{Holds: condition.TaskUnready}}, updateCompletes},
		"reboot":             {nil, reports{{Cause: condition.MachineRestarted}}, updateCompletes},
		"crash in an outage": {nil, reports{{Cause: condition.Exited, Outage: outage}}, updateCompletes},
		"fails in an outage": {nil, reports{{Health: condition.Failing, Outage: outage}}, updateCompletes},
		"lost node":          {nil, nil, updateCompletes},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, 3, func(s *sim) {
				first := s.beginRelease(presetSpec(2, c.change))
				s.awaitNew(2)
				s.newLeader()
				if c.reports == nil {
					s.down(first.NodeID)
				}
				for _, report := range c.reports {
					s.reportCondition(first, report)
					time.Sleep(30 * time.Second)
				}
				s.expectEnd(task.WithdrawnLimit, c.want)
				if c.want == updateRollsBack {
					s.await(time.Second, "only v1 serves", func() bool { return s.images("v1") == 2 && s.images("v2") == 0 })
				}
			})
		})
	}
}

func TestOneCrashDowngradesNoData(t *testing.T) {
	type reports = []condition.Condition // of one task after the other
	crash := crashAfterWrite
	neverRestarted := func(spec *api.ServiceSpec) { spec.Task.Restart.Condition = api.RestartOnNone }
	readOnly := func(spec *api.ServiceSpec) { spec.Task.GetContainer().Mounts[0].ReadOnly = true }
	for name, c := range map[string]struct {
		change  func(*api.ServiceSpec)
		reports reports
		want    api.UpdateStatus_UpdateState
	}{
		"once":                      {nil, reports{crash}, updateCompletes},
		"out of memory":             {nil, reports{{Cause: condition.OutOfMemory}}, updateCompletes},
		"twice":                     {nil, reports{crash, crash}, api.UpdateStatus_PAUSED},
		"twice without a write":     {nil, reports{crashUntouched, crashUntouched}, updateRollsBack},
		"only the first writes":     {nil, reports{crash, crashUntouched}, api.UpdateStatus_PAUSED},
		"unhealthy":                 {nil, reports{{Cause: condition.Unhealthy}}, api.UpdateStatus_PAUSED},
		"unhealthy without a write": {nil, reports{{Cause: condition.Unhealthy, Untouched: true}}, updateRollsBack},
		"the user's rollback":       {labels(policy.LabelDerived, ""), reports{crash}, updateRollsBack},
		"read-only":                 {readOnly, reports{crash}, updateRollsBack},
		"never restarted":           {neverRestarted, reports{crash}, api.UpdateStatus_PAUSED},
		"once without a leader":     {nil, reports{{Restarts: restart.Tally{Count: 1, InRow: 1}}}, updateCompletes},
		"twice without a leader":    {nil, reports{{Restarts: restart.Tally{Count: 2, InRow: 2}}}, api.UpdateStatus_PAUSED},
		"worker without a leader":   {nil, reports{{Restarts: restart.Tally{Count: 2}}}, updateCompletes},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, 1, func(s *sim) {
				s.beginRelease(presetSpec(1, withData, c.change))
				for _, report := range c.reports {
					s.reportCondition(s.awaitNew(1), report)
				}
				s.expectEnd(30*time.Second, c.want)
			})
		})
	}
}

func TestReleaseOfWorker(t *testing.T) {
	for _, c := range []struct {
		before, after time.Duration // until a task exits with 0; 0 is never
		want          api.UpdateStatus_UpdateState
	}{
		{20 * time.Second, 20 * time.Second, updateCompletes},
		{0, 8 * time.Second, updateCompletes},
		{time.Second, time.Second, updateCompletes},
		{0, time.Second, updateRollsBack},
	} {
		for _, spec := range []api.ServiceSpec{presetSpec(1), presetSpec(3), presetSpec(2, withData)} {
			t.Run(fmt.Sprint(c.before, c.after, spec.GetReplicated().Replicas), func(t *testing.T) {
				simulate(t, 1, func(s *sim) {
					s.setScript(byImage(map[string]func(*api.Task) script{"v1": completesAfter(c.before), "v2": completesAfter(c.after)}))
					s.create(spec)
					time.Sleep(time.Minute)
					s.image("v2")
					s.expectEnd(time.Minute, c.want)
				})
			})
		}
	}
}

// The restart policy accepts exit code 0, but clients do not.
func TestServerThatCompletesFailsItsUpdate(t *testing.T) {
	onFailure := func(spec *api.ServiceSpec) { spec.Task.Restart.Condition = api.RestartOnFailure }
	probed := func(spec *api.ServiceSpec) {
		spec.Task.GetContainer().Healthcheck = &api.HealthConfig{Test: []string{"CMD", "true"}}
	}
	worker := runsWith(condition.Condition{NoListener: true})
	for name, c := range map[string]struct {
		spec api.ServiceSpec
		old  func(*api.Task) script
		want api.UpdateStatus_UpdateState
	}{
		"port":                {specWith(1, onFailure, withPublishedPort), accepting, api.UpdateStatus_PAUSED},
		"probe":               {specWith(1, onFailure, probed), accepting, api.UpdateStatus_PAUSED},
		"port, preset":        {presetSpec(1, onFailure, withPublishedPort), accepting, updateRollsBack},
		"listener, preset":    {presetSpec(1, onFailure), accepting, updateRollsBack},
		"no port, no probe":   {simSpec(1, onFailure), accepting, api.UpdateStatus_PAUSED},
		"long import, preset": {presetSpec(1, onFailure), worker, updateCompletes},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, 1, func(s *sim) {
				s.establish(c.spec, byImage(map[string]func(*api.Task) script{"v1": c.old, "v2": completesAfter(time.Second)}))
				s.image("v2")
				s.expectEnd(time.Minute, c.want)
			})
		})
	}
}
