// SPDX-License-Identifier: BSD-2-Clause

package volumestate

import (
	"errors"
	"slices"
	"strings"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"
	"github.com/moby/swarmkit/v2/template"

	"satld/internal/model/replica"
	"satld/internal/model/traits"
	"satld/internal/store/records"
)

// The store has the volumes of each node and the holds as SwarmKit resources of these kinds.
const (
	volumesKind = "satl.volumes" // under the node's ID
	holdKind    = "satl.volume.hold"
)

// nodeVolumes are the volumes of a node, as it has reported them.
type nodeVolumes struct {
	Run      string // of the node's daemon
	Number   uint64 // of the report in that run
	Volumes  []storedVolume
	Unlisted Unlisted `json:",omitzero"`
}

type storedVolume struct {
	Name      string
	Anywhere  bool     `json:",omitempty"`
	MovedFrom []string `json:",omitempty"`
	Offers    []Offer  `json:",omitempty"`
	volumeUser
}

func (v storedVolume) equal(o storedVolume) bool {
	sameLists := slices.Equal(v.MovedFrom, o.MovedFrom) && slices.Equal(v.Offers, o.Offers)
	return v.Name == o.Name && v.Anywhere == o.Anywhere && v.volumeUser == o.volumeUser && sameLists
}

// volumeUser is the replica that used a volume last.
type volumeUser struct {
	UsedBy string `json:",omitempty"` // service, by name
	Slot   uint64 `json:",omitempty"`
}

// Location says that a node has a volume with a name. The data of two volumes with the same
// name on different nodes is not related.
type Location struct {
	Volume    string
	NodeID    string
	Anywhere  bool     // tasks may run on other nodes; see volumeapi.PlacementLabel
	MovedFrom []string // the nodes that had the volume before, by ID
	UsedBy    string   // the service whose task used it last, by name
	Slot      uint64   // of that task
	Passed    bool     // see Unnamed
}

// State is where the volumes of the cluster are, and which of them no task may use.
type State struct {
	Locations map[string][]Location // by volume
	Holds     []StoredHold          // oldest first

	Unlisted    map[string]Unlisted    // by node ID
	Directories map[string]Directories // by node ID
	Unnamed     map[replica.ID]Unnamed
}

// Held returns why tasks must not use a volume on a node now, or "".
func (s State) Held(name, nodeID string) string {
	for _, h := range s.Holds {
		if h.Volume == name && h.On(nodeID) {
			return h.Reason
		}
	}
	return ""
}

// Add adds a hold, and the move that it has decided.
func (s *State) Add(h StoredHold) {
	s.Holds = append(s.Holds, h)
	s.Locations[h.Volume] = h.move(s.Locations[h.Volume])
}

// Read reads the state from the store. If an entry cannot be read, it returns the others and
// an error.
func Read(tx store.ReadTx) (s State, err error) {
	s.Locations, s.Unlisted = make(map[string][]Location), make(map[string]Unlisted)
	reports, err := store.FindResources(tx, store.ByKind(volumesKind))
	for _, r := range reports {
		if store.GetNode(tx, r.ID) == nil {
			continue // it is about to be removed
		}
		var node nodeVolumes
		err = errors.Join(err, records.Decode(r, &node))
		s.Unlisted[r.ID] = node.Unlisted
		for _, v := range node.Volumes {
			s.Locations[v.Name] = append(s.Locations[v.Name], Location{Volume: v.Name, NodeID: r.ID, Anywhere: v.Anywhere, MovedFrom: v.MovedFrom, UsedBy: v.UsedBy, Slot: v.Slot})
		}
	}
	holds, holdsErr := readHolds(tx)
	for _, h := range holds {
		s.Add(h)
	}
	var directoriesErr, unnamedErr error
	s.Directories, directoriesErr = readDirectories(tx)
	s.Unnamed, unnamedErr = readUnnamed(tx)
	s.markPassed()
	return s, errors.Join(err, holdsErr, directoriesErr, unnamedErr)
}

// readHolds returns the holds in the store, oldest first, without removed nodes.
func readHolds(tx store.ReadTx) (holds []StoredHold, err error) {
	holds, err = records.All[StoredHold](tx, holdKind)
	for i, h := range holds {
		holds[i] = h.withoutRemoved(tx)
	}
	return holds, err
}

// ForgetNodes removes what the store has about the volumes and directories of nodes that were removed.
func ForgetNodes(s *store.MemoryStore) error {
	return s.Update(func(tx store.Tx) error {
		reports, err := store.FindResources(tx, store.ByKind(volumesKind))
		for _, r := range reports {
			if store.GetNode(tx, r.ID) == nil {
				err = errors.Join(err, store.DeleteResource(tx, r.ID))
			}
		}
		holds, holdsErr := readHolds(tx)
		err = errors.Join(err, holdsErr, forgetDirectories(tx), forgetUnnamed(tx))
		for _, h := range holds {
			if h.decided() && len(h.Unfinished) == 0 {
				err = errors.Join(err, store.DeleteResource(tx, h.ID))
			}
		}
		return err
	})
}

// NamesOf returns the names of a task's volumes, first those that other slots do not share. It leaves
// out those that depend on the node if n, the node of the task, is nil.
func NamesOf(t *api.Task, n *api.Node) []string {
	var names, shared []string
	for _, m := range traits.OfTask(t).Volumes() {
		if !strings.Contains(m.Source, "{{") {
			shared = append(shared, m.Source)
			continue
		}
		if n != nil {
			if name, err := expand(m.Source, t, n.ID, n.Description); err == nil {
				names = append(names, name)
			}
			continue
		}
		a, errA := expand(m.Source, t, "a", &api.NodeDescription{Hostname: "a", Platform: &api.Platform{OS: "a", Architecture: "a"}})
		b, errB := expand(m.Source, t, "b", &api.NodeDescription{Hostname: "b", Platform: &api.Platform{OS: "b", Architecture: "b"}})
		if errA == nil && errB == nil && a == b { // the task's node reports an error
			names = append(names, a)
		}
	}
	return append(names, shared...)
}

// expand returns the name of a task's volume on a node.
func expand(source string, t *api.Task, nodeID string, node *api.NodeDescription) (string, error) {
	if !strings.Contains(source, "{{") {
		return source, nil
	}
	on := *t
	on.NodeID = nodeID
	if node != nil && node.Platform == nil {
		node = nil
	}
	ctx := template.NewContext(node, &on)
	return ctx.Expand(source)
}
