// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"reflect"
	"slices"
	"strings"

	"github.com/docker/cli/cli/command"
	"github.com/docker/cli/opts"
	"github.com/docker/docker/api/types/swarm"
	"github.com/moby/buildkit/session/secrets/secretsprovider"
	"github.com/spf13/cobra"

	"satld/cmd/satl/compose"
	"satld/cmd/satl/internal/deploy"
	"satld/cmd/satl/internal/projectimage"
)

// projectBuilder builds the images of a project.
type projectBuilder struct {
	docker               command.Cli
	args                 []string
	noCache, pull, quiet bool
}

// newComposeBuild returns `satl compose build`.
func newComposeBuild(docker command.Cli, project inProject) *cobra.Command {
	cmd := &cobra.Command{Use: "build [OPTIONS] [SERVICE...]", Short: "Build the images of the project, without deploying them"}
	b := projectBuilder{docker: docker}
	cmd.Flags().Var(opts.NewListOptsRef(&b.args, opts.ValidateEnv), "build-arg", "Set a variable of the builds")
	cmd.Flags().BoolVar(&b.noCache, "no-cache", false, "Do not use the build cache")
	cmd.Flags().BoolVar(&b.pull, "pull", false, "Look for newer base images")
	cmd.Flags().BoolVarP(&b.quiet, "quiet", "q", false, "Do not show the progress")
	cmd.RunE = project(func(cmd *cobra.Command, source *compose.Source, args []string) error {
		images, err := loadImages(cmd.Context(), source, args)
		if err != nil {
			return err
		}
		images = slices.DeleteFunc(images, func(i projectimage.Image) bool { return !i.CanBuild() })
		if len(images) == 0 {
			printLine(docker.Err(), "WARNING: none of the services has the key build")
		}
		recipes, err := recipesOf(images)
		if err != nil {
			return err
		}
		return b.buildAll(cmd.Context(), recipes)
	})
	return cmd
}

func loadImages(ctx context.Context, source *compose.Source, services []string) ([]projectimage.Image, error) {
	p, err := source.Load(ctx, services)
	if err != nil {
		return nil, err
	}
	return projectimage.List(p, services, projectimage.Options{})
}

// recipesOf returns one recipe for each name.
func recipesOf(images []projectimage.Image) (recipes []projectimage.Recipe, _ error) {
	for _, image := range images {
		r, err := image.Recipe()
		if err != nil {
			return nil, err
		}
		if r.Network, err = buildNetwork(r.Network); err != nil {
			return nil, fmt.Errorf("services.%s.build: %w", image.Service, err)
		}
		i := slices.IndexFunc(recipes, func(other projectimage.Recipe) bool { return other.Tags[0] == image.Name })
		if i < 0 {
			recipes = append(recipes, r)
		} else if !reflect.DeepEqual(r, recipes[i]) {
			return nil, fmt.Errorf("services.%s.build: another service builds image %s differently: give each its own image", image.Service, image.Name)
		}
	}
	return recipes, nil
}

func (b projectBuilder) buildAll(ctx context.Context, recipes []projectimage.Recipe) error {
	for _, r := range recipes {
		if !b.quiet {
			printLine(b.docker.Out(), "Building image %s", r.Tags[0])
		}
		if err := b.build(ctx, r); err != nil {
			return fmt.Errorf("build image %s: %w", r.Tags[0], err)
		}
	}
	return nil
}

func (b projectBuilder) build(ctx context.Context, r projectimage.Recipe) error {
	from, err := findContext(r.Context, r.File, io.NopCloser(strings.NewReader(r.Inline)))
	if err != nil {
		return err
	}
	defer from.close()
	maps.Copy(r.Args, opts.ConvertKVStringsToMapWithNil(b.args))
	r.NoCache, r.Pull = r.NoCache || b.noCache, r.Pull || b.pull
	session := buildSession{secrets: secretsprovider.FromMap(r.Secrets), ssh: r.SSH, progress: "auto", quiet: b.quiet}
	_, err = session.build(ctx, b.docker, r.Options, from)
	return err
}

// addPullFlags adds the flags about pulls that `up` and `run` share.
func addPullFlags(cmd *cobra.Command, o *projectimage.Options) {
	cmd.Flags().Func("pull", "The `policy` for all images, instead of pull_policy: always, missing or never", o.SetPull)
	cmd.Flags().BoolVar(&o.QuietPull, "quiet-pull", false, "Do not say which images are pulled")
}

