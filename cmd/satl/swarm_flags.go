// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"strconv"

	"github.com/docker/cli/cli/command"
	"github.com/docker/docker/api/types/swarm"
	"github.com/spf13/cobra"
)

const (
	labelNameVIP = "satl.dns.vip"
	labelEject   = "satl.traffic.eject"
)

// addClusterDefaults lets swarm update set the cluster's defaults for labels of services.
func addClusterDefaults(update *cobra.Command, docker command.Cli) {
	addClusterLabel(update, docker, "dns-vip", labelNameVIP, "Resolve the names of services to their virtual IPs")
	addClusterLabel(update, docker, "eject", labelEject, "Eject the failing tasks of services before their verdict")
}

func addClusterLabel(update *cobra.Command, docker command.Cli, flag, label, usage string) {
	value := update.Flags().Bool(flag, false, usage+", unless their own label says otherwise")
	runBefore(update, func(cmd *cobra.Command, _ []string) error {
		if !cmd.Flags().Changed(flag) {
			return nil
		}
		current, err := docker.Client().SwarmInspect(cmd.Context())
		if err != nil {
			return err
		}
		if current.Spec.Labels == nil {
			current.Spec.Labels = make(map[string]string)
		}
		current.Spec.Labels[label] = strconv.FormatBool(*value)
		return docker.Client().SwarmUpdate(cmd.Context(), current.Version, current.Spec, swarm.UpdateFlags{})
	})
}
