// SPDX-License-Identifier: BSD-2-Clause

package swarmspec

import (
	"testing"

	"github.com/moby/swarmkit/v2/api"

	"satld/traffic"
)

func TestHostname(t *testing.T) {
	node := &api.NodeDescription{Hostname: "db2", Platform: &api.Platform{}}
	for pattern, want := range map[string]traffic.Hostname{
		"":                             {},
		"localhost":                    {},
		"{{.Unknown}}":                 {},
		`{{printf "%300s" "long"}}`:    {},
		"Rabbit":                       {Name: "rabbit"},
		"db{{ .Task.Slot }}":           {Name: "db2"},
		"db{{.Task.Slot}}.example.com": {Name: "db2.example.com"},
		"{{.Task.ID}}":                 {Name: "task"},
		"mq-{{.Node.Hostname}}":        {Name: "mq-db2"},
		"{{.Node.Hostname}}":           {Name: "db2", External: true},
		"mail.example.com.":            {Name: "mail.example.com", External: true},
	} {
		task := &api.Task{ID: "task", Slot: 2}
		task.Spec.Runtime = &api.TaskSpec_Container{Container: &api.ContainerSpec{Hostname: pattern}}
		if got := Hostname(task, node); got != want {
			t.Errorf("%s: %+v, want %+v", pattern, got, want)
		}
	}
}
