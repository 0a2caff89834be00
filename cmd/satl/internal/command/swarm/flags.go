// SPDX-License-Identifier: BSD-2-Clause

package swarm

import (
	"github.com/docker/cli/cli/command"
	"github.com/docker/docker/api/types/swarm"
	"github.com/spf13/cobra"

	"satld/cmd/satl/internal/cmdtree"
	"satld/cmd/satl/internal/labelflag"
)

// addClusterDefaults lets swarm update set the cluster's defaults for labels of services.
func addClusterDefaults(update *cobra.Command, docker command.Cli) {
	const unless = ", unless their own label says otherwise"
	update.Flags().Bool("dns-vip", false, "Resolve the names of services to their virtual IPs"+unless)
	update.Flags().Bool("eject", false, "Eject the failing tasks of services before their verdict"+unless)
	labelflag.Policy.AddTo(update, new(labelflag.Value))
	setClusterLabel(update, docker, "dns-vip", labelflag.LabelNameVIP)
	setClusterLabel(update, docker, "eject", labelflag.LabelEject)
	setClusterLabel(update, docker, labelflag.Policy.Name, labelflag.Policy.Label)
}

// setClusterLabel makes a flag set a label of the cluster.
func setClusterLabel(update *cobra.Command, docker command.Cli, flag, label string) {
	cmdtree.RunBefore(update, func(cmd *cobra.Command, _ []string) error {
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
		current.Spec.Labels[label] = cmd.Flags().Lookup(flag).Value.String()
		if current.Spec.Labels[label] == "" {
			delete(current.Spec.Labels, label)
		}
		return docker.Client().SwarmUpdate(cmd.Context(), current.Version, current.Spec, swarm.UpdateFlags{})
	})
}
