// SPDX-License-Identifier: BSD-2-Clause

package diagnosis

import (
	"strings"
	"testing"

	"github.com/moby/swarmkit/v2/api"

	"satld/api/internal/diagnosis/internal/problem"
	"satld/healthcheck"
	"satld/internal/model/condition"
)

// deployedLately makes revision 2 a recent deploy.
func (w *world) deployedLately(changed difference) {
	w.recent = recentDeploy{problem.Deploy{Number: 2, Before: 1}, changed}
}

func TestFailureAfterADeployNamesIt(t *testing.T) {
	const named = "It fails soon after the deploy of revision 2 of web. To undo that, run `satl service rollback --to 1 web`."
	for name, c := range map[string]struct {
		fail func(*world)
		want string
	}{
		"crash": {func(w *world) { w.failed(crashed, 3) }, named},
		"failed probe": {func(w *world) {
			x := w.task(api.TaskStateRunning, 50, 3)
			condition.Condition{Health: condition.Failing}.Put(&x.Status)
			w.Evidence[x.ID] = healthcheck.Evidence{ProbeSequence: []healthcheck.Run{{Result: "500", Count: 2}}}
		}, named},
		"with data and the same image": {func(w *world) {
			w.Service.Spec.Task.GetContainer().Mounts = []api.Mount{{Type: api.MountTypeVolume, Source: "data", Target: "/data"}}
			w.failed(crashed, 3)
		}, named},
		"with data": {func(w *world) {
			w.recent.changed = otherImage
			w.Service.Spec.Task.GetContainer().Mounts = []api.Mount{{Type: api.MountTypeVolume, Source: "data", Target: "/data"}}
			w.failed(crashed, 3)
		}, strings.Replace(named, "To undo that,", "Unless that has upgraded its data, undo it:", 1)},
		"lost node": {func(w *world) { w.Silent[w.task(api.TaskStateRunning, 50, 40).ID] = true }, ""},
		"task from before": {func(w *world) {
			old, _ := w.failed(crashed, 3)
			old.Meta.CreatedAt = stamp(900)
		}, ""},
	} {
		w := newWorld()
		w.Service.UpdateStatus = &api.UpdateStatus{State: api.UpdateStatus_COMPLETED, StartedAt: stamp(60), CompletedAt: stamp(30)}
		w.deployedLately(otherSettings)
		c.fail(w)
		if p := Of(w.Input).Problem; p == nil || p.Deploy != c.want || !strings.HasPrefix(p.Advice, c.want) {
			t.Errorf("%s: %+v", name, p)
		}
	}
}

func TestOnlyARecentUpdateIsNamed(t *testing.T) {
	for name, status := range map[string]*api.UpdateStatus{
		"first deploy": nil,
		"long ago":     {State: api.UpdateStatus_COMPLETED, StartedAt: stamp(3660), CompletedAt: stamp(3600)},
		"rolled back":  {State: api.UpdateStatus_ROLLBACK_COMPLETED, StartedAt: stamp(60), CompletedAt: stamp(30)},
	} {
		w := newWorld()
		w.Service.UpdateStatus = status
		w.failed(crashed, 3)
		if recent := readRecentDeploy(&w.Input, nil); recent.Number != 0 {
			t.Errorf("%s: %+v", name, recent)
		}
	}
}
