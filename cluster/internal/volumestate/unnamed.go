// SPDX-License-Identifier: BSD-2-Clause

package volumestate

import (
	"cmp"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/internal/model/condition"
	"satld/internal/model/replica"
	"satld/internal/model/taskstate"
	"satld/internal/store/records"
	"satld/internal/store/storepeek"
	"satld/swarmspec"
)

// unnamedKind is the kind of the resources that hold an Unnamed.
const unnamedKind = "satl.unnamed-volumes"

// lastWrite is how long after the order to stop a task's first write still outranks that of its successor.
const lastWrite = 10 * time.Minute

// Unnamed says which unnamed volumes have the data of a replica.
type Unnamed struct {
	Replica replica.ID
	Chosen  []Claimed
	Since   time.Time // when the task was created that has claimed the last of them
	Passed  []string  `json:",omitempty"` // volumes that tasks have claimed without having those. They are not deleted
}

// Claimed is a volume that a task has claimed.
type Claimed struct {
	Name string
	replica.Claim
}

// Volumes returns what the replica's next task mounts.
func (u Unnamed) Volumes() replica.Volumes {
	volumes := make(replica.Volumes, len(u.Chosen))
	for _, c := range u.Chosen {
		volumes[c.Target] = c.Name
	}
	return volumes
}

// MountedBy reports whether a task has all chosen volumes.
func (u Unnamed) MountedBy(t *api.Task) bool {
	given := replica.VolumesOf(t)
	return !slices.ContainsFunc(u.Chosen, func(c Claimed) bool { return c.TaskID != t.ID && given[c.Target] != c.Name })
}

func (u Unnamed) names() []string {
	names := slices.Clone(u.Passed)
	for _, c := range u.Chosen {
		names = append(names, c.Name)
	}
	return names
}

// with returns the choice after a task has claimed a volume.
//
// The first claim wins, and other tasks do not start. But a node of release 0.7.0 claims a volume only after a write, so an older
// task may have served without a claim. That one wins: Redis may first write when it is stopped, and that file has all
// that it has served. After its node was away, it wins only if the successor has claimed nothing.
func (u Unnamed) with(c Claimed, writer *api.Task, now time.Time) Unnamed {
	created, state := swarmspec.Time(writer.Meta.CreatedAt), taskstate.Of(writer)
	older := !created.IsZero() && created.Before(u.Since)
	served := writer.Status.State >= api.TaskStateRunning && condition.Of(writer).Passed()
	lately := writer.DesiredState <= api.TaskStateRunning || now.Sub(state.Stop.OrderedAt) < lastWrite
	switch {
	case u.MountedBy(writer) && u.Volumes()[c.Target] == "":
		u.Chosen, u.Since = append(u.Chosen, c), created
	case older && served && lately && !state.Absent:
		u.Passed = u.names()
		u.Chosen, u.Since = []Claimed{c}, created
	default:
		u.Passed = append(u.Passed, c.Name)
	}
	return u
}

// restored returns the choice with an imported volume at a target.
func (u Unnamed) restored(name, target string) Unnamed {
	if former := u.Volumes()[target]; former != "" {
		u.Passed = append(u.Passed, former)
	}
	u.Passed = slices.DeleteFunc(u.Passed, func(passed string) bool { return passed == name })
	u.Chosen = slices.DeleteFunc(u.Chosen, func(c Claimed) bool { return c.Target == target })
	u.Chosen = append(u.Chosen, Claimed{name, replica.Claim{Replica: u.Replica, Target: target}})
	return u
}

// storeClaims decides about the new claims among the volumes of a node.
func storeClaims(tx store.Tx, nodeID string, volumes []Reported, now time.Time) error {
	for _, v := range volumes {
		if v.Claim.Replica == "" {
			continue
		}
		u, err := unnamedOf(tx, v.Claim.Replica)
		if err != nil {
			return err
		}
		if slices.Contains(u.names(), v.Name) {
			continue
		}
		writer := storepeek.Task(tx, v.Claim.TaskID)
		if writer == nil {
			writer = &api.Task{ID: v.Claim.TaskID}
		} else if writer.NodeID != nodeID || replica.Of(writer) != u.Replica {
			continue // a node speaks only for its own tasks
		}
		if err := records.Put(tx, unnamedKind, u.Replica.Record(), u.with(Claimed{v.Name, v.Claim}, writer, now)); err != nil {
			return err
		}
	}
	return nil
}

// HasUnnamed reports whether a replica has claimed a volume.
func HasUnnamed(tx store.ReadTx, id replica.ID) bool {
	return id != "" && store.GetResource(tx, id.Record()) != nil
}

// unnamedOf returns the choice of a replica, which is empty before its first claim.
func unnamedOf(tx store.ReadTx, id replica.ID) (Unnamed, error) {
	u, err := records.Get[Unnamed](tx, id.Record())
	u.Replica = cmp.Or(u.Replica, id)
	return u, err
}

func readUnnamed(tx store.ReadTx) (map[replica.ID]Unnamed, error) {
	all, err := records.All[Unnamed](tx, unnamedKind)
	byID := make(map[replica.ID]Unnamed, len(all))
	for _, u := range all {
		byID[u.Replica] = u
	}
	return byID, err
}

// forgetUnnamed deletes the choices of replicas that have neither a service nor a volume left.
func forgetUnnamed(tx store.Tx) error {
	unused, err := readUnnamed(tx)
	if err != nil || len(unused) == 0 {
		return err
	}
	services := make(map[replica.ID]bool)
	for s := range storepeek.EachService(tx) {
		services[replica.OfService(s.ID, s.Spec.Annotations.Labels)] = true
	}
	maps.DeleteFunc(unused, func(id replica.ID, _ Unnamed) bool { return services[id.First()] })
	state, err := Read(tx)
	if err != nil {
		return err
	}
	for id, u := range unused {
		if !slices.ContainsFunc(u.names(), func(name string) bool { return len(state.Locations[name]) > 0 }) {
			err = errors.Join(err, store.DeleteResource(tx, id.Record()))
		}
	}
	return err
}

// markPassed sets Location.Passed.
func (s State) markPassed() {
	for _, u := range s.Unnamed {
		for _, name := range u.Passed {
			for i := range s.Locations[name] {
				s.Locations[name][i].Passed = true
			}
		}
	}
}
