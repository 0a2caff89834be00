// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"context"
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"github.com/moby/swarmkit/v2/api"

	"satld/healthcheck"
	"satld/healthcheck/probe"
	"satld/internal/host/sockets"
	"satld/internal/model/advisory"
	"satld/internal/model/condition"
	"satld/internal/model/policy"
)

// alwaysSays makes probes with one result.
type alwaysSays probe.Result

func (a alwaysSays) NewProbe(healthcheck.Settings, probe.Target) probe.Probe { return a }

func (a alwaysSays) Attempt(_ context.Context, o probe.Order) probe.Result {
	o.Started()
	a.Start, a.End = time.Now(), time.Now()
	return probe.Result(a)
}

func TestHealthLabelOfImage(t *testing.T) {
	const url = "http://localhost:80/ping" // the task publishes that port
	fails := func(phase probe.Phase, outcome string) alwaysSays {
		return alwaysSays{ExitCode: 1, Phase: phase, Outcome: outcome}
	}
	refused := fails(probe.PhaseConnect, "refused")
	unpublished := func(t *api.Task) { t.Endpoint = nil }
	label := func(name, value string) func(*api.Task) {
		return func(t *api.Task) { t.Spec.GetContainer().Labels[name] = value }
	}
	test := func(words ...string) func(*api.Task) {
		return func(t *api.Task) { t.Spec.GetContainer().Healthcheck = &api.HealthConfig{Test: words} }
	}
	for name, c := range map[string]struct {
		says    alwaysSays
		listens string
		change  func(*api.Task)
		want    advisory.Result
	}{
		"it answers":              {want: advisory.Result{Finding: advisory.Answers}},
		"it speaks TLS now":       {says: fails(probe.PhaseResponse, "closed"), want: advisory.Result{Finding: advisory.Answers}},
		"it crashes":              {says: refused, want: advisory.Result{Finding: advisory.Refused}},
		"only its database runs":  {says: refused, listens: "127.0.0.1:27017", want: advisory.Result{Finding: advisory.Refused}},
		"it hangs":                {says: fails(probe.PhaseResponse, "timed_out"), want: advisory.Result{Finding: advisory.Silent}},
		"only its proxy runs":     {says: fails(probe.PhaseStatus, "502"), want: advisory.Result{Finding: advisory.ServerError}},
		"a published port moved":  {says: refused, listens: "0.0.0.0:81", want: advisory.Result{Finding: advisory.Refused, Doubt: advisory.Unclear}},
		"another port has moved":  {says: refused, listens: "0.0.0.0:81", change: unpublished, want: advisory.Result{Finding: advisory.Refused, Doubt: advisory.Unrelated}},
		"only on its loopback":    {says: refused, listens: "127.0.0.1:80", change: unpublished, want: advisory.Result{Finding: advisory.Refused, Doubt: advisory.Unrelated}},
		"a command fails":         {says: fails(probe.PhaseExit, ""), change: label(advisory.Label, "pg_isready -q"), want: advisory.Result{Finding: advisory.CommandFails}},
		"a command is missing":    {says: fails(probe.PhaseStart, ""), change: label(advisory.Label, "pg_isready -q"), want: advisory.Result{Finding: advisory.CommandFails, Doubt: advisory.Unrelated}},
		"the node cannot ask":     {says: fails(probe.PhaseSetup, "failed"), want: advisory.Result{Finding: advisory.Untried}},
		"a URL of another host":   {change: label(advisory.Label, "http://example.com/")},
		"the user's probe":        {change: test("CMD", "true")},
		"the user's readiness":    {change: label("satl.ready.tcp", "80")},
		"the user wants no probe": {change: test("NONE")},
		"the profile off":         {change: label("satl.health.profile", "off")},
		"without the preset":      {change: func(t *api.Task) { t.ServiceAnnotations.Labels = nil }},
		"a worker": {
			says: refused, want: advisory.Result{Finding: advisory.Refused, Doubt: advisory.Unclear},
			change: func(t *api.Task) { t.Endpoint, t.Spec.GetContainer().Args = nil, []string{"work"} },
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			b, task := newBench(t), webTask(nil)
			defer b.close()
			b.images.noHealthcheck, b.images.labels = true, map[string]string{advisory.Label: url}
			b.node.taskExecutor.probes.newProbe = c.says.NewProbe
			b.nets.servers = func() []sockets.Server {
				if c.listens == "" {
					return nil
				}
				return []sockets.Server{{Proto: "tcp", Addr: netip.MustParseAddrPort(c.listens)}}
			}
			task.ServiceAnnotations.Labels = map[string]string{policy.Label: policy.Production}
			task.Spec.GetContainer().Labels = map[string]string{healthcheck.LabelInherit: "auto"}
			if c.change != nil {
				c.change(task)
			}
			if err := prepared(t, b, task).Start(t.Context()); err != nil {
				t.Fatal(err)
			}
			time.Sleep(time.Hour)
			got := b.node.List()[0]
			if state := got.Condition.Advisory; state.Finding != c.want.Finding || state.Doubt != c.want.Doubt {
				t.Errorf("%s: %+v, want %+v", name, state, c.want)
			}
			if got.State != Running || got.Condition.Traffic() != condition.Serves {
				t.Errorf("%s: it is %v with %+v", name, got.State, got.Condition)
			}
			if c.want.Finding != advisory.Unwatched && got.Health != nil {
				t.Errorf("%s: proxies would route by its health, %+v", name, got.Health)
			}
		})
	}
}
