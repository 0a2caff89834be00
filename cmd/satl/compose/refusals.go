// SPDX-License-Identifier: BSD-2-Clause

package compose

import (
	"fmt"

	"satld/internal/model/refusal"
)

// at returns the refusal of a key. If the key is within a service, inService completes its errors.
func at(key string) refusal.Refusal { return refusal.Refusal{Key: key} }

// inService puts a service before an error that begins with one of its keys.
func inService(name string, err error) error {
	return refusal.Refusal{Service: name}.Mark(fmt.Errorf("services.%s.%w", name, err))
}
