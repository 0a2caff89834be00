// SPDX-License-Identifier: BSD-2-Clause

package compose

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/docker/cli/cli"
	"github.com/docker/cli/cli/command"
	"github.com/docker/cli/opts"
	"github.com/docker/go-units"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"satld/cmd/satl/compose"
	"satld/cmd/satl/internal/deployment"
	"satld/cmd/satl/internal/lifecycle"
	"satld/cmd/satl/internal/output"
)

// projectRow has the fields of `docker compose ls`.
type projectRow struct{ Name, Status, ConfigFiles string }

// newComposeList returns `satl compose ls`.
func newComposeList(docker command.Cli) *cobra.Command {
	cmd := &cobra.Command{Use: "ls [OPTIONS]", Short: "List the projects and stacks that run", Args: cli.NoArgs}
	all := cmd.Flags().BoolP("all", "a", false, "Also list those that are stopped")
	quiet := cmd.Flags().BoolP("quiet", "q", false, "Only display names")
	asJSON, filter := jsonFlag(cmd, "", "table"), opts.NewFilterOpt()
	cmd.Flags().Var(&filter, "filter", "List only some, as name=PATTERN")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		if err := filter.Value().Validate(map[string]bool{"name": true}); err != nil {
			return err
		}
		projects, err := lifecycle.Projects(cmd.Context(), deployment.NewDaemon(docker))
		if err != nil {
			return err
		}
		rows, table := []projectRow{}, output.NewTable("NAME", "STATUS", "CONFIG FILES")
		for _, p := range projects {
			if !filter.Value().Match("name", p.Name) {
				continue
			}
			status, err := p.Status(cmd.Context(), *all)
			if err != nil {
				return err
			}
			if status == "" {
				continue
			}
			files, err := deployedFiles(cmd.Context(), docker, p.Name)
			if err != nil {
				return err
			}
			r := projectRow{p.Name, status, strings.Join(slices.Sorted(maps.Keys(files)), ",")}
			rows, table = append(rows, r), append(table, []string{r.Name, r.Status, r.ConfigFiles})
		}
		switch {
		case *quiet:
			printDistinct(docker.Out(), rows, func(r projectRow) string { return r.Name })
			return nil
		case *asJSON:
			return json.NewEncoder(docker.Out()).Encode(rows)
		}
		spaced := strings.NewReplacer(",/", ", /").Replace // so that a line can end between two files
		return table.Print(docker.Out(), output.Rewrite("CONFIG FILES", spaced), output.WrapLast(), output.Below("CONFIG FILES"))
	}
	return cmd
}

// newComposeImages returns `satl compose images`.
func newComposeImages(docker command.Cli, project inProject) *cobra.Command {
	cmd := &cobra.Command{Use: "images [OPTIONS] [SERVICE...]", Short: "List the images of the project's replicas"}
	quiet := cmd.Flags().BoolP("quiet", "q", false, "Only display the IDs of those that this node has")
	asJSON := jsonFlag(cmd, "", "table")
	cmd.RunE = project(func(cmd *cobra.Command, source *compose.Source, args []string) error {
		selected, err := selectNamed(cmd.Context(), docker, source, args)
		if err != nil {
			return err
		}
		images, err := selected.Images(cmd.Context())
		id := func(i lifecycle.Image) string { return strings.TrimPrefix(i.ID, "sha256:") }
		switch {
		case err != nil:
			return err
		case *quiet:
			printDistinct(docker.Out(), images, id)
			return nil
		case *asJSON:
			return json.NewEncoder(docker.Out()).Encode(images)
		}
		const none, unknown = "<none>", "N/A"
		table := output.NewTable("CONTAINER", "REPOSITORY", "TAG", "PLATFORM", "IMAGE ID", "SIZE", "CREATED")
		for _, i := range images {
			size, created := unknown, unknown
			if i.ID != "" {
				size = units.HumanSizeWithPrecision(float64(i.Size), 3)
			}
			if !i.Created.IsZero() {
				created = units.HumanDuration(time.Since(i.Created)) + " ago"
			}
			table = append(table, []string{
				i.ContainerName, cmp.Or(i.Repository, none), cmp.Or(i.Tag, none), cmp.Or(i.Platform, unknown), cmp.Or(output.ShortID(id(i)), unknown), size, created,
			})
		}
		return table.Print(docker.Out(), output.Drop("PLATFORM"), output.Drop("CREATED"), output.CutImage("REPOSITORY"), output.Drop("SIZE"), output.Drop("IMAGE ID"))
	})
	return cmd
}

// newComposeTop returns `satl compose top`.
func newComposeTop(docker command.Cli, project inProject) *cobra.Command {
	cmd := &cobra.Command{Use: "top [SERVICE...]", Short: "List the processes of the project, on all nodes"}
	cmd.RunE = project(func(cmd *cobra.Command, source *compose.Source, args []string) error {
		selected, err := selectNamed(cmd.Context(), docker, source, args)
		if err != nil {
			return err
		}
		table, err := selected.Top(cmd.Context())
		return errors.Join(output.Table(table).Print(docker.Out(), output.WrapLast(), output.Drop("C"), output.Drop("TTY"), output.Drop("STIME"), output.Drop("PPID"), output.Below("CMD")), err)
	})
	return cmd
}

// newComposeVersion returns `satl compose version`.
func newComposeVersion(docker command.Cli, file *pflag.Flag, version string) *cobra.Command {
	cmd := &cobra.Command{Use: "version [OPTIONS]", Short: "Show the version of satl", Args: cli.NoArgs}
	cmd.Flags().Var(file.Value, file.Name, file.Usage) // here -f is --format
	short := cmd.Flags().Bool("short", false, "Only display the number")
	asJSON := jsonFlag(cmd, "f", "pretty")
	cmd.RunE = func(*cobra.Command, []string) error {
		switch {
		case *short:
			output.PrintLine(docker.Out(), "%s", version)
		case *asJSON:
			return json.NewEncoder(docker.Out()).Encode(map[string]string{"version": version})
		default:
			output.PrintLine(docker.Out(), "satl compose version %s", version)
		}
		return nil
	}
	return cmd
}

// jsonFlag adds a flag --format that chooses between JSON and the usual format.
func jsonFlag(cmd *cobra.Command, shorthand, usual string) (asJSON *bool) {
	asJSON = new(bool)
	cmd.Flags().FuncP("format", shorthand, "The `format` of the output: "+usual+" or json", func(format string) error {
		if *asJSON = format == "json"; !*asJSON && format != usual {
			return fmt.Errorf("must be %s or json", usual)
		}
		return nil
	})
	return asJSON
}

// printDistinct prints a line for each item, except for empty and repeated lines.
func printDistinct[T any](out io.Writer, items []T, line func(T) string) {
	printed := map[string]bool{"": true}
	for _, item := range items {
		if text := line(item); !printed[text] {
			printed[text] = true
			output.PrintLine(out, "%s", text)
		}
	}
}
