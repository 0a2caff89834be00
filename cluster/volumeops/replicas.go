// SPDX-License-Identifier: BSD-2-Clause

package volumeops

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/containerd/errdefs"
	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/internal/host/platform"
	"satld/internal/model/volumeapi"
	"satld/internal/store/storepeek"
	"satld/internal/util/loop"
	"satld/orchestrator"
	"satld/orchestrator/task"
)

// startLimit is how long an operation waits for the tasks that it has stopped.
const startLimit = 5 * time.Minute

// quietStart is how long tasks may take to start until an operation reports what they wait for.
const quietStart = 3 * time.Second

// replicas are the tasks that an operation stops, and that are replaced after it.
type replicas []*api.Task

// findReplicas returns the tasks among the users of a volume that should run.
func findReplicas(s *store.MemoryStore, users []volumeapi.VolumeUser) (found replicas) {
	s.View(func(tx store.ReadTx) {
		for _, u := range users {
			if t := store.GetTask(tx, u.TaskID); t != nil && t.DesiredState <= api.TaskStateRunning {
				found = append(found, t)
			}
		}
	})
	return found
}

// canRunOn returns an error if a task could not follow its volume to a node.
func (r replicas) canRunOn(s *store.MemoryStore, n node) (err error) {
	s.View(func(tx store.ReadTx) {
		for _, t := range r {
			svc := store.GetService(tx, t.ServiceID)
			if svc == nil {
				continue
			}
			name := svc.Spec.Annotations.Name
			if svc.Spec.GetGlobal() != nil || svc.Spec.GetGlobalJob() != nil {
				err = errdefs.ErrFailedPrecondition.WithMessage(fmt.Sprintf("service %s is global: its task cannot follow the volume to another node", name))
				return
			}
			if !orchestrator.Allows(svc.Spec.Task.Placement, n.Node.Node) {
				err = errdefs.ErrFailedPrecondition.WithMessage(fmt.Sprintf(
					"the placement constraints of service %s exclude node %s: change them first", name, n.Host()))
				return
			}
		}
		err = r.fitOn(tx, n)
	})
	return err
}

// images returns the images of the tasks that will replace these.
func (r replicas) images(s *store.MemoryStore) (found []taskImage) {
	s.View(func(tx store.ReadTx) {
		for _, t := range r {
			svc := store.GetService(tx, t.ServiceID)
			if svc == nil || svc.Spec.Task.GetContainer() == nil {
				continue
			}
			spec := svc.Spec.Task.GetContainer()
			img := taskImage{Ref: spec.Image, Platform: spec.Labels[platform.ImageLabel]}
			if spec.PullOptions != nil {
				img.Auth = spec.PullOptions.RegistryAuth
			}
			if !slices.Contains(found, img) {
				found = append(found, img)
			}
		}
	})
	return found
}

// await returns when all tasks are replaced by running ones. It reports what they wait for. After
// startLimit it returns that as an error.
func (r replicas) await(ctx context.Context, s *store.MemoryStore, report Report) error {
	began, reported := time.Now(), ""
	for {
		waiting := ""
		s.View(func(tx store.ReadTx) {
			for _, t := range r {
				if waiting = r.waitsFor(tx, t); waiting != "" {
					return
				}
			}
		})
		if waiting == "" {
			return nil
		}
		if waiting != reported && time.Since(began) > quietStart {
			reported = waiting
			report(volumeapi.VolumeProgress{Status: waiting})
		}
		if time.Since(began) >= startLimit {
			return errors.New(waiting + ": see `docker service ps`")
		}
		if !loop.Sleep(ctx, pollInterval) {
			return fmt.Errorf("%s: %w", waiting, ctx.Err())
		}
	}
}

// waitsFor returns why the successor of a stopped task does not run yet, or "".
func (r replicas) waitsFor(tx store.ReadTx, stopped *api.Task) string {
	svc := store.GetService(tx, stopped.ServiceID)
	if svc == nil {
		return ""
	}
	why, running := "", uint64(0)
	for t := range storepeek.EachTaskOf(tx, svc.ID) {
		if t.DesiredState > api.TaskStateCompleted || slices.ContainsFunc(r, func(old *api.Task) bool { return old.ID == t.ID }) {
			continue
		}
		runs := t.Status.State == api.TaskStateRunning || t.Status.State == api.TaskStateCompleted
		if runs {
			running++
		}
		if t.Slot != stopped.Slot || t.Slot == 0 && t.NodeID != stopped.NodeID {
			continue
		}
		if runs {
			return ""
		}
		why = t.Status.Err
	}
	if replicated := svc.Spec.GetReplicated(); replicated != nil && running >= replicated.Replicas {
		return "" // the service was scaled down
	}
	if why != "" {
		why = ": " + why
	}
	return "task " + task.Name(stopped) + " does not run yet" + why
}
