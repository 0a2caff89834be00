// SPDX-License-Identifier: BSD-2-Clause

package service

import (
	"cmp"
	"fmt"
	"net/netip"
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
	inner := c.RunE
	c.RunE = func(cmd *cobra.Command, args []string) error {
		if cmdtree.IsSet(cmd, "quiet") || cmd.Flags().Changed("format") || docker.ConfigFile().ServicesFormat != "" {
			return inner(cmd, args)
		}
		bound, err := docker.Client().ServiceList(cmd.Context(), swarm.ServiceListOptions{Filters: filters.NewArgs(filters.Arg("label", portaddr.Label))})
		if err != nil {
			return err
		}
		if len(bound) > 0 {
			if err := cmd.Flags().Set("format", tableWith(bound)); err != nil {
				return err
			}
		}
		return inner(cmd, args)
	}
}

// tableWith returns the format of docker's table, with portsColumn for some services.
func tableWith(services []swarm.Service) string {
	format := "table {{.ID}}\t{{.Name}}\t{{.Mode}}\t{{.Replicas}}\t{{.Image}}\t{{$ports := .Ports}}"
	for _, s := range services {
		format += fmt.Sprintf("{{if eq .ID %q}}{{$ports = %q}}{{end}}", stringid.TruncateID(s.ID), portsColumn(s.Endpoint.Ports))
	}
	return format + "{{$ports}}"
}

// portRange is consecutive bindings on one address.
type portRange struct {
	portaddr.Binding
	more uint32 // after the first
}

func (r portRange) String() string {
	host := "*"
	if r.Addr.Is6() {
		host = "[" + r.Addr.String() + "]"
	} else if r.Addr.Is4() {
		host = r.Addr.String()
	}
	if r.more == 0 {
		return fmt.Sprintf("%s:%d->%d/%s", host, r.Published, r.Target, r.Proto)
	}
	return fmt.Sprintf("%s:%d-%d->%d-%d/%s", host, r.Published, r.Published+r.more, r.Target, r.Target+r.more, r.Proto)
}

func (r portRange) precedes(b portaddr.Binding) bool {
	next := r.Binding
	next.Published += r.more + 1
	next.Target += r.more + 1
	return b == next
}

// portsColumn lists ports as docker does, without those in host mode, but with their addresses.
func portsColumn(ports []swarm.PortConfig) string {
	var bindings []portaddr.Binding
	for _, p := range ports {
		if p.PublishMode == swarm.PortConfigPublishModeHost {
			continue
		}
		for _, a := range portaddr.Addrs(p.Name) {
			bindings = append(bindings, portaddr.Binding{Port: portaddr.Of(p), Addr: a})
		}
	}
	slices.SortFunc(bindings, func(a, b portaddr.Binding) int {
		return cmp.Or(netip.Addr.Compare(a.Addr, b.Addr), cmp.Compare(a.Proto, b.Proto), cmp.Compare(a.Published, b.Published))
	})
	var ranges []portRange
	for _, b := range bindings {
		if last := len(ranges) - 1; last >= 0 && ranges[last].precedes(b) {
			ranges[last].more++
		} else {
			ranges = append(ranges, portRange{Binding: b})
		}
	}
	texts := make([]string, len(ranges))
	for i, r := range ranges {
		texts[i] = r.String()
	}
	return strings.Join(texts, ", ")
}
