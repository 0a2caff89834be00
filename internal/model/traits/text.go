// SPDX-License-Identifier: BSD-2-Clause

package traits

import (
	"fmt"
	"slices"
	"strings"

	"satld/internal/model/policy"
)

// mostNamed is how many mounts a line names.
const mostNamed = 3

// String names the data for people.
func (d Data) String() string {
	switch d.Kind {
	case Volume:
		return "volume " + d.Mount.Source
	case Unnamed:
		return "the unnamed volume at " + d.Mount.Target
	}
	return d.Mount.Source
}

// String returns the hold as a clause that can follow "because".
func (h Hold) String() string {
	switch h.Kind {
	case WritesUnnamed:
		return "it keeps " + h.Name
	case HostPort:
		return "it has port " + h.Name + " of its node"
	case FixedAddress:
		return "it has the fixed address " + h.Name
	case HostNetwork:
		return "it is in its node's network"
	case Device:
		return "it has the device " + h.Name
	case NodeLimit:
		return "a node takes at most " + h.Name + " of its tasks"
	}
	return h.Name + " is writable"
}

// String returns the conclusions in one line.
func (d Description) String() string {
	parts := []string{d.updatesText(), d.dataText()}
	if d.Recovers {
		parts = append(parts, "a new task gets "+policy.RecoveryLimit+" to start")
	}
	switch d.Lifetime {
	case JobMode:
		parts[0] = "it runs to its end, because it is a job"
	case Migration:
		parts[0] = "it runs to its end, because it is a migration"
	case NeverRestarted:
		parts = append(parts, "it runs once, because it is never restarted")
	case HasCompleted:
		parts = append(parts, "it runs once, because it is only restarted after a failure")
	}
	return strings.Join(slices.DeleteFunc(parts, func(part string) bool { return part == "" }), "; ")
}

func (d Description) updatesText() string {
	switch d.Order {
	case UnknownOrder:
		if d.Overlap == Freely {
			return ""
		}
		return "two of its tasks would conflict, because " + list(d.Holds)
	case DerivedStartFirst, ChosenStartFirst:
		if data, writes := d.Written(); writes {
			return "updates start the new task first, as configured, so two tasks can write to " + data.String()
		}
		return "updates start the new task first"
	}
	effect := "updates stop each task before its successor starts"
	if d.Single {
		effect = "updates interrupt it"
	}
	switch d.NoClients {
	case NoListener:
		return effect + ", because it listens on no port, so a second copy would help no client"
	case NoDependent:
		return effect + ", because it publishes no port, and no service depends on it"
	case MayHaveClients:
	}
	if d.Overlap == Freely {
		return effect + ", because its update order is stop-first"
	}
	effect += ", because " + list(d.Holds)
	if onlyPaths := !slices.ContainsFunc(d.Holds, func(h Hold) bool { return h.Kind != WritesPath }); onlyPaths {
		effect += " (if it only reads there, :ro allows updates without a stop)"
	}
	return effect
}

func (d Description) dataText() string {
	data, pinned := d.Anchor()
	switch {
	case !pinned:
		return ""
	case d.Single:
		return "it stays on the node with " + data.String()
	case data.Kind == Unnamed:
		return "each replica stays on the node with " + data.String()
	case data.Sharing == Own:
		return "each replica stays with its own " + data.String()
	case data.Sharing == Shared:
		return "its replicas share " + data.String() + " on one node"
	}
	return "the replicas on a node share " + data.String() + ", and stay there"
}

func list(holds []Hold) string {
	var clauses []string
	for _, h := range holds[:min(len(holds), mostNamed)] {
		clauses = append(clauses, h.String())
	}
	if more := len(holds) - mostNamed; more > 0 {
		clauses = append(clauses, fmt.Sprintf("of %d more like these", more))
	}
	return strings.Join(clauses, " and ")
}
