// SPDX-License-Identifier: BSD-2-Clause

package record

import (
	"testing"
	"time"

	"github.com/docker/docker/api/types/container"

	"satld/internal/model/condition"
	"satld/traffic/redirect"
)

// successor returns the record of a new task with the preset that has just begun to serve.
func successor(changes ...func(*Record)) Record {
	r := Record{TaskID: "new", State: Running, Phase: PhaseServing, Preset: true, InRollout: true, Replaces: "old", Config: &container.Config{}}
	for _, change := range changes {
		change(&r)
	}
	return r
}

func probedAt(port string) func(*Record) {
	return func(r *Record) { r.Config.Labels = map[string]string{"satl.health.tcp": port} }
}

func published(r *Record) { r.Ports = []redirect.Port{{Proto: "tcp", Published: 8080, Target: 80}} }

func TestEvidenceOfClients(t *testing.T) {
	type changes = []func(*Record)
	open := func(r *Record) { r.Sockets = SocketsCompared }
	closed := func(r *Record) {
		r.Sockets, r.Closed = SocketsCompared, &condition.Ports{Closed: []condition.ClosedPort{{Proto: "tcp", Published: 8080, Target: 80}}}
	}
	for name, c := range map[string]struct {
		changes changes
		accepts bool
		closed  condition.Extent
	}{
		"no probe and no port":    {},
		"a probe":                 {changes: changes{probedAt("80")}, accepts: true},
		"a waived probe":          {changes: changes{probedAt("80"), func(r *Record) { r.Live.Waived = true }}},
		"a probe of its port":     {changes: changes{published, probedAt("80")}, accepts: true},
		"a port not seen yet":     {changes: changes{published, probedAt("81")}, closed: condition.AllPools},
		"an open port":            {changes: changes{published, open}, accepts: true},
		"a closed port":           {changes: changes{published, closed}, closed: condition.AllPools},
		"sockets that are hidden": {changes: changes{published, func(r *Record) { r.Sockets = SocketsUnreadable }}},
		"closed outside rollouts": {changes: changes{published, closed, func(r *Record) { r.InRollout = false }}, closed: condition.AllPorts},
		"without the preset":      {changes: changes{published, closed, func(r *Record) { r.Preset = false }}},
	} {
		r := successor(c.changes...)
		accepts, takesOver := r.Condition(false).Accepts, r.TakesOver() != ""
		if extent := r.ClosedPools().Extent; accepts != c.accepts || takesOver != c.accepts || extent != c.closed {
			t.Errorf("%s: accepts %t, takes over %t, extent %d", name, accepts, takesOver, extent)
		}
	}
}

func TestStruggleEndsTheSwitchAndTheCredit(t *testing.T) {
	confirmed := func(r *Record) { r.Confirming = 5 * time.Second }
	if r := successor(probedAt("80"), confirmed); r.BeginsToStruggle() || r.Condition(false).Confirming == 0 {
		t.Errorf("a calm task has %+v", r.Condition(false))
	}
	for name, trouble := range map[string]func(*Record){
		"probe": func(r *Record) { r.FailingProbes = 1 },
		"check": func(r *Record) { r.Failing = "timeout" },
		"load":  func(r *Record) { r.Load = condition.Busy },
	} {
		for when, change := range map[string]func(*Record){
			"in its start":      func(r *Record) { r.Phase = PhaseStarting },
			"after its rollout": func(r *Record) { r.InRollout, r.Replaces = false, "" },
		} {
			if successor(probedAt("80"), trouble, change).BeginsToStruggle() {
				t.Errorf("%s: it counts %s", name, when)
			}
		}
		if !successor(probedAt("80"), trouble, func(r *Record) { r.InRollout = false }).BeginsToStruggle() {
			t.Errorf("%s: it does not count", name)
		}
	}
	r := successor(probedAt("80"), confirmed, func(r *Record) { r.Struggled = true })
	if c := r.Condition(false); r.TakesOver() != "" || c.Confirming != 0 || !c.Struggled {
		t.Errorf("it takes over from %q, and has %+v", r.TakesOver(), c)
	}
}
