// SPDX-License-Identifier: BSD-2-Clause

package deployment

import (
	"context"
	"fmt"
	"slices"

	"github.com/docker/docker/api/types/swarm"

	"satld/cmd/satl/compose"
	"satld/cmd/satl/internal/apiclient"
	"satld/cmd/satl/internal/deploy"
	"satld/cmd/satl/internal/exit"
	"satld/cmd/satl/internal/imagebuild"
	"satld/cmd/satl/internal/output"
	"satld/cmd/satl/internal/projectimage"
	"satld/internal/host/display"
	"satld/internal/model/refusal"
)

// provideImages builds what a deploy needs, and returns the pull policies of its services.
func (d Deployment) provideImages(ctx context.Context, p *compose.Project, deployed []swarm.Service, o projectimage.Options) (map[string]deploy.PullPolicy, error) {
	images, err := projectimage.List(p, nil, o)
	if err != nil {
		return nil, err
	}
	var toBuild []projectimage.Image
	actions, built := make([]projectimage.Action, len(images)), map[string]bool{}
	for i, image := range images {
		if actions[i], err = d.imageAction(ctx, image, deployed); err != nil {
			return nil, err
		}
		switch actions[i] {
		case projectimage.Build:
			toBuild, built[image.Name] = append(toBuild, image), true
		case projectimage.UseBuilt:
			hasFlag := d.Path != "" // `stack deploy` sets no path, and has no --build
			if hasFlag && !built[image.Name] && !o.NoBuild && !d.Quiet && d.Docker.Out().IsTerminal() {
				output.PrintLine(d.Docker.Out(), "Using the earlier build of %s: after a change of its code, add --build", image.Service)
			}
			built[image.Name] = true
		}
	}
	policies := map[string]deploy.PullPolicy{}
	for i, image := range images {
		switch missing := actions[i] == projectimage.Missing; {
		case built[image.Name]: // perhaps by another service
			image.Pull = deploy.PullPolicy{Never: true}
		case missing && image.CanBuild():
			return nil, refusal.Refusal{Service: image.Service}.Errorf("this node has no image %s, and --no-build forbids building it", image.Name)
		case missing:
			return nil, refusal.Refusal{Service: image.Service}.Errorf("this node has no image %s, and --pull or pull_policy forbids pulling it", image.Name)
		}
		image.Pull.Quiet = o.QuietPull
		policies[image.Service] = image.Pull
	}
	recipes, err := imagebuild.RecipesOf(toBuild)
	if err != nil {
		return nil, err
	}
	if !d.Flags.DryRun {
		if err := (imagebuild.ProjectBuilder{Docker: d.Docker, Quiet: d.Quiet}).BuildAll(ctx, recipes); err != nil {
			return nil, err
		}
		return policies, d.warnOfBuilds(ctx, toBuild)
	}
	for _, r := range recipes {
		output.PrintLine(d.Docker.Out(), "Would build image %s, and restart its tasks if it has changed", r.Tags[0])
	}
	return policies, nil
}

// warnOfBuilds names the images that were built, but whose services cannot use them as they are.
func (d Deployment) warnOfBuilds(ctx context.Context, built []projectimage.Image) error {
	for _, image := range built {
		found, err := d.Docker.Client().ImageInspect(ctx, image.Name)
		if err != nil {
			return fmt.Errorf("inspect image %s: %w", image.Name, err)
		}
		if found.Config == nil {
			continue
		}
		c := found.Config
		for _, warning := range []string{image.CommandWarning(slices.Concat(c.Entrypoint, c.Cmd)), image.VolumeWarning(c.WorkingDir, c.Volumes)} {
			if warning != "" {
				display.Of(d.Docker.Err()).Warn(display.WarningLabel + warning)
			}
		}
	}
	return nil
}

// imageAction returns any action but PullOrBuild.
func (d Deployment) imageAction(ctx context.Context, image projectimage.Image, deployed []swarm.Service) (projectimage.Action, error) {
	if !image.CanBuild() && !image.Pull.Never {
		return projectimage.Resolve, nil
	}
	daemon := NewDaemon(d.Docker)
	has, err := daemon.FindImage(ctx, image.Name, deployed)
	if err != nil {
		return 0, err
	}
	if action := image.Choose(has, d.Rebuild); action != projectimage.PullOrBuild {
		return action, nil
	}
	if d.Stack.Resolve == deploy.ResolveNever {
		return projectimage.Build, nil
	}
	if err := daemon.AskRegistry(ctx, image.Name, apiclient.SavedLogin(d.Docker)); err != nil {
		output.PrintLine(d.Docker.Err(), "Image %s must be built, because it cannot be pulled: %s", image.Name, exit.ErrorText(err))
		return projectimage.Build, nil
	}
	return projectimage.Resolve, nil
}
