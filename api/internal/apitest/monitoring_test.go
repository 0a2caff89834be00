// SPDX-License-Identifier: BSD-2-Clause

package apitest

import (
	"context"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	gogotypes "github.com/gogo/protobuf/types"
	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"
	"github.com/prometheus/client_golang/prometheus/testutil"

	engine "satld/api"
	"satld/api/history"
	"satld/api/satl"
	"satld/executor"
	"satld/healthcheck"
	"satld/internal/model/taskstate"
)

const monitoredSpec = `{"Name":"web","Mode":{"Replicated":{"Replicas":2}},"TaskTemplate":{"ContainerSpec":{"Image":"web:1"},"RestartPolicy":{"MaxAttempts":3}}}`

func TestServiceHistory(t *testing.T) {
	var there history.Recorder
	f, worker := newFixture(t), newFixture(t, func(c *engine.Config) { c.History = &there })
	f.addSelf(t)
	f.addNode(t, "gone", "gone", api.NodeStatus_DOWN, nil) // before the service existed
	id, _ := f.create(t, monitoredSpec)
	f.addNode(t, "worker", "worker", api.NodeStatus_READY, worker.server) // the store has no task of it
	f.addNode(t, "lost", "lost", api.NodeStatus_DOWN, nil)
	there.Probed(id, healthcheck.Result{ExitCode: 1})

	h := into[satl.History](t, f.must(t, 200, "GET", "/satl/v1/services/web/history", ""))
	if h.ID != id || len(h.Points) != history.Steps || !slices.ContainsFunc(h.Points, func(p satl.Point) bool { return p.Failed == 1 }) {
		t.Errorf("got %+v", h)
	}
	if len(h.Deploys) != 1 || h.Deploys[0].Image != "web:1" {
		t.Errorf("deploys: %+v", h.Deploys)
	}
	if want := []string{"node lost is down"}; !slices.Equal(h.Missing, want) {
		t.Errorf("missing: %q", h.Missing)
	}
	f.must(t, 200, "DELETE", "/services/web", "")
	f.refused(t, 404, "not found", "GET", "/satl/v1/services/"+id+"/history", "")
}

func TestServiceMetrics(t *testing.T) {
	all, recorder := prometheus.NewRegistry(), new(history.Recorder)
	f := newFixture(t, func(c *engine.Config) { c.Metrics, c.History = all, recorder })
	check := func(when string, want ...string) {
		t.Helper()
		w := httptest.NewRecorder()
		promhttp.HandlerFor(all, promhttp.HandlerOpts{}).ServeHTTP(w, httptest.NewRequest(http.MethodGet, "/", nil))
		got := w.Body.String()
		for _, line := range want {
			if text, absent := strings.CutPrefix(line, "no "); w.Code != http.StatusOK || strings.Contains(got, "\nsatl_service_"+text) == absent {
				t.Fatalf("%s: want %s in\n%s", when, line, got)
			}
		}
		if problems, err := testutil.GatherAndLint(all); err != nil || len(problems) > 0 {
			t.Errorf("%s: %v, %v", when, problems, err)
		}
	}
	f.cluster.follows = fakeNodeID // or else the store would not count
	id, _ := f.create(t, monitoredSpec)
	f.runTasks(t, id, 2)
	here := []executor.Snapshot{{ServiceID: id, ServiceName: "web", Created: time.Now()}, {ServiceID: "removed", ServiceName: "web"}}
	f.containers.list = func() []executor.Snapshot { return here }
	recorder.Probed("removed", healthcheck.Result{ExitCode: 1})
	recorder.Probed(id, healthcheck.Result{End: time.Time{}.Add(50 * time.Millisecond)})
	check("healthy", `tasks_serving{service="web"} 2`, `tasks_stable{service="web"} 2`, `tasks_desired{service="web"} 2`,
		`state{service="web",state="healthy"} 1`, `state{service="web",state="down"} 0`, `restarts{service="web"} 0`, `restarts_remaining{service="web"} 3`,
		`probes_total{result="pass",service="web"} 1`, `probes_total{result="fail",service="web"} 0`,
		`probe_duration_seconds_bucket{service="web",le="0.025"} 0`, `probe_duration_seconds_bucket{service="web",le="0.1"} 1`, "no problem", "no rollout_state")

	f.cluster.update(t, func(tx store.Tx) error { // the first slot runs between two crashes
		failed := store.GetTask(tx, id[:20]+"1")
		failed.Status.Timestamp = gogotypes.TimestampNow()
		next := failed.Copy()
		next.ID, next.Meta = "next", api.Meta{} // so that it is the newer one
		next.Annotations.Labels = map[string]string{taskstate.LabelFailing: time.Now().Add(-time.Hour).Format(time.RFC3339)}
		failed.DesiredState, failed.Status.State, failed.Status.Message = api.TaskStateShutdown, api.TaskStateFailed, "started"
		failed.Status.Err = "task: non-zero exit (3)"
		failed.Status.RuntimeStatus = &api.TaskStatus_Container{Container: &api.ContainerStatus{ExitCode: 3}}
		if err := store.UpdateTask(tx, failed); err != nil {
			return err
		}
		return store.CreateTask(tx, next)
	})
	f.setStatus(t, id, "")
	check("in a crash loop", `tasks_serving{service="web"} 2`, `tasks_stable{service="web"} 1`, `state{service="web",state="degraded"} 1`,
		`problem{kind="exit",service="web"} 1`, `rollout_state{service="web",state="updating"} 1`)

	f.cluster.worker = true
	check("on a worker", "probes_total", "no tasks_")
	f.cluster.worker, f.cluster.loaded = false, func(context.Context) error { return context.DeadlineExceeded }
	check("while the store loads", "probes_total", "no tasks_")
	f.cluster.loaded, here = nil, nil
	f.must(t, 200, "DELETE", "/services/web", "")
	check("removed", "no ")
}
