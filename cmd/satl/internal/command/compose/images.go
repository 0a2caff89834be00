// SPDX-License-Identifier: BSD-2-Clause

package compose

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/docker/cli/cli/command"
	"github.com/docker/cli/opts"
	"github.com/docker/docker/api/types/swarm"
	"github.com/spf13/cobra"

	"satld/cmd/satl/compose"
	"satld/cmd/satl/internal/cmdtree"
	"satld/cmd/satl/internal/deploy"
	"satld/cmd/satl/internal/deployment"
	"satld/cmd/satl/internal/exit"
	"satld/cmd/satl/internal/imagebuild"
	"satld/cmd/satl/internal/output"
	"satld/cmd/satl/internal/projectimage"
)

// newComposeBuild returns `satl compose build`.
func newComposeBuild(docker command.Cli, project inProject) *cobra.Command {
	cmd := &cobra.Command{Use: "build [OPTIONS] [SERVICE...]", Short: "Build the images of the project, without deploying them"}
	b := imagebuild.ProjectBuilder{Docker: docker}
	cmd.Flags().Var(opts.NewListOptsRef(&b.Args, opts.ValidateEnv), "build-arg", "Set a variable of the builds")
	cmd.Flags().BoolVar(&b.NoCache, "no-cache", false, "Do not use the build cache")
	cmd.Flags().BoolVar(&b.Pull, "pull", false, "Look for newer base images")
	cmd.Flags().BoolVarP(&b.Quiet, "quiet", "q", false, "Do not show the progress")
	cmd.RunE = project(func(cmd *cobra.Command, source *compose.Source, args []string) error {
		images, err := loadImages(cmd.Context(), source, args, projectimage.Options{})
		if err != nil {
			return err
		}
		images = slices.DeleteFunc(images, func(i projectimage.Image) bool { return !i.CanBuild() })
		if len(images) == 0 {
			output.PrintLine(docker.Err(), "WARNING: none of the services has the key build")
		}
		recipes, err := imagebuild.RecipesOf(images)
		if err != nil {
			return err
		}
		return b.BuildAll(cmd.Context(), recipes)
	})
	return cmd
}

func loadImages(ctx context.Context, source *compose.Source, services []string, o projectimage.Options) ([]projectimage.Image, error) {
	p, err := source.Load(ctx, services)
	if err != nil {
		return nil, err
	}
	return projectimage.List(p, services, o)
}

// addPullFlags adds the flags about pulls that `up` and `run` share.
func addPullFlags(cmd *cobra.Command, o *projectimage.Options) {
	cmd.Flags().Func("pull", "The `policy` for all images, instead of pull_policy: always, missing or never", o.SetPull)
	cmd.Flags().BoolVar(&o.QuietPull, "quiet-pull", false, "Do not say which images are pulled")
}

// newComposePull returns `satl compose pull`.
func newComposePull(docker command.Cli, project inProject) *cobra.Command {
	cmd := &cobra.Command{Use: "pull [OPTIONS] [SERVICE...]", Short: "Pull the images of the project to this node, without deploying them"}
	quiet := cmd.Flags().BoolP("quiet", "q", false, "Do not show the progress")
	skipBuildable := cmd.Flags().Bool("ignore-buildable", false, "Skip the images that the project can build")
	lenient := cmd.Flags().Bool("ignore-pull-failures", false, "Only warn about images that cannot be pulled")
	var o projectimage.Options
	cmd.Flags().Func("policy", "The `policy` for all images, instead of pull_policy: always or missing", o.SetPull)
	cmd.RunE = project(func(cmd *cobra.Command, source *compose.Source, args []string) error {
		images, err := loadImages(cmd.Context(), source, args, o)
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
			present, err := hasEnough(cmd.Context(), docker, source.Name, image)
			if err != nil {
				return err
			}
			if present {
				output.PrintLine(docker.Err(), "Skipping image %s of service %s, which is not missing: to pull it anyway, use --policy always", image.Name, image.Service)
				continue
			}
			tried[variant] = true
			err = cmdtree.RunOther(cmd, cmdtree.Find(cmd.Root(), "pull"), []string{image.Name}, "platform="+image.Platform, fmt.Sprint("quiet=", *quiet))
			switch {
			case cmd.Context().Err() != nil:
				return context.Cause(cmd.Context())
			case err != nil && (buildable || *lenient):
				output.PrintLine(docker.Err(), "WARNING: cannot pull image %s: %s", image.Name, exit.ErrorText(err))
			case err != nil:
				failed = append(failed, fmt.Errorf("pull image %s: %w", image.Name, err))
			}
		}
		return errors.Join(failed...)
	})
	return cmd
}

// hasEnough reports whether the policy `missing` keeps `pull` from upgrading an image. As in Docker Compose, it does not for the tag latest.
func hasEnough(ctx context.Context, docker command.Cli, project string, image projectimage.Image) (bool, error) {
	if image.Pull != deploy.PullMissing || strings.HasSuffix(image.Name, ":latest") {
		return false, nil
	}
	var deployed []swarm.Service
	if s := docker.ServerInfo().SwarmStatus; s != nil && s.ControlAvailable {
		var err error
		if deployed, err = deployment.StackServices(ctx, docker, project); err != nil {
			return false, err
		}
	}
	has, err := deployment.NewDaemon(docker).FindImage(ctx, image.Name, deployed)
	return has.OnNode || has.Deployed, err
}
