// SPDX-License-Identifier: BSD-2-Clause

package importer

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/docker/docker/api/types/network"
	"github.com/docker/docker/api/types/swarm"
	"github.com/docker/docker/api/types/volume"
	"github.com/docker/docker/client"

	"satld/api/satl"
	"satld/internal/model/volumeapi"
)

const (
	// importedLabel is set on imported volumes, to the ID of the source's node, or of its daemon outside a swarm.
	importedLabel = "satl.import.source"
	// pendingLabel is set on an imported volume until satld has a service that uses it. Until then, the source may
	// continue with its own data, so the next import copies it again.
	pendingLabel = "satl.import.pending"
	// registryTimeout limits the wait for a registry that does not answer.
	registryTimeout = 20 * time.Second
	// cleanupTimeout limits what is done after an error or a signal.
	cleanupTimeout = time.Minute
)

// Importer copies from one daemon to another.
type Importer struct {
	Source client.APIClient
	Target client.APIClient
	// Satld sends a request to satld's own API. in can be a reader, and out can be nil.
	Satld func(ctx context.Context, method, path string, in, out any) error
	// Auth returns the encoded credentials for the registry of an image.
	Auth func(image string) (string, error)
	// SendAuth passes the credentials on to the nodes of satld.
	SendAuth bool
	// Progress reports what was done.
	Progress func(text string)
	Options  Options

	src     Source
	dst     Target
	stopped []string // services that an import has stopped on the source, by ID
	moved   []string // services of the source that satld has, by ID
}

// Plan reads the states of both sides and returns the steps of the import. It changes nothing.
func (i *Importer) Plan(ctx context.Context) ([]Step, error) {
	var err error
	if i.src, err = readSource(ctx, i.Source); err != nil {
		return nil, fmt.Errorf("read the source: %w", err)
	}
	if i.dst.State, err = readState(ctx, i.Target); err != nil {
		return nil, fmt.Errorf("read satld: %w", err)
	}
	if i.src.Info.Swarm.NodeID == i.dst.Info.Swarm.NodeID {
		return nil, errors.New("the source is this satld itself")
	}
	if err := i.src.checkSelection(i.Options); err != nil {
		return nil, err
	}
	var volumes []volumeapi.Volume
	if err := i.Satld(ctx, http.MethodGet, "/volumes", nil, &volumes); err != nil {
		return nil, err
	}
	for _, v := range volumes {
		i.dst.Volumes = append(i.dst.Volumes, &volume.Volume{Name: v.Name, Labels: v.Labels, Options: v.Options})
	}
	if err := i.readImages(ctx); err != nil {
		return nil, err
	}
	if err := i.check(ctx); err != nil {
		return nil, err
	}
	return NewPlan(i.src, i.dst, i.Options), nil
}

// checkSelection returns an error if the options select something that the source lacks.
func (s *Source) checkSelection(opts Options) error {
	for _, name := range opts.Names {
		if len(s.selected([]string{name})) == 0 && !slices.Contains(s.projects(), name) {
			return fmt.Errorf("the source has no service or stack %s, and no such Compose project", name)
		}
	}
	switch {
	case !s.standalone():
		return nil
	case opts.StopSource || opts.Stopped:
		return errors.New("the source is no swarm, so it has no services for --stop-source or --stopped: stop its containers yourself")
	case len(opts.Names) == 0 && !opts.AllVolumes:
		return errors.New("the source is no swarm, so only its volumes can be imported: name a Compose project, or use --all-volumes")
	}
	return nil
}

// readImages reads the images of the services on both sides.
func (i *Importer) readImages(ctx context.Context) (err error) {
	var refs []string
	for _, s := range i.src.selected(i.Options.Names) {
		if c := s.Spec.TaskTemplate.ContainerSpec; c != nil && !slices.Contains(refs, c.Image) {
			refs = append(refs, c.Image)
		}
	}
	if i.src.Images, err = readImages(ctx, i.Source, refs); err != nil {
		return fmt.Errorf("read the source: %w", err)
	}
	if i.dst.Images, err = readImages(ctx, i.Target, refs); err != nil {
		return fmt.Errorf("read satld: %w", err)
	}
	for _, ref := range refs {
		if i.src.Images[ref].local(ref) {
			continue
		}
		auth, err := i.Auth(ref)
		if err != nil {
			return err
		}
		limited, cancel := context.WithTimeout(ctx, registryTimeout)
		_, err = i.Target.DistributionInspect(limited, ref, auth)
		cancel()
		image := i.dst.Images[ref]
		image.InRegistry = err == nil
		if image.ID == "" && !image.InRegistry { // an earlier import may have copied it, without the digest
			copied, err := readImages(ctx, i.Target, []string{withoutDigest(ref)})
			if err != nil {
				return fmt.Errorf("read satld: %w", err)
			}
			image = copied[withoutDigest(ref)]
		}
		i.dst.Images[ref] = image
	}
	return ctx.Err()
}

// check has satld check the services that it does not have.
func (i *Importer) check(ctx context.Context) error {
	i.dst.Checks = make(map[string]Check)
	var networks []network.CreateRequest
	for _, n := range i.src.Networks {
		if imported(n) {
			networks = append(networks, network.CreateRequest{Name: n.Name, CreateOptions: networkOptions(n, i.src.Pools)})
		}
	}
	for _, s := range i.src.selected(i.Options.Names) {
		spec := i.src.portable(s)
		if slices.ContainsFunc(i.dst.Services, func(have swarm.Service) bool { return have.Spec.Name == spec.Name }) {
			continue
		}
		var result Check
		stack := satl.Stack{Services: []swarm.ServiceSpec{spec}}
		for _, n := range networks {
			if slices.ContainsFunc(spec.TaskTemplate.Networks, func(a swarm.NetworkAttachmentConfig) bool { return a.Target == n.Name }) {
				stack.Networks = append(stack.Networks, n)
			}
		}
		var explained satl.Explanation
		err := i.Satld(ctx, http.MethodPost, "/stacks/check", stack, nil)
		if err == nil {
			err = i.Satld(ctx, http.MethodPost, "/health/explain", spec, &explained)
		}
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if err != nil {
			result.Err = err.Error()
		}
		result.Warnings = explained.Warnings
		i.dst.Checks[spec.Name] = result
	}
	return nil
}
