// SPDX-License-Identifier: BSD-2-Clause

package importer

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/containerd/errdefs"
	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/image"
	"github.com/docker/docker/api/types/swarm"
	"github.com/docker/docker/pkg/stdcopy"
)

const (
	// helperLabel marks the service and the containers that an import creates on the source. Those of an
	// interrupted import are removed by the next one.
	helperLabel = "satl.import.helper"
	// helperName is the name of the service that has the secrets.
	helperName = "satl-import"
	// helperLifetime is when the service's task ends by itself.
	helperLifetime = "600"
	// helperTimeout limits the wait for the service's task.
	helperTimeout = 2 * time.Minute
)

// createSecrets copies the secrets of the plan. Docker's API never returns their data, so a service that has
// all of them runs on the source for a moment. The data only passes through memory.
func (i *Importer) createSecrets(ctx context.Context, steps []Step) (err error) {
	var secrets []swarm.Secret
	for _, s := range steps {
		if s.Kind != Secret || s.Action != Copy {
			continue
		}
		secret, err := named(i.src.Secrets, s.Name, secretName)
		if err != nil {
			return fmt.Errorf("secret %w", err)
		}
		secrets = append(secrets, secret)
	}
	if len(secrets) == 0 {
		return nil
	}
	defer func() {
		cleanup, cancel := context.WithTimeout(context.WithoutCancel(ctx), cleanupTimeout)
		defer cancel()
		err = errors.Join(err, i.removeHelpers(cleanup))
	}()
	task, err := i.startHelper(ctx, secrets)
	if err != nil {
		return fmt.Errorf("read the secrets on the source: %w", err)
	}
	for n, s := range secrets {
		data, err := i.read(ctx, task, "/run/secrets/"+secretFile(n))
		if err != nil {
			return fmt.Errorf("read secret %s on the source: %w", s.Spec.Name, err)
		}
		spec := s.Spec
		spec.Data = data
		if _, err := i.Target.SecretCreate(ctx, spec); err != nil {
			return fmt.Errorf("secret %s: %w", s.Spec.Name, err)
		}
		i.Progress("secret " + s.Spec.Name)
	}
	return nil
}

func secretFile(n int) string { return fmt.Sprintf("satl-import-%d", n) }

// startHelper starts the service that has the secrets, and returns the container of its task. The image
// needs the commands sleep and cat, so that it tries those of the source one after another.
func (i *Importer) startHelper(ctx context.Context, secrets []swarm.Secret) (id string, err error) {
	images := []string{i.Options.HelperImage}
	if i.Options.HelperImage == "" {
		images = nil
		for _, s := range i.src.selected(i.Options.Names) {
			if c := s.Spec.TaskTemplate.ContainerSpec; c != nil && i.src.Images[c.Image].ID != "" && !slices.Contains(images, c.Image) {
				images = append(images, c.Image)
			}
		}
	}
	var errs []error
	for _, ref := range images {
		id, err := i.tryHelper(ctx, secrets, ref)
		if err == nil {
			return id, nil
		}
		if ctx.Err() != nil {
			return "", ctx.Err()
		}
		errs = append(errs, fmt.Errorf("image %s: %w", withoutDigest(ref), err))
		if err := i.removeHelpers(ctx); err != nil {
			return "", err
		}
	}
	return "", fmt.Errorf("no image with the commands sleep and cat; name one with --helper-image, or use --skip secret: %w", errors.Join(errs...))
}

