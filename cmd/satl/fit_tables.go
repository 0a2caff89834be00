// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/docker/cli/cli/command"
	"github.com/docker/cli/cli/command/formatter"
	"github.com/docker/cli/cli/config/configfile"
	"github.com/spf13/cobra"

	"satld/cmd/satl/internal/cmdtree"
	"satld/cmd/satl/internal/output"
	"satld/internal/host/display"
)

// fitTables makes docker's lists fit a terminal, unless the user has chosen their form.
func fitTables(root *cobra.Command, docker *command.DockerCli) {
	for _, table := range dockerTables {
		for _, path := range table.paths {
			c := cmdtree.Find(root, path)
			list := c.RunE
			c.RunE = func(cmd *cobra.Command, args []string) error {
				out := docker.Out()
				width := display.Of(out).Width()
				if width == 0 || table.isChosen(cmd, docker.ConfigFile()) {
					return list(cmd, args)
				}
				rows, listErr := listRows(cmd, docker, func() error { return list(cmd, args) })
				if len(rows) == 0 && (listErr != nil || path == "stack services") { // it says that the stack is empty
					return listErr
				}
				if table.amend != nil {
					if err := table.amend(cmd.Context(), docker, rows); err != nil {
						return errors.Join(listErr, err)
					}
				}
				_, err := io.WriteString(out, table.fill(cmd, rows).DockerText(width, table.steps...))
				return errors.Join(listErr, err)
			}
		}
	}
}

func (t dockerTable) isChosen(cmd *cobra.Command, config *configfile.ConfigFile) bool {
	return slices.ContainsFunc([]string{"format", "quiet", "no-trunc", "tree"}, cmd.Flags().Changed) || t.configured != nil && t.configured(config) != ""
}

// listRows runs one of docker's lists with `--format json`. A list that fails in part returns rows and an error.
func listRows(cmd *cobra.Command, docker *command.DockerCli, list func() error) (rows []listRow, _ error) {
	var data bytes.Buffer
	if err := errors.Join(cmd.Flags().Set("format", formatter.JSONFormatKey), docker.Apply(command.WithOutputStream(&data))); err != nil {
		return nil, err
	}
	listErr := list()
	for in := json.NewDecoder(&data); in.More(); {
		var r listRow
		if err := in.Decode(&r); err != nil {
			return nil, errors.Join(listErr, fmt.Errorf("read the rows of %s: %w", cmd.CommandPath(), err))
		}
		rows = append(rows, r)
	}
	return rows, listErr
}

// fill returns the table of some rows, with the columns that the flags of cmd ask for.
func (t dockerTable) fill(cmd *cobra.Command, rows []listRow) output.Table {
	table := output.NewTable(t.headings...)
	for _, r := range rows {
		table.Add(t.cells(r)...)
	}
	for _, c := range switchedColumns {
		if cmd.Flags().Lookup(c.flag) != nil && cmdtree.IsSet(cmd, c.flag) != c.shownIf {
			table = table.Without(c.heading)
		}
	}
	return table
}
