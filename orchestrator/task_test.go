// SPDX-License-Identifier: BSD-2-Clause

package orchestrator

import (
	"math"
	"testing"
	"time"

	"github.com/moby/swarmkit/v2/api"
)

// A successor waits for all that comes before the old task's end, so that the two never run together.
func TestStopBound(t *testing.T) {
	published := &api.Endpoint{Ports: []*api.PortConfig{{PublishedPort: 80}}}
	for _, c := range []struct {
		endpoint *api.Endpoint
		drain    string
		want     time.Duration
	}{
		{nil, "", 70 * time.Second},
		{nil, "5m", 370 * time.Second},
		{published, "", 190 * time.Second},
		{published, "2562047h47m", math.MaxInt64},
	} {
		task := &api.Task{Endpoint: c.endpoint, ServiceAnnotations: api.Annotations{Labels: map[string]string{labelDrain: c.drain}}}
		if got := stopBound(task); got != c.want {
			t.Errorf("%+v: %v", c, got)
		}
	}
}
