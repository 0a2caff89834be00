// SPDX-License-Identifier: BSD-2-Clause

package api

import (
	"strings"
	"testing"

	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/swarm"
)

func TestRefusedLabelsGetSuggestions(t *testing.T) {
	for name, want := range map[string]string{
		"satl.health.htp":             "container label satl.health.http?",
		"satl.health.unroute_after":   "container label satl.health.unroute-after?",
		"satl.publish.proxy-protocol": "service label satl.publish.proxy_protocol?",
	} {
		labels := map[string]string{name: "1"}
		for _, spec := range []swarm.ServiceSpec{
			{Annotations: swarm.Annotations{Labels: labels}},
			{TaskTemplate: swarm.TaskSpec{ContainerSpec: &swarm.ContainerSpec{Labels: labels}}},
		} {
			if err := admitServiceLabels(&spec); err == nil || !strings.Contains(err.Error(), "unknown label "+name+": did you mean the "+want) {
				t.Errorf("%s: %v, want %q", name, err, want)
			}
		}
	}
}

func TestRefusedLabelsOfRunGetSuggestions(t *testing.T) {
	for name, want := range map[string]string{"satl.health.htp": "satl.health.http?", "satl.app.helth": "satl.app.health?"} {
		err := checkRun(&container.Config{Image: "app", Labels: map[string]string{name: "1"}}, &container.HostConfig{})
		if err == nil || !strings.HasSuffix(err.Error(), want) {
			t.Errorf("%s: %v, want %q", name, err, want)
		}
	}
}
