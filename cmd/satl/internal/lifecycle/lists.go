// SPDX-License-Identifier: BSD-2-Clause

package lifecycle

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/containerd/errdefs"
	"github.com/distribution/reference"
	"github.com/docker/docker/api/types/filters"
	"github.com/docker/docker/api/types/swarm"

	"satld/cmd/satl/internal/deploy"
	"satld/internal/model/dockerlabel"
)

// Projects returns all stacks, by name.
func Projects(ctx context.Context, d deploy.Daemon) (projects []Project, _ error) {
	services, err := d.ServiceList(ctx, swarm.ServiceListOptions{Filters: filters.NewArgs(filters.Arg("label", dockerlabel.Stack))})
	names := map[string]bool{}
	for _, s := range services {
		names[s.Spec.Labels[dockerlabel.Stack]] = true
	}
	for _, name := range slices.Sorted(maps.Keys(names)) {
		projects = append(projects, Project{Daemon: d, Name: name})
	}
	return projects, err
}

// Replicas returns the current tasks of the selected services. A service without tasks, such as a stopped one, gets
// one that has exited and has no ID, as Docker would have kept its container.
func (p Project) Replicas(ctx context.Context) ([]Task, error) {
	services, err := p.Services(ctx)
	if err != nil {
		return nil, err
	}
	tasks, err := p.tasksOf(ctx, services)
	if err != nil {
		return nil, err
	}
	tasks = current(tasks)
	for _, s := range services {
		if !slices.ContainsFunc(tasks, func(t Task) bool { return t.ServiceID == s.ID }) {
			stopped := swarm.Task{ServiceID: s.ID, Slot: 1, Spec: s.Spec.TaskTemplate, DesiredState: swarm.TaskStateShutdown}
			stopped.Status = swarm.TaskStatus{State: swarm.TaskStateShutdown, Timestamp: s.UpdatedAt}
			tasks = append(tasks, Task{stopped, s})
		}
	}
	slices.SortStableFunc(tasks, func(a, b Task) int { return strings.Compare(a.Key(), b.Key()) })
	return tasks, nil
}

// Status counts the replicas that run, or all, as in "exited(1), running(2)". It is "" if there are none.
func (p Project) Status(ctx context.Context, all bool) (string, error) {
	tasks, err := p.Replicas(ctx)
	counts := map[State]int{}
	for _, t := range tasks {
		if state := StateOf(t.Task); all || state == Running {
			counts[state]++
		}
	}
	var parts []string
	for _, state := range slices.Sorted(maps.Keys(counts)) {
		parts = append(parts, fmt.Sprintf("%s(%d)", state, counts[state]))
	}
	return strings.Join(parts, ", "), err
}

// Image is the image of a replica, with the fields of `docker compose images`. It has only the names if the
// daemon's node lacks it.
type Image struct {
	ID, ContainerName, Repository, Tag, Platform string

	Size    int64
	Created time.Time `json:",omitzero"`
}

// Images returns the image of each replica of the selected services.
func (p Project) Images(ctx context.Context) ([]Image, error) {
	tasks, err := p.Replicas(ctx)
	if err != nil {
		return nil, err
	}
	images := []Image{}
	for _, t := range tasks {
		ref := t.Spec.ContainerSpec.Image
		found, err := p.Daemon.ImageInspect(ctx, ref)
		if err != nil && !errdefs.IsNotFound(err) {
			return nil, fmt.Errorf("inspect image %s: %w", ref, err)
		}
		image := Image{ID: found.ID, ContainerName: t.SlotName(), Size: found.Size}
		image.Platform = strings.Trim(found.Os+"/"+found.Architecture+"/"+found.Variant, "/")
		image.Created, _ = time.Parse(time.RFC3339Nano, found.Created) // images need not have a date
		parsed, _ := reference.ParseAnyReference(ref)                  // the daemon has checked it
		if named, ok := parsed.(reference.Named); ok {
			image.Repository = reference.FamiliarName(named)
		}
		if tagged, ok := parsed.(reference.Tagged); ok {
			image.Tag = tagged.Tag()
		}
		images = append(images, image)
	}
	return images, nil
}
