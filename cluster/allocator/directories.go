// SPDX-License-Identifier: BSD-2-Clause

package allocator

import (
	"maps"
	"slices"

	"github.com/moby/swarmkit/v2/api"

	"satld/cluster/internal/volumestate"
	"satld/internal/host/hostdir"
	"satld/internal/host/mounttable"
	"satld/internal/model/traits"
	"satld/internal/store/records"
	"satld/orchestrator"
	"satld/swarmspec"
)

// directories finds the nodes that have the data of bind mounts.
type directories struct {
	state    volumestate.State
	uses     []volumestate.LocatedUse // newest first
	nodes    map[string]*api.Node
	nodeIDs  []string // sorted
	services map[string]*api.Service
	tasks    []*api.Task // those with bind mounts, newest first
}

func newDirectories(v allocView, nodes map[string]*api.Node) *directories {
	d := &directories{
		state: v.volumes, uses: v.volumes.Uses(), nodes: nodes, nodeIDs: slices.Sorted(maps.Keys(nodes)),
		services: make(map[string]*api.Service), tasks: filter(v.tasks, hasBinds),
	}
	for _, s := range v.services {
		d.services[s.ID] = s
	}
	slices.SortFunc(d.tasks, func(a, b *api.Task) int { return records.OldestFirst(b, a) })
	return d
}

// tie says how firmly a mount holds a task on certain nodes.
type tie int

const (
	ownData    tie = iota // the replica has written there
	othersData            // another replica or service has
	sameFile              // any node will do on which the file has the same content
	fileServer            // any node will do that has the file system mounted
	onlyCopy              // no task has written to the source, but the other nodes lack it
)

// need says where a mount has its data.
type need struct {
	bind
	tie   tie
	nodes []string // by ID; none if no node has the file server mounted
	uses  []volumestate.LocatedUse
}

// bind is a bind mount of a task.
type bind struct {
	*directories
	task  *api.Task
	mount api.Mount
}

// bindsOf returns the mounts that may decide where a task runs.
func (d *directories) bindsOf(t *api.Task) (binds []bind) {
	if s := d.services[t.ServiceID]; s != nil && traits.LeavesDirectories(s.Spec.Annotations.Labels) {
		return nil
	}
	for _, m := range swarmspec.BindMounts(&t.Spec) {
		binds = append(binds, bind{d, t, m})
	}
	return binds
}

// needsOf returns what a task's mounts need, the firmest first.
func (d *directories) needsOf(t *api.Task) (needs []need) {
	for _, b := range d.bindsOf(t) {
		if n, ok := b.need(); ok {
			needs = append(needs, n)
		}
	}
	slices.SortStableFunc(needs, func(a, b need) int { return int(a.tie - b.tie) })
	return needs
}

// need returns where the mount has its data, unless any node will do.
func (b bind) need() (need, bool) {
	if u, ok := b.unreportedUse(); ok {
		return b.needFor(ownData, u)
	}
	uses := filter(b.uses, b.sees)
	if ofServices := filter(uses, func(u volumestate.LocatedUse) bool { return !u.Job }); len(b.followed(ofServices)) > 0 {
		uses = ofServices // a job works on their data, wherever it has run before
	}
	if i := slices.IndexFunc(uses, b.owns); i >= 0 {
		return b.needFor(ownData, uses[i])
	}
	if len(uses) == 0 {
		if id := b.onlyNode(); id != "" {
			return b.needForCopy(id), true
		}
		uses = b.expectedUses()
	}
	if uses = b.followed(uses); len(uses) == 0 {
		return need{}, false
	}
	return b.needFor(othersData, uses...)
}

// needFor returns the need for the data of uses.
func (b bind) needFor(tie tie, uses ...volumestate.LocatedUse) (need, bool) {
	n := need{bind: b, tie: tie, uses: uses}
	if latest := uses[0]; b.shared(latest) {
		n.tie, n.nodes = fileServer, filter(b.nodeIDs, func(id string) bool { return b.reaches(id, latest) })
		return n, len(n.nodes) < len(b.nodeIDs)
	}
	if copies := b.state.Copies(uses[0]); len(copies) > 0 {
		n.tie, n.nodes = sameFile, append([]string{uses[0].NodeID}, copies...)
		return n, true
	}
	for _, u := range uses {
		if !slices.Contains(n.nodes, u.NodeID) {
			n.nodes = append(n.nodes, u.NodeID)
		}
	}
	everywhere := len(n.nodes) > 1 && len(n.nodes) == len(b.nodeIDs)
	return n, !everywhere
}

// needForCopy returns the need for a source that only one node has.
func (b bind) needForCopy(nodeID string) need {
	n := need{bind: b, tie: onlyCopy, nodes: []string{nodeID}}
	emptyElsewhere := b.creates() && b.kindOn(nodeID) == hostdir.Filled
	if emptyElsewhere && orchestrator.Allows(orchestrator.SpecOf(b.task).Placement, b.nodes[nodeID]) {
		n.tie = othersData
	}
	return n
}

// shared reports whether the user provides the directory of a use on several nodes.
func (b bind) shared(u volumestate.LocatedUse) bool {
	return u.Remote || !b.creates() && b.state.Shared(u)
}

// reaches reports whether a node has the shared directory of a use.
func (b bind) reaches(nodeID string, u volumestate.LocatedUse) bool {
	there := b.state.Directories[nodeID]
	if !u.Remote {
		return nodeID == u.NodeID || there.Shares(u.Path, b.state.Directories[u.NodeID])
	}
	// An empty local directory is a bare mount point. A filled one is that of the file server itself.
	kind := there.Paths[u.Path].Kind
	return kind != hostdir.Missing && kind != hostdir.Empty
}

