// SPDX-License-Identifier: BSD-2-Clause

package volumestate

import (
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/containerd/errdefs"
	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/internal/host/hostdir"
)

// usesBench has the service db, which mounts dir. Its task "serves" runs on n1, and the later task "failed" ran on n2.
type usesBench struct {
	*Leader
	t         *testing.T
	dir, boot string
}

func newUsesBench(t *testing.T, dir string) *usesBench {
	b := &usesBench{Leader: newLeader(t, "n1", "n2"), t: t, dir: dir, boot: "first"}
	spec := api.ServiceSpec{Annotations: api.Annotations{Name: "db"}}
	spec.Task.Runtime = &api.TaskSpec_Container{Container: &api.ContainerSpec{Mounts: []api.Mount{{Type: api.MountTypeBind, Source: dir + "/"}}}}
	b.update(func(tx store.Tx) error { return store.CreateService(tx, &api.Service{ID: "db", Spec: spec}) })
	for _, task := range []*api.Task{{ID: "serves", NodeID: "n1"}, {ID: "failed", NodeID: "n2", DesiredState: api.TaskStateShutdown}} {
		task.ServiceID, task.Slot, task.Spec, task.ServiceAnnotations = "db", 1, spec.Task, spec.Annotations
		b.update(func(tx store.Tx) error { return store.CreateTask(tx, task) })
	}
	return b
}

func (b *usesBench) update(change func(store.Tx) error) {
	b.t.Helper()
	if err := b.Store.Update(change); err != nil {
		b.t.Fatal(err)
	}
}

func (b *usesBench) report(node string, kind hostdir.Kind, writers ...string) Answer {
	b.t.Helper()
	out, err := b.Receive(b.t.Context(), node, Report{Survey: &Survey{b.boot, []Source{{b.dir, hostdir.Info{Kind: kind}, writers}}}})
	if err != nil {
		b.t.Fatal(err)
	}
	return out
}

// expect checks which nodes have the data, and returns the state.
func (b *usesBench) expect(nodes ...string) (state State) {
	b.t.Helper()
	b.update(func(tx store.Tx) (err error) {
		state, err = Read(tx)
		return err
	})
	if uses := state.Uses(); !slices.EqualFunc(uses, nodes, func(u LocatedUse, node string) bool { return u.NodeID == node }) {
		b.t.Fatalf("the uses are %+v, want them on %v", uses, nodes)
	}
	return state
}

func TestUseOutlastsItsService(t *testing.T) {
	b := newUsesBench(t, "/srv/data")
	b.report("n1", hostdir.File, "serves")
	b.report("n2", hostdir.Filled, "serves") // not its task
	b.expect()
	b.report("n1", hostdir.Empty, "serves")
	first := b.expect("n1")
	b.report("n1", hostdir.Filled, "serves")
	if !reflect.DeepEqual(b.expect("n1"), first) {
		t.Error("the task's files change the store")
	}
	b.report("n1", hostdir.Missing)
	b.update(func(tx store.Tx) error { return store.DeleteService(tx, "db") })
	b.report("n1", hostdir.Unknown)
	if asked := b.report("n1", hostdir.Filled).Sources; !slices.Equal(asked, []string{b.dir}) {
		t.Errorf("the leader asks for %v", asked)
	}
	b.expect("n1")
	b.report("n1", hostdir.Missing)
	b.expect()
}

func TestServingTaskHasTheData(t *testing.T) {
	b := newUsesBench(t, "/srv/data")
	b.report("n1", hostdir.Filled, "serves")
	b.report("n2", hostdir.Filled, "failed")
	b.expect("n1")
}

func TestRestartMayClearTemporaryDirectories(t *testing.T) {
	for dir, want := range map[string][]string{"/tmp/cache": nil, "/srv/data": {"n1"}} {
		b := newUsesBench(t, dir)
		b.report("n1", hostdir.Filled, "serves")
		b.boot = "second"
		b.report("n1", hostdir.Unknown)
		b.report("n1", hostdir.Missing)
		b.expect(want...)
	}
}

func TestOversizedSurvey(t *testing.T) {
	survey := &Survey{Sources: []Source{{Path: strings.Repeat("/a", maxSurvey)}}}
	if _, err := newLeader(t, "n1").Receive(t.Context(), "n1", Report{Survey: survey}); !errdefs.IsInvalidArgument(err) {
		t.Errorf("got %v", err)
	}
}
