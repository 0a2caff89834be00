// SPDX-License-Identifier: BSD-2-Clause

package compose

import (
	"errors"
	"fmt"
	"slices"

	"github.com/compose-spec/compose-go/v2/types"
	"github.com/docker/cli/cli/command"
	"github.com/spf13/cobra"

	"satld/cmd/satl/compose"
	"satld/cmd/satl/internal/deploy"
	"satld/cmd/satl/internal/deployment"
	"satld/cmd/satl/internal/projectimage"
)

// composeUp is one run of `satl compose up`.
type composeUp struct {
	docker  command.Cli
	flags   *deployment.Flags
	images  projectimage.Options
	timeout stopTimeout
	scale   map[string]int

	detach, wait, prune, rebuild, noDeps bool
	renew, recreate, recreateDeps        bool
}

// newComposeUp returns `satl compose up`.
func newComposeUp(docker command.Cli, project inProject) *cobra.Command {
	u := &composeUp{docker: docker}
	cmd := &cobra.Command{Use: "up [OPTIONS] [SERVICE...]", Short: "Create or update the services of the project", RunE: project(u.run)}
	flags := cmd.Flags()
	flags.BoolVarP(&u.detach, "detach", "d", false, "Wait only until each service has started, not until it is healthy")
	flags.BoolVar(&u.wait, "wait", false, "Wait even with --detach")
	flags.BoolVar(&u.prune, "remove-orphans", false, "Remove services that the file no longer has")
	flags.BoolVar(&u.rebuild, "build", false, "Build the images first, even if they exist")
	flags.BoolVar(&u.images.NoBuild, "no-build", false, "Build no image, even if it is missing")
	flags.BoolVar(&u.noDeps, "no-deps", false, "Do not deploy the dependencies of the named services")
	flags.BoolVar(&u.recreate, "force-recreate", false, "Replace the tasks even if nothing has changed")
	flags.BoolVar(&u.recreateDeps, "always-recreate-deps", false, "Replace the tasks of the named services' dependencies")
	flags.BoolVarP(&u.renew, "renew-anon-volumes", "V", false, "Replace the tasks, and give them new anonymous volumes")
	flags.StringToIntVar(&u.scale, "scale", nil, "Replicas instead of those in the file, as `SERVICE=N`")
	cmd.Flag("scale").DefValue = ""
	addPullFlags(cmd, &u.images)
	u.flags, u.timeout = addUpFlags(cmd), addStopTimeout(cmd)
	return cmd
}

// addUpFlags adds the flags that a deployment reads.
func addUpFlags(cmd *cobra.Command) *deployment.Flags {
	cmd.Flags().Bool("with-registry-auth", false, "Send your logins to registries along with the services, for nodes to pull with")
	cmd.Flags().String("resolve-image", string(deploy.ResolveAlways), "When to ask registries for the digests of images: always, changed or never")
	return deployment.AddFlags(cmd)
}

func (u *composeUp) checkFlags() error {
	if u.rebuild && u.images.NoBuild {
		return errors.New("--build and --no-build contradict each other")
	}
	if u.images.Pull == types.PullPolicyAlways && u.flags.Resolve() != deploy.ResolveAlways {
		return fmt.Errorf("--pull always and --resolve-image %s contradict each other", u.flags.Resolve())
	}
	return u.flags.Resolve().Check()
}

func (u *composeUp) run(cmd *cobra.Command, source *compose.Source, names []string) error {
	ctx := cmd.Context()
	if err := u.checkFlags(); err != nil {
		return err
	}
	source.Scale, source.Known = u.scale, deployment.KnownKeys(ctx, u.docker, source.Name)
	p, err := source.Load(ctx, names)
	if err != nil {
		return err
	}
	if err := checkSharedName(ctx, u.docker, source, p, false); err != nil {
		return fmt.Errorf("nothing was deployed: %w", err)
	}
	d := deployment.Deployment{
		Docker: u.docker, Flags: u.flags, Wait: u.wait || !u.detach || u.flags.Waits() || u.timeout.isSet(),
		Prune: u.prune, Rebuild: u.rebuild, OtherName: source.NameWithoutEnvFile, Path: source.Checkout.File,
	}
	named := func(service string) bool { return len(names) == 0 || slices.Contains(names, service) }
	if u.renew { // not those of dependencies, such as a database
		d.Renew = named
	}
	if u.noDeps {
		p = p.Only(named)
	}
	d, goOn, err := d.WithProject(ctx, p, u.images)
	if !goOn {
		return err
	}
	deployed, err := inspectProject(ctx, u.docker, p.Name)
	if err != nil {
		return err
	}
	if u.noDeps { // nothing would start the dependencies that are left out
		p.DoNotAwait(func(service string) bool {
			return p.Defines(service) && !p.Selects(service) && deployed.presenceOf(service) != present
		})
	}
	d.Stack.Recreate = func(service string) bool {
		if slices.Contains(deployed.held, service) {
			return true
		}
		if named(service) {
			return u.recreate
		}
		return u.recreateDeps
	}
	if u.flags.DryRun {
		return d.Run(ctx)
	}
	affected := deployment.DeployedProject(u.docker, p.Name)
	affected.Has = func(service string) bool { return p.Selects(service) || u.prune && !p.Defines(service) }
	return u.timeout.during(ctx, affected, func() error { return d.Run(ctx) })
}
