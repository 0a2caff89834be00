// SPDX-License-Identifier: BSD-2-Clause

package record

import (
	"testing"
	"time"

	"github.com/docker/docker/api/types/container"

	"satld/healthcheck/taskhealth"
	"satld/internal/model/condition"
	"satld/internal/model/policy"
	"satld/traffic/redirect"
)

// successor returns the record of a new task with the preset that has just begun to serve.
func successor(changes ...func(*Record)) Record {
	r := Record{TaskID: "new", State: Running, Phase: PhaseServing, Level: policy.Full, InRollout: true, Replaces: "old", Config: &container.Config{}}
	for _, change := range changes {
		change(&r)
	}
	return r
}

func probedAt(port string) func(*Record) {
	return func(r *Record) { r.Config.Labels = map[string]string{"satl.health.tcp": port} }
}

func published(r *Record) { r.Ports = []redirect.Port{{Proto: "tcp", Published: 8080, Target: 80}} }

func TestClosedPools(t *testing.T) {
	type changes = []func(*Record)
	open := func(r *Record) { r.Sockets = taskhealth.SocketsCompared }
	alone := func(r *Record) { r.Replaces = "" }
	closed := func(r *Record) {
		r.Closed = &condition.Ports{Closed: []condition.ClosedPort{{Proto: "tcp", Published: 8080, Target: 80}}}
		open(r)
	}
	for name, c := range map[string]struct {
		changes changes
		closed  condition.Extent
	}{
		"no probe and no port":    {closed: condition.AllPools},
		"it has listened":         {changes: changes{func(r *Record) { r.Sockets = taskhealth.SocketsOpen }}},
		"a proven worker":         {changes: changes{func(r *Record) { r.InRollout = false }}, closed: condition.NoServer},
		"without a predecessor":   {changes: changes{alone}, closed: condition.NoServer},
		"alone, and it listens":   {changes: changes{alone, func(r *Record) { r.Sockets = taskhealth.SocketsOpen }}},
		"alone, with a probe":     {changes: changes{alone, published, probedAt("81")}, closed: condition.AllPorts},
		"alone, at another port":  {changes: changes{alone, published, closed, func(r *Record) { r.Closed.Instead = []uint16{5432} }}, closed: condition.AllPorts},
		"a probe":                 {changes: changes{probedAt("80"), func(r *Record) { r.Accepts = true }}},
		"a probe of its port":     {changes: changes{published, probedAt("80")}},
		"a port not seen yet":     {changes: changes{published, probedAt("81")}, closed: condition.AllPools},
		"an open port":            {changes: changes{published, open}},
		"a closed port":           {changes: changes{published, closed}, closed: condition.AllPools},
		"sockets that are hidden": {changes: changes{published, func(r *Record) { r.Sockets = taskhealth.SocketsUnreadable }}},
		"closed outside rollouts": {changes: changes{published, closed, func(r *Record) { r.InRollout = false }}, closed: condition.NoServer},
		"without the preset":      {changes: changes{published, closed, func(r *Record) { r.Level = policy.Specification }}},
	} {
		if extent := successor(c.changes...).ClosedPools().Extent; extent != c.closed {
			t.Errorf("%s: extent %d", name, extent)
		}
	}
}

func TestStruggleEndsTheSwitchAndTheCredit(t *testing.T) {
	confirmed := func(r *Record) { r.Accepts, r.Confirming = true, 5*time.Second }
	r := successor(confirmed)
	if c := r.Condition(false); r.TakesOver() == "" || c.Confirming == 0 || !c.Accepts {
		t.Errorf("a calm task takes over from %q, and has %+v", r.TakesOver(), c)
	}
	r = successor(confirmed, func(r *Record) { r.Struggled = true })
	if c := r.Condition(false); r.TakesOver() != "" || c.Confirming != 0 || !c.Struggled {
		t.Errorf("it takes over from %q, and has %+v", r.TakesOver(), c)
	}
}
