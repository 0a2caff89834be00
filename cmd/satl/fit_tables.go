// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"errors"
	"io"
	"regexp"
	"slices"
	"strings"

	"github.com/docker/cli/cli/command"
	"github.com/docker/cli/cli/config/configfile"
	"github.com/spf13/cobra"

	"satld/cmd/satl/internal/cmdtree"
	"satld/cmd/satl/internal/output"
	"satld/internal/host/display"
)

// dockerTable is a table of docker's commands, and what it gives up on a narrow terminal.
type dockerTable struct {
	paths      []string
	configured func(*configfile.ConfigFile) string // the user's own format, if the file can have one
	steps      []output.Narrowing
}

var dockerTables = []dockerTable{
	{[]string{"ps", "container ls"}, func(c *configfile.ConfigFile) string { return c.PsFormat }, []output.Narrowing{
		output.Drop("COMMAND"), output.Drop("CREATED"), output.Rewrite("PORTS", briefPorts), output.Below("SIZE"), output.CutImage("IMAGE"),
		output.Drop("CONTAINER ID"), output.Below("PORTS"), output.Drop("IMAGE"), output.Below("STATUS"),
	}},
	{[]string{"service ls", "stack services"}, func(c *configfile.ConfigFile) string { return c.ServicesFormat }, []output.Narrowing{
		output.Drop("ID"), output.Rewrite("PORTS", briefPorts), output.CutImage("IMAGE"), output.Below("PORTS"), output.Drop("MODE"), output.Drop("IMAGE"),
	}},
	{[]string{"node ls"}, func(c *configfile.ConfigFile) string { return c.NodesFormat }, []output.Narrowing{
		output.Rewrite("ID", briefNodeID), output.Drop("ENGINE VERSION"), output.Below("MANAGER STATUS"), output.Below("AVAILABILITY"),
	}},
	{[]string{"node ps"}, func(c *configfile.ConfigFile) string { return c.TasksFormat }, []output.Narrowing{
		output.Below("ERROR"), output.Below("PORTS"), output.Drop("DESIRED STATE"), output.CutImage("IMAGE"), output.Drop("IMAGE"), output.Drop("ID"),
		output.Below("CURRENT STATE"),
	}},
	{[]string{"images", "image ls"}, func(c *configfile.ConfigFile) string { return c.ImagesFormat }, []output.Narrowing{
		output.Below("DIGEST"), output.Drop("CREATED"), output.Below("SIZE"), output.Below("IMAGE ID"),
	}},
	{[]string{"network ls"}, func(c *configfile.ConfigFile) string { return c.NetworksFormat }, []output.Narrowing{output.Drop("NETWORK ID")}},
	{[]string{"secret ls"}, func(c *configfile.ConfigFile) string { return c.SecretFormat }, []output.Narrowing{
		output.Drop("DRIVER"), output.Drop("ID"), output.Drop("UPDATED"),
	}},
	{[]string{"config ls"}, func(c *configfile.ConfigFile) string { return c.ConfigFormat }, []output.Narrowing{output.Drop("ID"), output.Drop("UPDATED")}},
	{[]string{"history", "image history"}, nil, []output.Narrowing{output.Below("COMMENT"), output.Drop("IMAGE"), output.Below("CREATED BY")}},
	{[]string{"context ls"}, nil, []output.Narrowing{output.Below("ERROR"), output.Below("DESCRIPTION"), output.Below("DOCKER ENDPOINT")}},
}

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
				var text strings.Builder
				if err := docker.Apply(command.WithOutputStream(&text)); err != nil {
					return err
				}
				listErr := list(cmd, args)
				_, err := io.WriteString(out, output.FitAligned(text.String(), width, table.steps...))
				return errors.Join(listErr, err)
			}
		}
	}
}

func (t dockerTable) isChosen(cmd *cobra.Command, config *configfile.ConfigFile) bool {
	return slices.ContainsFunc([]string{"format", "quiet", "no-trunc", "tree"}, cmd.Flags().Changed) || t.configured != nil && t.configured(config) != ""
}

var publishedOnAll = regexp.MustCompile(`^(?:\*|0\.0\.0\.0|\[::\]):(.*?)(?:/tcp)?$`)

// briefPorts writes the ports that are published on all addresses as `compose ps` does: 8080->80.
func briefPorts(cell string) string {
	var ports []string
	for port := range strings.SplitSeq(cell, ", ") {
		if port = publishedOnAll.ReplaceAllString(port, "$1"); !slices.Contains(ports, port) {
			ports = append(ports, port)
		}
	}
	return strings.Join(ports, ", ")
}

// briefNodeID keeps the star that marks this node.
func briefNodeID(cell string) string {
	id, _, _ := strings.Cut(cell, " ")
	return output.ShortID(id) + cell[len(id):]
}
