// SPDX-License-Identifier: BSD-2-Clause

package guard

import (
	"slices"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/cluster/internal/volumestate"
	"satld/internal/model/deploys"
	"satld/internal/model/replica"
	"satld/internal/model/stacks"
	"satld/internal/store/storepeek"
)

// restorationOf returns what a deploy that creates a service takes from imported or cloned volumes. continues says
// that it has its replica already, as in a rollback or a rename. A copy may have an outdated mark for its name.
func restorationOf(tx store.ReadTx, spec *api.ServiceSpec, continues bool) (volumestate.Restoration, error) {
	if continues || stacks.StartsAfresh(spec) {
		return volumestate.Restoration{}, nil
	}
	return volumestate.FindRestoration(tx, spec)
}

// identify settles the replica.ID of a service that is about to be created.
func (w *stackWriter) identify(spec *api.ServiceSpec) error {
	// A rollback can bring back a service beside the one that has continued its replica. They must not share volumes.
	if id := replica.In(spec.Annotations.Labels); w.RollsBack() && id != "" && volumestate.HasReplica(w.tx, id) {
		spec.Annotations.Labels = replica.NewID().Put(spec.Annotations.Labels)
	}
	continues := w.RollsBack() || slices.Contains(w.renamed, spec.Annotations.Name)
	if !continues && !stacks.StartsAfresh(spec) {
		volumestate.IdentifyByName(w.tx, spec)
	}
	restoration, err := restorationOf(w.tx, spec, continues)
	if err != nil {
		return err
	}
	return restoration.Apply(w.tx, spec)
}

// restore gives a stack's service that a client creates by itself, as Docker's does, what copies of volumes offer. If
// the creation fails, the next attempt finds the same.
func restore(tx store.Tx, spec *api.ServiceSpec) error {
	restoration, err := restorationOf(tx, spec, storepeek.ServiceNamed(tx, spec.Annotations.Name) != nil)
	if err != nil {
		return err
	}
	return restoration.Apply(tx, spec)
}

// noteRestorations adds to the notes of a new deploy what its services will take from copies of volumes.
func noteRestorations(tx store.ReadTx, d *deploys.Deploy) error {
	for _, it := range d.Items {
		if it.Remove || storepeek.ServiceNamed(tx, it.Name) != nil {
			continue
		}
		restoration, err := restorationOf(tx, it.Spec.ServiceSpec, d.Kind == deploys.Rollback || it.Renamed)
		if err != nil {
			return err
		}
		d.Notes = append(d.Notes, restoration.Notes()...)
	}
	return nil
}
