// SPDX-License-Identifier: BSD-2-Clause

package service

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/docker/cli/cli"
	"github.com/docker/cli/cli/command"
	units "github.com/docker/go-units"
	"github.com/spf13/cobra"

	"satld/api/satl"
	"satld/cmd/satl/internal/apiclient"
	"satld/cmd/satl/internal/output"
	"satld/internal/util/escape"
)

// newVersions returns `satl service versions`.
func newVersions(docker command.Cli) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "versions [OPTIONS] SERVICE",
		Short: "List the revisions of a service, and why rollouts failed",
		Args:  cli.ExactArgs(1),
	}
	quiet := cmd.Flags().BoolP("quiet", "q", false, "Only display the versions of the spec, as 'service inspect' numbers them")
	reports := cmd.Flags().Bool("reports", false, "Show the full report of every failed task")
	format := output.FormatFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		var v satl.Versions
		if err := apiclient.Call(cmd.Context(), docker, http.MethodGet, apiclient.ObjectPath("services", args[0], "/versions"), nil, &v); err != nil {
			return err
		}
		switch {
		case *quiet:
			for _, version := range v.Versions {
				fmt.Fprintln(docker.Out(), version.Version)
			}
			return nil
		case *format != "":
			return output.PrintFormatted(docker.Out(), *format, v)
		}
		return printVersions(docker.Out(), v, *reports, time.Now())
	}
	return cmd
}

// failedRecord holds the fields of a report's record that the list shows.
type failedRecord struct {
	State  string `json:"state"`
	Step   string `json:"step"`
	Detail string `json:"detail"`
}

// shortDigest shortens the digest in the name of an image.
func shortDigest(image string) string {
	name, digest, ok := strings.Cut(image, "@sha256:")
	if !ok || len(digest) < 12 {
		return image
	}
	return name + "@" + digest[:12]
}

// revisionTable lists the revisions, newest first.
func revisionTable(v satl.Versions, now time.Time) output.Table {
	table := output.NewTable("REVISION", "CREATED", "STATE", "OUTCOME", "RUNNING", "IMAGE", "CHANGES")
	for _, r := range slices.Backward(v.Revisions) {
		created, state := "-", "-"
		if !r.CreatedAt.IsZero() {
			created = units.HumanDuration(now.Sub(r.CreatedAt)) + " ago"
		}
		switch {
		case r.Current && r.Stable:
			state = "current, stable"
		case r.Current:
			state = "current"
		case r.Stable:
			state = "stable"
		}
		table.Add(fmt.Sprint(r.Number), created, state, string(r.Outcome), fmt.Sprint(r.Running), shortDigest(r.Image), cmp.Or(strings.Join(r.Changes, ", "), "-"))
	}
	return table
}

func printVersions(out io.Writer, v satl.Versions, full bool, now time.Time) error {
	table := revisionTable(v, now)
	if err := table.Print(out, output.WrapLast(), output.Below("CHANGES"), output.Below("IMAGE"), output.Drop("CREATED")); err != nil {
		return err
	}
	for _, r := range slices.Backward(v.Revisions) {
		if r.Reason != "" {
			fmt.Fprintln(out)
			output.PrintWrapped(out, fmt.Sprintf("revision %d: ", r.Number), r.Reason)
		}
	}
	for _, version := range v.Versions {
		for _, r := range version.Reports {
			title := fmt.Sprint("version ", version.Version)
			if number := cmp.Or(r.Revision, version.Revision); number != 0 {
				title = fmt.Sprint("revision ", number)
			}
			var record failedRecord
			if err := json.Unmarshal(r.Record, &record); err != nil {
				return fmt.Errorf("decode the report of task %s: %w", r.TaskID, err)
			}
			name := v.Name
			if r.Slot != 0 {
				name += "." + strconv.FormatUint(r.Slot, 10)
			}
			fmt.Fprintf(out, "\n%s, %s (task %s on %s), %s ago:", title, output.Printable(name), r.TaskID, output.Printable(cmp.Or(r.Node, "unknown")), units.HumanDuration(now.Sub(r.At)))
			for _, part := range []string{record.State, record.Step} {
				if part != "" {
					fmt.Fprint(out, " ", output.Printable(part))
				}
			}
			fmt.Fprintln(out)
			if record.Detail != "" {
				output.PrintWrapped(out, "  ", record.Detail)
			}
			if full {
				indented, err := json.MarshalIndent(r.Record, "  ", "  ")
				if err != nil {
					return err
				}
				fmt.Fprintf(out, "  %s\n", escape.Text(string(indented))) // JSON may contain controls above U+007F
			}
		}
	}
	return nil
}
