// SPDX-License-Identifier: BSD-2-Clause

package cluster

import (
	"strings"
	"testing"
	"time"

	"github.com/containerd/errdefs"
	"github.com/moby/swarmkit/v2/api"
)

// TestMayReplace checks that the leader limits how many tasks of a service are
// replaced at a time, if the service asks for that (case budget-7).
func TestMayReplace(t *testing.T) {
	t.Parallel()
	n := startNode(t, stateDir(t), newFake(), nil)
	spec := replicas("web", 2)
	spec.Annotations.Labels = map[string]string{"satl.health.replace-parallelism": "1"}
	inTurn, atOnce := create(t, n, spec), create(t, n, replicas("db", 2))
	ask := func(what, task string, want bool) {
		t.Helper()
		if may, err := n.MayReplace(t.Context(), task); err != nil || may != want {
			t.Errorf("%s: %t, %v", what, may, err)
		}
	}
	web, db := awaitLive(t, n, inTurn.ID, 2), awaitLive(t, n, atOnce.ID, 2)
	ask("the first", web[0].ID, true)
	ask("the first again", web[0].ID, true)
	ask("the second meanwhile", web[1].ID, false)
	ask("of a service without a limit", db[0].ID, true)
	ask("and another", db[1].ID, true)
	ask("an unknown task", "unknown", true)
}

// TestReportsAreKept checks that one report is kept for each task, with its
// version, over a restart of the daemon, and until the service is removed.
func TestReportsAreKept(t *testing.T) {
	t.Parallel()
	dir := stateDir(t)
	n := startNode(t, dir, newFake(), nil)
	web, db := create(t, n, replicas("web", 1)), create(t, n, replicas("db", 1))
	first, other := awaitLive(t, n, web.ID, 1)[0], awaitLive(t, n, db.ID, 1)[0]
	before := time.Now()
	if err := n.KeepReport(t.Context(), first.ID, []byte(`{"state":"failed"}`)); err != nil {
		t.Fatal(err)
	}
	if err := n.KeepReport(t.Context(), first.ID, []byte(`{"state":"again"}`)); err != nil {
		t.Errorf("a second report: %v", err)
	}
	if err := n.KeepReport(t.Context(), other.ID, []byte(`{}`)); err != nil {
		t.Fatal(err)
	}
	check := func(n *running) {
		t.Helper()
		got, err := n.FailureReports(web.ID)
		if err != nil || len(got) != 1 {
			t.Fatalf("%+v, %v", got, err)
		}
		r := got[0]
		if r.TaskID != first.ID || r.ServiceID != web.ID || r.NodeID != n.NodeID() || r.Slot != 1 || r.Version != first.SpecVersion.Index ||
			r.Image != "image" || string(r.Payload) != `{"state":"failed"}` || r.At.Before(before.Add(-time.Second)) || r.At.After(time.Now().Add(time.Second)) {
			t.Errorf("%+v", r)
		}
	}
	check(n)
	for what, c := range map[string]struct {
		task   string
		report string
		is     func(error) bool
	}{
		"no task": {"unknown", `{}`, errdefs.IsNotFound},
		"no JSON": {first.ID, `{`, errdefs.IsInvalidArgument},
		"empty":   {first.ID, ``, errdefs.IsInvalidArgument},
		"large":   {first.ID, `"` + strings.Repeat("x", 64<<10) + `"`, errdefs.IsInvalidArgument},
	} {
		if err := n.KeepReport(t.Context(), c.task, []byte(c.report)); !c.is(err) {
			t.Errorf("%s: %v", what, err)
		}
	}
	n.stop()

	n = startNode(t, dir, newFake(), nil)
	check(n)
	if _, err := n.Control().RemoveService(t.Context(), &api.RemoveServiceRequest{ServiceID: web.ID}); err != nil {
		t.Fatal(err)
	}
	if got, err := n.FailureReports(web.ID); err != nil || len(got) != 0 {
		t.Errorf("of a removed service: %+v, %v", got, err)
	}
	if got, err := n.FailureReports(db.ID); err != nil || len(got) != 1 {
		t.Errorf("of another service: %+v, %v", got, err)
	}
}
