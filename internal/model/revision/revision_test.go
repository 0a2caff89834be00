// SPDX-License-Identifier: BSD-2-Clause

package revision

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/internal/model/policy"
	"satld/internal/model/taskopts"
	"satld/internal/store/limits"
	"satld/internal/store/storepeek"
)

func spec(image string) *api.ServiceSpec {
	return &api.ServiceSpec{
		Annotations: api.Annotations{Name: "web", Labels: map[string]string{LabelStackImage: image}},
		Task:        api.TaskSpec{Runtime: &api.TaskSpec_Container{Container: &api.ContainerSpec{Image: image, Env: []string{"A=SECRET", "B=SECRET"}}}},
		Mode:        &api.ServiceSpec_Replicated{Replicated: &api.ReplicatedService{Replicas: 2}},
	}
}

func (h History) String() string {
	var parts []string
	for _, r := range h {
		parts = append(parts, fmt.Sprintf("%d %s %s", r.Number, cmp.Or(r.Spec.Task.GetContainer(), &api.ContainerSpec{}).Image, r.Outcome))
	}
	return strings.Join(parts, ", ")
}

// fixture is a store with the service "web".
type fixture struct {
	*testing.T
	store   *store.MemoryStore
	service *api.Service
}

func newFixture(t *testing.T) *fixture {
	f := &fixture{t, store.NewMemoryStore(nil), &api.Service{ID: "web", Spec: *spec("v1"), SpecVersion: &api.Version{}}}
	t.Cleanup(func() { f.store.Close() })
	f.update(func(tx store.Tx) error { return store.CreateService(tx, f.service.Copy()) })
	return f
}

func (f *fixture) update(write func(store.Tx) error) {
	f.Helper()
	if err := f.store.Update(write); err != nil {
		f.Fatal(err)
	}
}

func (f *fixture) read() (h History) {
	f.store.View(func(tx store.ReadTx) { h = Read(tx, f.service) })
	return h
}

// write changes the spec as an earlier release does.
func (f *fixture) write(next *api.ServiceSpec) {
	f.service = f.service.Copy()
	s := f.service
	s.Meta.Version.Index += 10
	s.PreviousSpec, s.PreviousSpecVersion, s.Spec, s.SpecVersion = s.Spec.Copy(), s.SpecVersion, *next, s.Meta.Version.Copy()
}

// deploy records a spec, and the outcome of the one before it.
func (f *fixture) deploy(before Outcome, next *api.ServiceSpec) {
	f.Helper()
	h := f.read()
	h.Current().Outcome = before
	f.write(next)
	f.update(func(tx store.Tx) error { return h.Follow(f.service, time.Now()).Save(tx, "web") })
}

func (f *fixture) expect(want string) {
	f.Helper()
	if got := f.read().String(); got != want {
		f.Fatalf("got  %s\nwant %s", got, want)
	}
}

func TestStableRevisionOutlastsTheLimit(t *testing.T) {
	f := newFixture(t)
	f.deploy(Completed, spec("v2"))
	for i := 3; i <= 14; i++ {
		f.deploy(Failed, spec(fmt.Sprint("v", i)))
	}
	h := f.read()
	if len(h) != limits.ServiceRevisions || h[0].Number != 1 || h[1].Number != 6 || h.Stable() != &h[0] {
		t.Fatalf("got %v", h)
	}
	f.deploy(Completed, spec("v15"))
	if h = f.read(); h[0].Number != 6 || h.Stable().Number != 14 {
		t.Fatalf("got %v", h)
	}
}

func TestScalingAndCredentialsMakeNoRevision(t *testing.T) {
	f := newFixture(t)
	f.deploy(Completed, spec("v2"))
	next := spec("v2")
	next.GetReplicated().Replicas, next.Task.GetContainer().PullOptions = 5, &api.ContainerSpec_PullOptions{RegistryAuth: "new"}
	f.deploy(Completed, next)
	f.deploy(Completed, spec("v3"))
	f.expect("1 v1 completed, 2 v2 completed, 3 v3 rolling out")
	h := f.read()
	if h[1].Spec.GetReplicated().Replicas != 5 || h[1].Version.Index != 20 || h.Having(0) != &h[0] || h.Having(20) != &h[1] || h.Having(30) != &h[2] {
		t.Errorf("revision 2 is %+v", h[1])
	}
}

