// SPDX-License-Identifier: BSD-2-Clause

package healthcheck_test

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"time"

	"github.com/docker/docker/api/types/container"

	"satld/healthcheck"
	"satld/healthcheck/probe"
	"satld/healthcheck/taskhealth"
	"satld/internal/util/loop"
)

// Labels that ask for an HTTP probe with the timings of profile automatic.
func ExampleResolve() {
	policy, err := healthcheck.Resolve(healthcheck.Spec{
		Labels: map[string]string{
			"satl.health.http":    "/health",
			"satl.health.profile": "automatic",
		},
		TargetPort: 8080,
	})
	if err != nil {
		fmt.Println(err)
		return
	}
	fmt.Println(policy.Text)
	fmt.Println("first probe after", policy.FirstProbe, "then every", policy.Settings.Interval)
	fmt.Println("no traffic after", policy.UnrouteAfter, "failures, replaced after", policy.ReplaceAfter)
	// Output:
	// GET /health on port 8080, 200-399 passes
	// first probe after 10s then every 10s
	// no traffic after 5 failures, replaced after 30
}

// A spec that cannot work is refused with the name of the field or label.
func ExampleResolve_invalid() {
	_, err := healthcheck.Resolve(healthcheck.Spec{
		Healthcheck: &container.HealthConfig{Test: []string{"CMD", "true"}, Interval: time.Microsecond},
	})
	fmt.Println(err)
	// Output:
	// invalid healthcheck: Interval must be 0 or >= 1ms, not 1us
}

// echo is a runner that passes every command. The real one is in package jail.
type echo struct{}

func (echo) RunProbe(_ context.Context, _ string, argv []string, out io.Writer, started func()) (int, error) {
	started()
	fmt.Fprint(out, argv)
	return 0, nil
}

// admissions is the node of a container that no service owns. The real one is in package executor.
type admissions struct {
	taskhealth.Node
	admitted chan struct{}
}

func (admissions) Facts() taskhealth.Facts                                  { return taskhealth.Facts{} }
func (admissions) Observe(context.Context, bool) (o taskhealth.Observation) { return o }

func (n admissions) Act(actions []taskhealth.Action) {
	for _, a := range actions {
		if a.Do == taskhealth.Admit {
			loop.Nudge(n.admitted)
		}
	}
}

// A container is watched until its first pass.
func ExampleMonitor() {
	monitor := healthcheck.NewMonitor(healthcheck.Options{Logger: slog.New(slog.DiscardHandler)})
	ctx, stop := context.WithCancel(context.Background())
	ended := make(chan error)
	go func() { ended <- monitor.Run(ctx) }()

	policy, err := healthcheck.Resolve(healthcheck.Spec{
		Healthcheck: &container.HealthConfig{Test: []string{"CMD", "/bin/check"}, StartInterval: time.Millisecond},
	})
	if err != nil {
		fmt.Println(err)
	}
	node := admissions{admitted: make(chan struct{}, 1)}
	monitor.Watch(healthcheck.Watch{
		ID: "web", Started: time.Now(), Policy: policy, Node: node,
		NewProbe: func(s healthcheck.Settings) probe.Probe {
			return healthcheck.NewProbe(s, probe.Target{Runner: echo{}, ContainerID: "web"})
		},
	})
	<-node.admitted
	health, _ := monitor.Get("web", taskhealth.Live)
	fmt.Println(health.Status)
	fmt.Println(health.Log[0].Output)

	stop()
	fmt.Println(<-ended)
	// Output:
	// healthy
	// [/bin/check]
	// <nil>
}
