// SPDX-License-Identifier: BSD-2-Clause

package orchestrator

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	gogotypes "github.com/gogo/protobuf/types"
	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/internal/model/condition"
	"satld/internal/model/taskstate"
	"satld/test/fieldcase"
)

// restartRow is what happens to a service with one replica in ten minutes, and
// when its tasks start.
type restartRow struct {
	// Attempts, Delay and Window are the restart policy. Attempts 0 is unlimited,
	// and a window of 0 means that all failures count.
	Attempts uint64        `yaml:"attempts"`
	Delay    time.Duration `yaml:"delay"`
	Window   time.Duration `yaml:"window"`
	// Lives is how long each task runs until it fails; 0 means until an event
	// ends it.
	Lives time.Duration `yaml:"lives"`
	// Events are "SECONDS:EVENT", counted from the first start. See
	// restartEvents.
	Events string `yaml:"events"`
	// Starts are the seconds at which tasks start, counted from the first start.
	// "..." at the end means that this goes on.
	Starts string `yaml:"starts"`
	// Budget is the state of the restart budget in the end.
	Budget string `yaml:"budget"`
}

// restartEvents are the events that may end a task, or be mistaken for one.
var restartEvents = map[string]func(s *sim){
	"fail":   func(s *sim) { s.fail(s.theTask()) },
	"reboot": func(s *sim) { s.failWith(s.theTask(), condition.TextMachineRestarted) },
	"node-down": func(s *sim) {
		s.leaveNode(func(n *api.Node) { n.Status.State = api.NodeStatus_DOWN })
	},
	"node-drained": func(s *sim) {
		s.leaveNode(func(n *api.Node) { n.Spec.Availability = api.NodeAvailabilityDrain })
	},
	// The node repeats how the last task ended, as after a lost connection.
	"report": func(s *sim) {
		s.update(func(tx store.Tx) error {
			t := store.GetTask(tx, s.last().ID)
			t.Status.Err, t.Status.AppliedAt = "task: non-zero exit (137)", timestamp(time.Now())
			return store.UpdateTask(tx, t)
		})
	},
	"update": func(s *sim) { s.change(func(spec *api.ServiceSpec) { spec.Task.ForceUpdate++ }) },
	// A new spec that changes nothing in the tasks.
	"relabel": func(s *sim) {
		s.change(func(spec *api.ServiceSpec) { spec.Annotations.Labels = map[string]string{"a": "b"} })
	},
}

// theTask returns the only task that serves, and waits for it if necessary.
func (s *sim) theTask() *api.Task {
	s.t.Helper()
	s.await(2*time.Second, "one task serves", func() bool { return len(s.serving()) == 1 })
	return s.serving()[0]
}

// leaveNode makes the node of the only task unusable, and the other one usable.
func (s *sim) leaveNode(change func(*api.Node)) {
	s.t.Helper()
	node := s.theTask().NodeID
	for _, id := range []string{"n1", "n2"} {
		s.up(id)
		s.availability(id, api.NodeAvailabilityActive)
	}
	s.node(node, change)
}

func TestRestartCases(t *testing.T) {
	fieldcase.Run(t, "restarts", func(t *testing.T, row restartRow) {
		simulate(t, 2, func(s *sim) {
			s.setScript(func(*api.Task) script { return script{lives: row.Lives, err: "task: non-zero exit (1)", code: 1} })
			s.create(simSpec(1, func(spec *api.ServiceSpec) {
				spec.Task.Restart = &api.RestartPolicy{
					Condition: api.RestartOnAny, MaxAttempts: row.Attempts, Delay: gogotypes.DurationProto(row.Delay), Window: gogotypes.DurationProto(row.Window),
				}
			}))
			s.await(5*time.Second, "the first task starts", func() bool { return len(s.watch.starts()) > 0 })
			begin := s.watch.starts()[0]
			for _, event := range strings.Fields(row.Events) {
				var at int
				var name string
				if _, err := fmt.Sscanf(event, "%d:%s", &at, &name); err != nil || restartEvents[name] == nil {
					t.Fatalf("event %q: %v", event, err)
				}
				time.Sleep(time.Until(begin.Add(time.Duration(at) * time.Second)))
				restartEvents[name](s)
			}
			for time.Since(begin) < 10*time.Minute {
				time.Sleep(time.Minute)
				s.newLeader()
			}

			var starts []string
			for _, at := range s.watch.starts() {
				starts = append(starts, fmt.Sprint(int(at.Sub(begin).Seconds())))
			}
			want := strings.Fields(row.Starts)
			if n := len(want) - 1; want[n] == "..." && len(starts) > 2*n {
				starts = append(starts[:n], "...")
			}
			if !slices.Equal(starts, want) {
				t.Errorf("tasks start at %v, want %v\n%s", starts, want, s.dump())
			}
			b := s.budget()
			budget := fmt.Sprintf("%d of %d used", b.Used, b.Max)
			if b.Exhausted {
				budget = "exhausted: " + b.Reason
				if note := "(restart budget " + budget + ")"; strings.Count(s.last().Status.Err, note) != 1 || b.Used != b.Max || b.Total != b.Max || b.TaskID != s.last().ID {
					t.Errorf("%+v; the last task's error is %q", b, s.last().Status.Err)
				}
			}
			if budget != row.Budget {
				t.Errorf("budget: %s, want %s", budget, row.Budget)
			}
			s.checkViolations()
		})
	})
}

