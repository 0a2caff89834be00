// SPDX-License-Identifier: BSD-2-Clause

package record

import (
	"maps"
	"testing"

	"github.com/docker/docker/api/types/container"
	"github.com/moby/swarmkit/v2/api"

	"satld/internal/model/dockerlabel"
	"satld/internal/model/replica"
	"satld/swarmspec"
)

func TestComposeNamesAndLabels(t *testing.T) {
	const (
		labelProject = "com.docker.compose.project"
		labelService = "com.docker.compose.service"
		labelNumber  = "com.docker.compose.container-number"
		labelVersion = "com.docker.compose.version"
	)
	type labels = map[string]string
	shop, web := labels{dockerlabel.Stack: "shop"}, labels{labelProject: "shop", labelService: "web", labelNumber: "2"}
	for title, c := range map[string]struct {
		task, name         string
		service, own, want labels
	}{
		"a task":           {task: "t", service: shop, name: "shop-web-2", want: web},
		"no stack":         {task: "t"},
		"a one-off":        {service: shop},
		"built by Compose": {task: "t", service: shop, own: labels{labelService: "other", labelVersion: "2"}, name: "shop-web-2", want: web},
		"the user's label": {task: "t", service: shop, own: labels{labelProject: "mine"}, name: "shop-web-2", want: labels{labelService: "web", labelNumber: "2"}},
		"a name with a dot": {task: "t", service: labels{dockerlabel.Stack: "shop", replica.LabelKey: "a.b"},
			name: "shop-a.b-2", want: labels{labelProject: "shop", labelService: "a.b", labelNumber: "2"}},
	} {
		r := Record{TaskID: c.task, ServiceName: "shop_web", Slot: 2, Config: &container.Config{Labels: c.own}}
		if err := r.SetServiceLabels(c.service); err != nil {
			t.Fatal(err)
		}
		if r.Compose().Name() != c.name || !maps.Equal(r.Compose().Labels(r.Config.Labels), c.want) {
			t.Errorf("%s: %q and %v, want %q and %v", title, r.Compose().Name(), r.Compose().Labels(r.Config.Labels), c.name, c.want)
		}
		task := &api.Task{ID: c.task, Slot: r.Slot, ServiceAnnotations: api.Annotations{Name: r.ServiceName, Labels: c.service}}
		if remote, _ := swarmspec.RemoteBackend(task); c.task != "" && remote.ComposeName != c.name {
			t.Errorf("%s: other nodes call it %q, want %q", title, remote.ComposeName, c.name)
		}
	}
}
