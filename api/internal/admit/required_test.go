// SPDX-License-Identifier: BSD-2-Clause

package admit

import (
	"fmt"
	"strings"
	"testing"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/healthcheck"
	"satld/internal/model/dockerlabel"
)

type storedServices struct{ s *store.MemoryStore }

func (s storedServices) Store() *store.MemoryStore { return s.s }

func TestRequiredServices(t *testing.T) {
	s := store.NewMemoryStore(nil)
	defer s.Close()
	stored := func(name, stack, requires string) api.ServiceSpec {
		return api.ServiceSpec{
			Annotations: api.Annotations{Name: name, Labels: map[string]string{dockerlabel.Stack: stack}},
			Mode:        &api.ServiceSpec_Replicated{Replicated: &api.ReplicatedService{Replicas: 1}},
			Task:        api.TaskSpec{Runtime: &api.TaskSpec_Container{Container: &api.ContainerSpec{Labels: map[string]string{healthcheck.LabelRequires: requires}}}},
		}
	}
	for _, service := range []*api.Service{
		{ID: "1", Spec: stored("db", "", "")},
		{ID: "2", Spec: stored("shop_db", "shop", "disk")},
		{ID: "3", Spec: stored("shop_disk", "shop", "web")},
		{ID: "4", Spec: stored("updating", "", ""), PreviousSpec: new(stored("updating", "", "web")), UpdateStatus: &api.UpdateStatus{State: api.UpdateStatus_UPDATING}},
		{ID: "5", Spec: stored("updated", "", ""), PreviousSpec: new(stored("updated", "", "web")), UpdateStatus: &api.UpdateStatus{State: api.UpdateStatus_COMPLETED}},
	} {
		if err := s.Update(func(tx store.Tx) error { return store.CreateService(tx, service) }); err != nil {
			t.Fatal(err)
		}
	}
	k := &Checker{Cluster: storedServices{s}}
	for _, c := range []struct{ name, stack, requires, want string }{
		{"web", "", "db, updated", "[] <nil>"},
		{"web", "", "cache", "[service web requires cache, which does not exist yet"},
		{"web", "", "db,WEB", "each other: web requires web"},
		{"web", "", "updating", "each other: web requires updating requires web"},
		{"shop_web", "shop", "db", "services.web.labels: label satl.health.requires: services would require each other: shop_web requires shop_db requires shop_disk requires shop_web"},
	} {
		spec := specOf(t, minimal)
		spec.Name, spec.Labels = c.name, map[string]string{dockerlabel.Stack: c.stack, healthcheck.LabelRequires: c.requires}
		if got := fmt.Sprint(k.dependents(*spec).admit(spec)); !strings.Contains(got, c.want) {
			t.Errorf("%s requires %s: %s, want %s", c.name, c.requires, got, c.want)
		}
	}
}

func TestLabelsOfReadinessAndRequiredServices(t *testing.T) {
	for text, want := range map[string]string{
		inContainer(`"Labels":{"satl.health.requires":"db","satl.ready.tcp":"80"}`):                                                "[] <nil>",
		inService(`"Labels":{"satl.health.requires":"db"}`):                                                                        "[] <nil>",
		inContainer(`"Labels":{"satl.health.requires":"db,"}`):                                                                     "must be names of services",
		inService(`"Labels":{"satl.health.requires":"db"},"Mode":{"GlobalJob":{}}`):                                                "not supported for jobs",
		inService(`"Labels":{"satl.ready.tcp":"80"}`):                                                                              "is a container label",
		inContainer(`"Labels":{"satl.ready.htp":"/"}`):                                                                             "did you mean the container label satl.ready.http?",
		inContainer(`"Labels":{"satl.readiness.http":"/"}`):                                                                        "did you mean the container label satl.ready.http?",
		inContainer(`"Labels":{"satl.health.tcp":"80","satl.health.return-after":"2"}`):                                            "return-after has no effect",
		strings.Replace(inContainer(`"Labels":{"satl.ready.http":"/"}`), "{", `{"EndpointSpec":{"Ports":[{"TargetPort":80}]},`, 1): "[] <nil>",
	} {
		result, err := Spec(specOf(t, text), nil)
		if got := fmt.Sprint(result.Warnings, err); !strings.Contains(got, want) {
			t.Errorf("%s: %s, want %s", text, got, want)
		}
	}
}
