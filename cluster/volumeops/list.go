// SPDX-License-Identifier: BSD-2-Clause

package volumeops

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"path"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/docker/docker/api/types"
	"github.com/moby/swarmkit/v2/api"

	"satld/cluster"
	"satld/cluster/objects"
	"satld/internal/model/diskspace"
	"satld/internal/model/fixedaddr"
	"satld/internal/model/taskstate"
	"satld/internal/model/volumeapi"
	"satld/orchestrator"
	"satld/volume"
)

const (
	// listTimeout is how long a node may take to list its volumes.
	listTimeout = 5 * time.Second
	// maxVolumeList bounds such a list, in bytes.
	maxVolumeList = 64 << 20
)

// List returns the volumes of all nodes, ordered by name and node. For nodes that do not answer, it
// has what the cluster's store knows.
func (c *Catalog) List(ctx context.Context) ([]volumeapi.Volume, error) {
	if !c.Manages() {
		return c.Own(ctx)
	}
	nodes, tasks := objects.Nodes(c.Cluster), objects.Tasks(c.Cluster)
	var wg sync.WaitGroup
	found := make([][]volumeapi.Volume, len(nodes))
	for i, n := range nodes {
		wg.Go(func() { found[i] = c.volumesOf(ctx, n) })
	}
	wg.Wait()
	locations := c.Cluster.VolumeLocations()
	volumes := withoutRemains(slices.Concat(found...), locations)
	for _, t := range tasks {
		volumes = addWaiter(volumes, t)
	}
	slices.SortFunc(volumes, func(a, b volumeapi.Volume) int {
		return cmp.Or(strings.Compare(a.Name, b.Name), strings.Compare(a.Node, b.Node), strings.Compare(a.NodeID, b.NodeID))
	})
	warnOfNamesakes(volumes)
	warnOfPassed(volumes, locations)
	return volumes, nil
}

// withoutRemains leaves out what nodes still have of volumes that have moved away: they are removing it.
func withoutRemains(volumes []volumeapi.Volume, locations []cluster.VolumeLocation) []volumeapi.Volume {
	out := make([]volumeapi.Volume, 0, len(volumes))
	for _, v := range volumes {
		here := func(l cluster.VolumeLocation) bool { return l.Volume == v.Name && l.NodeID == v.NodeID }
		moved := func(l cluster.VolumeLocation) bool {
			return l.Volume == v.Name && slices.Contains(l.MovedFrom, v.NodeID) &&
				slices.ContainsFunc(volumes, func(other volumeapi.Volume) bool { return other.Name == v.Name && other.NodeID == l.NodeID })
		}
		if v.Problem == "" || slices.ContainsFunc(locations, here) || !slices.ContainsFunc(locations, moved) {
			out = append(out, v)
		}
	}
	return out
}

// warnOfNamesakes adds a warning to volumes of the same name on several nodes: a new task may start with
// old data. It adds none if running containers use all of them, as those of a global service do.
func warnOfNamesakes(volumes []volumeapi.Volume) {
	namesakes := make(map[string][]*volumeapi.Volume)
	for i := range volumes {
		if v := &volumes[i]; v.Problem == "" && volumeapi.HoldsTasks(v.Labels, v.Options) {
			namesakes[v.Name] = append(namesakes[v.Name], v)
		}
	}
	idle := func(v *volumeapi.Volume) bool {
		return !slices.ContainsFunc(v.Users, func(u volumeapi.VolumeUser) bool { return u.Running })
	}
	for name, list := range namesakes {
		if len(list) == 1 || !slices.ContainsFunc(list, idle) {
			continue
		}
		for _, v := range list {
			var others []string
			for _, o := range list {
				if o != v {
					others = append(others, o.Node)
				}
			}
			v.Warnings = append(v.Warnings, fmt.Sprintf("node %s has another volume with this name: run `satl volume rm --node NODE %s` for the node whose data you do not need",
				strings.Join(others, ", "), name))
		}
	}
}

// warnOfPassed adds a warning to the unnamed volumes that have data, but that their replica does not use.
func warnOfPassed(volumes []volumeapi.Volume, locations []cluster.VolumeLocation) {
	for _, l := range locations {
		if !l.Passed {
			continue
		}
		if i := slices.IndexFunc(volumes, func(v volumeapi.Volume) bool { return v.Name == l.Volume && v.NodeID == l.NodeID }); i >= 0 {
			volumes[i].Warnings = append(volumes[i].Warnings,
				"two tasks of one replica have each written to a volume, or a backup was restored, and the service goes on with the other one: export what you need from this one")
		}
	}
}

// Own returns the volumes of this node.
func (c *Catalog) Own(ctx context.Context) ([]volumeapi.Volume, error) {
	if err := c.Volumes.Missing(); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, listTimeout)
	defer cancel()
	return onNode(c.measure(ctx), c.Cluster.NodeID(), c.NodeName), nil
}

// onNode sets the node of volumes.
func onNode(volumes []volumeapi.Volume, id, host string) []volumeapi.Volume {
	for i := range volumes {
		volumes[i].NodeID, volumes[i].Node = id, host
	}
	return volumes
}

// volumesOf asks a node for its volumes. If it does not answer, each volume that the store knows
// there says so.
func (c *Catalog) volumesOf(ctx context.Context, n *api.Node) []volumeapi.Volume {
	host := c.HostOf(n.ID)
	var volumes []volumeapi.Volume
	var err error
	switch {
	case n.ID == c.Cluster.NodeID():
		volumes, err = c.Own(ctx)
	case n.Status.State == api.NodeStatus_DOWN:
		err = fmt.Errorf("node %s is down: start it, or remove it with `docker node rm --force %s` if its data is lost", host, host)
	default:
		volumes, err = c.ask(ctx, n.ID, host)
	}
	if err == nil {
		return onNode(volumes, n.ID, host)
	}
	for _, l := range c.Cluster.VolumeLocations() {
		if l.NodeID == n.ID {
			volumes = append(volumes, volumeapi.Volume{Name: l.Volume, NodeID: n.ID, Node: host, Size: -1, Problem: err.Error()})
		}
	}
	return volumes
}

