// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"reflect"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/docker/docker/api/types/container"

	"satld/executor/internal/record"
	"satld/executor/internal/spec"
	"satld/healthcheck"
)

// An unhealthy task is withdrawn, stopped, and FAILED with the reason.
func TestUnhealthyIsWithdrawnThenStoppedThenFailed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t)
		defer b.close()
		bad := failingSwitch(b)
		c := prepared(t, b, webTask(everySecond(3)))
		if err := c.Start(t.Context()); err != nil {
			t.Fatal(err)
		}
		bad.Store(true)
		begun := time.Now()
		err := c.Wait(t.Context())
		if !failedForHealth(err) {
			t.Fatalf("Wait returned %v, want an unhealthy error although it exited 0", err)
		}
		if took := time.Since(begun); took != 3*time.Second {
			t.Errorf("FAILED after %v, want 3s", took)
		}
		for _, want := range []string{"unhealthy", "3/3", "7", "gone"} {
			if !strings.Contains(err.Error(), want) {
				t.Errorf("%q does not mention %q", err, want)
			}
		}
		if b.j.at("withdraw") < 0 || b.j.at("withdraw") > b.j.at("kill 15") {
			t.Errorf("the task was not withdrawn before its stop signal: %q", b.j.all())
		}
	})
}

// If several changes arrive together, the last one counts because it contains
// all the information. But a later pass does not save a container whose replacement
// needs no permission.
func TestDecisiveChange(t *testing.T) {
	pass := healthcheck.Transition{To: healthcheck.Healthy}
	withdrawn := healthcheck.Transition{To: healthcheck.Unhealthy, Health: healthcheck.Health{Withdrawn: true}}
	unrecoverable := healthcheck.Transition{To: healthcheck.Unhealthy, Health: healthcheck.Health{Withdrawn: true, ReplaceReason: "unhealthy"}}
	waits, never, atOnce := Record{TaskID: "t", Phase: record.PhaseServing}, Record{TaskID: "t"}, Record{Phase: record.PhaseServing}
	s := &supervisor{leader: &fakeLeader{}}
	for i, c := range []struct {
		r    Record
		all  []healthcheck.Transition
		want int
	}{
		{atOnce, []healthcheck.Transition{pass, withdrawn}, 1},
		{atOnce, []healthcheck.Transition{withdrawn, pass}, 1},
		{atOnce, []healthcheck.Transition{withdrawn, unrecoverable, pass}, 1},
		{waits, []healthcheck.Transition{unrecoverable, pass}, 1},
		{waits, []healthcheck.Transition{unrecoverable, pass, unrecoverable}, 2},
		{never, []healthcheck.Transition{unrecoverable, pass}, 1},
	} {
		if got := s.decisive(c.r, c.all); !reflect.DeepEqual(got, c.all[c.want]) {
			t.Errorf("row %d: %+v, want change %d", i, got, c.want)
		}
	}
}

// A pass that comes while an unhealthy task is being withdrawn does not save it.
func TestPassAfterTheVerdictIsTooLate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t)
		defer b.close()
		bad := failingSwitch(b)
		c := prepared(t, b, webTask(everySecond(3)))
		if err := c.Start(t.Context()); err != nil {
			t.Fatal(err)
		}
		bad.Store(true)
		time.Sleep(2500 * time.Millisecond)
		b.traffic.stick(time.Hour)
		time.Sleep(time.Second) // unhealthy for half a second; the withdrawal is not yet confirmed
		bad.Store(false)
		served := false
		stop := make(chan struct{})
		var watch sync.WaitGroup
		watch.Go(func() {
			for {
				select {
				case <-stop:
					return
				case <-time.After(time.Millisecond):
					served = served || b.traffic.serving(taskContainerID("task1"))
				}
			}
		})
		if err := c.Wait(t.Context()); !failedForHealth(err) || !strings.Contains(err.Error(), "3/3") {
			t.Errorf("Wait returned %v, want the failed probes that led to the verdict", err)
		}
		close(stop)
		watch.Wait()
		if served {
			t.Error("the task served again before it was stopped")
		}
	})
}

// The same if both the verdict and the pass arrive while an earlier change is
// being confirmed.
func TestPassQueuedAfterTheVerdictIsTooLate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t)
		defer b.close()
		bad := failingSwitch(b)
		b.traffic.putStuck = true // the first pass takes 5 s to be confirmed
		time.AfterFunc(1500*time.Millisecond, func() { bad.Store(true) })
		time.AfterFunc(3500*time.Millisecond, func() { bad.Store(false) })
		c := prepared(t, b, webTask(everySecond(2)))
		err := c.Start(t.Context())
		if err == nil {
			err = c.Wait(t.Context())
		}
		if !failedForHealth(err) || !strings.Contains(err.Error(), "2/2") {
			t.Errorf("ended with %v, want the failed probes that led to the verdict", err)
		}
	})
}

func TestUnhealthyIsKilledAfterItsGrace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t)
		defer b.close()
		b.rt.ignoreTerm = true
		b.rt.probe = func(string) (int, string) { return 1, "" }
		c := prepared(t, b, webTask(everySecond(2)))
		begun := time.Now()
		err := c.Start(t.Context())
		if !failedForHealth(err) {
			t.Fatalf("Start of a task that never becomes healthy returned %v", err)
		}
		if took := time.Since(begun); took != 4*time.Second {
			t.Errorf("FAILED after %v, want 2s of probes and 2s of grace", took)
		}
	})
}

// The health shown for a task that the monitor does not know: its last known
// health or, if an earlier daemon found the task unhealthy, what the record
// says.
func TestHealthWithoutAMonitor(t *testing.T) {
	b := newBench(t)
	defer b.close()
	task := webTask(everySecond(3))
	probed, err := spec.TaskRecord(task, task.Spec.GetContainer())
	if err != nil {
		t.Fatal(err)
	}
	for name, c := range map[string]struct {
		state     State
		unhealthy string
		unprobed  bool
		known     *healthcheck.Health
		want      string // "": none
	}{
		"not begun":                     {Created, "", false, nil, ""},
		"about to be probed":            {Running, "", false, nil, "starting"},
		"unrecoverable by an earlier":   {Running, "unhealthy: x", false, nil, "unhealthy"},
		"and ended":                     {Exited, "unhealthy: x", false, nil, "unhealthy"},
		"ended":                         {Exited, "", false, nil, ""},
		"ended, and its monitor knew":   {Exited, "", false, &healthcheck.Health{Status: healthcheck.Healthy}, "healthy"},
		"its monitor knew more":         {Exited, "unhealthy: x", false, &healthcheck.Health{Status: healthcheck.Healthy}, "healthy"},
		"without a probe, whatever was": {Running, "unhealthy: x", true, nil, ""},
	} {
		r := probed
		if r.State = c.state; c.unhealthy != "" {
			r.Phase, r.Reason = record.PhaseReplaceable, c.unhealthy
		}
		if c.unprobed {
			r.Config = &container.Config{}
		}
		ctr := newContainer(r)
		ctr.health = c.known
		h, got := b.node.containerAPI.probes.health(ctr), ""
		if h != nil {
			got = h.Status.String()
		}
		if got != c.want || h != nil && c.known == nil && h.Log == nil {
			t.Errorf("%s: health %+v, want %q", name, h, c.want)
		}
	}
}
