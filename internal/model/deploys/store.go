// SPDX-License-Identifier: BSD-2-Clause

package deploys

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/internal/store/limits"
	"satld/internal/store/records"
	"satld/internal/store/storepeek"
	"satld/internal/util/fault"
)

// ResourceKind is the kind of the resources that hold one deploy each.
const ResourceKind = "satl.deploy"

// The ID of a resource begins with one of these, so that the running deploys are found without decoding the others.
const (
	anyPrefix     = "deploy."
	runningPrefix = anyPrefix + "running."
	endedPrefix   = anyPrefix + "ended."
)

// stackKey hashes the name of a stack, which may be any text.
func stackKey(stack string) string { return fmt.Sprintf("%x.", sha256.Sum256([]byte(stack))) }

// Get returns a deploy of a stack.
func Get(tx store.ReadTx, stack, id string) (*Deploy, error) {
	for _, prefix := range []string{runningPrefix, endedPrefix} {
		if r := store.GetResource(tx, prefix+stackKey(stack)+id); r != nil {
			d := new(Deploy)
			return d, records.Decode(r, d)
		}
	}
	return nil, fault.NotFound("stack %s has no deploy %s", stack, id)
}

// Running returns the running deploys of a stack, or for "" of all stacks. If one cannot be read, it returns the others and an error.
func Running(tx store.ReadTx, stack string) ([]*Deploy, error) {
	prefix := runningPrefix
	if stack != "" {
		prefix += stackKey(stack)
	}
	return records.DecodeAll[*Deploy](slices.SortedFunc(storepeek.EachResource(tx, prefix), records.OldestFirst))
}

// Origin returns the Node of a stack's latest deploy that has one, and the specs of its running deploys. If one cannot
// be read, it returns what the others say, and an error.
func Origin(tx store.ReadTx, stack string) (nodeID string, coming []*api.ServiceSpec, err error) {
	ended := slices.Collect(storepeek.EachResource(tx, endedPrefix+stackKey(stack)))
	running := slices.Collect(storepeek.EachResource(tx, runningPrefix+stackKey(stack)))
	all, err := records.DecodeAll[Deploy](slices.Concat(ended, running))
	var latest time.Time
	for _, d := range all {
		if d.Node != "" && !d.Created.Before(latest) {
			nodeID, latest = d.Node, d.Created
		}
		for _, it := range d.Items {
			if it.Spec.ServiceSpec != nil {
				coming = append(coming, it.Spec.ServiceSpec)
			}
		}
	}
	return nodeID, coming, err
}

// Save stores a deploy. One that has ended loses its specs, and stays for its client until later ones displace it.
func (d *Deploy) Save(tx store.Tx) error {
	d.Version++
	key := stackKey(d.Stack)
	if d.Running() {
		return records.Put(tx, ResourceKind, runningPrefix+key+d.ID, d)
	}
	for _, it := range d.Items {
		it.Spec, it.Before = Spec{}, Before{}
	}
	earlier := slices.SortedFunc(storepeek.EachResource(tx, endedPrefix+key), records.OldestFirst)
	obsolete := earlier[:max(0, len(earlier)+1-limits.StackReleases)]
	for _, r := range slices.AppendSeq(obsolete, storepeek.EachResource(tx, runningPrefix+key+d.ID)) {
		if err := store.DeleteResource(tx, r.ID); err != nil {
			return err
		}
	}
	return records.Put(tx, ResourceKind, endedPrefix+key+d.ID, d)
}

// Sweep deletes the deploys of all stacks but the named ones.
func Sweep(tx store.Tx, stacks []string) (err error) {
	exists := map[string]bool{}
	for _, name := range stacks {
		exists[stackKey(name)] = true
	}
	for _, r := range slices.Collect(storepeek.EachResource(tx, anyPrefix)) {
		if parts := strings.SplitAfter(r.ID, "."); len(parts) > 2 && !exists[parts[2]] {
			err = errors.Join(err, store.DeleteResource(tx, r.ID))
		}
	}
	return err
}
