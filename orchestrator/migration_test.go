// SPDX-License-Identifier: BSD-2-Clause

package orchestrator

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/internal/model/condition"
	"satld/internal/model/depends"
	"satld/internal/model/dockerlabel"
	"satld/internal/model/facts"
	"satld/orchestrator/task"
)

// migrationTime is longer than the deadlines of rollouts and drains.
const migrationTime = task.PrepareLimit + 3*time.Minute

var markMigration = labels(depends.LabelCompose, ".:service_completed_successfully:false")

func unmarkMigration(spec *api.ServiceSpec) { delete(spec.Annotations.Labels, depends.LabelCompose) }

// expectResults waits until all runs are over, and compares the images and states of the tasks, oldest first.
func (s *sim) expectResults(want string) {
	s.t.Helper()
	for range (2*migrationTime + 5*time.Minute) / time.Minute {
		if len(s.serving()) > 1 {
			s.t.Fatalf("two tasks run at once\n%s", s.dump())
		}
		time.Sleep(time.Minute)
	}
	var got []string
	for _, x := range slices.Backward(slices.SortedFunc(slices.Values(s.tasks()), newestFirst)) {
		got = append(got, imageOf(x)+" "+strings.ToLower(x.Status.State.String()))
	}
	if strings.Join(got, ", ") != want || strings.Contains(s.status(), "slots failed") {
		s.t.Fatalf("got %q, want %s\n%s", got, want, s.dump())
	}
}

