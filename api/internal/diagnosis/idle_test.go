// SPDX-License-Identifier: BSD-2-Clause

package diagnosis

import (
	"slices"
	"testing"
	"time"

	gogotypes "github.com/gogo/protobuf/types"
	"github.com/moby/swarmkit/v2/api"

	"satld/api/satl"
	"satld/internal/model/facts"
	"satld/internal/model/jobrun"
	"satld/internal/model/policy"
)

func TestIdle(t *testing.T) {
	cron := func(w *world) {
		w.job()
		w.Service.JobStatus.LastExecution = stamp(1)
		w.Service.Spec.Annotations.Labels = map[string]string{jobrun.LabelSchedule: "0 3 * * *", policy.Label: policy.Production}
	}
	for name, c := range map[string]struct {
		make func(*world)
		want satl.Idle
	}{
		"serving":         {func(w *world) { w.task(api.TaskStateRunning, 60, 50) }, ""},
		"starting":        {func(w *world) { w.task(api.TaskStateStarting, 2, 1) }, ""},
		"scaled to 0":     {func(w *world) { w.Service.Spec.GetReplicated().Replicas = 0 }, satl.IdleStopped},
		"a running job":   {func(w *world) { w.job(); w.task(api.TaskStateRunning, 60, 50) }, ""},
		"a failed job":    {func(w *world) { w.job(); w.task(api.TaskStateFailed, 60, 50) }, ""},
		"a completed job": {func(w *world) { w.job(); w.task(api.TaskStateCompleted, 60, 50) }, satl.IdleFinished},
		"a new cron job":  {cron, satl.IdleScheduled},
		"a migration": {func(w *world) {
			w.Service.Spec.Task.Restart = &api.RestartPolicy{Condition: api.RestartOnNone}
			w.task(api.TaskStateCompleted, 60, 50)
		}, satl.IdleFinished},
		"it may be a worker": {func(w *world) { exitWithoutRestartKey(w) }, satl.IdleExited},
	} {
		w := newWorld()
		c.make(w)
		if d := Of(w.Input); d.Idle != c.want {
			t.Errorf("%s: got %q, want %q (%s: %s)", name, d.Idle, c.want, d.State, d.Summary)
		}
	}
}

// exitWithoutRestartKey makes the service one without the key restart, and returns a task that has exited with 0.
func exitWithoutRestartKey(w *world) *api.Task {
	w.Service.Spec.Task.Restart = &api.RestartPolicy{Condition: api.RestartOnFailure, Window: gogotypes.DurationProto(time.Minute + time.Millisecond)}
	return w.task(api.TaskStateCompleted, 60, 50)
}

func TestOneOfTwoWorkersHasExited(t *testing.T) {
	for lasted, want := range map[string]satl.State{"": satl.Exited, "true": satl.Degraded} {
		w := newWorld()
		w.Service.Spec.GetReplicated().Replicas = 2
		exitWithoutRestartKey(w).Annotations.Labels = map[string]string{facts.LabelLasted: lasted}
		w.task(api.TaskStateRunning, 60, 50).Slot = 2
		if d := Of(w.Input); d.State != want || d.Serving != 1 {
			t.Errorf("lasted %q: %s with %d serving, want %s: %s", lasted, d.State, d.Serving, want, d.Summary)
		}
	}
}

func TestListOfPorts(t *testing.T) {
	w := newWorld()
	w.Service.Endpoint = &api.Endpoint{Ports: []*api.PortConfig{
		{PublishedPort: 8081, TargetPort: 81}, {PublishedPort: 8080, TargetPort: 80},
		{Name: "@addresses=127.0.0.1", Protocol: api.ProtocolUDP, PublishedPort: 53, TargetPort: 53},
		{PublishMode: api.PublishModeHost, TargetPort: 9000},
	}}
	want := []string{"*:*->9000/tcp", "*:8080-8081->80-81/tcp", "127.0.0.1:53->53/udp"}
	if got := Of(w.Input).Ports; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
