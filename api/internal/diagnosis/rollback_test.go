// SPDX-License-Identifier: BSD-2-Clause

package diagnosis

import (
	"strings"
	"testing"

	"github.com/moby/swarmkit/v2/api"

	"satld/internal/model/condition"
)

func TestFailedRollbackNamesTheWayForward(t *testing.T) {
	for name, c := range map[string]struct {
		status api.UpdateStatus
		named  bool
	}{
		"paused":         {api.UpdateStatus{State: api.UpdateStatus_ROLLBACK_PAUSED, StartedAt: stamp(30)}, true},
		"just completed": {api.UpdateStatus{State: api.UpdateStatus_ROLLBACK_COMPLETED, StartedAt: stamp(30), CompletedAt: stamp(10)}, true},
		"long ago":       {api.UpdateStatus{State: api.UpdateStatus_ROLLBACK_COMPLETED, StartedAt: stamp(900), CompletedAt: stamp(800)}, false},
		"just begun":     {api.UpdateStatus{State: api.UpdateStatus_ROLLBACK_STARTED, StartedAt: stamp(1)}, false},
	} {
		w := newWorld()
		w.Service.UpdateStatus, w.Undone = &c.status, 2
		w.task(api.TaskStateFailed, 20, 2).Status.Err = crashed
		p := Of(w.Input).Problem
		if p == nil || strings.Contains(p.Advice, "`satl service rollback --to 2 web`") != c.named {
			t.Errorf("%s: %+v", name, p)
		}
	}
}

func TestOnlyANewImageMayHaveUpgradedData(t *testing.T) {
	for want, change := range map[string]func(*api.ServiceSpec){
		"The restored version fails, perhaps because revision 2 has upgraded its data. To go": func(s *api.ServiceSpec) { s.Task.GetContainer().Image = "web:2" },
		"The restored version fails. To go forward":                                           func(s *api.ServiceSpec) { s.Task.GetContainer().Env = []string{"A=1"} },
		"The restart has changed no setting":                                                  func(s *api.ServiceSpec) { s.Task.ForceUpdate++ },
	} {
		w := newWorld()
		w.Service.Spec.Task.GetContainer().Mounts = []api.Mount{{Type: api.MountTypeVolume, Source: "data", Target: "/data"}}
		undone := w.Service.Spec.Copy()
		change(undone)
		w.Service.UpdateStatus = &api.UpdateStatus{State: api.UpdateStatus_ROLLBACK_PAUSED, StartedAt: stamp(30)}
		w.Undone, w.undid.changed = 2, differenceOf(&w.Service.Spec, undone)
		w.task(api.TaskStateFailed, 20, 2).Status.Err = crashed
		if p := Of(w.Input).Problem; p == nil || !strings.HasPrefix(p.Advice, want) {
			t.Errorf("want %q: %+v", want, p)
		}
	}
}

func TestFailedRevisionIsNotAdvisedAgain(t *testing.T) {
	limited := func(mib int64) *api.ResourceRequirements {
		return &api.ResourceRequirements{Limits: &api.Resources{MemoryBytes: mib << 20}}
	}
	for tried, want := range map[int64]string{20: "--limit-memory 128M", 128: "--limit-memory 256M"} {
		w := newWorld()
		w.Service.Spec.Task.Resources = limited(10)
		killed := w.task(api.TaskStateFailed, 40, 35)
		killed.Spec.Resources, killed.DesiredState = limited(tried), api.TaskStateShutdown
		condition.Condition{Cause: condition.OutOfMemory}.Put(&killed.Status)
		w.Service.UpdateStatus = &api.UpdateStatus{State: api.UpdateStatus_ROLLBACK_PAUSED, StartedAt: stamp(30)}
		w.Undone, w.undid = 2, undone{failed: true}
		condition.Condition{Cause: condition.OutOfMemory}.Put(&w.task(api.TaskStateFailed, 20, 2).Status)
		if got := Of(w.Input).Problem.Advice; !strings.Contains(got, want) || strings.Contains(got, "rollback") {
			t.Errorf("after %dM: %s", tried, got)
		}
	}
}