// provideImages builds what a deploy needs, and returns the pull policies of its services.
func (d deployment) provideImages(ctx context.Context, p *compose.Project, deployed []swarm.Service, o projectimage.Options) (map[string]deploy.PullPolicy, error) {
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
			built[image.Name] = true
		}
	}
	policies := map[string]deploy.PullPolicy{}
	for i, image := range images {
		switch missing := actions[i] == projectimage.Missing; {
		case built[image.Name]: // perhaps by another service
			image.Pull = deploy.PullPolicy{Never: true}
		case missing && image.CanBuild():
			return nil, fmt.Errorf("services.%s: this node has no image %s, and --no-build forbids building it", image.Service, image.Name)
		case missing:
			return nil, fmt.Errorf("services.%s: this node has no image %s, and --pull or pull_policy forbids pulling it", image.Service, image.Name)
		}
		image.Pull.Quiet = o.QuietPull
		policies[image.Service] = image.Pull
	}
	recipes, err := recipesOf(toBuild)
	if err != nil {
		return nil, err
	}
	if !d.flags.dryRun {
		return policies, projectBuilder{docker: d.docker, quiet: d.quiet}.buildAll(ctx, recipes)
	}
	for _, r := range recipes {
		printLine(d.docker.Out(), "Would build image %s, and restart its tasks if it has changed", r.Tags[0])
	}
	return policies, nil
}

// imageAction returns any action but PullOrBuild.
func (d deployment) imageAction(ctx context.Context, image projectimage.Image, deployed []swarm.Service) (projectimage.Action, error) {
	if !image.CanBuild() && !image.Pull.Never {
		return projectimage.Resolve, nil
	}
	daemon := newDeployDaemon(d.docker)
	has, err := daemon.FindImage(ctx, image.Name, deployed)
	if err != nil {
		return 0, err
	}
	if action := image.Choose(has, d.rebuild); action != projectimage.PullOrBuild {
		return action, nil
	}
	if d.stack.Resolve == deploy.ResolveNever {
		return projectimage.Build, nil
	}
	if err := daemon.AskRegistry(ctx, image.Name, savedLogin(d.docker)); err != nil {
		printLine(d.docker.Err(), "Image %s must be built, because it cannot be pulled: %s", image.Name, errorText(err))
		return projectimage.Build, nil
	}
	return projectimage.Resolve, nil
}

// newComposePull returns `satl compose pull`.
func newComposePull(docker command.Cli, project inProject) *cobra.Command {
	cmd := &cobra.Command{Use: "pull [OPTIONS] [SERVICE...]", Short: "Pull the images of the project to this node, without deploying them"}
	quiet := cmd.Flags().BoolP("quiet", "q", false, "Do not show the progress")
	skipBuildable := cmd.Flags().Bool("ignore-buildable", false, "Skip the images that the project can build")
	lenient := cmd.Flags().Bool("ignore-pull-failures", false, "Only warn about images that cannot be pulled")
	cmd.RunE = project(func(cmd *cobra.Command, source *compose.Source, args []string) error {
		images, err := loadImages(cmd.Context(), source, args)
		if err != nil {
			return err
		}
		var failed []error
		tried := map[[2]string]bool{}
		for _, image := range images {
			builder := slices.IndexFunc(images, func(i projectimage.Image) bool { return i.Name == image.Name && i.CanBuild() })
			buildable := builder >= 0
			onlyBuilt := buildable && (*skipBuildable || images[builder].Pull.Never)
			variant := [2]string{image.Name, image.Platform}
			if image.Pull.Never || onlyBuilt || tried[variant] {
				continue
			}
			tried[variant] = true
			err := runOther(cmd, find(cmd.Root(), "pull"), []string{image.Name}, "platform="+image.Platform, fmt.Sprint("quiet=", *quiet))
			switch {
			case cmd.Context().Err() != nil:
				return context.Cause(cmd.Context())
			case err != nil && (buildable || *lenient):
				printLine(docker.Err(), "WARNING: cannot pull image %s: %s", image.Name, errorText(err))
			case err != nil:
				failed = append(failed, fmt.Errorf("pull image %s: %w", image.Name, err))
			}
		}
		return errors.Join(failed...)
	})
	return cmd
}
