// SPDX-License-Identifier: BSD-2-Clause

package volumeops

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"

	"github.com/containerd/errdefs"
	volumetypes "github.com/docker/docker/api/types/volume"
	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/cluster"
	"satld/cluster/internal/volumestate"
	"satld/cluster/nodeapi"
	"satld/cluster/objects"
	"satld/executor"
	"satld/internal/model/diskspace"
	"satld/internal/model/replica"
	"satld/internal/model/traits"
	"satld/internal/model/volumeapi"
	"satld/internal/util/fault"
	"satld/swarmspec"
	"satld/volume"
)

// Locations is the cluster as the keeper of where volumes are. *cluster.Node implements it.
type Locations interface {
	nodeapi.Cluster
	objects.Control
	Manager() bool
	Active() bool
	VolumeLocations() []cluster.VolumeLocation
	// NeededVolumes returns the volumes of this node that tasks need, each with the name of a task.
	// Those of stopped services have "": they can be removed, but are not pruned.
	NeededVolumes(ctx context.Context) (map[string]string, error)
}

// Inventory has the volumes of this node. *volume.Store implements it.
type Inventory interface {
	Get(name string) (volume.Volume, error)
	List() []volume.Volume
	Snapshots(name string) ([]volume.Snapshot, error)
	Remove(ctx context.Context, name string) error
	// Missing returns why the node has none of its volumes, and what to do, or nil.
	Missing() error
	// Usage returns the bytes of a volume's data on this node.
	Usage(ctx context.Context, name string) (int64, error)
	// Check returns an error if the data of a volume is missing.
	Check(ctx context.Context, name string) error
	// Measure returns how much space a volume has left.
	Measure(ctx context.Context, name string) diskspace.Disk
	// AllSnapshots returns the snapshots of volumes by their names, oldest first, with those of other programs. Unknown volumes have none.
	AllSnapshots(ctx context.Context, names ...string) (map[string][]volume.Snapshot, error)
}

// Catalog knows which node has a volume, and what uses it. On a node that is no manager it knows only
// that node's volumes.
type Catalog struct {
	Cluster    Locations
	Volumes    Inventory
	Containers interface {
		Get(nameOrID string) (executor.Snapshot, error)
	}
	NodeName string
	Log      *slog.Logger
}

// Manages reports whether this node knows the volumes of other nodes.
func (c *Catalog) Manages() bool { return c.Cluster.Manager() && c.Cluster.Active() }

// Locate returns the ID of the node that a request about a volume is for: node if it is not "", or else the
// only one with a volume of that name. That is this one if no node has the volume.
func (c *Catalog) Locate(ctx context.Context, name, node string) (string, error) {
	if !c.Manages() {
		if node != "" && node != "self" && node != c.NodeName && node != c.Cluster.NodeID() {
			return "", fault.Unavailable("only a manager reaches the volumes of other nodes: run this command on a manager, or on node %s", node)
		}
		return c.Cluster.NodeID(), nil
	}
	if node != "" {
		found, err := objects.FindNode(ctx, c.Cluster, node)
		if err != nil {
			return "", err
		}
		return found.ID, nil
	}
	var on []string
	// A new volume is not in the cluster's store yet. One with a problem may have moved away.
	if v, err := c.Volumes.Get(name); err == nil && v.Problem == nil {
		on = append(on, c.Cluster.NodeID())
	}
	for _, l := range c.Cluster.VolumeLocations() {
		if l.Volume == name && !slices.Contains(on, l.NodeID) {
			on = append(on, l.NodeID)
		}
	}
	switch len(on) {
	case 0:
		return c.Cluster.NodeID(), nil
	case 1:
		return on[0], nil
	}
	for i, id := range on {
		on[i] = c.HostOf(id)
	}
	slices.Sort(on)
	return "", fault.Conflict("nodes %s each have a volume %s: choose one with --node", strings.Join(on, ", "), name)
}

