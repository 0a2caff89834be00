// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"context"
	"net/netip"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	gogotypes "github.com/gogo/protobuf/types"

	"satld/healthcheck"
	"satld/healthcheck/probe"
	"satld/internal/host/sockets"
	"satld/internal/model/condition"
	"satld/internal/model/policy"
	"satld/internal/util/fault"
	"satld/jail"
)

// database is a task whose command probe fails from a time on.
type database struct {
	jail.Runtime
	name            string
	from            time.Time
	listens, stayed bool  // before that time, and after it
	after           []int // its processes after that time, beside a new brief one each time; before, they are 1 and 2
	brief           int
}

func (d *database) NewProbe(healthcheck.Settings, probe.Target) probe.Probe { return d }

func (d *database) Attempt(_ context.Context, o probe.Order) probe.Result {
	o.Started()
	r := probe.Result{Start: time.Now(), End: time.Now()}
	if !r.Start.Before(d.from) {
		r.ExitCode, r.Phase, r.Output = 1, probe.PhaseExit, d.name+": connection refused"
	}
	return r
}

func (d *database) servers() []sockets.Server {
	if d.stayed || d.listens && time.Now().Before(d.from) {
		return []sockets.Server{{Addr: netip.MustParseAddrPort("127.0.0.1:5432")}}
	}
	return nil
}

func (d *database) Pids(context.Context, string) ([]int, error) {
	switch d.brief++; {
	case time.Now().Before(d.from):
		return []int{1, 2}, nil
	case d.after == nil:
		return nil, fault.NotSupported("not listed")
	}
	return append(slices.Clone(d.after), 100+d.brief), nil
}

func TestBehaviourDecidesTheTimeToRecover(t *testing.T) {
	const soon, minutes = 10 * time.Second, 295 * time.Second
	for what, c := range map[string]struct {
		database
		want time.Duration
	}{
		"it listens while it recovers":        {database{listens: true, stayed: true, after: []int{1}}, minutes},
		"its server was restarted":            {database{listens: true, after: []int{1, 3}}, minutes},
		"its server has only closed its port": {database{listens: true, after: []int{1, 2}}, minutes},
		"it has never listened":               {database{after: []int{1}}, minutes},
		"its processes are unknown":           {database{listens: true}, minutes},
		"only its supervisor is left":         {database{listens: true, after: []int{1}}, soon},
	} {
		for _, name := range []string{"app", "nc", "curl", "wget", "mysqladmin", "mariadb", "redis", "http://db"} {
			synctest.Test(t, func(t *testing.T) {
				d := c.database
				d.name, d.from = name, time.Now().Add(time.Minute)
				b := newBench(t, withLeader, func(b *bench) { b.nets = &fakeNetworks{j: b.j, servers: d.servers} })
				defer b.close()
				e := b.node.taskExecutor
				d.Runtime = e.probes.runtime
				e.probes.newProbe, e.probes.runtime = d.NewProbe, &d

				health := everySecond(2)
				health.Test, health.Interval = []string{"CMD", name, "-U", name}, gogotypes.DurationProto(5*time.Second)
				task := webTask(health)
				task.Spec.GetContainer().Labels = map[string]string{"satl.health.replace-after": "5m"}
				task.ServiceAnnotations.Labels = map[string]string{policy.Label: policy.Production, policy.LabelDerived: policy.ReplaceAfter.String()}
				if err := prepared(t, b, task).Start(t.Context()); err != nil {
					t.Fatal(err)
				}
				for synctest.Wait(); b.node.List()[0].Condition.Health != condition.Replaceable && time.Since(d.from) < time.Hour; synctest.Wait() {
					time.Sleep(time.Second)
				}
				if got := time.Since(d.from).Truncate(5 * time.Second); got != c.want {
					t.Errorf("%s, as %s: replaced after %v, want %v", what, name, got, c.want)
				}
			})
		}
	}
}
