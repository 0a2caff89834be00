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

type limited struct {
	Parent  string
	Limits  resources.Limits
	Network string `json:",omitempty"`
}

func (l limited) encode() (string, error) {
	if reflect.ValueOf(l.Limits).IsZero() && l.Network == "" {
		return l.Parent, nil
	}
	data, err := json.Marshal(l)
	return limitsPrefix + string(data), err
}

// DecodeLimits returns the real cgroup parent and the limits in a step's cgroup parent.
func DecodeLimits(parent string) (string, resources.Limits, error) {
	l, err := decode(parent)
	return l.Parent, l.Limits, err
}

// DecodeNetwork returns the ID of the network in a step's cgroup parent, or "".
func DecodeNetwork(parent string) (string, error) {
	l, err := decode(parent)
	return l.Network, err
}

func decode(parent string) (l limited, err error) {
	text, ok := strings.CutPrefix(parent, limitsPrefix)
	if !ok {
		return limited{Parent: parent}, nil
	}
	if err := json.Unmarshal([]byte(text), &l); err != nil {
		return limited{}, fmt.Errorf("limits of build step: %w", err)
	}
	return l, nil
}
