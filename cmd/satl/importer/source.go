// SPDX-License-Identifier: BSD-2-Clause

package importer

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"time"

	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/mount"
	"github.com/docker/docker/api/types/swarm"
	"github.com/docker/docker/api/types/volume"

	"satld/internal/util/loop"
)

// pollInterval is how often the state of tasks is read.
const pollInterval = 200 * time.Millisecond

// finished are the states of tasks that have no process.
var finished = []swarm.TaskState{
	swarm.TaskStateComplete, swarm.TaskStateShutdown, swarm.TaskStateFailed, swarm.TaskStateRejected, swarm.TaskStateRemove, swarm.TaskStateOrphaned,
}

// stop scales a service of the source to 0, and waits until no task runs. Other services than replicated ones
// keep running.
func (i *Importer) stop(ctx context.Context, id string) error {
	service, _, err := i.Source.ServiceInspectWithRaw(ctx, id, swarm.ServiceInspectOptions{})
	if err != nil {
		return fmt.Errorf("stop it on the source: %w", err)
	}
	if service.Spec.Mode.Replicated == nil {
		return nil
	}
	if !slices.Contains(i.stopped, id) { // also if only the answer is lost
		i.stopped = append(i.stopped, id)
	}
	if running(service.Spec) {
		replicas := uint64(1)
		if r := service.Spec.Mode.Replicated.Replicas; r != nil {
			replicas = *r
		}
		if service.Spec.Labels == nil {
			service.Spec.Labels = make(map[string]string)
		}
		service.Spec.Labels[replicasLabel] = fmt.Sprint(replicas)
		service.Spec.Mode.Replicated.Replicas = new(uint64)
		if _, err := i.Source.ServiceUpdate(ctx, id, service.Version, service.Spec, swarm.ServiceUpdateOptions{}); err != nil {
			return fmt.Errorf("stop it on the source: %w", err)
		}
		i.Progress(fmt.Sprintf("stopping service %s on the source", service.Spec.Name))
	}
	for {
		tasks, err := i.tasks(ctx, id)
		if err != nil {
			return fmt.Errorf("stop it on the source: %w", err)
		}
		if !slices.ContainsFunc(tasks, func(t swarm.Task) bool { return !slices.Contains(finished, t.Status.State) && !i.src.down(t.NodeID) }) {
			return nil
		}
		if err := wait(ctx); err != nil {
			return err
		}
	}
}

// down reports whether a node is down. The states of its tasks do not change.
func (s *State) down(node string) bool {
	return slices.ContainsFunc(s.Nodes, func(n swarm.Node) bool { return n.ID == node && n.Status.State == swarm.NodeStateDown })
}

func wait(ctx context.Context) error {
	loop.Sleep(ctx, pollInterval)
	return ctx.Err()
}

// tasks returns the tasks of a service on the source.
func (i *Importer) tasks(ctx context.Context, service string) ([]swarm.Task, error) {
	tasks, err := i.Source.TaskList(ctx, swarm.TaskListOptions{})
	return slices.DeleteFunc(tasks, func(t swarm.Task) bool { return t.ServiceID != service }), err
}

// startAgain undoes stop.
func (i *Importer) startAgain(ctx context.Context, id string) error {
	service, _, err := i.Source.ServiceInspectWithRaw(ctx, id, swarm.ServiceInspectOptions{})
	if err != nil {
		return fmt.Errorf("start service %s on the source again: %w", id, err)
	}
	replicas, stopped := stoppedReplicas(service.Spec)
	if !stopped {
		return nil
	}
	delete(service.Spec.Labels, replicasLabel)
	service.Spec.Mode.Replicated.Replicas = &replicas
	if _, err := i.Source.ServiceUpdate(ctx, id, service.Version, service.Spec, swarm.ServiceUpdateOptions{}); err != nil {
		return fmt.Errorf("start service %s on the source again: %w", service.Spec.Name, err)
	}
	i.Progress(fmt.Sprintf("service %s runs on the source again", service.Spec.Name))
	return nil
}

// usersOf returns the services to import that use a volume.
func (i *Importer) usersOf(volume string) []swarm.Service {
	return slices.DeleteFunc(i.src.selected(i.Options.Names), func(s swarm.Service) bool { return len(volumesOf(s.Spec, []string{volume})) == 0 })
}

// volumePath is where the container that copies a volume has it.
const volumePath = "/satl-import"

// copyVolume copies a volume from the source. It first stops the services that use it, if the options say so.
func (i *Importer) copyVolume(ctx context.Context, name string) (err error) {
	v, err := named(i.src.Volumes, name, volumeName)
	if err != nil {
		return err
	}
	if i.Options.StopSource {
		for _, s := range i.usersOf(name) {
			if err := i.stop(ctx, s.ID); err != nil {
				return fmt.Errorf("service %s: %w", s.Spec.Name, err)
			}
		}
	}
	now, err := i.Source.ContainerList(ctx, container.ListOptions{})
	if err != nil {
		return err
	}
	for _, c := range now {
		if slices.ContainsFunc(c.Mounts, func(m container.MountPoint) bool { return m.Type == mount.TypeVolume && m.Name == name }) {
			return fmt.Errorf("container %s uses it: stop it first", c.Names)
		}
	}
	if slices.ContainsFunc(i.dst.Volumes, func(v *volume.Volume) bool { return v.Name == name }) { // the plan allows that only for a pending one
		if err := i.Satld(ctx, http.MethodDelete, "/volumes/"+url.PathEscape(name), nil, nil); err != nil {
			return fmt.Errorf("remove the copy of an interrupted import: %w", err)
		}
	}
	if i.src.Readable[name] {
		archive := archiveDirectory(ctx, v.Mountpoint)
		defer archive.Close()
		return i.importVolume(ctx, v, archive)
	}
	image, err := i.anyImage(ctx)
	if err != nil {
		return err
	}
	// The container never starts, so its image does not matter.
	created, err := i.Source.ContainerCreate(ctx,
		&container.Config{Image: image, Cmd: []string{"none"}, Labels: map[string]string{helperLabel: "volume"}},
		&container.HostConfig{Binds: []string{name + ":" + volumePath + ":ro,nocopy"}, NetworkMode: "none"}, nil, nil, "")
	if err != nil {
		return err
	}
	defer func() {
		cleanup, cancel := context.WithTimeout(context.WithoutCancel(ctx), cleanupTimeout)
		defer cancel()
		err = errors.Join(err, i.removeContainer(cleanup, created.ID))
	}()
	archive, _, err := i.Source.CopyFromContainer(ctx, created.ID, volumePath+"/.")
	if err != nil {
		return err
	}
	defer archive.Close()
	return i.importVolume(ctx, v, &completeArchive{r: archive})
}

func (i *Importer) removeContainer(ctx context.Context, id string) error {
	// RemoveVolumes removes the anonymous ones that the image asks for.
	return i.Source.ContainerRemove(ctx, id, container.RemoveOptions{Force: true, RemoveVolumes: true})
}
