// SPDX-License-Identifier: BSD-2-Clause

package volumestate

import (
	"slices"

	"github.com/moby/swarmkit/v2/api"

	"satld/internal/model/facts"
)

// Unlisted describes the named volumes of a node that have no Location.
type Unlisted struct {
	Elsewhere []string `json:",omitempty"` // see Report
	Unknown   bool     `json:",omitempty"` // there may be others
}

func (u Unlisted) equal(o Unlisted) bool {
	return u.Unknown == o.Unknown && slices.Equal(u.Elsewhere, o.Elsewhere)
}

// MissingExternal returns the name of an external volume of a task that a node lacks, or "".
func (s State) MissingExternal(t *api.Task, n *api.Node) string {
	for _, m := range facts.ExternalMounts(t) {
		name, err := expand(m.Source, t, n.ID, n.Description)
		if err != nil {
			continue // the task's node reports the error
		}
		if !s.mayHave(n.ID, name) {
			return name
		}
	}
	return ""
}

// mayHave reports whether a node has a volume. One with an incomplete report may have any that has no Location.
func (s State) mayHave(nodeID, name string) bool {
	on, unlisted := s.Locations[name], s.Unlisted[nodeID]
	if slices.ContainsFunc(on, func(l Location) bool { return l.NodeID == nodeID }) {
		return true
	}
	return slices.Contains(unlisted.Elsewhere, name) || unlisted.Unknown && len(on) == 0
}
