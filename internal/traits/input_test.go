// SPDX-License-Identifier: BSD-2-Clause

package traits

import (
	"strings"
	"testing"

	"github.com/moby/swarmkit/v2/api"

	"satld/internal/condition"
	"satld/internal/preset"
)

func TestOrderWithoutClients(t *testing.T) {
	server := &api.Task{Status: api.TaskStatus{State: api.TaskStateRunning}}
	bot := server.Copy()
	condition.Condition{NoListener: true}.Put(&bot.Status)
	for name, c := range map[string]struct {
		replicas uint64
		filled   string
		tasks    []*api.Task
		want     Order
	}{
		"bot":                  {1, preset.UpdateOrder, []*api.Task{bot}, StopFirst},
		"bot with a successor": {1, preset.UpdateOrder, []*api.Task{{}, bot}, StopFirst},
		"server":               {1, preset.UpdateOrder, []*api.Task{server}, PresetStartFirst},
		"server that starts":   {1, preset.UpdateOrder, []*api.Task{bot, server}, PresetStartFirst},
		"no task":              {1, preset.UpdateOrder, nil, PresetStartFirst},
		"workers":              {2, preset.UpdateOrder, []*api.Task{bot}, PresetStartFirst},
		"chosen":               {1, "", []*api.Task{bot}, ChosenStartFirst},
	} {
		d := OfService(&api.ServiceSpec{
			Annotations: api.Annotations{Labels: map[string]string{preset.Label: preset.Production, preset.LabelFilled: c.filled}},
			Mode:        &api.ServiceSpec_Replicated{Replicated: &api.ReplicatedService{Replicas: c.replicas}},
			Update:      &api.UpdateConfig{Order: api.UpdateConfig_START_FIRST},
		}, c.tasks...)
		if d.Order != c.want || strings.Contains(d.String(), "listens on no port") != (c.want == StopFirst) {
			t.Errorf("%s: order %d, want %d: %s", name, d.Order, c.want, d)
		}
	}
}
