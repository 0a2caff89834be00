// SPDX-License-Identifier: BSD-2-Clause

package guard

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"
	"google.golang.org/grpc/status"

	"satld/internal/model/jobrun"
	"satld/internal/model/revision"
	"satld/internal/model/stacks"
	"satld/internal/store/limits"
	"satld/internal/store/storepeek"
	"satld/internal/util/fault"
	"satld/orchestrator"
)

// stackWriter writes the services of a step.
type stackWriter struct {
	stacks.Step
	tx      store.Tx
	now     time.Time
	specs   []*api.ServiceSpec
	names   []string // of specs
	renamed []string // those of names with deploys.Item.Renamed
	removed []string // IDs
}

func (w *stackWriter) writeAll(ctx context.Context) error {
	for _, name := range slices.Concat(w.Remove, w.names) {
		if old := storepeek.ServiceNamed(w.tx, name); old != nil && stacks.Of(&old.Spec) != w.Stack {
			return fault.Conflict("service %s already exists, and is not part of stack %s", name, w.Stack)
		}
	}
	for _, name := range w.Remove {
		if old := storepeek.ServiceNamed(w.tx, name); old != nil {
			if err := deleteFromStack(w.tx, old); err != nil {
				return fmt.Errorf("remove service %s: %w", name, err)
			}
			w.removed = append(w.removed, old.ID)
		}
	}
	if w.RollsBack() {
		w.keepReplicas()
	}
	if err := limits.CheckServices(w.tx, w.specs...); err != nil {
		return err
	}
	for _, spec := range w.specs {
		err := w.write(ctx, spec)
		if refusal, ok := status.FromError(err); err != nil && ok {
			// SwarmKit refuses a change of the mode as unimplemented, but it is the request that is wrong.
			err = fault.Invalid("%s", refusal.Message())
		}
		if err != nil {
			return fmt.Errorf("service %s: %w", spec.Annotations.Name, err)
		}
	}
	return nil
}

func (w *stackWriter) keepReplicas() {
	for _, spec := range w.specs {
		old := storepeek.ServiceNamed(w.tx, spec.Annotations.Name)
		if old == nil {
			continue
		}
		if from, to := old.Spec.GetReplicated(), spec.GetReplicated(); from != nil && to != nil {
			to.Replicas = from.Replicas
		}
	}
}

// servicesAfter yields the stored services, those of the step with their next specs. So a port may
// move between these. The allocator hands it over.
func (w *stackWriter) servicesAfter(yield func(*api.Service) bool) {
	for s := range storepeek.EachService(w.tx) {
		if i := slices.Index(w.names, s.Spec.Annotations.Name); i >= 0 {
			s = &api.Service{ID: s.ID, Spec: *w.specs[i]}
		}
		if !yield(s) {
			return
		}
	}
}

// write creates or updates a service, after SwarmKit has done so in a copy of what it reads.
func (w *stackWriter) write(ctx context.Context, spec *api.ServiceSpec) error {
	old := storepeek.ServiceNamed(w.tx, spec.Annotations.Name)
	if err := checkClaims(old, spec, w.servicesAfter); err != nil {
		return err
	}
	snapshot := referable(w.tx, old, spec)
	if old == nil {
		if err := w.identify(spec); err != nil {
			return err
		}
		created, err := rehearseCreate(ctx, snapshot, spec)
		if err != nil {
			return err
		}
		if w.RollsBack() && created.Service.JobStatus != nil {
			created.Service.UpdateStatus = jobrun.Kept(true, w.now) // a rollback runs no job
		}
		return store.CreateService(w.tx, created.Service)
	}
	r := &api.UpdateServiceRequest{ServiceID: old.ID, ServiceVersion: &old.Meta.Version, Spec: spec}
	if w.RollsBack() {
		r.Rollback = revision.Restore
	}
	updated, err := rehearseUpdate(ctx, snapshot, r)
	if err != nil {
		return err
	}
	return orchestrator.StoreUpdate(w.tx, updated.Service, r.Rollback, w.now)
}