func TestWritesOfEarlierReleases(t *testing.T) {
	f := newFixture(t)
	f.write(spec("v2"))
	f.expect("1 v1 completed, 2 v2 rolling out")
	f.deploy(Completed, spec("v3"))
	f.write(spec("v4"))
	f.write(spec("v5"))
	f.expect("1 v1 completed, 2 v2 completed, 3 v3 superseded, 4 v4 completed, 5 v5 rolling out")
	f.deploy(Failed, spec("v6"))
	f.write(spec("v2"))
	f.service.UpdateStatus = &api.UpdateStatus{State: api.UpdateStatus_ROLLBACK_STARTED}
	f.expect("1 v1 completed, 2 v2 completed, 3 v3 superseded, 4 v4 completed, 5 v5 failed, 6 v6 superseded, 7 v2 rolling out")
	if got := f.read().Current().Changes; !slices.Equal(got, []string{"rollback to 2", "image v6 -> v2"}) {
		t.Errorf("changes: %q", got)
	}
}

func TestRoomForRevisions(t *testing.T) {
	defer func(l limits.Limit) { limits.Revisions = l }(limits.Revisions)
	limits.Revisions.Bytes = 1
	f := newFixture(t)
	f.deploy(Completed, spec("v2"))
	f.deploy(Completed, spec("v3"))
	f.deploy(Failed, spec("v4"))
	f.expect("2 v2 completed, 4 v4 rolling out")

	f.update(func(tx store.Tx) error { return store.DeleteService(tx, "web") })
	if err := Sweep(f.store); err != nil {
		t.Fatal(err)
	}
	f.store.View(func(tx store.ReadTx) {
		if left := storepeek.Resources(tx, Kind); len(left) > 0 {
			t.Errorf("%d revisions outlive their service", len(left))
		}
	})
}

func TestDamagedRecordIsShownAndBlocksNothing(t *testing.T) {
	f := newFixture(t)
	f.deploy(Completed, spec("v2"))
	f.update(func(tx store.Tx) error {
		r := store.GetResource(tx, "revision.web.1")
		r.Payload.Value = []byte("{")
		return store.UpdateResource(tx, r)
	})
	f.deploy(Completed, spec("v3"))
	if f.expect("1  failed, 2 v2 completed, 3 v3 rolling out"); !strings.Contains(f.read()[0].Reason, "cannot be read") {
		t.Errorf("reason: %q", f.read()[0].Reason)
	}
}

func TestChanges(t *testing.T) {
	type container = *api.ContainerSpec
	for want, change := range map[string]func(*api.ServiceSpec, container){
		"": func(_ *api.ServiceSpec, c container) {
			c.PullOptions = &api.ContainerSpec_PullOptions{RegistryAuth: "SECRET"}
		},
		"image v1 -> v1@0123456789ab": func(_ *api.ServiceSpec, c container) { c.Image = "v1@sha256:0123456789abcdef" },
		"image v1 -> example.com/v1":  func(_ *api.ServiceSpec, c container) { c.Image = "example.com/v1" },
		"image v1 -> v2": func(s *api.ServiceSpec, c container) {
			c.Image, s.Annotations.Labels[LabelStackImage] = "v2@sha256:0123456789abcdef", "v2"
		},
		"replicas 2 -> 3":                          func(s *api.ServiceSpec, _ container) { s.GetReplicated().Replicas = 3 },
		"environment ~A -B +C":                     func(_ *api.ServiceSpec, c container) { c.Env = []string{"A=SECRET2", "C=SECRET"} },
		"order of environment":                     func(_ *api.ServiceSpec, c container) { slices.Reverse(c.Env) },
		"environment -A -B +c +d +e +f and 2 more": func(_ *api.ServiceSpec, c container) { c.Env = strings.Fields("c d e f g h") },
		"secrets +key, command": func(_ *api.ServiceSpec, c container) {
			c.Secrets, c.Args = []*api.SecretReference{{SecretName: "key"}}, []string{"--password=SECRET"}
		},
		"container labels +satl.health.start-limit": func(s *api.ServiceSpec, c container) {
			c.Labels, s.Annotations.Labels[policy.LabelDerived] = map[string]string{"satl.health.start-limit": "10m"}, "order"
		},
		"container labels +token": func(_ *api.ServiceSpec, c container) { c.Labels = map[string]string{"token": "SECRET"} },
		"forced update":           func(s *api.ServiceSpec, _ container) { s.Task.ForceUpdate++ },
		"other settings":          func(_ *api.ServiceSpec, c container) { c.User = "nobody" },
	} {
		before, after := spec("v1"), spec("v1")
		change(after, after.Task.GetContainer())
		if got := strings.Join(Changes(before, after), ", "); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

// Otherwise the first deploy after an upgrade would run an unchanged job again.
func TestIgnoredKeysMakeNoRevision(t *testing.T) {
	before := &api.ServiceSpec{Annotations: api.Annotations{Labels: map[string]string{"a": "b"}}}
	after := before.Copy()
	taskopts.AddIgnored(after.Annotations.Labels, "depends_on")
	if !Same(before, after) || len(after.Annotations.Labels) != 2 {
		t.Errorf("%v is another revision, or was changed", after)
	}
}
