// SPDX-License-Identifier: BSD-2-Clause

package compose

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"path/filepath"
	"slices"

	"github.com/containerd/errdefs"
	"github.com/docker/cli/cli/command"
	"github.com/docker/docker/api/types/swarm"

	"satld/cmd/satl/compose"
	"satld/cmd/satl/internal/checkout"
	"satld/cmd/satl/internal/deploy"
	"satld/cmd/satl/internal/deployment"
	"satld/cmd/satl/internal/output"
)

// checkSharedName returns an error if the stack belongs to a project in another directory of the same name. If that
// may be an earlier checkout of this project it only warns, unless data is at stake. p is nil without a valid file.
func checkSharedName(ctx context.Context, docker command.Cli, source *compose.Source, p *compose.Project, deletesData bool) error {
	if source.Checkout.Named {
		return nil
	}
	files, err := deployedFiles(ctx, docker, source.Name)
	if err != nil {
		return fmt.Errorf("find out where project %s was deployed from: %w", source.Name, err)
	}
	advice := "give this one its own name with 'name:' or -p, or use '-p " + source.Name + "' if they are the same project"
	if len(files) == 0 && deletesData { // as after a deploy by release 0.5.0
		deployed, err := deployedImages(ctx, docker, source.Name, func(string) bool { return true })
		if err == nil && checkout.Unrelated(deployed, declaredImages(p)) {
			return fmt.Errorf("two projects share the name %s, and the other one is running: %s", source.Name, advice)
		}
		return err
	}
	for _, file := range slices.Sorted(maps.Keys(files)) {
		mayBeTrial := deletesData && source.Checkout.Beside(file) // which often begins as a copy
		if !mayBeTrial && !source.Checkout.Differs(file) {
			continue
		}
		deployed, err := deployedImages(ctx, docker, source.Name, func(name string) bool { return slices.Contains(files[file], name) })
		if err != nil {
			return err
		}
		places := filepath.Dir(file) + " and " + source.Checkout.Dir
		if deletesData || checkout.Unrelated(deployed, declaredImages(p)) {
			return fmt.Errorf("two projects share the name %s, in %s: %s", source.Name, places, advice)
		}
		if len(deployed) > 0 {
			output.PrintLine(docker.Err(), "WARNING: two projects may share the name %s, in %s: %s", source.Name, places, advice)
		}
	}
	return nil
}

// deployedFiles returns the Compose files that have deployed a stack, as in satl.Release.
func deployedFiles(ctx context.Context, docker command.Cli, stack string) (map[string][]string, error) {
	if s := docker.ServerInfo().SwarmStatus; s != nil && s.NodeState == swarm.LocalNodeStateInactive {
		return nil, nil
	}
	releases, err := deployment.NewDaemon(docker).Releases(ctx, stack)
	if errdefs.IsNotFound(err) {
		return nil, nil
	}
	if len(releases) == 0 {
		return nil, err
	}
	return releases[len(releases)-1].Files, err
}

// deployedImages returns the images of the selected services of a stack.
func deployedImages(ctx context.Context, docker command.Cli, stack string, selected func(name string) bool) (checkout.Images, error) {
	services, err := deployment.StackServices(ctx, docker, stack)
	images := checkout.Images{}
	for _, s := range services {
		if selected(s.Spec.Name) {
			images[deploy.Key(s.Spec)] = s.Spec.TaskTemplate.ContainerSpec.Image
		}
	}
	return images, err
}

// declaredImages returns the images of a project, in all profiles.
func declaredImages(p *compose.Project) checkout.Images {
	if p == nil {
		return nil
	}
	images := checkout.Images{}
	for name, s := range p.Model().DisabledServices {
		images[name] = cmp.Or(s.Image, p.Name+"-"+name)
	}
	for _, s := range p.Stack.Services {
		images[s.Name] = s.Image
	}
	return images
}
