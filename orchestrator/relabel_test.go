// SPDX-License-Identifier: BSD-2-Clause

package orchestrator

import (
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/moby/swarmkit/v2/api"
)

// TestRelabel adds, changes and removes labels of a service, whose tasks follow without being replaced.
func TestRelabel(t *testing.T) {
	simulate(t, 2, func(s *sim) {
		s.create(simSpec(2, nil))
		s.awaitServing("v1", 2)
		before := ids(s.serving())
		for _, labels := range []map[string]string{
			{"satl.traffic.drain": "20s", "satl.traffic.fail-open": "true", "satl.dns.not-ready": "true", LabelParallelism: "1"},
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
