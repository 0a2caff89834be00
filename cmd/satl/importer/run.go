// SPDX-License-Identifier: BSD-2-Clause

package importer

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/containerd/errdefs"
	"github.com/docker/docker/api/types/network"
	"github.com/docker/docker/api/types/swarm"
	"github.com/docker/docker/api/types/volume"
	"github.com/docker/docker/client"
	"github.com/docker/docker/pkg/jsonmessage"
)

// Run performs the steps of Plan. At its end, also after an error or a signal, the services that it or an earlier
// import has stopped on the source run there again, unless satld has them.
func (i *Importer) Run(ctx context.Context, steps []Step) (err error) {
	if err := i.removeHelpers(ctx); err != nil {
		return err
	}
	var existing []swarm.ServiceSpec
	for _, s := range i.dst.Services {
		existing = append(existing, s.Spec)
		if same, err := named(i.src.Services, s.Spec.Name, serviceName); err == nil {
			i.moved = append(i.moved, same.ID)
		}
	}
	if err := i.confirmVolumes(ctx, existing...); err != nil {
		return err
	}
	for _, s := range i.src.selected(i.Options.Names) {
		if _, stopped := stoppedReplicas(s.Spec); stopped { // by an import that was killed
			i.stopped = append(i.stopped, s.ID)
		}
	}
	defer func() {
		cleanup, cancel := context.WithTimeout(context.WithoutCancel(ctx), cleanupTimeout)
		defer cancel()
		for _, id := range i.stopped {
			if !slices.Contains(i.moved, id) {
				err = errors.Join(err, i.startAgain(cleanup, id))
			}
		}
	}()
	if err := i.createSecrets(ctx, steps); err != nil {
		return err
	}
	for _, s := range steps {
		if s.Action != Create && s.Action != Copy || s.Kind == Secret {
			continue
		}
		create := map[Kind]func(context.Context, string) error{
			Config: i.createConfig, Network: i.createNetwork, Volume: i.createVolume, Image: i.copyImage, Service: i.createService,
		}[s.Kind]
		if s.Kind == Volume && s.Action == Copy {
			create = i.copyVolume
		}
		if err := create(ctx, s.Name); err != nil {
			return fmt.Errorf("%s %s: %w", s.Kind, s.Name, err)
		}
		i.Progress(fmt.Sprintf("%s %s", s.Kind, s.Name))
	}
	return nil
}

// named returns the object with a name.
func named[T any](list []T, name string, nameOf func(T) string) (found T, err error) {
	i := slices.IndexFunc(list, func(o T) bool { return nameOf(o) == name })
	if i < 0 {
		return found, fmt.Errorf("%s does not exist any more", name)
	}
	return list[i], nil
}

func secretName(s swarm.Secret) string     { return s.Spec.Name }
func configName(c swarm.Config) string     { return c.Spec.Name }
func serviceName(s swarm.Service) string   { return s.Spec.Name }
func networkName(n network.Summary) string { return n.Name }
func volumeName(v *volume.Volume) string   { return v.Name }

func (i *Importer) createConfig(ctx context.Context, name string) error {
	config, err := named(i.src.Configs, name, configName)
	if err != nil {
		return err
	}
	_, err = i.Target.ConfigCreate(ctx, config.Spec)
	return err
}

func (i *Importer) createNetwork(ctx context.Context, name string) error {
	n, err := named(i.src.Networks, name, networkName)
	if err != nil {
		return err
	}
	_, err = i.Target.NetworkCreate(ctx, name, networkOptions(n, i.src.Pools))
	return err
}

func (i *Importer) createVolume(ctx context.Context, name string) error {
	v, err := named(i.src.Volumes, name, volumeName)
	if err != nil {
		return err
	}
	_, err = i.Target.VolumeCreate(ctx, volume.CreateOptions{Name: name, Labels: volumeLabels(v), DriverOpts: v.Options})
	return err
}