// creates reports whether nodes create a missing source.
func (b bind) creates() bool {
	return b.mount.BindOptions != nil && b.mount.BindOptions.CreateMountpoint
}

func (b bind) pathOn(nodeID string) string {
	return volumestate.SourceOn(b.mount, b.task, b.nodes[nodeID])
}

func (b bind) kindOn(nodeID string) hostdir.Kind {
	return b.state.Directories[nodeID].Paths[b.pathOn(nodeID)].Kind
}

// nodesWith returns the nodes on which the source is of one of the kinds.
func (b bind) nodesWith(kinds ...hostdir.Kind) []string {
	return filter(b.nodeIDs, func(id string) bool { return slices.Contains(kinds, b.kindOn(id)) })
}

func (b bind) useOn(nodeID string) volumestate.LocatedUse {
	return volumestate.LocatedUse{Use: volumestate.UseOf(b.services[b.task.ServiceID], b.task, b.mount, b.nodes[nodeID]), NodeID: nodeID}
}

// sees reports whether the mount shows the data of a use. A directory above or below counts only within
// a service or stack: a monitor that mounts /var has no business with each database there.
func (b bind) sees(u volumestate.LocatedUse) bool {
	own := b.useOn(u.NodeID)
	if own.Path == u.Path {
		return true
	}
	related := own.Service == u.Service || own.Stack != "" && own.Stack == u.Stack
	nested := mounttable.IsBelow(own.Path, u.Path) || mounttable.IsBelow(u.Path, own.Path)
	return related && nested && !u.File && b.kindOn(u.NodeID) != hostdir.File
}

// owns reports whether a use is that of the task's own replica.
func (b bind) owns(u volumestate.LocatedUse) bool {
	own := b.useOn(u.NodeID)
	ofAnotherNode := own.Node != "" && u.NodeID != b.task.NodeID
	return own.Service == u.Service && own.Slot == u.Slot && !ofAnotherNode
}

// followed returns those uses of others that the task has to run beside.
func (b bind) followed(uses []volumestate.LocatedUse) []volumestate.LocatedUse {
	if len(uses) == 0 || b.readsCopies() {
		return nil
	}
	placement, spreads := orchestrator.SpecOf(b.task).Placement, b.spreads()
	return filter(uses, func(u volumestate.LocatedUse) bool {
		switch {
		case b.shared(u):
			return true
		case u.Service == b.task.ServiceAnnotations.Name && spreads:
			return false
		case b.mount.ReadOnly && b.creates():
			return true // anywhere else it would read an empty directory
		}
		// Services that constraints keep apart each have their own directory, as a primary and its standby do.
		return orchestrator.Allows(placement, b.nodes[u.NodeID])
	})
}

// readsCopies reports whether the task only reads files that the user has put on several nodes, such as certificates.
// A job may be a backup, which needs the original.
func (b bind) readsCopies() bool {
	provided := b.mount.ReadOnly && !b.creates()
	return provided && !traits.TaskLifetime(b.task).IsJob() && len(b.nodesWith(hostdir.Filled, hostdir.File)) > 1
}

// spreads reports whether the replicas of the service are meant to have a directory on each node.
func (b bind) spreads() bool {
	limited := b.task.Spec.Placement != nil && b.task.Spec.Placement.MaxReplicas > 0
	if s := b.services[b.task.ServiceID]; s != nil {
		limited = limited || slices.ContainsFunc(specPorts(s), func(p *api.PortConfig) bool { return p.PublishMode == api.PublishModeHost })
	}
	provided := !b.creates() && len(b.nodeIDs)-len(b.nodesWith(hostdir.Missing)) > 1
	return limited || provided
}

// onlyNode returns the node that has the source while the others are known to lack it, or "".
func (b bind) onlyNode() string {
	have, lack := b.nodesWith(hostdir.File, hostdir.Filled), b.nodesWith(hostdir.Missing, hostdir.Empty)
	if len(have) == 0 && !b.creates() {
		have, lack = b.nodesWith(hostdir.Empty), b.nodesWith(hostdir.Missing)
	}
	allKnown := len(lack) > 0 && b.allReported() && len(b.nodesWith(hostdir.Remote)) == 0
	getsItsOwn := b.task.Slot > 1 && b.spreads()
	if len(have) != 1 || !allKnown || getsItsOwn {
		return ""
	}
	return have[0]
}

// relied returns the uses that the mount sees on a node or on a file server, and on which services still rely.
func (b bind) relied(nodeID string) []volumestate.LocatedUse {
	return filter(b.uses, func(u volumestate.LocatedUse) bool {
		there := u.Remote || u.NodeID == nodeID
		return there && b.sees(u) && u.Needed(b.services[u.ServiceID])
	})
}

// onDisks returns the uses that the mount sees on a node, and whose data is on a mounted disk. They count even after
// their service was removed: a disk that is away is no sign that the user wants to start again.
func (b bind) onDisks(nodeID string) []volumestate.LocatedUse {
	return filter(b.uses, func(u volumestate.LocatedUse) bool {
		return u.NodeID == nodeID && u.MountPoint() != "" && u.Path == b.pathOn(nodeID)
	})
}

// filter returns the elements that keep accepts.
func filter[T any](all []T, keep func(T) bool) (kept []T) {
	for _, v := range all {
		if keep(v) {
			kept = append(kept, v)
		}
	}
	return kept
}