// tryHelper starts the service with one image.
func (i *Importer) tryHelper(ctx context.Context, secrets []swarm.Secret, ref string) (container string, err error) {
	none, one := time.Duration(0), uint64(1)
	spec := swarm.ServiceSpec{
		Annotations: swarm.Annotations{Name: helperName, Labels: map[string]string{helperLabel: "secrets"}},
		Mode:        swarm.ServiceMode{Replicated: &swarm.ReplicatedService{Replicas: &one}},
		TaskTemplate: swarm.TaskSpec{
			ContainerSpec: &swarm.ContainerSpec{Image: ref, Command: []string{"sleep", helperLifetime}, User: "0", StopGracePeriod: &none},
			RestartPolicy: &swarm.RestartPolicy{Condition: swarm.RestartPolicyConditionNone},
			Placement:     &swarm.Placement{Constraints: []string{"node.id==" + i.src.Info.Swarm.NodeID}},
		},
	}
	if i.src.SatL { // its exec has the environment of the service, without that of the image
		spec.TaskTemplate.ContainerSpec.Env = []string{"PATH=/bin:/usr/bin:/usr/local/bin"}
	}
	for n, s := range secrets {
		spec.TaskTemplate.ContainerSpec.Secrets = append(spec.TaskTemplate.ContainerSpec.Secrets, &swarm.SecretReference{
			SecretID: s.ID, SecretName: s.Spec.Name, File: &swarm.SecretReferenceFileTarget{Name: secretFile(n), UID: "0", GID: "0", Mode: 0o400},
		})
	}
	created, err := i.Source.ServiceCreate(ctx, spec, swarm.ServiceCreateOptions{})
	if err != nil {
		return "", err
	}
	ctx, cancel := context.WithTimeoutCause(ctx, helperTimeout, errors.New("its task does not start"))
	defer cancel()
	last := ""
	for {
		tasks, err := i.tasks(ctx, created.ID)
		if err != nil {
			return "", err
		}
		for _, t := range tasks {
			last = t.Status.Err
			switch {
			case slices.Contains(finished, t.Status.State):
				return "", fmt.Errorf("its task has ended: %s", last)
			case t.Status.State == swarm.TaskStateRunning && t.Status.ContainerStatus != nil:
				return t.Status.ContainerStatus.ContainerID, nil
			}
		}
		if wait(ctx) != nil {
			return "", fmt.Errorf("%w %s", context.Cause(ctx), last)
		}
	}
}

// read returns the content of a file in a container of the source.
func (i *Importer) read(ctx context.Context, id, path string) ([]byte, error) {
	created, err := i.Source.ContainerExecCreate(ctx, id, container.ExecOptions{User: "0", Cmd: []string{"cat", path}, AttachStdout: true, AttachStderr: true})
	if err != nil {
		return nil, err
	}
	stream, err := i.Source.ContainerExecAttach(ctx, created.ID, container.ExecAttachOptions{})
	if err != nil {
		return nil, err
	}
	defer stream.Close()
	defer context.AfterFunc(ctx, stream.Close)()
	var data, messages bytes.Buffer
	if _, err := stdcopy.StdCopy(&data, &messages, stream.Reader); err != nil {
		return nil, errors.Join(err, ctx.Err())
	}
	for {
		result, err := i.Source.ContainerExecInspect(ctx, created.ID)
		switch {
		case err != nil:
			return nil, err
		case !result.Running && result.ExitCode != 0:
			return nil, fmt.Errorf("cat: exit code %d: %s", result.ExitCode, bytes.TrimSpace(messages.Bytes()))
		case !result.Running:
			return data.Bytes(), nil
		}
		if err := wait(ctx); err != nil {
			return nil, err
		}
	}
}

// removeHelpers removes what this or an interrupted import has created on the source. SatL has no filters, so
// the labels are compared here.
func (i *Importer) removeHelpers(ctx context.Context) (err error) {
	var services []swarm.Service
	if !i.src.standalone() {
		if services, err = i.Source.ServiceList(ctx, swarm.ServiceListOptions{}); err != nil {
			return fmt.Errorf("remove helpers on the source: %w", err)
		}
	}
	for _, s := range services {
		if s.Spec.Labels[helperLabel] == "" {
			continue
		}
		if err := i.Source.ServiceRemove(ctx, s.ID); err != nil && !errdefs.IsNotFound(err) {
			return fmt.Errorf("remove service %s on the source: %w", s.Spec.Name, err)
		}
	}
	containers, err := i.Source.ContainerList(ctx, container.ListOptions{All: true})
	if err != nil {
		return fmt.Errorf("remove helpers on the source: %w", err)
	}
	for _, c := range containers {
		if c.Labels[helperLabel] == "" {
			continue
		}
		if err := i.removeContainer(ctx, c.ID); err != nil && !errdefs.IsNotFound(err) {
			return fmt.Errorf("remove container %s on the source: %w", c.ID, err)
		}
	}
	return nil
}

// anyImage returns the ID of an image of the source.
func (i *Importer) anyImage(ctx context.Context) (string, error) {
	images, err := i.Source.ImageList(ctx, image.ListOptions{})
	if err != nil {
		return "", err
	}
	if len(images) == 0 {
		return "", errors.New("the source has no image")
	}
	return images[0].ID, nil
}
