// SPDX-License-Identifier: BSD-2-Clause

package judge

import (
	"net/netip"
	"slices"
	"testing"

	"satld/healthcheck/probe"
	"satld/healthcheck/taskhealth"
	"satld/internal/host/sockets"
	"satld/internal/model/advisory"
	"satld/internal/model/condition"
	"satld/internal/model/policy"
	"satld/traffic/redirect"
)

func TestEvidenceOfClients(t *testing.T) {
	port := []redirect.Port{{Proto: "tcp", Published: 8080, Target: 80}}
	unprobed, probedElsewhere := taskhealth.Setup{Ports: port, UnprobedPort: true}, taskhealth.Setup{Gated: true, Ports: port, UnprobedPort: true}
	open := &taskhealth.Sight{Reading: taskhealth.Read, Servers: []sockets.Server{{Proto: "tcp", Addr: netip.MustParseAddrPort("0.0.0.0:80")}}}
	for name, c := range map[string]struct {
		setup   taskhealth.Setup
		verdict taskhealth.Verdict
		sight   *taskhealth.Sight
		accepts bool
	}{
		"no probe and no port":    {},
		"a probe":                 {setup: taskhealth.Setup{Gated: true}, accepts: true},
		"a probe without a pass":  {setup: taskhealth.Setup{Gated: true}, verdict: taskhealth.Verdict{Pending: true}},
		"a waived probe":          {setup: taskhealth.Setup{Gated: true}, verdict: taskhealth.Verdict{Waived: true}},
		"a probe of its port":     {setup: taskhealth.Setup{Gated: true, Ports: port}, accepts: true},
		"a port not seen yet":     {setup: probedElsewhere},
		"a look that has failed":  {setup: probedElsewhere, sight: &taskhealth.Sight{Reading: taskhealth.Failed}},
		"an open port":            {setup: unprobed, sight: open, accepts: true},
		"a closed port":           {setup: unprobed, sight: &taskhealth.Sight{Reading: taskhealth.Read}},
		"sockets that are hidden": {setup: unprobed, sight: &taskhealth.Sight{}},
	} {
		p := &played{Task: NewTask(c.setup, taskhealth.Findings{Live: c.verdict}, ""), now: epoch}
		o := p.take(Begin{Role: taskhealth.Sockets})
		if p.now = p.now.Add(firstPortCheck); c.sight != nil {
			o = p.take(Ended{Track: Track{Role: taskhealth.Sockets}, Sight: *c.sight})
		}
		if accepts := o.tells(taskhealth.Attest) && o.actions[0].Accepts; accepts != c.accepts {
			t.Errorf("%s: %+v", name, o.actions)
		}
	}
}

func TestStruggle(t *testing.T) {
	for name, trouble := range map[string]func(*played){
		"none":  func(*played) {},
		"probe": func(p *played) { p.end(Track{}, probe.Result{ExitCode: 1}) },
		"check": func(p *played) { p.Checks.Failing = "timeout" },
		"load":  func(p *played) { p.Standing.Load = condition.Busy },
		"label": func(p *played) { p.label.State = advisory.State{Finding: advisory.Refused, Passed: true} },
	} {
		for facts, counts := range map[taskhealth.Facts]bool{
			{MayBeCold: true, Admitted: true}:              name != "none",
			{MayBeCold: true}:                              false,
			{MayBeCold: true, Admitted: true, Stops: true}: false,
			{Admitted: true}:                               false,
		} {
			p := play(Rules{Retries: 3}, facts)
			p.end(Track{}, probe.Result{})
			trouble(p)
			if p.take(Reconsider{}); p.evidence.Struggled != counts {
				t.Errorf("%s with %+v: struggled %t", name, facts, !counts)
			}
		}
	}
}

func TestRouteOfARunningTask(t *testing.T) {
	p := &played{Task: NewTask(taskhealth.Setup{}, taskhealth.Findings{}, ""), now: epoch}
	p.facts = taskhealth.Facts{OfService: true, Admitted: true, Serves: true, Rules: policy.Full.Grants()}
	look := func() {
		p.now = p.now.Add(firstPortCheck)
		servers := []sockets.Server{{Proto: "tcp", Addr: netip.MustParseAddrPort("0.0.0.0:80")}}
		p.take(Ended{Track: Track{Role: taskhealth.Sockets}, Sight: taskhealth.Sight{Reading: taskhealth.Read, Servers: servers}})
	}
	p.take(Begin{Role: taskhealth.Sockets})
	look() // the last one, because the task listens

	p.facts.Route = taskhealth.Route{Exists: true, Port: 3000, Unprobed: true}
	if o := p.take(Reconsider{}); !slices.ContainsFunc(o.orders, func(o Order) bool { return o.Do == Wait }) {
		t.Fatalf("no look follows the new route: %+v", o.orders)
	}
	if look(); !p.evidence.Closed.HasRoute() || !slices.Equal(p.evidence.Closed.Instead, []uint16{80}) {
		t.Errorf("with the route: %+v", p.evidence.Closed)
	}
	p.facts.Route = taskhealth.Route{}
	if p.take(Reconsider{}); p.evidence.Closed != nil {
		t.Errorf("without it: %+v", p.evidence.Closed)
	}
}