// Elsewhere adds to the error for an unknown volume which other nodes have one of that name.
func (c *Catalog) Elsewhere(name string, err error) error {
	if !errdefs.IsNotFound(err) || !c.Manages() {
		return err
	}
	var hosts []string
	for _, l := range c.Cluster.VolumeLocations() {
		if l.Volume == name && l.NodeID != c.Cluster.NodeID() {
			hosts = append(hosts, c.HostOf(l.NodeID))
		}
	}
	if len(hosts) == 0 {
		return err
	}
	slices.Sort(hosts)
	return fault.NotFound("%v on this node, but on node %s: run the command there, or satl with --node", err, strings.Join(hosts, ", "))
}

// HostOf returns a node's name for messages.
func (c *Catalog) HostOf(id string) string {
	if n := objects.Node(c.Cluster, id); n != nil {
		return swarmspec.NodeName(n)
	}
	return id
}

// CheckRemoval returns an error if services would lose volumes or directories with a node.
func (c *Catalog) CheckRemoval(nodeID string) error {
	var lost, services []string
	for _, l := range c.Cluster.VolumeLocations() {
		if l.NodeID == nodeID && l.UsedBy != "" && !l.Anywhere && len(objects.ServicesNamed(c.Cluster, l.UsedBy)) > 0 {
			lost = append(lost, fmt.Sprintf("%s (%s)", l.Volume, l.UsedBy))
			services = append(services, l.UsedBy)
		}
	}
	if len(lost) == 0 {
		return c.checkDirectories(nodeID)
	}
	slices.Sort(lost)
	return fault.Conflict("node %s has volumes of services: %s: start it and run `satl volume move`, or import backups on another node. "+
		"Use --force to give them up: without a backup, the services start with empty volumes%s", nodeID, strings.Join(lost, ", "), c.exceptMembers(services))
}

// exceptMembers returns a sentence that excepts services with members from the advice to restore a backup, or "".
func (c *Catalog) exceptMembers(services []string) string {
	var names []string
	for _, name := range services {
		if slices.ContainsFunc(objects.ServicesNamed(c.Cluster, name), mayReplicate) {
			names = append(names, name)
		}
	}
	if len(names) == 0 {
		return ""
	}
	slices.Sort(names)
	return fmt.Sprintf(". But for %s, %s", strings.Join(slices.Compact(names), ", "), volumestate.ReplaceMember)
}

// checkDirectories returns an error if services would lose the data in their bind mounts with a node.
func (c *Catalog) checkDirectories(nodeID string) (err error) {
	var uses []volumestate.LocatedUse
	c.Cluster.Store().View(func(tx store.ReadTx) { uses, err = volumestate.LostWith(tx, nodeID) })
	if err != nil || len(uses) == 0 {
		return err
	}
	var lost, services []string
	for _, u := range uses {
		lost = append(lost, fmt.Sprintf("%s (%s)", u.Path, u.Service))
		services = append(services, u.Service)
	}
	slices.Sort(lost)
	return fault.Conflict("node %s has directories of services: %s: restore them on another node, and then use --force. "+
		"Without a copy, the services start with empty directories%s", nodeID, strings.Join(slices.Compact(lost), ", "), c.exceptMembers(services))
}

// Remove deletes a volume of this node that no container has and no task needs. The end of ctx does
// not interrupt the deletion.
func (c *Catalog) Remove(ctx context.Context, v volume.Volume) error {
	err := c.checkNeeded(ctx, v)
	if err == nil {
		err = c.Volumes.Remove(context.WithoutCancel(ctx), v.Name)
	}
	if errdefs.IsConflict(err) {
		return c.nameUsers(v.Name, err)
	}
	return err
}

