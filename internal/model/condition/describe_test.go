// SPDX-License-Identifier: BSD-2-Clause

package condition

import (
	"strings"
	"testing"

	"github.com/moby/swarmkit/v2/api"

	"satld/internal/model/facts"
	"satld/internal/model/preset"
	"satld/internal/model/traits"
)

func TestOrderWithoutClients(t *testing.T) {
	server := &api.Task{Status: api.TaskStatus{State: api.TaskStateRunning}}
	bot := server.Copy()
	Condition{NoListener: true}.Put(&bot.Status)
	for name, c := range map[string]struct {
		replicas uint64
		filled   string
		tasks    []*api.Task
		want     traits.Order
	}{
		"bot":                  {1, facts.UpdateOrder.String(), []*api.Task{bot}, traits.StopFirst},
		"bot with a successor": {1, facts.UpdateOrder.String(), []*api.Task{{}, bot}, traits.StopFirst},
		"server":               {1, facts.UpdateOrder.String(), []*api.Task{server}, traits.PresetStartFirst},
		"server that starts":   {1, facts.UpdateOrder.String(), []*api.Task{bot, server}, traits.PresetStartFirst},
		"no task":              {1, facts.UpdateOrder.String(), nil, traits.PresetStartFirst},
		"workers":              {2, facts.UpdateOrder.String(), []*api.Task{bot}, traits.PresetStartFirst},
		"chosen":               {1, "", []*api.Task{bot}, traits.ChosenStartFirst},
	} {
		d := Describe(&api.ServiceSpec{
			Annotations: api.Annotations{Labels: map[string]string{preset.Label: preset.Production, facts.LabelFilled: c.filled}},
			Mode:        &api.ServiceSpec_Replicated{Replicated: &api.ReplicatedService{Replicas: c.replicas}},
			Update:      &api.UpdateConfig{Order: api.UpdateConfig_START_FIRST},
		}, c.tasks...)
		if d.Order != c.want || strings.Contains(d.String(), "listens on no port") != (c.want == traits.StopFirst) {
			t.Errorf("%s: order %d, want %d: %s", name, d.Order, c.want, d)
		}
	}
}
