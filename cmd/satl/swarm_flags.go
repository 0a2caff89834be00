// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"strconv"

	"github.com/docker/cli/cli/command"
	"github.com/docker/docker/api/types/swarm"
	"github.com/spf13/cobra"
)

const labelNameVIP = "satl.dns.vip"

// addNameVIP lets swarm update set the cluster's default for the label of the same name.
func addNameVIP(update *cobra.Command, docker command.Cli) {
	named := update.Flags().Bool("dns-vip", false, "Resolve the names of services to their virtual IPs, unless their own label says otherwise")
	inner := update.RunE
	update.RunE = func(cmd *cobra.Command, args []string) error {
		if !cmd.Flags().Changed("dns-vip") {
			return inner(cmd, args)
		}
		current, err := docker.Client().SwarmInspect(cmd.Context())
		if err != nil {
			return err
		}
		if current.Spec.Labels == nil {
			current.Spec.Labels = make(map[string]string)
		}
		current.Spec.Labels[labelNameVIP] = strconv.FormatBool(*named)
		if err := docker.Client().SwarmUpdate(cmd.Context(), current.Version, current.Spec, swarm.UpdateFlags{}); err != nil {
			return err
		}
		return inner(cmd, args)
	}
}
