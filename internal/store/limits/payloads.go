// SPDX-License-Identifier: BSD-2-Clause

package limits

import (
	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/internal/store/storepeek"
)

// CheckPayload returns an error if a new secret or config exceeds a limit. SwarmKit limits the
// data itself. templating may be nil.
func CheckPayload(tx store.ReadTx, a *api.Annotations, data []byte, templating *api.Driver) error {
	if templating != nil {
		if err := Templates.Check("the template, at worst,", templateSize(string(data), nil)); err != nil {
			return err
		}
	}
	return checkPayloads(tx, nil, a, Stored(&api.Secret{})+int64(len(data)))
}

// CheckPayloadLabels returns an error if new labels of a secret or config exceed a limit.
func CheckPayloadLabels(tx store.ReadTx, old, next *api.Annotations) error {
	return checkPayloads(tx, old, next, 0)
}

func checkPayloads(tx store.ReadTx, old, next *api.Annotations, added int64) error {
	if err := ObjectSpec.CheckChange("the name and labels", Size(old), Size(next)); err != nil {
		return err
	}
	before := storedAll(storepeek.Secrets(tx)) + storedAll(storepeek.Configs(tx))
	return Payloads.CheckChange("all secrets and configs", before, before-Size(old)+Size(next)+added)
}
