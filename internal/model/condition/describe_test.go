// SPDX-License-Identifier: BSD-2-Clause

package condition

import (
	"strings"
	"testing"

	"github.com/moby/swarmkit/v2/api"

	"satld/internal/model/policy"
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
		"bot":                  {1, policy.UpdateOrder.String(), []*api.Task{bot}, traits.StopFirst},
		"bot with a successor": {1, policy.UpdateOrder.String(), []*api.Task{{}, bot}, traits.StopFirst},
		"server":               {1, policy.UpdateOrder.String(), []*api.Task{server}, traits.DerivedStartFirst},
		"server that starts":   {1, policy.UpdateOrder.String(), []*api.Task{bot, server}, traits.DerivedStartFirst},
		"no task":              {1, policy.UpdateOrder.String(), nil, traits.DerivedStartFirst},
		"workers":              {2, policy.UpdateOrder.String(), []*api.Task{bot}, traits.DerivedStartFirst},
		"chosen":               {1, "", []*api.Task{bot}, traits.ChosenStartFirst},
	} {
		d := Describe(&api.ServiceSpec{
			Annotations: api.Annotations{Labels: map[string]string{policy.Label: policy.Production, policy.LabelDerived: c.filled}},
			Mode:        &api.ServiceSpec_Replicated{Replicated: &api.ReplicatedService{Replicas: c.replicas}},
			Update:      &api.UpdateConfig{Order: api.UpdateConfig_START_FIRST},
		}, c.tasks...)
		if d.Order != c.want || strings.Contains(d.String(), "listens on no port") != (c.want == traits.StopFirst) {
			t.Errorf("%s: order %d, want %d: %s", name, d.Order, c.want, d)
		}
	}
}
