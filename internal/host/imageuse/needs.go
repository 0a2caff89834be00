// SPDX-License-Identifier: BSD-2-Clause

// Package imageuse knows which images of a node the cluster needs, and which may be deleted.
//
// Rules: docs/guides/disk-and-logs.md.
package imageuse

import (
	"maps"
	"slices"
	"strings"

	"github.com/distribution/reference"
	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/internal/model/policy"
	"satld/internal/model/revision"
	"satld/internal/store/storepeek"
)

// Need is how much the cluster depends on an image. The numbers are stored, and sent to other nodes.
type Need int

// The needs, from the weakest.
const (
	Unneeded Need = iota
	Pullable      // an older revision names it, and would get it from its registry again
	Listed        // an older revision names it
	Required      // a task, a service or the target of a rollback names it
)

// Needs is what a cluster says about images.
type Needs struct {
	Cluster string          // its ID
	Retires bool            `json:"Preset"` // old images that were built or loaded may be deleted too
	Refs    map[string]Need // by the names in specs
}

// Require returns the Needs in which just refs are Required.
func Require(refs []string) Needs {
	n := Needs{Refs: map[string]Need{}}
	for _, ref := range refs {
		n.Refs[ref] = Required
	}
	return n
}

// Read returns the needs of a cluster. required has the images of its services and of their rollbacks.
func Read(s *store.MemoryStore, required []string) Needs {
	n := Require(required)
	add := func(spec *api.TaskSpec, need Need) {
		if c := spec.GetContainer(); c != nil {
			n.Refs[c.Image] = max(n.Refs[c.Image], need)
		}
	}
	s.View(func(tx store.ReadTx) {
		if c := storepeek.Cluster(tx); c != nil {
			n.Cluster, n.Retires = c.ID, policy.Of(c.Spec.Annotations.Labels).Level == policy.Full
		}
		for _, r := range revision.Stored(tx) {
			add(&r.Spec.Task, Listed)
		}
		for t := range storepeek.EachTask(tx) {
			if t.Status.State <= api.TaskStateRunning && t.DesiredState <= api.TaskStateCompleted {
				add(&t.Spec, Required)
			}
		}
	})
	return n
}

// Only returns the needs of the images with these IDs, digests and tags.
func (n Needs) Only(names []string) Needs {
	names = slices.Sorted(slices.Values(names))
	n.Refs = maps.Clone(n.Refs)
	maps.DeleteFunc(n.Refs, func(ref string, _ Need) bool { return !among(ref, names) })
	return n
}

// among reports whether ref may stand for one of the sorted names.
func among(ref string, names []string) bool {
	has := func(name string) bool {
		_, found := slices.BinarySearch(names, name)
		return found
	}
	if _, digest, pinned := strings.Cut(ref, "@"); pinned {
		return has(digest)
	}
	if named, err := reference.ParseNormalizedNamed(ref); err == nil && has(reference.FamiliarString(reference.TagNameOnly(named))) {
		return true
	}
	shortID := "sha256:" + strings.TrimPrefix(ref, "sha256:")
	i, _ := slices.BinarySearch(names, shortID)
	return i < len(names) && strings.HasPrefix(names[i], shortID)
}
