// SPDX-License-Identifier: BSD-2-Clause

package orchestrator

import (
	"strings"
	"testing"
	"time"

	"github.com/moby/swarmkit/v2/api"

	"satld/internal/model/policy"
	"satld/internal/model/restart"
	"satld/orchestrator/internal/snapshot"
	"satld/orchestrator/task"
)

// labels returns a change that sets labels of the service, given as names and values.
func labels(pairs ...string) func(*api.ServiceSpec) {
	return func(spec *api.ServiceSpec) {
		if spec.Annotations.Labels == nil {
			spec.Annotations.Labels = map[string]string{}
		}
		for i := 0; i < len(pairs); i += 2 {
			spec.Annotations.Labels[pairs[i]] = pairs[i+1]
		}
	}
}

// failAndWait fails the only task, changes the leader, and returns the delay of its successor and what is said about it.
func (s *sim) failAndWait(text string) (time.Duration, string) {
	s.t.Helper()
	s.awaitServing("v1", 1)
	made, at := s.watch.made(1), time.Now()
	s.failWith(s.serving()[0], text)
	s.await(time.Second, "a successor", func() bool { return s.watch.made(1) > made })
	s.newLeader()
	all := s.tasks()
	said := DelayText(all[len(all)-1], at)
	s.await(time.Hour, "it is due", func() bool { all := s.tasks(); return all[len(all)-1].DesiredState == api.TaskStateRunning })
	return time.Since(at), said
}

func TestBackoffDoublesAndResets(t *testing.T) {
	simulate(t, 1, func(s *sim) {
		s.create(simSpec(1, withRestarts(0, 10, 0)))
		s.awaitServing("v1", 1)
		s.change(labels(restart.LabelMaxDelay, "4m", restart.LabelResetAfter, "2m")) // applies to the running task
		time.Sleep(time.Second)
		expect := func(seconds int, says string) {
			t.Helper()
			longest := time.Duration(seconds) * time.Second
			got, said := s.failAndWait("task: non-zero exit (1)")
			if got < max(10*time.Second, longest*3/4) || got > longest+200*time.Millisecond || !strings.HasPrefix(said, says) {
				t.Errorf("waited %v, saying %q; want up to %v, saying %q", got, said, longest, says)
			}
		}
		expect(10, "restart delay")
		expect(20, "back-off after 2 failures in a row")
		for _, seconds := range []int{40, 80, 160, 240, 240} {
			expect(seconds, "back-off")
		}
		time.Sleep(110 * time.Second)
		expect(240, "back-off after 8")
		time.Sleep(2 * time.Minute)
		expect(10, "restart delay")
		expect(20, "back-off after 2")
	})
}

func TestBackoffSpreadsTasks(t *testing.T) {
	p := restart.Policy{Delay: time.Second, Backoff: restart.Backoff{Max: 100 * time.Second}}
	fifths := map[time.Duration]int{}
	for range 1000 {
		id := snapshot.New(View{Service: serviceOf(1)}, epoch).NewTask(snapshot.Key{}).ID
		fifths[(p.Backoff.Max-p.DelayAfter(id, 1<<63))/(5*time.Second)]++
	}
	for fifth := range time.Duration(5) {
		if len(fifths) != 5 || fifths[fifth] < 100 {
			t.Fatalf("delays are not spread over the last quarter: %v", fifths)
		}
	}
}

const excuse = "; not counted: requires db, which has no serving task"

func TestExcusedFailuresSpendNothing(t *testing.T) {
	simulate(t, 1, func(s *sim) {
		s.create(simSpec(1, func(spec *api.ServiceSpec) { withRestarts(1, 2, 0)(spec); labels(restart.LabelMaxDelay, "1m")(spec) }))
		s.failAndWait("task: non-zero exit (1)") // the whole budget
		for range 5 {
			if got, _ := s.failAndWait("task: non-zero exit (1)" + excuse); got > 2200*time.Millisecond {
				t.Errorf("waited %v, want the plain delay", got)
			}
		}
		if b := s.budget(); b.Used != 1 || b.Exhausted {
			t.Errorf("budget: %+v", b)
		}
	})
}

func TestExcusedFailuresFailNoRollout(t *testing.T) {
	simulate(t, 1, func(s *sim) {
		s.create(simSpec(2, func(spec *api.ServiceSpec) { spec.Update.Order = api.UpdateConfig_START_FIRST }))
		s.awaitServing("v1", 2)
		s.image("v2")
		s.awaitServing("v2", 1)
		s.failWith(s.servingOf("v2")[0], "task: non-zero exit (1)"+excuse)
		s.awaitServing("v2", 1)
		x := s.servingOf("v2")[0]
		s.reportMessage(x, "withdrawn: unhealthy: 2/2 probes failed"+excuse)
		time.Sleep(3 * task.WithdrawnLimit)
		if s.status() != "UPDATING" || s.images("v1") != 2 {
			t.Fatalf("the rollout did not wait:\n%s", s.dump())
		}
		s.reportMessage(x, "")
		s.awaitStatus(api.UpdateStatus_COMPLETED)
		if m := s.service().UpdateStatus.Message; m != "update completed" {
			t.Errorf("message %q", m)
		}
	})
}

// completesAfter returns the script of a task that starts and exits with 0 after d.
func completesAfter(d time.Duration) func(*api.Task) script {
	return func(t *api.Task) script {
		s := good(t)
		s.lives, s.complete = d, true
		return s
	}
}

func TestPresetBackoffIsForFailures(t *testing.T) {
	for name, c := range map[string]struct {
		filled string
		script func(*api.Task) script
		slowed bool
	}{
		"worker":                {policy.MaxDelay.String(), completesAfter(20 * time.Second), false},
		"crashes":               {policy.MaxDelay.String(), failsAfter(8 * time.Second), true},
		"crashes after a while": {policy.MaxDelay.String(), failsAfter(20 * time.Second), false},
		"quick worker":          {policy.MaxDelay.String(), completesAfter(8 * time.Second), false},
		"the user's max-delay":  {"", completesAfter(20 * time.Second), true},
	} {
		simulate(t, 1, func(s *sim) {
			s.setScript(c.script)
			s.create(simSpec(1, labels(restart.LabelMaxDelay, "1m", policy.LabelDerived, c.filled)))
			took := s.await(time.Hour, "ten runs", func() bool { return s.watch.made(1) > 10 })
			if slowed := took > 10*23*time.Second; slowed != c.slowed {
				t.Errorf("%s: ten runs took %v", name, took)
			}
		})
	}
}
