// SPDX-License-Identifier: BSD-2-Clause

package volume

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"strings"

	"github.com/docker/cli/cli"
	"github.com/docker/cli/cli/command"
	"github.com/docker/cli/opts"
	"github.com/spf13/cobra"

	"satld/cmd/satl/internal/apiclient"
	"satld/cmd/satl/internal/output"
	"satld/internal/model/dockerlabel"
	"satld/internal/model/replica"
	"satld/internal/model/volumeapi"
)

// newVolumeExport returns `satl volume export`.
func newVolumeExport(docker command.Cli) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "export [OPTIONS] VOLUME[@SNAPSHOT]",
		Short: "Save the files of a volume, or of a snapshot, as a tar archive",
		Args:  cli.ExactArgs(1),
	}
	output := cmd.Flags().StringP("output", "o", "-", "Write to a file, or to standard output (-)")
	node := nodeFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		name, snapshot, _ := strings.Cut(args[0], "@")
		query := url.Values{}
		if snapshot != "" {
			query.Set("snapshot", snapshot)
		}
		return apiclient.SaveArchive(cmd.Context(), docker, http.MethodGet, volumePath(name, "/export", *node, query), nil, *output)
	}
	return cmd
}

// newVolumeImport returns `satl volume import`.
func newVolumeImport(docker command.Cli) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "import [OPTIONS] NEW FILE|-",
		Short: "Create a volume with the files of a tar archive",
		Args:  cli.ExactArgs(2),
	}
	labels, options := opts.NewListOpts(opts.ValidateLabel), opts.NewListOpts(nil)
	cmd.Flags().Var(&labels, "label", "Set a label")
	cmd.Flags().VarP(&options, "opt", "o", "Set a driver option, such as size=10G")
	node := cmd.Flags().String("node", "", "Node to create the volume on (default: the one that satl is connected to)")
	cmd.RunE = func(cmd *cobra.Command, args []string) (err error) {
		in := io.Reader(docker.In())
		if args[1] != "-" {
			f, err := os.Open(args[1])
			if err != nil {
				return err
			}
			defer f.Close()
			if info, err := f.Stat(); err == nil && info.IsDir() {
				return fmt.Errorf("%s is a directory, not an archive: run tar -C %s -c . | %s %s -", args[1], args[1], cmd.CommandPath(), args[0])
			}
			in = f
		} else if docker.In().IsTerminal() {
			return errors.New("cannot read an archive from a terminal: pass a file or redirect the input")
		}
		query := url.Values{"label": labels.GetSlice(), "option": options.GetSlice()}
		var imported volumeapi.Volume
		if err := apiclient.Call(cmd.Context(), docker, http.MethodPost, volumePath(args[0], "/import", *node, query), in, &imported); err != nil {
			return err
		}
		describeCopy(docker.Err(), imported)
		fmt.Fprintln(docker.Out(), args[0])
		return nil
	}
	return cmd
}

// describeCopy prints the warnings about a new copy of a volume, and says who gets the copy of an unnamed one.
func describeCopy(w io.Writer, v volumeapi.Volume) {
	for _, warning := range v.Warnings {
		output.PrintLine(w, "WARNING: %s", warning)
	}
	for _, m := range replica.MarksIn(v.Labels) {
		if m.Target != "" {
			project := cmp.Or(v.Labels[dockerlabel.Stack], m.Stack)
			output.PrintLine(w, "This was the unnamed volume at %s of service %s. If project %s does not have that service now, "+
				"its next deploy creates it with this volume.", m.Target, m.Key, project)
		}
	}
}
