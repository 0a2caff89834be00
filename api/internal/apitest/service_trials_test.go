// SPDX-License-Identifier: BSD-2-Clause

package apitest

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"
	"google.golang.org/grpc"

	engine "satld/api"
	"satld/api/satl"
	"satld/healthcheck"
	"satld/internal/util/loop"
)

const (
	tryPath   = "/satl/v1/services/web/health/try"
	triedSpec = `{"Name":"web","EndpointSpec":{"Ports":[{"TargetPort":80}]},"TaskTemplate":{"ContainerSpec":{"Image":"web:1","Labels":{%s}}}}`
)

// tryingIn gives a node probes that pass after a time, and print their task.
func tryingIn(d time.Duration) func(*engine.Config) {
	return func(c *engine.Config) {
		c.TryProbes = func(ctx context.Context, taskID string, spec healthcheck.Spec) (trials []healthcheck.Trial, err error) {
			loop.Sleep(ctx, d)
			policy, err := healthcheck.Resolve(spec)
			for _, s := range policy.All() {
				trials = append(trials, healthcheck.Trial{Settings: s, Text: fmt.Sprint(s.Path, ":", s.Port), Result: healthcheck.Result{Output: taskID}})
			}
			return trials, err
		}
	}
}

// createTried creates the service web with n running tasks, which edit may change.
func (f *fixture) createTried(t *testing.T, n int, edit func(*api.Task)) (id string) {
	t.Helper()
	id, _ = f.create(t, fmt.Sprintf(triedSpec, `"satl.health.http":"/own"`))
	f.runTasks(t, id, n)
	f.cluster.update(t, func(tx store.Tx) error {
		tasks, err := store.FindTasks(tx, store.All)
		for _, task := range tasks {
			edit(task)
			err = errors.Join(err, store.UpdateTask(tx, task))
		}
		return err
	})
	return id
}

func TestTryProbes(t *testing.T) {
	f, worker := newFixture(t, tryingIn(0)), newFixture(t, tryingIn(0))
	f.addSelf(t)
	f.addNode(t, "worker", "worker", api.NodeStatus_READY, worker.server)
	f.addNode(t, "lost", "lost", api.NodeStatus_DOWN, nil)
	f.addNode(t, "closed", "closed", api.NodeStatus_READY, nil)
	f.createTried(t, 6, func(task *api.Task) {
		switch task.Slot {
		case 2:
			task.NodeID, task.Status.State = "worker", api.TaskStateStarting
		case 3, 4:
			task.NodeID = []string{"lost", "closed"}[task.Slot-3]
		case 5:
			task.Status.State = api.TaskStatePreparing
		case 6:
			task.DesiredState = api.TaskStateShutdown
		}
	})
	f.cluster.ready = func(context.Context) error { return errors.New("no leader") }
	check := func(body string, want ...string) {
		t.Helper()
		var got []string
		for _, task := range into[satl.Trial](t, f.must(t, 200, "POST", tryPath, body)).Tasks {
			line := task.Name + " " + task.Error
			for _, p := range task.Probes {
				line += fmt.Sprintf("[%s %v %t]", p.Text, p.Timeout, p.Passed && p.Output == task.ID)
			}
			got = append(got, line)
		}
		if !slices.Equal(got, want) {
			t.Errorf("%s:\n got %q\nwant %q", body, got, want)
		}
	}
	check("", "web.1 [/own:80 3s true]", "web.2 [/own:80 3s true]", "web.3 node lost is down", "web.4 ask node closed: connection refused")
	with := func(labels string) string { return `{"Tasks":["web.2"],"Spec":` + fmt.Sprintf(triedSpec, labels) + "}" }
	check(with(`"satl.health.tcp":"81","satl.ready.http":"/ready","satl.ready.timeout":"1s"`), "web.2 [:81 3s true][/ready:80 1s true]")
	check(`{"Tasks":["web.1"]}`, "web.1 [/own:80 3s true]")

	f.refused(t, 400, "no probe to try", "POST", tryPath, with(""))
	f.refused(t, 400, "satl.health.tcp", "POST", tryPath, with(`"satl.health.tcp":"http"`))
	f.refused(t, 400, "ContainerSpec is missing", "POST", tryPath, `{"Spec":{}}`)
	f.refused(t, 404, "no running task", "POST", tryPath, `{"Tasks":["web.1","web.5"]}`)
	f.refused(t, 404, "no running task", "POST", tryPath, `{"Tasks":[""]}`)
	f.refused(t, 404, "page not found", "GET", tryPath, "") // which is all that the dashboard sends
	f.cluster.worker = true
	f.refused(t, 503, "not a swarm manager", "POST", tryPath, "")
}