// ask gets the list of another node's volumes.
func (c *Catalog) ask(ctx context.Context, nodeID, host string) (volumes []volumeapi.Volume, err error) {
	ctx, cancel := context.WithTimeout(ctx, listTimeout+time.Second)
	defer cancel()
	client, err := c.Cluster.NodeClient(nodeID)
	if err != nil {
		return nil, err
	}
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://node/satl/v1/volumes", nil)
	if err != nil {
		return nil, err
	}
	resp, err := client.Do(r)
	if err != nil {
		return nil, fmt.Errorf("node %s did not answer: %w", host, errors.Unwrap(err)) // without the URL
	}
	defer resp.Body.Close()
	body := json.NewDecoder(io.LimitReader(resp.Body, maxVolumeList))
	if resp.StatusCode != http.StatusOK {
		var failure types.ErrorResponse
		if body.Decode(&failure) != nil {
			failure.Message = resp.Status
		}
		return nil, errors.New(failure.Message)
	}
	if err := body.Decode(&volumes); err != nil {
		return nil, fmt.Errorf("node %s: invalid list of volumes: %w", host, err)
	}
	return volumes, nil
}

// addWaiter adds a task to the volume that it waits for, if it waits for one.
func addWaiter(volumes []volumeapi.Volume, t *api.Task) []volumeapi.Volume {
	name, reason := orchestrator.VolumeWait(t)
	if name == "" || path.IsAbs(name) || fixedaddr.IsName(name) { // these are no volumes
		return volumes
	}
	waiter := volumeapi.VolumeWaiter{TaskID: t.ID, Name: t.ServiceAnnotations.Name + "." + objects.SlotKey(t), Reason: reason}
	own := taskstate.Of(t).Volume
	nodeID := own.NodeID
	i := slices.IndexFunc(volumes, func(v volumeapi.Volume) bool { return v.Name == name && (nodeID == "" || v.NodeID == nodeID) })
	if i < 0 {
		i = len(volumes)
		volumes = append(volumes, volumeapi.Volume{Name: name, NodeID: nodeID, Node: own.Hostname, Size: -1, Problem: reason})
	}
	volumes[i].Waiting = append(volumes[i].Waiting, waiter)
	return volumes
}

// volumesAtATime limits the load of a list.
const volumesAtATime = 4

// measure returns the volumes of this node, without its ID and name. When ctx ends, the volumes whose size
// is not known yet have none.
func (c *Catalog) measure(ctx context.Context) []volumeapi.Volume {
	volumes := c.Volumes.List()
	type result struct {
		volume  int
		problem error
		bytes   int64
		space   diskspace.Disk
	}
	results := make(chan result, len(volumes))
	// Measuring a volume can take long, and must not delay the checks of others.
	checks, sizes := make(chan struct{}, volumesAtATime), make(chan struct{}, volumesAtATime)
	out := make([]volumeapi.Volume, len(volumes))
	for i, v := range volumes {
		out[i] = c.Describe(v)
		go func() {
			var problem error
			if v.Problem == nil {
				checks <- struct{}{}
				problem = c.Volumes.Check(ctx, v.Name)
				<-checks
			}
			if problem != nil && ctx.Err() == nil {
				results <- result{volume: i, problem: problem, bytes: -1}
				return
			}
			sizes <- struct{}{}
			space := c.Volumes.Measure(ctx, v.Name)
			defer func() { <-sizes }()
			bytes, err := int64(-1), ctx.Err()
			if err == nil {
				bytes, err = c.Volumes.Usage(ctx, v.Name)
			}
			if err != nil {
				bytes = -1
			}
			if err != nil && ctx.Err() == nil {
				c.Log.Warn("cannot measure volume", "volume", v.Name, "err", err)
			}
			results <- result{volume: i, bytes: bytes, space: space}
		}()
	}
	snapshots := make(chan map[string][]volume.Snapshot, 1)
	go func() { snapshots <- c.allSnapshots(ctx, volumes) }()
	defer func() { countAllSnapshots(out, <-snapshots) }()
	for range volumes {
		select {
		case r := <-results:
			out[r.volume].Size, out[r.volume].Space = r.bytes, r.space.Level
			if r.space.Level != diskspace.Enough {
				out[r.volume].Warnings = append(out[r.volume].Warnings, "it "+r.space.State())
			}
			if r.problem != nil {
				out[r.volume].Problem = r.problem.Error()
			}
		case <-ctx.Done():
			return out
		}
	}
	return out
}

// Describe returns a volume without its size.
func (c *Catalog) Describe(v volume.Volume) volumeapi.Volume {
	out := volumeapi.Volume{
		Name: v.Name, Storage: v.Storage, Mountpoint: v.Path, Created: v.Created, Labels: v.Labels, Options: v.Options, Size: -1, Users: c.usersOf(v),
	}
	if v.Problem != nil {
		out.Problem = v.Problem.Error()
	}
	if v.ScheduleError != nil {
		out.Warnings = append(out.Warnings, "the last scheduled snapshot failed: "+v.ScheduleError.Error())
	}
	if snapshots, err := c.Volumes.Snapshots(v.Name); err == nil { // it may have been removed
		countSnapshots(&out, snapshots)
	}
	return out
}
