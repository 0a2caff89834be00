// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"cmp"
	"context"
	"regexp"
	"slices"
	"strings"

	"github.com/docker/cli/cli/command"
	"github.com/docker/cli/cli/config/configfile"

	"satld/cmd/satl/internal/command/service"
	"satld/cmd/satl/internal/output"
)

// listRow has the fields that docker's lists print with `--format json`, as far as their tables show them.
type listRow struct {
	ID, Name, Image, Status, Ports, Size, Driver, Error string
	CreatedAt, CreatedSince, UpdatedAt                  string

	Command, RunningFor, Names                           string // of a container
	Mode, Replicas                                       string // of a service
	Node, DesiredState, CurrentState                     string // of a task
	Hostname, Availability, ManagerStatus, EngineVersion string // of a node
	Repository, Tag, Digest                              string // of an image
	CreatedBy, Comment                                   string // of a layer
	Scope                                                string // of a network
	Description, DockerEndpoint                          string // of a context
	Self, Current                                        bool   // this node, this context
}

// dockerTable is the default table of one of docker's lists, and what it gives up on a narrow terminal.
type dockerTable struct {
	paths      []string
	configured func(*configfile.ConfigFile) string // the user's own format, if the file can have one
	headings   []string
	cells      func(listRow) []string
	amend      func(context.Context, command.Cli, []listRow) error // adds what the JSON lacks; may be nil
	steps      []output.Narrowing
}

// switchedColumns are the columns that depend on a boolean flag, with the value that shows them.
var switchedColumns = []struct {
	flag, heading string
	shownIf       bool
}{
	{"size", "SIZE", true}, {"digests", "DIGEST", true}, {"human", "CREATED", true}, {"human", "CREATED AT", false},
}