// copyImage copies an image from the source.
func (i *Importer) copyImage(ctx context.Context, ref string) error {
	from, tag := i.src.Images[ref], withoutDigest(ref)
	saved := from.ID
	if tagged, err := i.Source.ImageInspect(ctx, tag); err == nil && tagged.ID == from.ID {
		saved = tag // the archive then has the name
	} else if err != nil && !errdefs.IsNotFound(err) {
		return err
	}
	archive, err := i.Source.ImageSave(ctx, []string{saved})
	if err != nil {
		return err
	}
	defer archive.Close()
	loaded, err := i.Target.ImageLoad(ctx, archive, client.ImageLoadWithQuiet(true))
	if err != nil {
		return err
	}
	defer loaded.Body.Close()
	for lines := json.NewDecoder(loaded.Body); ; {
		var line jsonmessage.JSONMessage
		if err := lines.Decode(&line); errors.Is(err, io.EOF) {
			break
		} else if err != nil {
			return fmt.Errorf("read the response of satld: %w", err)
		}
		if line.Error != nil {
			return line.Error
		}
	}
	if saved == tag {
		return nil
	}
	return i.Target.ImageTag(ctx, from.ID, tag)
}

// createService creates a service on satld. If the options say so, it stops the source's before.
func (i *Importer) createService(ctx context.Context, name string) error {
	service, err := named(i.src.Services, name, serviceName)
	if err != nil {
		return err
	}
	spec := i.src.portable(service)
	if err := i.resolve(ctx, &spec); err != nil {
		return err
	}
	var options swarm.ServiceCreateOptions
	if i.SendAuth {
		auth, err := i.Auth(spec.TaskTemplate.ContainerSpec.Image)
		if err != nil {
			return err
		}
		options.EncodedRegistryAuth = auth
	}
	if i.Options.Stopped {
		spec.Mode.Replicated.Replicas = new(uint64)
	}
	if i.Options.StopSource {
		if err := i.stop(ctx, service.ID); err != nil {
			return err
		}
	}
	created, err := i.Target.ServiceCreate(ctx, spec, options)
	if err != nil {
		// If only the answer was lost, the service must not run on both sides.
		check, cancel := context.WithTimeout(context.WithoutCancel(ctx), cleanupTimeout)
		defer cancel()
		_, _, lookup := i.Target.ServiceInspectWithRaw(check, name, swarm.ServiceInspectOptions{})
		if errdefs.IsNotFound(lookup) {
			return err
		}
		if lookup != nil {
			err = fmt.Errorf("%w; it may exist on satld, so it is not started on the source again: repeat the import", err)
		}
	}
	i.moved = append(i.moved, service.ID)
	for _, w := range created.Warnings {
		if !slices.Contains(i.dst.Checks[name].Warnings, w) { // those are in the plan
			i.Progress("warning: " + w)
		}
	}
	if err != nil {
		return err
	}
	return i.confirmVolumes(ctx, spec)
}

// resolve adds the IDs of satld's secrets and configs to a spec, and removes the digest of an image that is
// in no registry.
func (i *Importer) resolve(ctx context.Context, spec *swarm.ServiceSpec) error {
	c := spec.TaskTemplate.ContainerSpec
	if from, to := i.src.Images[c.Image], i.dst.Images[c.Image]; from.ID != "" && !to.InRegistry {
		c.Image = withoutDigest(c.Image)
	}
	if len(c.Secrets) > 0 {
		secrets, err := i.Target.SecretList(ctx, swarm.SecretListOptions{})
		if err != nil {
			return err
		}
		for _, ref := range c.Secrets {
			secret, err := named(secrets, ref.SecretName, secretName)
			if err != nil {
				return fmt.Errorf("secret %w", err)
			}
			ref.SecretID = secret.ID
		}
	}
	if len(c.Configs) > 0 {
		configs, err := i.Target.ConfigList(ctx, swarm.ConfigListOptions{})
		if err != nil {
			return err
		}
		for _, ref := range c.Configs {
			config, err := named(configs, ref.ConfigName, configName)
			if err != nil {
				return fmt.Errorf("config %w", err)
			}
			ref.ConfigID = config.ID
		}
	}
	return nil
}