func TestTryProbesOfManyTasks(t *testing.T) {
	f := newFixture(t, tryingIn(0))
	f.addSelf(t)
	f.createTried(t, 30, func(task *api.Task) {
		if task.Slot == 27 {
			task.Status.State = api.TaskStateStarting
		}
	})
	trial := into[satl.Trial](t, f.must(t, 200, "POST", tryPath, ""))
	if n := len(trial.Tasks); n != satl.MaxTrialTasks || trial.Omitted != 10 || trial.Tasks[n-2].Name != "web.19" || trial.Tasks[n-1].Name != "web.27" {
		t.Errorf("got %+v", trial)
	}
	f.must(t, 200, "DELETE", "/services/web", "")
	f.create(t, fmt.Sprintf(triedSpec, `"satl.health.http":"/own"`))
	f.refused(t, 409, "no running task", "POST", tryPath, "")
}

// socketless is a cluster for virtual time. Its nodes answer without a connection, or never if they are not listed.
type socketless struct {
	engine.Cluster
	nodes map[string]http.Handler
}

func (c socketless) Control() api.ControlClient { return storeControl{store: c.Store()} }

type storeControl struct {
	api.ControlClient
	store *store.MemoryStore
}

func (c storeControl) GetService(_ context.Context, r *api.GetServiceRequest, _ ...grpc.CallOption) (*api.GetServiceResponse, error) {
	var found *api.Service
	c.store.View(func(tx store.ReadTx) { found = store.GetService(tx, r.ServiceID) })
	return &api.GetServiceResponse{Service: found}, nil
}

func (c socketless) NodeClient(id string) (*http.Client, error) {
	return &http.Client{Transport: toHandler{c.nodes[id]}}, nil
}

type toHandler struct{ http.Handler }

func (h toHandler) RoundTrip(r *http.Request) (*http.Response, error) {
	if h.Handler == nil {
		<-r.Context().Done()
		return nil, r.Context().Err()
	}
	w := httptest.NewRecorder()
	h.ServeHTTP(w, r)
	return w.Result(), r.Context().Err()
}

func TestTryProbesWaitsForProbesButNotForSilentNodes(t *testing.T) {
	nodes := map[string]http.Handler{fakeNodeID: newFixture(t, tryingIn(time.Hour)).server.NodeAPI()}
	f := newFixture(t)
	manager := newFixture(t, func(c *engine.Config) { c.Cluster = socketless{Cluster: f.cluster, nodes: nodes} })
	f.addNode(t, "frozen", "frozen", api.NodeStatus_READY, nil)
	id := f.createTried(t, 2, func(task *api.Task) {
		if task.Slot == 2 {
			task.NodeID = "frozen"
		}
	})
	synctest.Test(t, func(t *testing.T) {
		w := manager.record(t, "POST", strings.Replace(tryPath, "web", id, 1))
		if got := w.Body.String(); !strings.Contains(got, `"Passed":true`) || !strings.Contains(got, `"Error":"node frozen does not answer"`) {
			t.Errorf("got %s", got)
		}
	})
}
