// SPDX-License-Identifier: BSD-2-Clause

package incident

import (
	"testing"
	"time"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/api/satl"
	"satld/internal/model/condition"
)

var unplaced = &satl.Problem{Kind: satl.Placement, Cause: "no suitable node"}

// reboot shuts the only node down for 10 s, and boots it 2 minutes later. The last pass may come before web's stop.
func (r *rig) reboot(stopSeen bool) {
	r.write(func(tx store.Tx) error {
		return store.CreateNode(tx, &api.Node{ID: "n2", Description: &api.NodeDescription{Hostname: "n2"}})
	})
	r.status.Faults = []satl.NodeFault{{Node: "n2", Kind: satl.FaultShutdown, Text: "shuts down"}}
	r.pass(5 * time.Second)
	r.crash(condition.Condition{Cause: condition.MachineRestarted})
	r.set(satl.Down, 0, unplaced)
	off := r.status.At.Add(5 * time.Second)
	if stopSeen {
		r.pass(5 * time.Second)
	}
	r.elect()
	r.status.At, r.status.Faults = off.Add(2*time.Minute), nil
	if _, err := r.recorder.Record(r.Context(), r.status, Gap{off, "it was off", "n2"}); err != nil {
		r.Fatal(err)
	}
}

func TestCleanRebootIsOneIncident(t *testing.T) {
	for _, stopSeen := range []bool{true, false} {
		r := newRig(t)
		r.reboot(stopSeen)
		r.pass(10 * time.Second)
		r.set(satl.Down, 0, &satl.Problem{Kind: satl.Overdue, Cause: "no task serves yet: the new one is still starting"})
		r.pass(10 * time.Second)
		r.set(satl.Healthy, 1, nil)
		r.pass(time.Hour)
		r.expect("0s+2m30s node n2 was down for a reboot: web was down (2m25s): the cluster had no leader (2m0s)")
		list, err := r.list(epoch, "web")
		if own := list.Folded(); err != nil || len(own) != 1 || len(own[0].Causes) != 1 || own[0].Causes[0].Text != rebootCause("n2") {
			t.Errorf("of web: %+v, %v", own, err)
		}
	}
}

func TestSlowStartAfterRebootIsPartOfIt(t *testing.T) {
	const refused = "nothing listens on 80"
	starts := &satl.Problem{Kind: satl.ProbeFails, Cause: refused, Tentative: true}
	waits := func(cause string) *satl.Problem { return &satl.Problem{Kind: satl.Waiting, Cause: cause} }
	for name, c := range map[string]struct {
		problems []*satl.Problem
		own      string // the last cause of web's own incident, if it has one
	}{
		"it starts slowly":             {problems: []*satl.Problem{starts}},
		"its probe never passes":       {[]*satl.Problem{starts, {Kind: satl.ProbeFails, Cause: refused}}, refused},
		"it fails, and then starts":    {[]*satl.Problem{exits, starts}, exits.Cause},
		"it fails after many symptoms": {[]*satl.Problem{waits("db"), waits("cache"), exits}, exits.Cause},
	} {
		r := newRig(t)
		r.reboot(true)
		for _, p := range c.problems {
			r.set(satl.Down, 0, p)
			r.pass(10 * time.Second)
		}
		r.set(satl.Healthy, 1, nil)
		r.pass(time.Minute)
		list, err := r.list(epoch)
		var own string
		for _, in := range list.Folded() {
			if in.Subject == Service("web") {
				own = in.Causes[len(in.Causes)-1].Text
			}
		}
		if err != nil || own != c.own {
			t.Errorf("%s: %+v, %v", name, list.Folded(), err)
		}
	}
}

func TestRebootHidesNoOtherOutage(t *testing.T) {
	for name, c := range map[string]struct {
		before, after time.Duration
		problem       *satl.Problem
		ends          bool
	}{
		"it was down before": {before: 10 * time.Minute, problem: unplaced, ends: true},
		"it fails to start":  {after: time.Minute, problem: exits, ends: true},
		"it returns late":    {after: time.Hour, problem: unplaced, ends: true},
		"it is still down":   {after: time.Minute, problem: unplaced},
	} {
		r := newRig(t)
		r.set(satl.Down, 0, unplaced)
		r.pass(c.before)
		r.reboot(true)
		r.set(satl.Down, 0, c.problem)
		if r.pass(c.after); c.ends {
			r.set(satl.Healthy, 1, nil)
		}
		r.pass(time.Minute)
		if list, err := r.list(epoch); err != nil || len(list.Folded()) != 2 {
			t.Errorf("%s: %+v, %v", name, list.Folded(), err)
		}
	}
}
