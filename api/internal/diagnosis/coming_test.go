// SPDX-License-Identifier: BSD-2-Clause

package diagnosis

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/api/satl"
	"satld/healthcheck"
	"satld/internal/model/condition"
	"satld/internal/model/rolloutstate"
	"satld/internal/model/taskstate"
)

// awaits adds a first task that has waited for ten minutes.
func (w *world) awaits(name string) {
	t := w.task(api.TaskStateReady, 600, 600)
	t.DesiredState, t.Annotations.Labels[taskstate.LabelAwaits] = api.TaskStateReady, name
}

func (w *world) startLimit(limit time.Duration) {
	w.Service.Spec.Task.GetContainer().Labels["satl.health.start-limit"] = limit.String()
}

// save stores the service and its tasks under a name.
func (w *world) save(tx store.Tx, name string) (err error) {
	w.Service.ID, w.Service.Spec.Annotations.Name = name, name
	for _, t := range w.Tasks {
		t.ID, t.ServiceID = name+t.ID, name
		err = errors.Join(err, store.CreateTask(tx, t))
	}
	return errors.Join(err, store.CreateService(tx, w.Service))
}

func TestSlowFirstDeploy(t *testing.T) {
	for name, c := range map[string]struct {
		arrange func(migrate, db *world)
		want    satl.State
	}{
		"the migration runs":       {func(migrate, _ *world) { migrate.task(api.TaskStateRunning, 600, 590) }, satl.Updating},
		"the migration is overdue": {func(migrate, _ *world) { migrate.task(api.TaskStateRunning, 4000, 4000) }, satl.Down},
		"the migration has failed": {func(migrate, _ *world) { migrate.task(api.TaskStateFailed, 600, 5) }, satl.Down},
		"its database starts": {func(migrate, db *world) {
			migrate.awaits("db")
			db.startLimit(time.Hour)
			db.task(api.TaskStateStarting, 600, 590)
		}, satl.Updating},
		"its database crashes":        {func(migrate, db *world) { migrate.awaits("db"); db.failed(crashed, 3) }, satl.Down},
		"its database is scaled to 0": {func(migrate, db *world) { migrate.awaits("db"); db.Service.Spec.GetReplicated().Replicas = 0 }, satl.Down},
		"its stopped database holds canaries": {func(migrate, db *world) {
			migrate.awaits("db")
			db.Service.Spec.GetReplicated().Replicas = 0
			db.Service.UpdateStatus = rolloutstate.State{Phase: rolloutstate.AwaitingPromotion, StartedAt: db.Now}.Status()
		}, satl.Down},
		"its database is missing": {func(migrate, _ *world) { migrate.awaits("typo") }, satl.Down},
		"a cycle":                 {func(migrate, db *world) { migrate.awaits("db"); db.awaits("migrate") }, satl.Down},
	} {
		t.Run(name, func(t *testing.T) {
			web, migrate, db := newWorld(), newWorld(), newWorld()
			web.awaits("migrate")
			migrate.job()
			c.arrange(migrate, db)
			s := store.NewMemoryStore(nil)
			defer s.Close()
			if err := s.Update(func(tx store.Tx) error { return errors.Join(migrate.save(tx, "migrate"), db.save(tx, "db")) }); err != nil {
				t.Fatal(err)
			}
			s.View(func(tx store.ReadTx) { web.lookAtOthers(tx, map[string]bool{}) })
			if d := Of(web.Input); d.State != c.want {
				t.Errorf("web is %s: %s", d.State, d.Summary)
			}
		})
	}
}

func TestAdviceEarlyInAStart(t *testing.T) {
	for seconds, want := range map[int]string{10: "it has used 10s of its start limit of 5m0s", 200: "raise its start limit"} {
		w := newWorld()
		w.startLimit(5 * time.Minute)
		w.Evidence[w.task(api.TaskStateStarting, seconds+1, seconds).ID] = refused()
		if advice := Of(w.Input).Problem.Advice; !strings.Contains(advice, want) {
			t.Errorf("after %d s: %s", seconds, advice)
		}
	}
}

// As with a wrong password: the required service serves, and the task's node does not replace it for minutes.
func TestStartFailsBesideARequiredService(t *testing.T) {
	for unhealthy, want := range map[bool]satl.State{false: satl.Updating, true: satl.Down} {
		w := newWorld()
		w.Service.Spec.Task.GetContainer().Labels[healthcheck.LabelRequires] = "db"
		e := refused()
		e.Unhealthy = unhealthy
		w.Evidence[w.task(api.TaskStateStarting, 21, 20).ID] = e
		if d := Of(w.Input); d.State != want || d.Problem.Cause != "nothing listens on 8080" {
			t.Errorf("unhealthy=%v: %s, %s", unhealthy, d.State, d.Summary)
		}
	}
}

func TestStoppedDependency(t *testing.T) {
	for replicas, want := range []string{"waits until healthy: db, which is stopped", "waits until healthy: db"} {
		web, db := newWorld(), newWorld()
		web.awaits("db")
		web.Required = map[string]string{"db": "db"}
		db.Service.Spec.GetReplicated().Replicas = uint64(replicas)
		s := store.NewMemoryStore(nil)
		if err := s.Update(func(tx store.Tx) error { return db.save(tx, "db") }); err != nil {
			t.Fatal(err)
		}
		s.View(func(tx store.ReadTx) { web.lookAtOthers(tx, map[string]bool{}) })
		if err := s.Close(); err != nil {
			t.Fatal(err)
		}
		if got := Of(web.Input).Summary; got != want {
			t.Errorf("with %d replicas: %s", replicas, got)
		}
		outage := condition.Condition{Outage: condition.Outage{Service: "db"}}
		if p := excuse(&web.Input, outage, web.has()); p.Required.Stopped != (replicas == 0) {
			t.Errorf("with %d replicas: %+v", replicas, p.Required)
		}
	}
}

func TestExcusedFailureIsNoAlarm(t *testing.T) {
	w := newWorld()
	old, next := w.failed(crashed, 3)
	delete(next.Annotations.Labels, taskstate.LabelFailing)
	taskstate.Update(old, func(s *taskstate.State) { s.Restart.ExcusedBy = "migrate" })
	d := Of(w.Input)
	if d.State != satl.Updating || !strings.Contains(d.Summary, "not counted, because migrate was still starting or migrating") {
		t.Errorf("%s: %s", d.State, d.Summary)
	}
}

func TestEndedExcuseIsNoCause(t *testing.T) {
	for upFor, blamed := range map[int]bool{1: true, 20: true, 80: false} {
		w := newWorld()
		old, next := w.failed(crashed, 3)
		delete(next.Annotations.Labels, taskstate.LabelFailing)
		taskstate.Update(old, func(s *taskstate.State) { s.Restart.ExcusedBy = "db" })
		w.Selected, w.upSince = true, map[string]time.Time{"db": ago(upFor)}
		d := Of(w.Input)
		for _, p := range []*satl.Problem{d.Problem, d.LastFailure} {
			if strings.Contains(p.Cause, "db") != blamed || strings.Contains(p.Advice, "status db") || !strings.Contains(p.Advice, "service logs web") {
				t.Errorf("db is up for %d s: %+v", upFor, p)
			}
		}
	}
}
