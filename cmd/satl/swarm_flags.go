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
	runBefore(update, func(cmd *cobra.Command, _ []string) error {
		if !cmd.Flags().Changed("dns-vip") {
			return nil
		}
		current, err := docker.Client().SwarmInspect(cmd.Context())
		if err != nil {
			return err
		}
		if current.Spec.Labels == nil {
			current.Spec.Labels = make(map[string]string)
		}
		current.Spec.Labels[labelNameVIP] = strconv.FormatBool(*named)
		return docker.Client().SwarmUpdate(cmd.Context(), current.Version, current.Spec, swarm.UpdateFlags{})
	})
}
