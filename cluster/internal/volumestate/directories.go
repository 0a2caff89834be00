// SPDX-License-Identifier: BSD-2-Clause

package volumestate

import (
	"errors"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/internal/host/hostdir"
	"satld/internal/model/dockerlabel"
	"satld/internal/model/traits"
	"satld/internal/store/records"
	"satld/internal/store/storepeek"
	"satld/swarmspec"
)

// directoriesKind is the kind of the resources that hold Directories. They are apart from a node's volumes,
// because a leader of release 0.4.0 rewrites those without the fields that it does not know.
const directoriesKind = "satl.directories"

func directoriesID(nodeID string) string { return "directories-" + nodeID }

// Directories describes the sources of bind mounts on a node.
type Directories struct {
	NodeID string
	Run    string // of the node's daemon
	Number uint64 // of the report in that run
	Boot   string // see Survey
	Paths  map[string]hostdir.Info
	Uses   []Use
}

// Use says that a replica has had a directory or a file mounted for writing. It outlasts the task and the service.
type Use struct {
	Replica
	Path      string
	Remote    bool   `json:",omitempty"` // the directory was on a file server
	Disk      bool   `json:",omitempty"` // see hostdir.Info
	Mount     string `json:",omitempty"` // likewise
	File      bool   `json:",omitempty"`
	Job       bool   `json:",omitempty"`
	Stack     string `json:",omitempty"`
	ServiceID string
	TaskID    string
	Boot      string `json:",omitempty"` // of the machine, if a restart may remove the directory
	At        int64  // Unix time in nanoseconds; of a replica's uses, the latest has its data
}

// Replica identifies a mount of a replica across its tasks, and across removals of its service.
type Replica struct {
	Service string // by name
	Source  string // as in the spec, with its templates
	Slot    uint64 `json:",omitempty"` // 0 for all tasks with a job mode
	Node    string `json:",omitempty"` // instead of a slot, if the service is global
}

// UseOf returns a task's use of a mount on a node, without a time. s is its service, or nil.
func UseOf(s *api.Service, t *api.Task, m api.Mount, n *api.Node) Use {
	u := Use{
		Replica: Replica{Service: t.ServiceAnnotations.Name, Source: path.Clean(m.Source)},
		Path:    SourceOn(m, t, n), Job: traits.TaskLifetime(t).IsJob(),
		Stack: t.ServiceAnnotations.Labels[dockerlabel.Stack], ServiceID: t.ServiceID, TaskID: t.ID,
	}
	global := s != nil && (s.Spec.GetGlobal() != nil || s.Spec.GetGlobalJob() != nil)
	if global {
		u.Node = n.ID
	} else if t.JobIteration == nil {
		u.Slot = t.Slot
	}
	return u
}

// Needed reports whether s, the service of the use or nil, still relies on the directory.
func (u Use) Needed(s *api.Service) bool {
	if s == nil || traits.LeavesDirectories(s.Spec.Annotations.Labels) {
		return false
	}
	return slices.ContainsFunc(swarmspec.Serving(s), func(spec *api.ServiceSpec) bool {
		return slices.ContainsFunc(swarmspec.BindMounts(&spec.Task), func(m api.Mount) bool { return path.Clean(m.Source) == u.Source })
	})
}

// MountPoint returns where the disk with the data was mounted, or "" for the root file system.
func (u Use) MountPoint() string {
	if u.Disk {
		return u.Path
	}
	return u.Mount
}

// Unmounted reports whether the disk with the data of a use is away.
func (d Directories) Unmounted(u Use) bool { return d.Paths[u.Path].Unmounted(u.Path, u.MountPoint()) }

// SourceOn returns the path that a task would mount on a node.
func SourceOn(m api.Mount, t *api.Task, n *api.Node) string {
	if strings.Contains(m.Source, "{{") {
		if source, err := expand(m.Source, t, n.ID, n.Description); err == nil { // or else the node rejects the task
			return path.Clean(source)
		}
	}
	return path.Clean(m.Source)
}

// Shares reports whether a local directory is the very same on another node, as it can be if both
// are containers or jails of one machine.
func (d Directories) Shares(dir string, other Directories) bool {
	sameMachine := d.NodeID != other.NodeID && d.Boot != "" && d.Boot == other.Boot
	inode := d.Paths[dir].Inode
	return sameMachine && inode != "" && inode == other.Paths[dir].Inode
}

// LocatedUse is a Use with its node.
type LocatedUse struct {
	Use
	NodeID string
}

// Uses returns the latest use of each replica, newest first. Earlier ones have left outdated copies.
func (s State) Uses() (uses []LocatedUse) {
	for _, id := range slices.Sorted(maps.Keys(s.Directories)) {
		for _, u := range s.Directories[id].Uses {
			uses = append(uses, LocatedUse{u, id})
		}
	}
	slices.SortStableFunc(uses, func(a, b LocatedUse) int { return newestFirst(a.Use, b.Use) })
	seen := make(map[Replica]bool)
	return slices.DeleteFunc(uses, func(u LocatedUse) bool {
		outdated := seen[u.Replica]
		seen[u.Replica] = true
		return outdated
	})
}

// Shared reports whether other nodes can reach the directory of a use.
func (s State) Shared(u LocatedUse) bool {
	for _, other := range s.Directories {
		if s.Directories[u.NodeID].Shares(u.Path, other) {
			return true
		}
	}
	return u.Remote
}

// Copies returns the other nodes on which the file of a use has the same content.
func (s State) Copies(u LocatedUse) (nodeIDs []string) {
	digest := s.Directories[u.NodeID].Paths[u.Path].Digest
	if digest == "" {
		return nil
	}
	for _, id := range slices.Sorted(maps.Keys(s.Directories)) {
		if id != u.NodeID && s.Directories[id].Paths[u.Path].Digest == digest {
			nodeIDs = append(nodeIDs, id)
		}
	}
	return nodeIDs
}

// LostWith returns the uses whose data the services would lose with a node.
func LostWith(tx store.ReadTx, nodeID string) ([]LocatedUse, error) {
	state, err := Read(tx)
	return slices.DeleteFunc(state.Uses(), func(u LocatedUse) bool {
		endsWithNode := u.Node != "" // the task of a global service gets no successor
		onlyThere := u.NodeID == nodeID && !state.Shared(u) && len(state.Copies(u)) == 0
		return endsWithNode || !onlyThere || !u.Needed(storepeek.Service(tx, u.ServiceID))
	}), err
}

// readDirectories returns the directories of the cluster's nodes, by node ID.
func readDirectories(tx store.ReadTx) (map[string]Directories, error) {
	all, err := records.All[Directories](tx, directoriesKind)
	byNode := make(map[string]Directories, len(all))
	for _, d := range all {
		if store.GetNode(tx, d.NodeID) != nil {
			byNode[d.NodeID] = d
		}
	}
	return byNode, err
}

// forgetDirectories deletes the directories of removed nodes.
func forgetDirectories(tx store.Tx) error {
	all, err := records.All[Directories](tx, directoriesKind)
	for _, d := range all {
		if store.GetNode(tx, d.NodeID) == nil {
			err = errors.Join(err, store.DeleteResource(tx, directoriesID(d.NodeID)))
		}
	}
	return err
}
