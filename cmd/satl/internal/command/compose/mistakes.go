// SPDX-License-Identifier: BSD-2-Clause

package compose

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"

	"github.com/docker/cli/cli/command"
	"github.com/docker/cli/cli/streams"
	"github.com/docker/docker/api/types/swarm"
	"github.com/spf13/cobra"

	"satld/cmd/satl/compose"
	"satld/cmd/satl/internal/cmdtree"
	"satld/cmd/satl/internal/deploy"
	"satld/cmd/satl/internal/deployment"
	"satld/cmd/satl/internal/lifecycle"
	"satld/cmd/satl/internal/output"
	"satld/cmd/satl/internal/projectimage"
	"satld/internal/model/remedy"
)

// hintAtProjects names the projects that the user may mean, if this one has no services. The command itself reports
// a daemon that does not list them.
func hintAtProjects(ctx context.Context, docker command.Cli, source *compose.Source) {
	ctx, cancel := context.WithTimeout(ctx, namesTimeout)
	defer cancel()
	if own, err := deployment.StackServices(ctx, docker, source.Name); err != nil || len(own) > 0 {
		return
	}
	projects, err := lifecycle.Projects(ctx, deployment.NewDaemon(docker))
	if err != nil || len(projects) == 0 {
		return
	}
	var all, ofFile []string
	for _, p := range projects {
		all = append(all, p.Name)
		files, _ := deployedFiles(ctx, docker, p.Name) // without them, it is still among all
		if _, has := files[source.Checkout.File]; has {
			ofFile = append(ofFile, p.Name)
		}
	}
	if len(ofFile) > 0 {
		output.PrintLine(docker.Err(), "Project %s is not deployed, but this file is, as %s: use 'satl compose -p %s'.", source.Name, strings.Join(ofFile, ", "), ofFile[0])
	} else {
		output.PrintLine(docker.Err(), "Project %s is not deployed. If you mean one of these, name it with -p: %s", source.Name, strings.Join(all, ", "))
	}
}

// hintAtOptions makes `run` or `exec` explain a failure after one of its options was put behind the service. It refuses
// nothing, because an entrypoint may have an option of the same name.
func hintAtOptions(docker command.Cli, c *cobra.Command) *cobra.Command {
	cmdtree.OnError(c, func(cmd *cobra.Command, args []string, err error) error {
		if len(args) > 1 && isOption(cmd, args[1]) {
			output.PrintLine(docker.Err(), "%s is read as part of the command. Options of satl go before the service: satl compose %s [OPTIONS] %s COMMAND", args[1], cmd.Name(), args[0])
		}
		return err
	})
	return c
}

func isOption(cmd *cobra.Command, word string) bool {
	if long, isLong := strings.CutPrefix(word, "--"); isLong {
		name, _, _ := strings.Cut(long, "=")
		return name != "help" && cmd.Flags().Lookup(name) != nil
	}
	return len(word) > 1 && word[0] == '-' && word != "-h" && cmd.Flags().ShorthandLookup(word[1:2]) != nil
}

// takesWholeProject returns the error for an argument of `rollback` or `versions`.
func takesWholeProject(cmd *cobra.Command, project, arg string) error {
	step := "for one service, use " + remedy.Command("service", cmd.Name(), project+"_"+strings.TrimPrefix(arg, project+"_"))
	if _, err := strconv.ParseUint(arg, 10, 64); err == nil && cmd.Flag("to") != nil {
		step = "to choose a release, use --to " + arg
	}
	return fmt.Errorf("'%s' acts on the whole project, and accepts no arguments: %s", cmd.CommandPath(), step)
}

// warnOfUnapplied names those of the restarting services that `up` would change. names are the command's arguments.
func warnOfUnapplied(ctx context.Context, docker command.Cli, source *compose.Source, names []string, restarting []swarm.Service) error {
	p, err := loadQuietly(ctx, source, names...)
	if err != nil {
		return err
	}
	p = p.Only(func(name string) bool {
		return slices.ContainsFunc(restarting, func(s swarm.Service) bool { return deploy.Key(s.Spec) == name })
	})
	if len(p.Stack.Services) == 0 {
		return nil
	}
	up := &cobra.Command{}
	d := deployment.Deployment{Docker: silent{docker}, Flags: addUpFlags(up)}
	if err := up.ParseFlags([]string{"--dry-run", "--resolve-image=" + string(deploy.ResolveNever)}); err != nil {
		return err
	}
	if d, _, err = d.WithProject(ctx, p, projectimage.Options{}); err != nil {
		return err
	}
	deployment.KeepChoices(p, restarting)
	deploy.WarnOfChanges(ctx, deployment.NewDaemon(toStderr{docker}), d.Stack, "a restart does not apply the change")
	return nil
}

// silent is a client that does not say what a dry run would do.
type silent struct{ command.Cli }

// Out implements command.Cli.
func (silent) Out() *streams.Out { return streams.NewOut(io.Discard) }
