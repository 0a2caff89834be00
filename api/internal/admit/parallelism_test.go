// SPDX-License-Identifier: BSD-2-Clause

package admit

import (
	"testing"

	"github.com/docker/docker/api/types/swarm"

	"satld/internal/model/facts"
)

func TestParallelismOfOneIsTheUsersUnlessItIsKnownToBeUnset(t *testing.T) {
	const one = `"UpdateConfig":{"Parallelism":1},`
	state := func(chosen bool) func(*swarm.ServiceSpec) {
		return func(s *swarm.ServiceSpec) { facts.StateOneByOne(s, chosen) }
	}
	for name, c := range map[string]struct {
		service        string
		create, update func(*swarm.ServiceSpec)
		want           bool
	}{
		"no settings":        {},
		"Docker's client":    {service: one, want: true},
		"only for rollbacks": {service: `"RollbackConfig":{"Parallelism":1},`, want: true},
		"stated as unset":    {service: one, create: state(false)},
		"stated as chosen":   {service: one, create: state(true), want: true},
		"chosen later":       {update: state(true), want: true},
		"another value":      {service: `"UpdateConfig":{"Parallelism":3},`},
		"lowered to one": {
			service: `"UpdateConfig":{"Parallelism":3},`, update: func(s *swarm.ServiceSpec) { s.UpdateConfig.Parallelism = 1 }, want: true,
		},
	} {
		spec := presetSpec(t, "", c.service)
		if c.create != nil {
			c.create(spec)
		}
		stored, shown := storeWithPreset(t, spec, nil, production)
		if c.update != nil {
			c.update(shown)
		}
		for range 2 { // a client sends back what it has read
			stored, shown = storeWithPreset(t, shown, stored, production)
			if facts.OneByOne(shown.Labels) != c.want || facts.DeniesOneByOne(shown) {
				t.Errorf("%s: got the facts %q", name, shown.Labels[facts.Label])
			}
		}
	}
}