var dockerTables = []dockerTable{{
	paths:      []string{"ps", "container ls"},
	configured: func(c *configfile.ConfigFile) string { return c.PsFormat },
	headings:   []string{"CONTAINER ID", "IMAGE", "COMMAND", "CREATED", "STATUS", "PORTS", "NAMES", "SIZE"},
	cells: func(r listRow) []string {
		return []string{r.ID, r.Image, r.Command, r.RunningFor, r.Status, r.Ports, r.Names, r.Size}
	},
	steps: []output.Narrowing{
		output.Drop("COMMAND"), output.Drop("CREATED"), output.Rewrite("PORTS", briefPorts), output.Below("SIZE"), output.CutImage("IMAGE"),
		output.Drop("CONTAINER ID"), output.Below("PORTS"), output.Drop("IMAGE"), output.Below("STATUS"),
	},
}, {
	paths:      []string{"service ls", "stack services"},
	configured: func(c *configfile.ConfigFile) string { return c.ServicesFormat },
	headings:   []string{"ID", "NAME", "MODE", "REPLICAS", "IMAGE", "PORTS"},
	cells:      func(r listRow) []string { return []string{r.ID, r.Name, r.Mode, r.Replicas, r.Image, r.Ports} },
	amend:      addPortAddresses,
	steps: []output.Narrowing{
		output.Drop("ID"), output.Rewrite("PORTS", briefPorts), output.CutImage("IMAGE"), output.Below("PORTS"), output.Drop("MODE"), output.Drop("IMAGE"),
	},
}, {
	paths:      []string{"node ls"},
	configured: func(c *configfile.ConfigFile) string { return c.NodesFormat },
	headings:   []string{"ID", "HOSTNAME", "STATUS", "AVAILABILITY", "MANAGER STATUS", "ENGINE VERSION"},
	cells: func(r listRow) []string {
		return []string{starred(r.ID, r.Self), r.Hostname, r.Status, r.Availability, r.ManagerStatus, r.EngineVersion}
	},
	steps: []output.Narrowing{
		output.Rewrite("ID", briefNodeID), output.Drop("ENGINE VERSION"), output.Below("MANAGER STATUS"), output.Below("AVAILABILITY"),
	},
}, {
	paths:      []string{"node ps"},
	configured: func(c *configfile.ConfigFile) string { return c.TasksFormat },
	headings:   []string{"ID", "NAME", "IMAGE", "NODE", "DESIRED STATE", "CURRENT STATE", "ERROR", "PORTS"},
	cells: func(r listRow) []string {
		return []string{r.ID, r.Name, r.Image, r.Node, r.DesiredState, r.CurrentState, r.Error, r.Ports}
	},
	amend: indentEarlierTasks,
	steps: []output.Narrowing{
		output.Below("ERROR"), output.Below("PORTS"), output.Drop("DESIRED STATE"), output.CutImage("IMAGE"), output.Drop("IMAGE"), output.Drop("ID"),
		output.Below("CURRENT STATE"),
	},
}, {
	paths:      []string{"images", "image ls"},
	configured: func(c *configfile.ConfigFile) string { return c.ImagesFormat },
	headings:   []string{"REPOSITORY", "TAG", "DIGEST", "IMAGE ID", "CREATED", "SIZE"},
	cells: func(r listRow) []string {
		return []string{r.Repository, r.Tag, r.Digest, r.ID, cmp.Or(r.CreatedSince, "N/A"), r.Size}
	},
	steps: []output.Narrowing{output.Below("DIGEST"), output.Drop("CREATED"), output.Below("SIZE"), output.Below("IMAGE ID")},
}, {
	paths:      []string{"network ls"},
	configured: func(c *configfile.ConfigFile) string { return c.NetworksFormat },
	headings:   []string{"NETWORK ID", "NAME", "DRIVER", "SCOPE"},
	cells:      func(r listRow) []string { return []string{r.ID, r.Name, r.Driver, r.Scope} },
	steps:      []output.Narrowing{output.Drop("NETWORK ID")},
}, {
	paths:      []string{"secret ls"},
	configured: func(c *configfile.ConfigFile) string { return c.SecretFormat },
	headings:   []string{"ID", "NAME", "DRIVER", "CREATED", "UPDATED"},
	cells:      func(r listRow) []string { return []string{r.ID, r.Name, r.Driver, r.CreatedAt, r.UpdatedAt} },
	steps:      []output.Narrowing{output.Drop("DRIVER"), output.Drop("ID"), output.Drop("UPDATED")},
}, {
	paths:      []string{"config ls"},
	configured: func(c *configfile.ConfigFile) string { return c.ConfigFormat },
	headings:   []string{"ID", "NAME", "CREATED", "UPDATED"},
	cells:      func(r listRow) []string { return []string{r.ID, r.Name, r.CreatedAt, r.UpdatedAt} },
	steps:      []output.Narrowing{output.Drop("ID"), output.Drop("UPDATED")},
}, {
	paths:    []string{"history", "image history"},
	headings: []string{"IMAGE", "CREATED", "CREATED AT", "CREATED BY", "SIZE", "COMMENT"},
	cells: func(r listRow) []string {
		return []string{r.ID, r.CreatedSince, r.CreatedAt, r.CreatedBy, r.Size, r.Comment}
	},
	steps: []output.Narrowing{output.Below("COMMENT"), output.Drop("IMAGE"), output.Below("CREATED BY")},
}, {
	paths:    []string{"context ls"},
	headings: []string{"NAME", "DESCRIPTION", "DOCKER ENDPOINT", "ERROR"},
	cells: func(r listRow) []string {
		return []string{starred(r.Name, r.Current), r.Description, r.DockerEndpoint, r.Error}
	},
	steps: []output.Narrowing{output.Below("ERROR"), output.Below("DESCRIPTION"), output.Below("DOCKER ENDPOINT")},
}}

func starred(name string, hasStar bool) string {
	if hasStar {
		return name + " *"
	}
	return name
}

func addPortAddresses(ctx context.Context, docker command.Cli, rows []listRow) error {
	ports, err := service.PortsWithAddresses(ctx, docker)
	for i, r := range rows {
		if cell, ok := ports[r.ID]; ok {
			rows[i].Ports = cell
		}
	}
	return err
}

// indentEarlierTasks marks the tasks of a slot that follow its newest one.
func indentEarlierTasks(_ context.Context, _ command.Cli, rows []listRow) error {
	slot := ""
	for i, r := range rows {
		if r.Name == slot {
			rows[i].Name = ` \_ ` + r.Name
		}
		slot = r.Name
	}
	return nil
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
