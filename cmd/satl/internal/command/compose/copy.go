// SPDX-License-Identifier: BSD-2-Clause

package compose

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/docker/cli/cli"
	"github.com/docker/cli/cli/command"
	"github.com/spf13/cobra"

	"satld/cmd/satl/compose"
	"satld/cmd/satl/internal/cmdtree"
	"satld/cmd/satl/internal/command/container"
	"satld/cmd/satl/internal/deployment"
	"satld/cmd/satl/internal/lifecycle"
)

// newComposeCopy returns `satl compose cp`, which copies from one replica, or to all.
func newComposeCopy(docker command.Cli, project inProject) *cobra.Command {
	cmd := &cobra.Command{Use: "cp [OPTIONS] [SERVICE:]SOURCE [SERVICE:]TARGET", Short: "Copy files from or to the tasks of a service on this node", Args: cli.ExactArgs(2)}
	archive := cmd.Flags().BoolP("archive", "a", false, "Keep the owners of the files")
	follow := cmd.Flags().BoolP("follow-link", "L", false, "Follow a symbolic link in SOURCE")
	index := cmd.Flags().Uint16("index", 0, "Slot of the task (default: from the first, or to all)")
	cmd.RunE = project(func(cmd *cobra.Command, source *compose.Source, args []string) error {
		fromService, from := container.SplitContainer(args[0])
		toService, to := container.SplitContainer(args[1])
		if (fromService == "") == (toService == "") {
			return errors.New("exactly one of the two paths must begin with SERVICE and a colon")
		}
		named, err := readTarget(cmd.Context(), docker, source.Name, cmp.Or(fromService, toService), uint(*index))
		if err != nil {
			return err
		}
		here, elsewhere, err := replicasToCopy(cmd.Context(), deployment.DeployedProject(docker, source.Name), named)
		if err != nil {
			return err
		}
		run := func(from, to string) error {
			return cmdtree.RunOther(cmd, cmdtree.Find(cmd.Root(), "cp"), []string{from, to}, fmt.Sprint("archive=", *archive), fmt.Sprint("follow-link=", *follow))
		}
		switch {
		case fromService != "" && len(here) > 0:
			return run(here[0].ContainerID()+":"+from, to)
		case len(elsewhere) > 0:
			return fmt.Errorf("nothing was copied: %s is on another node: use 'satl cp' there, or select a replica with --index", elsewhere[0].SlotName())
		case from == "-" && len(here) > 1:
			return errors.New("standard input can be copied to only one replica: select it with --index")
		}
		for _, t := range here {
			if err := run(from, t.ContainerID()+":"+to); err != nil {
				return fmt.Errorf("copy to %s: %w", t.SlotName(), err)
			}
		}
		return nil
	})
	return cmd
}

// replicasToCopy returns the replicas of a service that have a container, at least one.
func replicasToCopy(ctx context.Context, p lifecycle.Project, named target) (here, elsewhere []lifecycle.Task, _ error) {
	replicas, err := p.Only([]string{named.key}).Replicas(ctx)
	if err != nil {
		return nil, nil, err
	}
	replicas = slices.DeleteFunc(replicas, func(t lifecycle.Task) bool { return !named.has(t) || t.ContainerID() == "" })
	if len(replicas) == 0 {
		return nil, nil, fmt.Errorf("project %s has no container of %s: see 'satl compose ps'", p.Name, named)
	}
	info, err := p.Daemon.Info(ctx)
	for _, t := range replicas {
		if t.NodeID == info.Swarm.NodeID {
			here = append(here, t)
		} else {
			elsewhere = append(elsewhere, t)
		}
	}
	return here, elsewhere, err
}
