// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"context"
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"github.com/docker/docker/api/types/container"
	gogotypes "github.com/gogo/protobuf/types"

	"satld/healthcheck"
	"satld/healthcheck/probe"
	"satld/internal/host/sockets"
	"satld/internal/model/condition"
	"satld/internal/model/facts"
	"satld/internal/model/preset"
	"satld/internal/util/fault"
	"satld/jail"
)

// database is a task whose command probe fails from a time on.
type database struct {
	jail.Runtime
	name            string
	from            time.Time
	listens, stayed bool    // before that time, and after it
	share           float64 // of a CPU that it uses; negative if that cannot be read
	reads           bool
	probes          time.Duration
}

func (d *database) NewProbe(healthcheck.Settings, probe.Target) probe.Probe { return d }

func (d *database) Attempt(context.Context, time.Duration) probe.Result {
	r := probe.Result{Start: time.Now(), End: time.Now()}
	d.probes += 100 * time.Millisecond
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

func (d *database) Usage(context.Context, string) (s container.StatsResponse, err error) {
	if d.share < 0 {
		return s, fault.NotSupported("not counted")
	}
	s.CPUStats.CPUUsage.TotalUsage = uint64(d.probes + time.Duration(d.share*float64(time.Since(d.from))))
	if d.reads {
		s.BlkioStats.IoServiceBytesRecursive = []container.BlkioStatEntry{{Value: uint64(time.Since(d.from).Seconds())}}
	}
	return s, nil
}

func TestBehaviourDecidesTheTimeToRecover(t *testing.T) {
	const soon, minutes = 10 * time.Second, 295 * time.Second
	for what, c := range map[string]struct {
		database
		want time.Duration
	}{
		"it listens while it recovers":  {database{listens: true, stayed: true}, minutes},
		"it works without listening":    {database{listens: true, share: 0.005}, minutes},
		"it waits for a slow disk":      {database{listens: true, reads: true}, minutes},
		"it has never listened":         {database{}, minutes},
		"its use of the CPU is unknown": {database{listens: true, share: -1}, minutes},
		"only its supervisor is left":   {database{listens: true, share: 0.001}, soon},
	} {
		for _, name := range []string{"app", "nc", "curl", "wget", "mysqladmin", "mariadb", "redis", "http://db"} {
			synctest.Test(t, func(t *testing.T) {
				d := c.database
				d.name, d.from = name, time.Now().Add(time.Minute)
				b := newBench(t, withLeader, func(b *bench) { b.nets = &fakeNetworks{j: b.j, servers: d.servers} })
				defer b.close()
				e := b.node.taskExecutor
				d.Runtime = e.probes.runtime
				e.probes.maker, e.probes.runtime = &d, &d

				health := everySecond(2)
				health.Test, health.Interval = []string{"CMD", name, "-U", name}, gogotypes.DurationProto(5*time.Second)
				task := webTask(health)
				task.Spec.GetContainer().Labels = map[string]string{"satl.health.replace-after": "5m"}
				task.ServiceAnnotations.Labels = map[string]string{preset.Label: preset.Production, facts.LabelFilled: facts.ReplaceAfter.String()}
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
