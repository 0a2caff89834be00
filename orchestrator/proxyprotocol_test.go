// SPDX-License-Identifier: BSD-2-Clause

package orchestrator

import (
	"testing"

	"github.com/moby/swarmkit/v2/api"

	"satld/healthcheck"
	"satld/swarmspec"
)

// Tasks are replaced if the label for PROXY protocol headers changes, but not for other labels.
func TestProxyProtocolReplacesTasks(t *testing.T) {
	for _, c := range []struct {
		label, before, now string
		outdated           bool
	}{
		{swarmspec.LabelProxyProtocol, "", "v2", true},
		{swarmspec.LabelProxyProtocol, "v2", "", true},
		{swarmspec.LabelProxyProtocol, "v2", "v2", false},
		{healthcheck.LabelReplaceParallelism, "", "1", false},
	} {
		service := &api.Service{ID: "web", Spec: simSpec(1, nil), SpecVersion: &api.Version{Index: 2}}
		service.Spec.Annotations.Labels = map[string]string{c.label: c.now}
		task := &api.Task{ID: "x", ServiceID: "web", Spec: *service.Spec.Task.Copy(), SpecVersion: &api.Version{Index: 1}}
		task.ServiceAnnotations.Labels = map[string]string{c.label: c.before}
		if got := IsOutdated(task, service, nil); got != c.outdated {
			t.Errorf("%s from %q to %q: outdated %t", c.label, c.before, c.now, got)
		}
	}
}