// Prune removes the unused volumes of this node that match: only anonymous ones, unless named is set. Those
// with driver options stay, as in Docker, and those whose record cannot be read.
// When ctx ends, it finishes the current one.
func (c *Catalog) Prune(ctx context.Context, named bool, match func(volume.Volume) bool) (report volumetypes.PruneReport) {
	var needed map[string]string
	all, known := c.Volumes.List(), true
	if named || slices.ContainsFunc(all, isClaimed) {
		var err error
		if needed, err = c.Cluster.NeededVolumes(ctx); err != nil {
			c.Log.Warn("cannot tell which volumes tasks need; pruning only anonymous ones", "err", err)
			named, known = false, false
		}
	}
	report.VolumesDeleted = []string{}
	toEnd := context.WithoutCancel(ctx)
	for _, v := range all {
		_, ofService := needed[v.Name]
		inUse := ofService || len(v.Users) > 0 || !known && isClaimed(v)
		spared := len(v.Options) > 0 || errdefs.IsFailedPrecondition(v.Problem)
		selected := (named || v.Anonymous()) && match(v)
		if inUse || spared || !selected {
			continue
		}
		if ctx.Err() != nil {
			break
		}
		size, sizeErr := c.Volumes.Usage(toEnd, v.Name)
		if err := c.Volumes.Remove(toEnd, v.Name); err != nil {
			c.Log.Warn("cannot prune volume", "volume", v.Name, "err", err)
			continue
		}
		if sizeErr == nil && size > 0 {
			report.SpaceReclaimed += uint64(size)
		}
		report.VolumesDeleted = append(report.VolumesDeleted, v.Name)
	}
	return report
}

// isClaimed reports whether a volume may have the data of a replica, although it is anonymous.
func isClaimed(v volume.Volume) bool { return v.Labels[replica.Label] != "" }

// checkNeeded returns an error if a task needs a volume, even if no container has it now.
func (c *Catalog) checkNeeded(ctx context.Context, v volume.Volume) error {
	if len(v.Users) > 0 { // which Remove reports
		return nil
	}
	if v.Anonymous() && !isClaimed(v) || !volumeapi.HoldsTasks(v.Labels, v.Options) || cmp.Or(v.Problem, c.Volumes.Check(ctx, v.Name)) != nil {
		return nil // tasks lose nothing with it
	}
	needed, err := c.Cluster.NeededVolumes(ctx)
	if err != nil {
		return fault.Unavailable("remove %s: cannot tell whether a task waits for the volume (--force removes it anyway): %v", v.Name, err)
	}
	if needed[v.Name] != "" {
		return fault.Conflict("remove %s: volume is needed by task %s, which waits or is about to start: remove or scale down its service first", v.Name, needed[v.Name])
	}
	return nil
}

// nameUsers adds the names of the containers that have a volume to the error of its removal, which has
// only their IDs, as in Docker.
func (c *Catalog) nameUsers(name string, err error) error {
	v, getErr := c.Volumes.Get(name)
	if getErr != nil || v.Problem != nil { // the error has another reason
		return err
	}
	var names []string
	for _, u := range c.usersOf(v) {
		if u.Name != u.ID {
			names = append(names, u.Name)
		}
	}
	if len(names) == 0 {
		return err
	}
	slices.Sort(names)
	return fault.Conflict("%v (%s)", err, strings.Join(slices.Compact(names), ", "))
}

// Users returns the containers that have a volume, or nil if there is no such volume.
func (c *Catalog) Users(name string) []volumeapi.VolumeUser {
	v, err := c.Volumes.Get(name)
	if err != nil {
		return nil
	}
	return c.usersOf(v)
}

func (c *Catalog) usersOf(v volume.Volume) []volumeapi.VolumeUser {
	users := make([]volumeapi.VolumeUser, 0, len(v.Users))
	for _, id := range v.Users {
		user := volumeapi.VolumeUser{ID: id, Name: id}
		if ct, err := c.Containers.Get(id); err == nil { // it may have been removed
			user.Name, user.TaskID, user.Running = ct.Name, ct.TaskID, ct.State.Live()
			if len(ct.Aliases) > 0 {
				user.Name = ct.Aliases[0]
			}
		}
		users = append(users, user)
	}
	return users
}

func mayReplicate(s *api.Service) bool { return traits.OfService(&s.Spec).MayReplicate() }
