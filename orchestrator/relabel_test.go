// SPDX-License-Identifier: BSD-2-Clause

package orchestrator

import (
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/moby/swarmkit/v2/api"

	"satld/healthcheck"
	"satld/orchestrator/internal/snapshot"
)

func TestClusterDefaultOfEjection(t *testing.T) {
	const label = "satl.traffic.eject"
	for _, c := range []struct{ cluster, service, want string }{{"true", "", "true"}, {"true", "false", "false"}, {"false", "", ""}, {"false", "true", "true"}} {
		cluster := &api.Cluster{Spec: api.ClusterSpec{Annotations: api.Annotations{Labels: map[string]string{label: c.cluster}}}}
		service := &api.Service{Spec: api.ServiceSpec{Annotations: api.Annotations{Labels: map[string]string{}}}}
		if c.service != "" {
			service.Spec.Annotations.Labels[label] = c.service
		}
		if got := snapshot.New(View{Service: service, Cluster: cluster}, epoch).NewTask(snapshot.Key{}).ServiceAnnotations.Labels[label]; got != c.want || service.Spec.Annotations.Labels[label] != c.service {
			t.Errorf("%+v: the task has %q, and the service %v", c, got, service.Spec.Annotations.Labels)
		}
	}
}

// TestRelabel adds, changes and removes labels of a service, whose tasks follow without being replaced.
func TestRelabel(t *testing.T) {
	simulate(t, 2, func(s *sim) {
		s.create(simSpec(2, nil))
		s.awaitServing("v1", 2)
		before := ids(s.serving())
		for _, labels := range []map[string]string{
			{"satl.traffic.drain": "20s", "satl.traffic.fail-open": "true", "satl.dns.not-ready": "true", healthcheck.LabelReplaceParallelism: "1"},
			{"satl.traffic.drain": "5s"},
			nil,
		} {
			s.change(func(spec *api.ServiceSpec) { spec.Annotations.Labels = labels })
			s.await(time.Minute, "the tasks have the service's labels", func() bool {
				return !slices.ContainsFunc(s.serving(), func(t *api.Task) bool { return !maps.Equal(t.ServiceAnnotations.Labels, labels) })
			})
			if got := ids(s.serving()); !slices.Equal(got, before) {
				t.Fatalf("other tasks with %v: %v, want %v", labels, got, before)
			}
		}
	})
}