func TestMigrationFollowsTheRulesOfJobs(t *testing.T) {
	type change = func(*api.ServiceSpec)
	retried := func(spec *api.ServiceSpec) { spec.Task.Restart.Condition = api.RestartOnFailure }
	deploy := func(s *sim, image string, also ...change) {
		s.change(func(spec *api.ServiceSpec) {
			spec.Task.GetContainer().Image = image
			for _, change := range also {
				change(spec)
			}
		})
		time.Sleep(time.Minute)
	}
	abandon := func(s *sim) { s.update(func(tx store.Tx) error { return AbandonMigration(tx, "web", time.Now()) }) }
	for name, c := range map[string]struct {
		before change
		during func(s *sim, first *api.Task)
		want   string
	}{
		"unchanged": {nil, func(s *sim, _ *api.Task) { deploy(s, "v1") }, "v1 complete"},
		"two more deploys": {nil, func(s *sim, _ *api.Task) {
			deploy(s, "v2")
			s.newLeader()
			deploy(s, "v3")
		}, "v1 complete, v3 complete"},
		"changed back": {nil, func(s *sim, _ *api.Task) {
			deploy(s, "v2")
			deploy(s, "v1")
		}, "v1 complete"},
		"forced": {nil, func(s *sim, _ *api.Task) {
			deploy(s, "v1", func(spec *api.ServiceSpec) { spec.Task.ForceUpdate++ })
		}, "v1 shutdown, v1 complete"},
		"begun by an earlier client":   {unmarkMigration, func(s *sim, _ *api.Task) { deploy(s, "v2", markMigration) }, "v1 complete, v2 complete"},
		"changed by an earlier client": {nil, func(s *sim, _ *api.Task) { deploy(s, "v2", unmarkMigration) }, "v1 complete, v2 complete"},
		"completed before the upgrade": {unmarkMigration, func(s *sim, _ *api.Task) {
			s.expectResults("v1 complete")
			deploy(s, "v1", markMigration)
		}, "v1 complete"},
		"completed with the mark of 0.7.0": {nil, func(s *sim, _ *api.Task) {
			s.expectResults("v1 complete")
			deploy(s, "v1", unmarkMigration, labels(facts.Label, "migration"))
			s.newLeader()
			deploy(s, "v1", markMigration)
		}, "v1 complete"},
		"running with the mark of 0.7.0": {nil, func(s *sim, _ *api.Task) {
			deploy(s, "v1", unmarkMigration, labels(facts.Label, "migration"))
			deploy(s, "v2")
		}, "v1 complete, v2 complete"},
		"server with the same settings": {unmarkMigration, func(s *sim, _ *api.Task) { deploy(s, "v2") }, "v1 shutdown, v2 complete"},
		"server becomes a migration": {func(spec *api.ServiceSpec) {
			unmarkMigration(spec)
			spec.Task.Restart.Condition = api.RestartOnAny
		}, func(s *sim, _ *api.Task) { deploy(s, "v2", markMigration, retried) }, "v1 shutdown, v2 complete"},
		"condition is dropped": {nil, func(s *sim, _ *api.Task) {
			deploy(s, "v2", unmarkMigration, func(spec *api.ServiceSpec) { spec.Update.FailureAction = api.UpdateConfig_PAUSE })
		}, "v1 shutdown, v2 complete"},
		"failed": {nil, func(s *sim, first *api.Task) {
			deploy(s, "v1", labels("note", "new"))
			s.fail(first)
			s.expectResults("v1 failed")
			deploy(s, "v1")
		}, "v1 failed, v1 complete"},
		"retry gets the new spec": {retried, func(s *sim, first *api.Task) {
			deploy(s, "v2")
			s.fail(first)
		}, "v1 failed, v2 complete"},
		"silent node": {retried, func(s *sim, first *api.Task) {
			s.down(first.NodeID)
			deploy(s, "v2")
			s.expectResults("v1 running, v2 ready")
			s.up(first.NodeID)
		}, "v1 complete, v2 complete"},
		"silent node, forced": {nil, func(s *sim, first *api.Task) {
			s.down(first.NodeID)
			deploy(s, "v2", func(spec *api.ServiceSpec) { spec.Task.ForceUpdate++ })
			s.up(first.NodeID)
			time.Sleep(time.Minute)
		}, "v1 shutdown, v2 complete"},
		"long drain": {nil, func(s *sim, first *api.Task) {
			s.labelNode(first.NodeID, LabelDrainDeadline, "1h")
			s.availability(first.NodeID, api.NodeAvailabilityDrain)
		}, "v1 complete"},
		"short drain": {retried, func(s *sim, first *api.Task) { s.availability(first.NodeID, api.NodeAvailabilityDrain) }, "v1 shutdown, v1 complete"},
		"reboot": {nil, func(s *sim, first *api.Task) {
			s.failWith(first, condition.TextMachineRestarted)
			s.expectResults("v1 failed")
			deploy(s, "v1")
		}, "v1 failed, v1 complete"},
		"stopped": {nil, func(s *sim, _ *api.Task) {
			deploy(s, "v1", func(spec *api.ServiceSpec) { spec.GetReplicated().Replicas = 0 })
		}, ""},
		"rolled back while it waits": {nil, func(s *sim, _ *api.Task) {
			deploy(s, "v2")
			abandon(s)
			s.expectResults("v1 complete, v2 shutdown")
			deploy(s, "v2")
		}, "v1 complete, v2 shutdown, v2 complete"},
		"rolled back while it runs": {retried, func(s *sim, first *api.Task) {
			abandon(s)
			s.fail(first)
		}, "v1 failed"},
	} {
		for _, order := range []api.UpdateConfig_UpdateOrder{api.UpdateConfig_STOP_FIRST, api.UpdateConfig_START_FIRST} {
			t.Run(name+"/"+order.String(), func(t *testing.T) {
				simulate(t, 2, func(s *sim) {
					s.rarePasses()
					s.setScript(func(*api.Task) script { return script{start: time.Second, lives: migrationTime, complete: true} })
					spec := simSpec(1, labels(dockerlabel.Stack, "shop"))
					spec.Task.Restart.Condition, spec.Update.FailureAction, spec.Update.Order = api.RestartOnNone, api.UpdateConfig_CONTINUE, order
					if markMigration(&spec); c.before != nil {
						c.before(&spec)
					}
					s.create(spec)
					s.awaitServing("v1", 1)
					c.during(s, s.serving()[0])
					s.expectResults(c.want)
				})
			})
		}
	}
}
