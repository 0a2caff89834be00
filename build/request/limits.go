// SPDX-License-Identifier: BSD-2-Clause

package request

import (
	"encoding/json"
	"fmt"
	"reflect"
	"strings"

	"satld/internal/model/resources"
)

// BuildKit has no limits for steps, but passes on the name of a cgroup for them. The limits of a build
// travel in it, as JSON after limitsPrefix. So does a network other than BuildKit's own three.

const limitsPrefix = "satld-limits:"

// Cgroup is what the cgroup parent of a step carries.
type Cgroup struct {
	Parent  string // the real one
	Limits  resources.Limits
	Network string `json:",omitempty"` // its ID
}

func (l Cgroup) encode() (string, error) {
	if reflect.ValueOf(l.Limits).IsZero() && l.Network == "" {
		return l.Parent, nil
	}
	data, err := json.Marshal(l)
	return limitsPrefix + string(data), err
}

// DecodeCgroup decodes the cgroup parent of a step.
func DecodeCgroup(parent string) (l Cgroup, err error) {
	text, ok := strings.CutPrefix(parent, limitsPrefix)
	if !ok {
		return Cgroup{Parent: parent}, nil
	}
	if err := json.Unmarshal([]byte(text), &l); err != nil {
		return Cgroup{}, fmt.Errorf("limits of build step: %w", err)
	}
	return l, nil
}
