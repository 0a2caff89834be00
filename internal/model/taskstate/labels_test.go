// SPDX-License-Identifier: BSD-2-Clause

package taskstate

import (
	"maps"
	"reflect"
	"testing"
	"time"

	"github.com/moby/swarmkit/v2/api"

	"satld/internal/model/restart"
)

func at(second int) time.Time { return time.Date(2026, 3, 4, 5, 6, second, 500, time.UTC) }

// releasedLabels has each label as the releases write and read it, under the first commit that does. releasedState is what they mean.
var releasedLabels = map[string]string{
	// 9a80fcb
	"satl.restart.count":     "3",
	"satl.restart.times":     "1700000000000,1700000001500",
	"satl.restart.due":       "2026-03-04T05:06:01.0000005Z",
	"satl.restart.end":       "complete",
	"satl.restart.exhausted": "3 attempts in 1m",
	"satl.rollout":           "2026-03-04T05:00:00Z/42",
	"satl.rollout.proven":    "2026-03-04T05:06:02.0000005Z",
	"satl.rollout.failed":    "2026-03-04T04:00:00Z/41",
	"satl.rollout.reason":    "still starting after 1m",
	"satl.stopped":           "2026-03-04T05:06:03.0000005Z",
	"satl.replace.granted":   "2026-03-04T05:06:04.0000005Z",
	// 3095a71
	"satl.placement.platforms": "linux/amd64 linux/",
	"satl.rebalance.moves":     "moved",
	"satl.rebalance.failed":    "2026-03-04T05:06:05.0000005Z",
	"satl.spec.version":        "0",
	"satl.start.awaits":        "db, migrate",
	"satl.volume":              "data",
	"satl.volume.node":         "n1",
	"satl.volume.host":         "alpha",
	"satl.volume.lost":         "volume data is moving",
	// c985597
	"satl.drain.since":           "2026-03-04T05:06:06.0000005Z",
	"satl.drain.failed":          "2026-03-04T05:06:07.0000005Z",
	"satl.drain.error":           "its node became unavailable",
	"satl.drain.replaces":        "drained",
	"satl.drain.relocated":       "true",
	"satl.limits.previous":       "1024 500000000 10",
	"satl.limits.refused":        "0 0 0",
	"satl.rebalance.node":        "n2",
	"satl.restart.failing-since": "2026-03-04T05:06:08.0000005Z",
	"satl.restart.in-a-row":      "2",
	"satl.rollout.canary":        "none",
	"satl.rollout.promoted":      "2026-03-04T05:06:09.0000005Z",
	// 08cc460
	"satl.absent":         "true",
	"satl.evicted":        "true",
	"satl.misplaced":      "true",
	"satl.shutdown.stays": "true",
	// bf36332
	"satl.job.began":       "2026-03-04T05:06:10.0000005Z",
	"satl.job.interrupted": "its node has stopped it",
	"satl.job.timed-out":   "true",
	// a70d7a8
	"satl.placement.refusals": "34",
	"satl.placement.in-place": "true",
	// 5036306
	"satl.restart.lasted":     "true",
	"satl.restart.excused-by": "migrate",
	"satl.rollout.replaces":   "old",
	// 0.8.0
	"satl.suspended":         "true",
	"satl.rollout.data-fits": "0123",
	"satl.rollout.data-of":   "former",
	"satl.rollout.pace":      "wave",
}

var releasedState = State{
	Restart: Restart{
		Lasted: true, ExcusedBy: "migrate",
		Used:  restart.Tally{Count: 3, InRow: 2, Times: []time.Time{time.UnixMilli(1700000000000).UTC(), time.UnixMilli(1700000001500).UTC()}},
		DueAt: at(1), FailingSince: at(8), End: Completed, ExhaustedBudget: "3 attempts in 1m",
	},
	Rollout: Rollout{
		ID: "2026-03-04T05:00:00Z/42", ProvenAt: at(2), FailedIn: "2026-03-04T04:00:00Z/41", FailureReason: "still starting after 1m",
		Canary: "none", PromotedAt: at(9), Replaces: "old", DataOf: "former", DataFits: "0123", Pace: InWave,
	},
	Stop:      Stop{OrderedAt: at(3), GrantedAt: at(4), Misplaced: true, Evicted: true, Suspended: true},
	Drain:     Drain{Since: at(6), StandInFailedAt: at(7), StandInError: "its node became unavailable", Stays: true, StandsInFor: "drained", Relocated: true},
	Rebalance: Rebalance{Replaces: "moved", NodeID: "n2", FailedAt: at(5)},
	Resize:    Resize{Previous: &Limits{MemoryBytes: 1024, NanoCPUs: 5e8, Pids: 10}, Refused: &Limits{}},
	Volume:    Volume{Name: "data", NodeID: "n1", Hostname: "alpha", LostReason: "volume data is moving"},
	Origin:    Origin{SpecVersion: &api.Version{}, PlatformsChanged: true, Platforms: []*api.Platform{{OS: "linux", Architecture: "amd64"}, {OS: "linux"}}},
	Job:       Job{RunBeganAt: at(10), Interruption: "its node has stopped it", TimedOut: true},
	Placement: Placement{Refusals: NoResources | PortInUse, InPlace: true},
	Awaits:    []string{"db", "migrate"},
	Absent:    true,
}

