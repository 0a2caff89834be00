// SPDX-License-Identifier: BSD-2-Clause

package service

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/docker/cli/cli/command"
	"github.com/docker/docker/api/types/filters"
	"github.com/docker/docker/api/types/swarm"
	"github.com/docker/docker/pkg/stringid"
	"github.com/spf13/cobra"

	"satld/cmd/satl/internal/cmdtree"
	"satld/internal/model/portaddr"
)

// showPortAddresses makes the default table of a list of services show the addresses of ports,
// where docker's has * for all. The formats that scripts choose stay as they are.
func showPortAddresses(c *cobra.Command, docker command.Cli) {
	cmdtree.RunBefore(c, func(cmd *cobra.Command, _ []string) error {
		if cmdtree.IsSet(cmd, "quiet") || cmd.Flags().Changed("format") || docker.ConfigFile().ServicesFormat != "" {
			return nil
		}
		bound, err := PortsWithAddresses(cmd.Context(), docker)
		if err != nil || len(bound) == 0 {
			return err
		}
		return cmd.Flags().Set("format", tableWith(bound))
	})
}

// PortsWithAddresses returns the column PORTS of the services that have a port on one address, by their short IDs.
func PortsWithAddresses(ctx context.Context, docker command.Cli) (map[string]string, error) {
	bound, err := docker.Client().ServiceList(ctx, swarm.ServiceListOptions{Filters: filters.NewArgs(filters.Arg("label", portaddr.Label))})
	if err != nil {
		return nil, err
	}
	ports := map[string]string{}
	for _, s := range bound {
		ports[stringid.TruncateID(s.ID)] = portsColumn(s.Endpoint.Ports)
	}
	return ports, nil
}

// tableWith returns the format of docker's table, with other ports for some services.
func tableWith(ports map[string]string) string {
	format := "table {{.ID}}\t{{.Name}}\t{{.Mode}}\t{{.Replicas}}\t{{.Image}}\t{{$ports := .Ports}}"
	for id, cell := range ports {
		format += fmt.Sprintf("{{if eq .ID %q}}{{$ports = %q}}{{end}}", id, cell)
	}
	return format + "{{$ports}}"
}

// portsColumn lists ports as docker does, without those in host mode, but with their addresses.
func portsColumn(ports []swarm.PortConfig) string {
	inHostMode := func(p swarm.PortConfig) bool { return p.PublishMode == swarm.PortConfigPublishModeHost }
	return strings.Join(portaddr.Ranges(slices.DeleteFunc(slices.Clone(ports), inHostMode)), ", ")
}
