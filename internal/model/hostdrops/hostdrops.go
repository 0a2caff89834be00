// SPDX-License-Identifier: BSD-2-Clause

// Package hostdrops describes which traffic of tasks another firewall of a Linux node drops. Probes do not notice that,
// because the host does not forward them.
package hostdrops

import (
	"encoding/json"
	"fmt"
	"time"
)

// Label is the engine label that has a node's Report. It is absent while nothing is dropped.
const Label = "satl.firewall.drops"

// Drop is what one firewall drops, whatever the addresses and ports.
type Drop struct {
	Firewall  string // such as "ufw"
	Published bool   `json:",omitempty"` // connections of other hosts to published ports
	Virtual   bool   `json:",omitempty"` // those of tasks to virtual IPs
	Direct    bool   `json:",omitempty"` // those of tasks to each other's own addresses
	Fix       string // a command line for root's sh(1)
	Caveat    string `json:",omitempty"` // in parentheses, if the command does not last
}

// Report has the drops of a node.
type Report struct {
	Drops []Drop
	Since time.Time // by the node's clock
}

// Encode returns the value of Label.
func (r Report) Encode() (string, error) {
	if len(r.Drops) == 0 {
		return "", nil
	}
	text, err := json.Marshal(r)
	return string(text), err
}

// Decode parses the value of Label.
func Decode(label string) (r Report, _ error) {
	if label == "" {
		return r, nil
	}
	if err := json.Unmarshal([]byte(label), &r); err != nil {
		return Report{}, fmt.Errorf("parse label %s: %w", Label, err)
	}
	return r, nil
}

// Advice says how to end the drop on a node.
func (d Drop) Advice(node string) string {
	return fmt.Sprintf("As root on node %s, run `%s`%s.", node, d.Fix, d.Caveat)
}
