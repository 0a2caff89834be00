// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/docker/docker/api/types/container"

	"satld/executor/internal/record"
	"satld/executor/internal/spec"
	"satld/healthcheck"
	"satld/healthcheck/taskhealth"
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

func TestOnlyTheLastVerdictWaits(t *testing.T) {
	n := &healthNode{c: newContainer(Record{})}
	for _, do := range []taskhealth.Effect{taskhealth.Withdraw, taskhealth.Replace, taskhealth.Admit} {
		n.Act([]taskhealth.Action{{Do: taskhealth.Announce}, {Do: do}})
	}
	n.Act([]taskhealth.Action{{Do: taskhealth.Report}})
	want := []taskhealth.Action{{Do: taskhealth.Announce}, {Do: taskhealth.Announce}, {Do: taskhealth.Announce}, {Do: taskhealth.Admit}, {Do: taskhealth.Report}}
	if got := n.take(); !slices.Equal(got, want) {
		t.Errorf("got %+v", got)
	}
}

// A container of `run` needs no permission. So a pass does not save it, even if that arrives before a slow packet
// filter has let its verdict be carried out.
func TestPassAfterTheVerdictIsTooLate(t *testing.T) {
	for name, hinder := range map[string]func(*fakeTraffic){
		"while it is withdrawn":   func(f *fakeTraffic) { f.stick(time.Hour) },
		"while it enters traffic": func(f *fakeTraffic) { f.putStuck = true }, // for 5 s
	} {
		synctest.Test(t, func(t *testing.T) {
			b := newBench(t, func(b *bench) { hinder(b.traffic) })
			defer b.close()
			bad := failingSwitch(b)
			time.AfterFunc(1500*time.Millisecond, func() { bad.Store(true) })
			time.AfterFunc(3500*time.Millisecond, func() { bad.Store(false) })
			id := startProbed(t, b, map[string]string{"satl.health.action": "replace"}, "on-failure")
			time.Sleep(7 * time.Second)
			if r := b.record(id); !r.Phase.Stops() && r.Restarts == 0 {
				t.Errorf("%s: it is %v after its verdict", name, r.Phase)
			}
			if served := b.traffic.serving(id); served && b.record(id).Restarts == 0 {
				t.Errorf("%s: it serves again", name)
			}
		})
	}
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
		ctr.lastHealth[taskhealth.Live] = c.known
		h, got := b.node.containerAPI.probes.health(ctr), ""
		if h != nil {
			got = h.Status.String()
		}
		if got != c.want || h != nil && c.known == nil && h.Log == nil {
			t.Errorf("%s: health %+v, want %q", name, h, c.want)
		}
	}
}