// rolloutRow is an update of a service whose new tasks all fail.
type rolloutRow struct {
	Replicas uint64 `yaml:"replicas"`
	// Order, Parallelism, Delay, Monitor and FailureAction are the update
	// settings, in the words of the docker CLI. Monitor is 5s if unset.
	Order         string        `yaml:"order"`
	Parallelism   uint64        `yaml:"parallelism"`
	Delay         time.Duration `yaml:"delay"`
	Monitor       time.Duration `yaml:"monitor"`
	FailureAction string        `yaml:"failure-action"`
	// Reaches is the last state that a new task reaches: "preparing" if its image
	// cannot be pulled, "starting" if its probe never passes, or "running".
	Reaches string `yaml:"reaches"`
	// Lives is how long a new task is in that state until it fails.
	Lives time.Duration `yaml:"lives"`

	// Ends is the state in which the update ends.
	Ends string `yaml:"ends"`
	// Created is how many tasks are created until then, with restarts.
	Created int `yaml:"created"`
	// Kept is how many of the old tasks are never stopped.
	Kept int `yaml:"kept"`
	// Message is the end of the update's message.
	Message string `yaml:"message"`
}

func (row rolloutRow) config() *api.UpdateConfig {
	return &api.UpdateConfig{
		Order:         api.UpdateConfig_UpdateOrder(api.UpdateConfig_UpdateOrder_value[strings.ToUpper(strings.ReplaceAll(row.Order, "-", "_"))]),
		Parallelism:   row.Parallelism,
		Delay:         row.Delay,
		Monitor:       gogotypes.DurationProto(cmp.Or(row.Monitor, 5*time.Second)),
		FailureAction: api.UpdateConfig_FailureAction(api.UpdateConfig_FailureAction_value[strings.ToUpper(row.FailureAction)]),
	}
}

func (row rolloutRow) script(t *api.Task) script {
	d := good(t)
	switch row.Reaches {
	case "preparing":
		d.prepare, d.reject = row.Lives, "No such image: v2"
	case "starting":
		d.start, d.lives, d.code, d.err = -1, row.Lives, 1, "unhealthy: 1 probe failed, last exit code 1: no such page"
	case "running":
		d.lives, d.code, d.err = row.Lives, 3, "task: non-zero exit (3)"
	}
	return d
}

func TestRolloutCases(t *testing.T) {
	fieldcase.Run(t, "rollouts", func(t *testing.T, row rolloutRow) {
		simulate(t, 2, func(s *sim) {
			s.setScript(byImage(map[string]func(*api.Task) script{"v2": row.script}))
			s.create(simSpec(row.Replicas, func(spec *api.ServiceSpec) {
				spec.Update = row.config()
				spec.Rollback.Order = spec.Update.Order
			}))
			s.awaitServing("v1", int(row.Replicas))
			before := ids(s.serving())
			s.image("v2")
			s.await(row.Lives+5*time.Second, "the update fails", func() bool {
				return s.status() != "none" && s.status() != api.UpdateStatus_UPDATING.String()
			})
			s.await(time.Minute, row.Ends, func() bool { return s.status() == strings.ToUpper(row.Ends) })
			if created := s.watch.total() - len(before); created != row.Created {
				t.Errorf("%d tasks created, want %d\n%s", created, row.Created, s.dump())
			}
			if m := s.service().UpdateStatus.Message; !strings.Contains(m, "due to failure or early termination of task ") || !strings.HasSuffix(m, row.Message) {
				t.Errorf("unexpected message %q", m)
			}
			for range 5 {
				time.Sleep(time.Minute)
				s.newLeader()
			}
			if row.FailureAction == "rollback" && s.images("v1") != int(row.Replicas) {
				t.Errorf("the rollback did not restore every task:\n%s", s.dump())
			}
			after := ids(s.serving())
			kept := slices.DeleteFunc(slices.Clone(before), func(id string) bool { return !slices.Contains(after, id) })
			if len(kept) != row.Kept {
				t.Errorf("%d old tasks are left, want %d\n%s", len(kept), row.Kept, s.dump())
			}
			for _, x := range s.tasks() { // a restart is still part of the update
				if imageOf(x) == "v2" && label(x, taskstate.LabelRollout) == "" {
					t.Errorf("task %s lost its rollout label", x.ID)
				}
			}
			s.checkViolations()
		})
	})
}