func taskWith(labels map[string]string) *api.Task {
	return &api.Task{Annotations: api.Annotations{Labels: maps.Clone(labels)}}
}

// checkForm checks that labels are read as a state, and that the state is written as these labels.
func checkForm(t *testing.T, labels map[string]string, state State) {
	t.Helper()
	if got := Of(taskWith(labels)); !reflect.DeepEqual(got, state) {
		t.Errorf("%v is read as\n%+v, want\n%+v", labels, got, state)
	}
	written := With(&api.Task{}, func(s *State) { *s = state })
	if !maps.Equal(written.Annotations.Labels, labels) {
		t.Errorf("the state is written as\n%v, want\n%v", written.Annotations.Labels, labels)
	}
}

// Leadership may pass between releases in either direction.
func TestLabelsOfReleases(t *testing.T) {
	checkForm(t, releasedLabels, releasedState)
	checkForm(t, nil, State{})
	checkForm(t, map[string]string{"satl.restart.end": "none"}, State{Restart: Restart{End: NeverRestarted}})
	checkForm(t, map[string]string{"satl.placement.platforms": ""}, State{Origin: Origin{PlatformsChanged: true}})
}

// All flags have the same value, so only a flag on its own shows that it has the right field.
func TestFlags(t *testing.T) {
	for key, state := range map[string]State{
		"satl.absent": {Absent: true}, "satl.evicted": {Stop: Stop{Evicted: true}}, "satl.misplaced": {Stop: Stop{Misplaced: true}},
		"satl.shutdown.stays": {Drain: Drain{Stays: true}}, "satl.drain.relocated": {Drain: Drain{Relocated: true}}, "satl.job.timed-out": {Job: Job{TimedOut: true}},
		"satl.suspended": {Stop: Stop{Suspended: true}},
	} {
		checkForm(t, map[string]string{key: "true"}, state)
	}
}

// A field without a label would be lost at the next write.
func TestEveryFieldIsStored(t *testing.T) {
	var check func(name string, v reflect.Value)
	check = func(name string, v reflect.Value) {
		if v.Kind() == reflect.Struct && v.Type() != reflect.TypeFor[time.Time]() {
			for i := range v.NumField() {
				check(name+"."+v.Type().Field(i).Name, v.Field(i))
			}
			return
		}
		if v.IsZero() && name != "State.Restart.Used.Last" {
			t.Errorf("no label in releasedLabels sets %s", name)
		}
	}
	check("State", reflect.ValueOf(Of(taskWith(releasedLabels))))
}

func TestZeroFieldsLoseTheirLabels(t *testing.T) {
	task := taskWith(releasedLabels)
	cleared := With(task, func(s *State) { *s = State{} })
	if len(cleared.Annotations.Labels) > 0 {
		t.Errorf("these labels are left: %v", cleared.Annotations.Labels)
	}
	if !maps.Equal(task.Annotations.Labels, releasedLabels) {
		t.Errorf("With has changed its argument: %v", task.Annotations.Labels)
	}
}

// A later release may write labels and values that this one does not know.
func TestUpdateKeepsWhatItDoesNotKnow(t *testing.T) {
	labels := map[string]string{
		"satl.ready": "false", "satl.restart.end": "retired", "satl.restart.due": "soon", "satl.restart.count": "many",
		"satl.spec.version": "-1", "satl.limits.previous": "1 2",
	}
	task := taskWith(labels)
	if got, want := Of(task), (State{Restart: Restart{End: NeverRestarted}}); !reflect.DeepEqual(got, want) {
		t.Errorf("read %+v, want %+v", got, want)
	}
	Update(task, func(s *State) { s.Stop.OrderedAt = at(3).In(time.FixedZone("east", 3600)) })
	labels["satl.stopped"] = "2026-03-04T05:06:03.0000005Z"
	if !maps.Equal(task.Annotations.Labels, labels) {
		t.Errorf("the labels are %v, want %v", task.Annotations.Labels, labels)
	}
}
