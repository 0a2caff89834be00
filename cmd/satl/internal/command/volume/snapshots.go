// SPDX-License-Identifier: BSD-2-Clause

package volume

import (
	"cmp"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/docker/cli/cli"
	"github.com/docker/cli/cli/command"
	"github.com/docker/cli/cli/command/formatter"
	units "github.com/docker/go-units"
	"github.com/spf13/cobra"

	"satld/api/satl"
	"satld/cmd/satl/internal/apiclient"
	"satld/cmd/satl/internal/output"
	"satld/internal/model/volumeapi"
)

// newSnapshot returns `satl volume snapshot`.
func newSnapshot(docker command.Cli) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "snapshot [OPTIONS] VOLUME [NAME]",
		Short: "Keep the present data of a volume as a snapshot",
		Long: `Keep the present data of a volume as a snapshot, and print its name.

Containers can keep using the volume. By default, the name is the time.`,
		Args: cli.RequiresRangeArgs(1, 2),
	}
	node := nodeFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		var in satl.SnapshotVolume
		if len(args) == 2 {
			in.Name = args[1]
		}
		var taken satl.VolumeSnapshot
		if err := apiclient.Call(cmd.Context(), docker, http.MethodPost, volumePath(args[0], "/snapshots", *node, nil), in, &taken); err != nil {
			return err
		}
		fmt.Fprintln(docker.Out(), taken.Name)
		return nil
	}
	return cmd
}

const snapshotTable = "table {{.Name}}\t{{.Created}}\t{{.Schedule}}"

var snapshotHeader = formatter.SubHeaderContext{"Name": "NAME", "Created": "CREATED", "CreatedAt": "CREATED AT", "Schedule": "SCHEDULE"}

// snapshotRow has the fields of a snapshot for --format.
type snapshotRow struct {
	output.Row
	Name, Created, CreatedAt, Schedule string
}

// newSnapshots returns `satl volume snapshots`.
func newSnapshots(docker command.Cli) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "snapshots [OPTIONS] VOLUME",
		Short: "List the snapshots of a volume",
		Args:  cli.ExactArgs(1),
	}
	quiet := cmd.Flags().BoolP("quiet", "q", false, "Only display names")
	format := output.RowFormatFlag(cmd)
	node := nodeFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		var snapshots []satl.VolumeSnapshot
		if err := apiclient.Call(cmd.Context(), docker, http.MethodGet, volumePath(args[0], "/snapshots", *node, nil), nil, &snapshots); err != nil {
			return err
		}
		var rows []formatter.SubContext
		for _, s := range snapshots {
			r := snapshotRow{Name: s.Name, Created: units.HumanDuration(time.Since(s.Created)) + " ago", CreatedAt: s.Created.Local().Format(time.DateTime), Schedule: cmp.Or(s.Schedule, "-")}
			rows = append(rows, r)
		}
		if *quiet {
			*format = "{{.Name}}"
		}
		return output.PrintRows(docker.Out(), *format, snapshotTable, snapshotHeader, rows)
	}
	return cmd
}

// newRemoveSnapshot returns `satl volume rm-snapshot`.
func newRemoveSnapshot(docker command.Cli) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "rm-snapshot [OPTIONS] VOLUME SNAPSHOT [SNAPSHOT...]",
		Short: "Remove snapshots of a volume",
		Args:  cli.RequiresMinArgs(2),
	}
	node := nodeFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		return output.ForEachName(docker.Out(), args[1:], func(name string) error {
			return apiclient.Call(cmd.Context(), docker, http.MethodDelete, volumePath(args[0], "/snapshots/"+url.PathEscape(name), *node, nil), nil, nil)
		})
	}
	return cmd
}

// newClone returns `satl volume clone`.
func newClone(docker command.Cli) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "clone [OPTIONS] VOLUME[@SNAPSHOT] NEW",
		Short: "Create a volume with the data of another one, or of a snapshot",
		Args:  cli.ExactArgs(2),
	}
	node := nodeFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		name, snapshot, _ := strings.Cut(args[0], "@")
		in := satl.CloneVolume{Name: args[1], Snapshot: snapshot}
		var clone volumeapi.Volume
		if err := apiclient.Call(cmd.Context(), docker, http.MethodPost, volumePath(name, "/clone", *node, nil), in, &clone); err != nil {
			return err
		}
		describeCopy(docker.Err(), clone)
		fmt.Fprintln(docker.Out(), args[1])
		return nil
	}
	return cmd
}
