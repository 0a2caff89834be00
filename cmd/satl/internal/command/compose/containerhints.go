// SPDX-License-Identifier: BSD-2-Clause

package compose

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/containerd/errdefs"
	"github.com/docker/cli/cli/command"
	"github.com/docker/docker/api/types/swarm"
	"github.com/spf13/cobra"

	"satld/cmd/satl/internal/cmdtree"
	"satld/internal/model/dockerlabel"
	"satld/internal/model/remedy"
)

// forServices has the commands about containers that `satl compose` has too, and whether it takes a single replica there.
var forServices = map[string]bool{"logs": true, "exec": true, "top": false, "start": false, "stop": false, "restart": false, "kill": false}

// HintAtServices makes a command that finds no container name the command of `satl compose` for a service of that name.
func HintAtServices(root *cobra.Command, docker command.Cli) {
	for verb := range forServices {
		for _, path := range []string{verb, "container " + verb} {
			cmdtree.OnError(cmdtree.Find(root, path), func(cmd *cobra.Command, args []string, err error) error {
				if !errdefs.IsNotFound(err) {
					return err
				}
				if hint := composeHint(cmd.Context(), docker, verb, args); hint != "" {
					return fmt.Errorf("%w\n%s", err, hint)
				}
				return err
			})
		}
	}
}

// composeHint returns "" unless the first argument names a service or a replica. The project in this directory comes first.
func composeHint(ctx context.Context, docker command.Cli, verb string, args []string) string {
	ctx, cancel := context.WithTimeout(ctx, namesTimeout)
	defer cancel()
	if _, err := docker.Client().ContainerInspect(ctx, args[0]); !errdefs.IsNotFound(err) {
		return ""
	}
	services, err := docker.Client().ServiceList(ctx, swarm.ServiceListOptions{})
	if err != nil { // only a manager knows them, and the command has its own error
		return ""
	}
	stacks, here := map[string][]swarm.Service{}, ""
	for _, s := range services {
		if stack := s.Spec.Labels[dockerlabel.Stack]; stack != "" {
			stacks[stack] = append(stacks[stack], s)
		}
	}
	if source := projectHere(); source != nil {
		here = source.Name
	}
	for _, stack := range slices.Insert(slices.Sorted(maps.Keys(stacks)), 0, here) {
		t, found := findTarget(args[0], stacks[stack])
		if !found {
			continue
		}
		line, what := []string{"compose"}, "a service"
		if stack != here {
			line = append(line, "-p", stack)
		}
		if t.replica != "" {
			what = "a replica"
		}
		scope := ""
		if !forServices[verb] && t.replica != "" {
			t.replica, scope = "", " for all replicas"
		}
		line = append(line, verb, t.String())
		if verb == "exec" {
			line = append(line, args[1:]...)
		}
		return fmt.Sprintf("%s is %s of project %s: use %s%s", args[0], what, stack, remedy.Command(line...), scope)
	}
	return ""
}
