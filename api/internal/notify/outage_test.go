// SPDX-License-Identifier: BSD-2-Clause

package notify

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"
	"github.com/moby/swarmkit/v2/protobuf/ptypes"

	"satld/api/internal/diagnosis"
	"satld/api/satl"
	"satld/cluster"
	"satld/cluster/peers"
	"satld/internal/model/condition"
	"satld/internal/model/diskspace"
	"satld/internal/model/taskstate"
	"satld/internal/store/storepeek"
)

func (r *rig) FailureReports(string) ([]cluster.FailureReport, error) { return nil, nil }

// withDiagnosis runs a test in which the status comes from the store.
func withDiagnosis(t *testing.T, test func(r *rig)) {
	withRig(t, func(r *rig) {
		r.examiner = &diagnosis.Examiner{
			Cluster: r, Log: r.n.Log, Observed: func(string) (v peers.Verdict) { return v }, FilterProblem: func() string { return "" },
			Disks: func() []diskspace.Disk { return nil }, IgnoredLabels: func(map[string]string) []string { return nil },
		}
		r.start()
		test(r)
	})
}

func (r *rig) write(change func(store.Tx) error) {
	r.t.Helper()
	if err := r.store.Update(change); err != nil {
		r.t.Fatal(err)
	}
}

// deploy stores a service that may take 15 minutes to start, with just these tasks: there is no history.
func (r *rig) deploy(name string, tasks ...*api.Task) {
	r.t.Helper()
	now := ptypes.MustTimestampProto(time.Now())
	container := &api.ContainerSpec{Labels: map[string]string{"satl.health.http": "/", "satl.health.http.port": "80", "satl.health.start-limit": "15m"}}
	svc := &api.Service{ID: name, Meta: api.Meta{CreatedAt: now, UpdatedAt: now}, Spec: api.ServiceSpec{
		Annotations: api.Annotations{Name: name}, Task: api.TaskSpec{Runtime: &api.TaskSpec_Container{Container: container}},
		Mode: &api.ServiceSpec_Replicated{Replicated: &api.ReplicatedService{Replicas: uint64(len(tasks))}},
	}}
	r.write(func(tx store.Tx) (err error) {
		for _, t := range storepeek.TasksOf(tx, name) {
			err = errors.Join(err, store.DeleteTask(tx, t.ID))
		}
		for i, t := range tasks {
			t.ID, t.Slot, t.ServiceID, t.NodeID = fmt.Sprint(name, i), uint64(i)+1, name, "n2"
			t.Spec, t.Meta, t.Status.Timestamp = svc.Spec.Task, svc.Meta, now
			err = errors.Join(err, store.CreateTask(tx, t))
		}
		if storepeek.Service(tx, name) == nil {
			return errors.Join(err, store.CreateService(tx, svc))
		}
		return errors.Join(err, store.UpdateService(tx, svc))
	})
}

func taskIn(state api.TaskState) *api.Task {
	return &api.Task{DesiredState: api.TaskStateRunning, Status: api.TaskStatus{State: state}}
}

// interrupt lets db serve, and then replaces its task by one that does not pass.
func (r *rig) interrupt() {
	r.deploy("db", taskIn(api.TaskStateRunning))
	r.expect(time.Minute, "")
	r.deploy("db", taskIn(api.TaskStateStarting))
}

const stillStarting = "no task serves yet: the new one is still starting"

func TestAlarmAfterAMinuteWithoutAServingTask(t *testing.T) {
	withDiagnosis(t, func(r *rig) {
		r.interrupt()
		r.expect(30*time.Second, "")
		r.start()                                     // a new leader
		r.deploy("db", taskIn(api.TaskStateStarting)) // a rollback
		r.expect(29*time.Second, "")
		r.expect(time.Second+period, "", satl.EventAlarm)
		r.expect(9*time.Minute, "")
		r.deploy("db", taskIn(api.TaskStateRunning))
		r.expect(2*time.Minute, "", satl.EventRecovery)
		r.expectIncidents("db was down, 10m0s: " + stillStarting)

		r.write(func(tx store.Tx) error { return store.DeleteService(tx, "db") })
		r.expect(period, "")
		r.store.View(func(tx store.ReadTx) {
			if left := storepeek.Resources(tx, "satl.served"); len(left) > 0 {
				t.Errorf("the store has %v", left)
			}
		})
	})
}

// Each new task passes, hangs after 8 s, and is found out 16 s later.
func TestAlarmAlthoughNewTasksPassBriefly(t *testing.T) {
	hung := func() *api.Task {
		t := taskIn(api.TaskStateRunning)
		condition.Condition{Health: condition.Failing}.Put(&t.Status)
		return t
	}
	for _, recovers := range []bool{false, true} {
		withDiagnosis(t, func(r *rig) {
			r.deploy("web", taskIn(api.TaskStateRunning))
			r.expect(time.Minute+time.Second, "")
			r.deploy("web", hung())
			r.expect(20*time.Second, "")
			r.deploy("web", taskIn(api.TaskStateRunning))
			if r.expect(24*time.Second, ""); recovers {
				r.expect(10*time.Minute, "")
				return
			}
			r.deploy("web", hung())
			r.expect(10*time.Second, "")
			r.deploy("web", taskIn(api.TaskStateStarting))
			r.expect(6*time.Second+period, "", satl.EventAlarm)
			list, err := r.n.Incidents(r.t.Context(), time.Time{}, nil)
			if err != nil || !slices.ContainsFunc(list.Incidents, func(in satl.Incident) bool { return in.Downtime >= time.Minute }) {
				t.Errorf("no incident counts the whole outage: %+v, %v", list.Incidents, err)
			}
		})
	}
}

func TestLongerDelayCountsFromTheStartOfTheOutage(t *testing.T) {
	withDiagnosis(t, func(r *rig) {
		r.apply(Change{Webhook: &satl.Webhook{Receiver: receiver, After: 5 * time.Minute}})
		r.interrupt()
		r.expect(5*time.Minute-time.Second, "")
		r.expect(time.Second+period, "", satl.EventAlarm)
	})
}

func TestSlowStartsAndShortBreaksAreNoOutage(t *testing.T) {
	withDiagnosis(t, func(r *rig) {
		for range 2 { // the first deploy, and a start after a stop
			r.deploy("db", taskIn(api.TaskStateStarting))
			r.expect(10*time.Minute, "")
			for range 2 {
				r.interrupt()
				r.expect(50*time.Second, "")
			}
			r.deploy("db")
			r.expect(period, "")
		}
		r.expectIncidents()
	})
}

func TestNewClientWaitsForRecoveringDatabase(t *testing.T) {
	withDiagnosis(t, func(r *rig) {
		r.interrupt()
		client := taskstate.With(taskIn(api.TaskStateReady), func(s *taskstate.State) { s.Awaits = []string{"db"} })
		client.DesiredState = api.TaskStateReady
		r.deploy("web", client)
		r.expect(10*time.Minute, "", satl.EventAlarm)
		r.expectIncidents("db was down, 10m0s: " + stillStarting)
	})
}

func TestSuccessiveOutagesShareAlarms(t *testing.T) {
	withDiagnosis(t, func(r *rig) {
		for _, state := range []api.TaskState{api.TaskStateRunning, api.TaskStateStarting} {
			for i := range 10 {
				r.deploy(fmt.Sprint("s", i), taskIn(state))
				r.expect(period, "")
			}
		}
		r.expect(5*time.Minute, "", satl.EventAlarm, satl.EventAlarm, satl.EventAlarm)
	})
}
